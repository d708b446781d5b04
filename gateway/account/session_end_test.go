package account

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/iam/entity"
	"ostor/internal/testkit/must"
)

// team is a fixture with two accounts, whose ids are root and host. The first has an IAM user,
// whose application key is the variable chosen. The second has a role. Changes go through admin, a
// gateway whose clock is a minute behind.
type team struct {
	*testing.T
	fake                      fakeTopology
	admin                     *Accounts
	root, iamUser, host, role entity.ID
}

var chosen = NewKey{AccessKey: "chosen", Secret: "first secret", Account: "app"}

// newTeam creates the accounts, the IAM user with the application key, and the role of a team, on
// fake name servers.
func newTeam(t *testing.T) *team {
	w := &team{T: t, fake: newFake()}
	w.admin = open(t, w.fake)
	w.admin.now = func() time.Time { return time.Now().Add(-time.Minute) }
	w.root = create(t, w.admin, "owner@example.com").ID
	w.host = create(t, w.admin, "host@example.com").ID
	w.iamUser = w.add(w.root, entity.User, "member")
	w.role = w.add(w.host, entity.Role, "role")
	_, err := w.admin.AddKeySet(t.Context(), w.iamUser, NewKeySet{Name: "app", Keys: []NewKey{chosen}})
	must.Succeed(t, err)
	return w
}

// add makes an entity in the account root, and returns its id.
func (w *team) add(root entity.ID, k entity.Kind, name string) entity.ID {
	tx, err := w.admin.Begin(w.Context(), root)
	must.Succeed(w, err)
	e := tx.Add(entity.Details{Kind: k, Name: name, Path: "/"})
	must.Succeed(w, tx.Commit(w.Context()))
	return e.ID
}

// edit changes the IAM user as a customer does.
func (w *team) edit(change func(*Tx, *entity.Entity) error) error {
	tx, err := w.admin.Begin(w.Context(), w.root)
	must.Succeed(w, err)
	e, err := tx.ByID(w.Context(), w.iamUser)
	must.Succeed(w, err)
	must.Succeed(w, change(tx, e))
	return tx.Commit(w.Context())
}

// editKey changes the IAM user's application key as a customer does.
func (w *team) editKey(change func(*entity.Key)) error {
	return w.edit(func(tx *Tx, e *entity.Entity) error {
		k, _ := e.Key(chosen.AccessKey)
		change(&k)
		return tx.SetKey(e, k)
	})
}

// works reports whether a newly started gateway accepts a temporary key.
func (w *team) works(key Temporary) bool {
	w.Helper()
	_, err := open(w.T, w.fake).Session(w.Context(), key.AccessKey, key.Token)
	if !errors.Is(err, s3.ErrInvalidAccessKeyID) {
		must.Succeed(w, err)
	}
	return err == nil
}

// pick returns a if first is true, and otherwise b.
func pick[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}

// TestEndedKeysStayEnded switches a user, role or key off and on again within one second. The
// temporary keys that depend on it must stay refused, and all others must keep working.
func TestEndedKeysStayEnded(t *testing.T) {
	t.Parallel()

	// The kinds of temporary keys. Each is a bit in the field "ends" of a test case.
	const (
		own  = 1 << iota // the IAM user's session with their own rights
		role             // the session that the IAM user gets by assuming the role
		web              // a web identity's session of the role
	)
	for name, c := range map[string]struct {
		ends   int // the kinds of temporary keys that the toggle must end
		toggle func(w *team, off bool) error
	}{
		// The case "member" disables the IAM user, "owner" that user's account, and "host" the
		// account of the role. The case "account" disables the user's key set.
		"member": {own | role, func(w *team, off bool) error {
			return w.admin.SetDisabled(w.Context(), w.iamUser, off)
		}},
		"owner": {own | role, func(w *team, off bool) error { return w.admin.SetDisabled(w.Context(), w.root, off) }},
		"role":  {role | web, func(w *team, off bool) error { return w.admin.SetDisabled(w.Context(), w.role, off) }},
		"host":  {role | web, func(w *team, off bool) error { return w.admin.SetDisabled(w.Context(), w.host, off) }},
		"member by the customer": {own | role, func(w *team, off bool) error {
			return w.edit(func(_ *Tx, e *entity.Entity) error {
				e.Suspended = off
				return nil
			})
		}},
		"key": {own | role, func(w *team, off bool) error {
			return w.editKey(func(k *entity.Key) { k.Inactive = off })
		}},
		"secret": {own | role, func(w *team, off bool) error {
			return w.editKey(func(k *entity.Key) { k.Secret = pick(off, "other secret", chosen.Secret) })
		}},
		"account": {own | role, func(w *team, off bool) error {
			return w.admin.ChangeKeySet(w.Context(), w.iamUser, "app", KeySetChange{Disabled: &off})
		}},
		"revoked": {own | role, func(w *team, off bool) error {
			if off {
				return w.admin.RevokeKey(w.Context(), w.iamUser, chosen.AccessKey)
			}
			_, err := w.admin.AddKey(w.Context(), w.iamUser, chosen)
			return err
		}},
		"deleted": {own | role, func(w *team, off bool) error {
			if off {
				return w.admin.Delete(w.Context(), w.iamUser)
			}
			u, err := w.admin.Create(w.Context(), CreateOptions{Email: "again@example.com", Keys: []NewKey{chosen}})
			w.iamUser = u.ID
			return err
		}},
		"a label": {0, func(w *team, off bool) error {
			return w.editKey(func(k *entity.Key) { k.Label = pick(off, "a", "b") })
		}},
		"the same secret": {0, func(w *team, _ bool) error {
			return w.admin.ReplaceKey(w.Context(), w.iamUser, chosen)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newTeam(t)
				// issue makes one temporary key of each kind.
				issue := func() map[int]Temporary {
					keys := map[int]Temporary{}
					for kind, n := range map[int]NewSession{own: {User: w.iamUser, Parent: chosen.AccessKey},
						role: {User: w.role, Parent: chosen.AccessKey}, web: {User: w.role}} {
						var err error
						n.Duration = time.Hour
						keys[kind], err = open(t, w.fake).CreateSession(t.Context(), n)
						must.Succeed(t, err)
					}
					return keys
				}
				old := issue()
				for _, off := range []bool{true, false} {
					time.Sleep(time.Millisecond)
					must.Succeed(t, c.toggle(w, off))
					for kind, key := range old {
						want := c.ends&kind == 0
						if got := w.works(key); got != want {
							t.Errorf("off: %v; key %d works: %v", off, kind, got)
						}
					}
				}

				// Temporary keys that are made afterwards must work.
				for kind, key := range issue() {
					if !w.works(key) {
						t.Errorf("the new key %d is refused", kind)
					}
				}
			})
		})
	}
}

// TestCutoffsEndTokensOfReleases checks that cutoffs end the tokens of earlier releases, which lack
// the field After.
func TestCutoffsEndTokensOfReleases(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	// Both tokens count as made in second 100. The latter has no field Issued, so that time is
	// derived from its expiry.
	for _, s := range []session{{Issued: 100}, {Expires: 100 + int64(MaxSession)/second}} {
		for cutoff, want := range map[int64]bool{0: false, 100*second - 1: false, 100 * second: true} {
			if s.endedBy(cutoff) != want {
				t.Errorf("%+v is ended by the cutoff %d: %v", s, cutoff, !want)
			}
		}
	}
}

// TestConsoleSessionEndsWithItsKey checks that a session of the console stays ended after the
// access key with which it began was disabled and enabled again.
func TestConsoleSessionEndsWithItsKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTeam(t)
		time.Sleep(time.Second)
		began := w.admin.now()
		who, err := w.admin.Lookup(t.Context(), chosen.AccessKey)
		must.Succeed(t, err)
		must.Succeed(t, w.admin.CheckSignIn(t.Context(), &who, began))
		for _, off := range []bool{true, false} {
			must.Succeed(t, w.editKey(func(k *entity.Key) { k.Inactive = off }))
		}
		if w.admin.CheckSignIn(t.Context(), &who, began) == nil {
			t.Error("the session is back")
		}
		must.Succeed(t, w.admin.RevokeKey(t.Context(), w.iamUser, chosen.AccessKey))
		if _, left := w.fake.users.records[keyCutoffName(w.iamUser, chosen.AccessKey)]; left {
			t.Error("the cutoff of a revoked key is left")
		}
	})
}

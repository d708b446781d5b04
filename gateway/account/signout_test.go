package account

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/iam/entity"
)

// TestSessionsEnd ends console sessions of an IAM user in various ways on one gateway. That gateway
// must refuse them at once, and another one after MaxTTL.
func TestSessionsEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		f := newFake()
		here, there := open(t, f), open(t, f)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		root := create(t, here, "owner@example.com").ID
		tx, err := here.Begin(ctx, root)
		must(err)
		iamUser := tx.Add(entity.Details{Kind: entity.User, Name: "alice", Path: "/"}).ID
		must(tx.Commit(ctx))
		edit := func(change func(*Tx, *entity.Entity)) {
			tx, err := here.Begin(ctx, root)
			must(err)
			e, err := tx.ByID(ctx, iamUser)
			must(err)
			change(tx, e)
			must(tx.Commit(ctx))
		}
		// signIn begins a session, and uses it on both gateways, so that both have it in their
		// caches.
		signIn := func() (Temporary, *s3.Credential) {
			time.Sleep(time.Millisecond)
			key, err := here.CreateSession(ctx, NewSession{User: iamUser, Duration: time.Hour, SignedIn: true})
			must(err)
			_, err = here.Session(ctx, key.AccessKey, key.Token)
			must(err)
			who, err := there.Session(ctx, key.AccessKey, key.Token)
			must(err)
			return key, &who
		}
		signOut := func(who *s3.Credential) { must(here.SignOut(ctx, who, who.Issued)) }
		for _, c := range []struct {
			name string
			all  bool // the IAM user's other sessions end too
			end  func(*s3.Credential)
		}{
			{"sign out", false, signOut},
			{"more sign-outs than the record has", true, func(who *s3.Credential) {
				for range maxSignOuts + 1 {
					signOut(who)
					_, who = signIn()
				}
			}},
			{"sign out everywhere", true, func(*s3.Credential) { must(here.SignOutAll(ctx, iamUser)) }},
			{"member disabled for a moment", true, func(*s3.Credential) {
				must(errors.Join(here.SetDisabled(ctx, iamUser, true), here.SetDisabled(ctx, iamUser, false)))
			}},
			{"owner disabled for a moment", true, func(*s3.Credential) {
				must(errors.Join(here.SetDisabled(ctx, root, true), here.SetDisabled(ctx, root, false)))
			}},
			{"suspended for a moment", true, func(*s3.Credential) {
				edit(func(_ *Tx, e *entity.Entity) { e.Suspended = true })
				edit(func(_ *Tx, e *entity.Entity) { e.Suspended = false })
			}},
			{"deleted", true, func(*s3.Credential) { edit((*Tx).Delete) }},
		} {
			other, _ := signIn()
			key, who := signIn()
			c.end(who)

			// The first round of this loop checks at once, and the second one after MaxTTL.
			// SignedIn is true only if the session still works.
			for i, a := range []*Accounts{here, there} {
				if _, err := a.Session(ctx, key.AccessKey, key.Token); !errors.Is(err, s3.ErrInvalidAccessKeyID) {
					t.Errorf("%s, gateway %d: %v", c.name, i, err)
				}
				if who, err := a.Session(ctx, other.AccessKey, other.Token); who.SignedIn == c.all {
					t.Errorf("%s, gateway %d, another session: %v", c.name, i, err)
				}
				time.Sleep(MaxTTL)
			}
		}
		must(here.Delete(ctx, root))
		for _, id := range []entity.ID{root, iamUser} {
			if _, left := f.users.records[signOutsName(id)]; left {
				t.Errorf("the sign-outs of the deleted user %s are left", id)
			}
		}
	})
}

// TestSignOutUnderFaults checks that neither conflicting changes nor a damaged record bring a
// signed-out session back.
func TestSignOutUnderFaults(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	f := newFake()
	a := open(t, f)
	who := &s3.Credential{UserID: 1, Member: 2}
	began := time.Now()
	// signOutDuring signs a session out, while concurrent sign-outs make the given number of its
	// tries fail. The sessions of those sign-outs are so old that they have expired.
	signOutDuring := func(conflicts int) error {
		// The hook f.users.before runs once, just before a batch is applied. So conflict installs
		// itself again after each concurrent sign-out.
		var conflict func()
		conflict = func() {
			conflicts--
			if conflicts >= 0 && a.SignOut(ctx, who, began.Add(-2*MaxSession)) == nil {
				f.users.before = conflict
			}
		}
		f.users.before = conflict
		return a.SignOut(ctx, who, began)
	}
	if signOutDuring(maxTries) == nil {
		t.Error("a sign-out that was not stored has succeeded")
	}
	if err := signOutDuring(maxTries - 1); err != nil || a.CheckSignIn(ctx, who, began) == nil {
		t.Errorf("the session outlasts a sign-out with conflicts: %v", err)
	}
	if s, _, err := a.readSignOuts(ctx, signOutsName(2)); len(s.Ended) != 1 {
		t.Errorf("the record keeps expired sessions: %v, %v", s, err)
	}
	clear(f.users.records[signOutsName(2)].Value) // damage the record
	if open(t, f).CheckSignIn(ctx, who, began) == nil {
		t.Error("a damaged record brings the session back")
	}
}

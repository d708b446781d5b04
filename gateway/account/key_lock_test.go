package account

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// TestLockStaysWithItsKey locks one of the two keys of a key set, and then edits that key in a
// transaction. The other key must keep working, and no lock record may be left at the end.
func TestLockStaysWithItsKey(t *testing.T) {
	t.Parallel()
	f := newFake()
	ctx := t.Context()
	a := open(t, f)
	u := create(t, a, "u@example.com")
	_, err := a.AddKeySet(ctx, u.ID, NewKeySet{Name: "app", Keys: []NewKey{{AccessKey: "one"}, {AccessKey: "two"}}})
	must.Succeed(t, err)
	must.Succeed(t, a.SetKeyDisabled(ctx, u.ID, "one", true))
	if stored, err := a.read(ctx, u.ID); err != nil || stored.version() != 4 {
		t.Fatalf("a gateway of 0.5.0 must be able to read the user: %v", err)
	}

	// Try to activate the locked key. That must work only if the lock is lifted too.
	for _, unlock := range []bool{false, true} {
		tx, err := a.Begin(ctx, u.ID)
		must.Succeed(t, err)
		k, _ := tx.Root().Key("one")
		if other, _ := tx.Root().Key("two"); !k.Locked || other.Locked {
			t.Fatalf("the keys are %+v", tx.Root().Keys)
		}
		k.Description = "changed"
		k.Inactive = false
		k.Locked = !unlock
		must.Succeed(t, tx.SetKey(tx.Root(), k))
		must.Succeed(t, tx.Commit(ctx))
		if _, err := a.Lookup(ctx, "one"); (err == nil) != unlock {
			t.Errorf("unlock %t: %v", unlock, err)
		}
		_, err = a.Lookup(ctx, "two")
		must.Succeed(t, err)
	}

	// Revoking a locked key removes its lock record.
	must.Succeed(t, a.SetKeyDisabled(ctx, u.ID, "two", true))
	must.Succeed(t, a.RevokeKey(ctx, u.ID, "two"))
	for name := range f.users.records {
		if name == keyLockName(u.ID, "one") || name == keyLockName(u.ID, "two") {
			t.Errorf("%s is left", name)
		}
	}
}

// TestReissueKey checks that a new key inherits the key set and the expiry of the key that it
// replaces, and that the old key stops working.
func TestReissueKey(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	a := open(t, newFake())
	u := create(t, a, "u@example.com")
	end := time.Now().Add(time.Hour).UTC().Truncate(time.Millisecond)
	policy := json.RawMessage(`{"Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}]}`)
	set, err := a.AddKeySet(ctx, u.ID, NewKeySet{Name: "app", Policy: policy, Keys: []NewKey{{Expires: end}, {}}})
	must.Succeed(t, err)
	old := set.Keys[0].AccessKey
	must.Succeed(t, a.SetKeyDisabled(ctx, u.ID, old, true))

	made, err := a.ReissueKey(ctx, u.ID, Reissue{AccessKey: old})
	must.Succeed(t, err)
	c, err := a.Lookup(ctx, made.AccessKey)
	if err != nil || !c.Restricted || !c.Application || c.Secret != made.Secret || !made.Expires.Equal(end) {
		t.Errorf("the new key is %+v, and expires at %v: %v", c, made.Expires, err)
	}
	if _, err := a.FindKey(ctx, old); !errors.Is(err, fault.NotFound) {
		t.Errorf("the old key: %v", err)
	}

	// The caller can override the expiry. The zero time means never.
	made, err = a.ReissueKey(ctx, u.ID, Reissue{AccessKey: made.AccessKey, Expires: &time.Time{}})
	if err != nil || !made.Expires.IsZero() {
		t.Errorf("a permanent key expires at %v: %v", made.Expires, err)
	}

	// A key that somebody has chosen is kept as a disabled key, so that nobody can create it again.
	_, err = a.AddKeySet(ctx, u.ID, NewKeySet{Name: "old", Keys: []NewKey{{AccessKey: "chosen"}}})
	must.Succeed(t, err)
	_, err = a.ReissueKey(ctx, u.ID, Reissue{AccessKey: "chosen"})
	must.Succeed(t, err)
	if _, err := a.Lookup(ctx, "chosen"); !errors.Is(err, s3.ErrInvalidAccessKeyID) {
		t.Errorf("the chosen key: %v", err)
	}
	if _, err := a.AddKey(ctx, u.ID, NewKey{AccessKey: "chosen"}); !errors.Is(err, fault.Exists) {
		t.Errorf("making the chosen key again: %v", err)
	}
}

package account

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/limits"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestOwnKeys adds keys that people bring along from another system.
func TestOwnKeys(t *testing.T) {
	t.Parallel()
	f := newFake()
	a := open(t, f)
	u, v := create(t, a, "u@example.com"), create(t, a, "v@example.com")
	brought := NewKey{AccessKey: "AKIAIOSFODNN7EXAMPLE", Secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"}
	k, err := a.AddKey(t.Context(), u.ID, brought)
	if err != nil || k.AccessKey != brought.AccessKey || k.Secret != brought.Secret {
		t.Fatalf("got %+v, %v", k, err)
	}
	c, err := a.Lookup(t.Context(), brought.AccessKey)
	if err != nil || c.Secret != brought.Secret || c.UserID != uint64(u.ID) {
		t.Errorf("lookup: %+v, %v", c, err)
	}

	// Nobody can add the key again. For u, the error may also say that u has two keys already.
	for _, id := range []cluster.UserID{u.ID, v.ID} {
		if _, err := a.AddKey(t.Context(), id, brought); !errors.Is(err, fault.Exists) &&
			!errors.Is(err, fault.TooLarge) {
			t.Errorf("the same key for user %s: %v", id, err)
		}
	}

	// These keys are malformed, look like generated ones, or have expired.
	for _, bad := range []NewKey{{AccessKey: "ab"}, {AccessKey: "a,b"}, {AccessKey: "a bcd"}, {AccessKey: "käse"},
		{AccessKey: strings.Repeat("x", 129)}, {AccessKey: v.Keys[0].AccessKey[:16] + "ABCD"}, {Secret: "short"},
		{Secret: "with\ta tab"}, {Expires: time.Now().Add(-time.Hour)}} {
		if _, err := a.AddKey(t.Context(), v.ID, bad); !errors.Is(err, fault.Invalid) {
			t.Errorf("%+v: %v", bad, err)
		}
	}
	if err := a.RevokeKey(t.Context(), u.ID, brought.AccessKey); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Lookup(t.Context(), brought.AccessKey); !errors.Is(err, s3.ErrInvalidAccessKeyID) {
		t.Errorf("revoked: %v", err)
	}
	if _, err := a.AddKey(t.Context(), v.ID, brought); err != nil { // the revoked access key is free again
		t.Errorf("another user: %v", err)
	}
}

// TestKeySets follows a key set from its creation, over the expiry of a key, to its deletion.
func TestKeySets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		a := open(t, f)
		u := create(t, a, "u@example.com")
		made, err := a.AddKeySet(t.Context(), u.ID, NewKeySet{Name: "backup"})
		if err != nil || len(made.Keys) != 1 {
			t.Fatalf("%+v, %v", made, err)
		}
		if _, err := a.AddKeySet(t.Context(), u.ID, NewKeySet{Name: "backup"}); !errors.Is(err, fault.Exists) {
			t.Errorf("twice: %v", err)
		}

		// The set has room for one more key. Despite its name, NewKey.Account names the key set.
		own, err := a.AddKey(t.Context(), u.ID, NewKey{Account: "backup", AccessKey: "restic",
			Expires: time.Now().Add(time.Hour)})
		if err != nil || len(own.Secret) != secretBytes {
			t.Fatalf("%+v, %v", own, err)
		}
		if _, err := a.AddKey(t.Context(), u.ID, NewKey{Account: "backup"}); !errors.Is(err, fault.TooLarge) {
			t.Errorf("a third key: %v", err)
		}
		if _, err := a.AddKey(t.Context(), u.ID, NewKey{Account: "other"}); !errors.Is(err, fault.NotFound) {
			t.Errorf("no such key set: %v", err)
		}
		for _, k := range []KeyPair{made.Keys[0], own} {
			if c, err := a.Lookup(t.Context(), k.AccessKey); err != nil || c.UserID != uint64(u.ID) ||
				c.Secret != k.Secret {
				t.Errorf("%s: %+v, %v", k.AccessKey, c, err)
			}
		}
		if got, err := a.Get(t.Context(), u.ID); err != nil || len(got.Accounts) != 1 ||
			len(got.Accounts[0].Keys) != 2 ||
			got.Accounts[0].Keys[1].Secret != own.Secret {
			t.Errorf("%+v, %v", got, err)
		}

		// The second key stops working exactly when it expires, even though it is cached.
		time.Sleep(time.Hour - time.Second)
		if _, err := a.Lookup(t.Context(), own.AccessKey); err != nil {
			t.Errorf("before it expires: %v", err)
		}
		time.Sleep(time.Second)
		if _, err := a.Lookup(t.Context(), own.AccessKey); !errors.Is(err, s3.ErrInvalidAccessKeyID) {
			t.Errorf("expired: %v", err)
		}

		// The keys of a key set end with the set.
		if err := a.DeleteKeySet(t.Context(), u.ID, "backup"); err != nil {
			t.Fatal(err)
		}
		if _, err := a.Lookup(t.Context(), made.Keys[0].AccessKey); !errors.Is(err, s3.ErrInvalidAccessKeyID) {
			t.Errorf("key of a deleted key set: %v", err)
		}
		if err := a.DeleteKeySet(t.Context(), u.ID, "backup"); !errors.Is(err, fault.NotFound) {
			t.Errorf("deleted twice: %v", err)
		}

		// Deleting the user leaves no record behind, not even the index record of a chosen access
		// key.
		if _, err := a.AddKey(t.Context(), u.ID, NewKey{AccessKey: "mine"}); err != nil {
			t.Fatal(err)
		}
		if err := a.Delete(t.Context(), u.ID); err != nil || len(f.users.records) != 0 {
			t.Errorf("delete: %v, these records are left: %v", err, f.users.records)
		}
	})
}

// TestLastUse checks that the first use of a key in each minute is stored.
func TestLastUse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		a := open(t, f)
		u := create(t, a, "u@example.com")
		key := u.Keys[0].AccessKey
		// The function "used" checks the stored time of the key's last use.
		used := func(want time.Time) {
			t.Helper()
			if at, err := a.LastUse(t.Context(), key); err != nil || !at.Equal(want) {
				t.Errorf("last use %v, %v; want %v", at, err, want)
			}
		}
		used(time.Time{})

		// The fake clock starts at a full minute, so a second use after 59 s is not stored.
		first := time.Now()
		a.Used(key)
		synctest.Wait()
		time.Sleep(59 * time.Second)
		a.Used(key)
		synctest.Wait()
		used(first)
		time.Sleep(time.Second) // the next minute begins
		a.Used(key)
		synctest.Wait()
		used(time.Now())
		if all, next, err := a.LastUses(t.Context(), "", 0); err != nil || next != "" || !all[key].Equal(time.Now()) {
			t.Errorf("all last uses: %v, %q, %v", all, next, err)
		}

		// A use that could not be stored does not keep later ones from being stored.
		time.Sleep(time.Hour)
		f.users.set(func() { f.users.down = fault.New(fault.Unavailable, "down") })
		a.Used(key)
		synctest.Wait()
		f.users.set(func() { f.users.down = nil })
		time.Sleep(2 * time.Minute)
		a.Used(key)
		synctest.Wait()
		used(time.Now())
		if err := a.Delete(t.Context(), u.ID); err != nil || len(f.users.records) != 0 {
			t.Errorf("delete: %v, these records are left: %v", err, f.users.records)
		}
	})
}

// TestLimits checks that a change of a user's limits needs the right epoch and valid values, and
// shows in the list of users.
func TestLimits(t *testing.T) {
	t.Parallel()
	a := open(t, newFake())
	u := create(t, a, "u@example.com")
	change := limits.Change{"quotaBytes": new(5.0)}
	want := limits.Limits{QuotaBytes: new(int64(5))}
	got, err := a.Change(t.Context(), u.ID, u.Epoch, Change{Limits: change})
	if err != nil || !reflect.DeepEqual(got.Limits, want) || got.Epoch != u.Epoch+1 {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := a.Change(t.Context(), u.ID, u.Epoch, Change{Limits: change}); !errors.Is(err, fault.Precondition) {
		t.Errorf("with an old epoch: %v", err)
	}
	bad := limits.Change{"quotaBytes": new(-1.0)}
	if _, err := a.Change(t.Context(), u.ID, cluster.AnyEpoch, Change{Limits: bad}); !errors.Is(err, fault.Invalid) {
		t.Errorf("a negative quota: %v", err)
	}
	const fromStart, limit, withSecrets = 0, 1, false
	users, more, err := a.Page(t.Context(), fromStart, limit, withSecrets)
	if err != nil || more || len(users) != 1 || !reflect.DeepEqual(users[0].Limits, want) ||
		users[0].Keys[0].Secret != "" {
		t.Errorf("a page: %+v, %t, %v", users, more, err)
	}
}

// TestWithoutNameServer checks that cached keys and limits keep working for MaxStale while the name
// server is down, and no longer.
func TestWithoutNameServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		a := open(t, f)
		u, other := create(t, a, "u@example.com"), create(t, a, "other@example.com")
		short, err := a.AddKey(t.Context(), u.ID, NewKey{Expires: time.Now().Add(MaxStale / 2)})
		if err != nil {
			t.Fatal(err)
		}
		want := limits.Values{Bytes: 5}
		change := Change{Limits: limits.Change{"quotaBytes": new(5.0)}}
		if _, err := a.Change(t.Context(), u.ID, cluster.AnyEpoch, change); err != nil {
			t.Fatal(err)
		}
		// checkKey looks a key up, and checks the error and whether the credential is marked as
		// stale. A failed lookup is never marked.
		checkKey := func(k KeyPair, stale bool, want error) {
			t.Helper()
			c, err := a.Lookup(t.Context(), k.AccessKey)
			if !errors.Is(err, want) || c.Stale != stale {
				t.Errorf("%+v, %v; want stale %t, %v", c, err, stale, want)
			}
			if err == nil && c.Secret != k.Secret {
				t.Errorf("the secret is %q, want %q", c.Secret, k.Secret)
			}
		}
		checkLimits := func(wantErr error) {
			t.Helper()
			l, err := a.Limits(t.Context(), u.ID)
			if !errors.Is(err, wantErr) {
				t.Errorf("limits %+v, %v; want error %v", l, err, wantErr)
			}
			if err == nil && l.User != want {
				t.Errorf("limits %+v, want %+v", l.User, want)
			}
		}
		const fresh, stale = false, true
		checkKey(u.Keys[0], fresh, nil)
		checkKey(short, fresh, nil)
		checkLimits(nil)

		// The name server goes down.
		f.users.set(func() { f.users.down = fault.New(fault.Unavailable, "down") })
		time.Sleep(MaxTTL)
		checkKey(other.Keys[0], fresh, fault.Unavailable) // this key was never cached
		checkLimits(nil)
		reads := f.users.readCount()
		for range 100 {
			checkKey(u.Keys[0], stale, nil)
		}
		if n := f.users.readCount() - reads; n != 1 {
			t.Errorf("%d reads for 100 requests, want 1", n)
		}
		time.Sleep(MaxStale / 2)
		checkKey(u.Keys[0], stale, nil)
		checkKey(short, fresh, fault.Unavailable) // this key has expired
		time.Sleep(MaxStale / 2)                  // by the end of this, the outage has lasted longer than MaxStale
		checkKey(u.Keys[0], fresh, fault.Unavailable)
		checkLimits(fault.Unavailable)

		// The name server is back.
		f.users.set(func() { f.users.down = nil })
		time.Sleep(retryAfter)
		checkKey(u.Keys[0], fresh, nil)
		checkLimits(nil)

		// Another gateway revokes the key. It must not come back during the next outage.
		elsewhere := open(t, f)
		if err := elsewhere.RevokeKey(t.Context(), u.ID, u.Keys[0].AccessKey); err != nil {
			t.Fatal(err)
		}
		time.Sleep(MaxTTL)
		checkKey(u.Keys[0], fresh, s3.ErrInvalidAccessKeyID)
		f.users.set(func() { f.users.down = fault.New(fault.Unavailable, "down") })
		time.Sleep(MaxTTL)
		checkKey(u.Keys[0], fresh, fault.Unavailable)
	})
}

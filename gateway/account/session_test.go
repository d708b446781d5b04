package account

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// keyring simulates the files of the cluster keys. n is the number of keys. A gateway sees a new
// key only when it reads the files again.
type keyring struct{ n atomic.Int32 }

// read returns n different cluster keys, the oldest first. The first key consists of zeros.
func (k *keyring) read() (keys [][]byte, err error) {
	for i := range k.n.Load() {
		key := make([]byte, KeyBytes)
		key[0] = byte(i)
		keys = append(keys, key)
	}
	return keys, nil
}

// openWith is like open, but gets the cluster keys from the given function.
func openWith(t *testing.T, f fakeTopology, keys func() ([][]byte, error)) *Accounts {
	t.Helper()
	a, err := New(Options{Topology: f, Keys: keys})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// TestAdoptNewestKey replaces the cluster key while a gateway that knows only the old key makes
// users and keys. No secret may stay encrypted with the old key.
func TestAdoptNewestKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		files := &keyring{}
		files.n.Store(1)
		gateway := openWith(t, f, files.read)
		u := create(t, gateway, "u@example.com")
		old, err := gateway.CreateSession(
			t.Context(),
			NewSession{User: u.ID, Parent: u.Keys[0].AccessKey, Duration: time.Hour},
		)
		if err != nil {
			t.Fatal(err)
		}

		// Add a second cluster key, and adopt it between the gateway's read of the user and its
		// write.
		files.n.Store(2)
		admin := openWith(t, f, files.read)
		const endSessions, keepSessions = true, false
		f.users.set(func() {
			f.users.before = func() {
				if _, err := admin.AdoptNewestKey(t.Context(), keepSessions, func(int) {}); err != nil {
					t.Error(err)
				}
			}
		})
		made, err := gateway.GenerateKey(t.Context(), u.ID)
		if err != nil {
			t.Fatal(err)
		}
		v := create(t, gateway, "v@example.com")

		// The second cluster key alone must decrypt all secrets.
		newest := openWith(t, f, func() ([][]byte, error) {
			all, err := files.read()
			return all[1:], err
		})
		for _, user := range []User{u, v} {
			if _, err := newest.Get(t.Context(), user.ID); err != nil {
				t.Errorf("with the new key alone: %v", err)
			}
		}
		time.Sleep(2 * MaxTTL) // the gateway's cache expires
		for _, key := range []string{u.Keys[0].AccessKey, made.AccessKey, v.Keys[0].AccessKey} {
			if _, err := gateway.Lookup(t.Context(), key); err != nil {
				t.Errorf("the gateway refuses %s: %v", key, err)
			}
		}

		// The temporary key survives until AdoptNewestKey is told to end the sessions.
		session := func(want error) {
			t.Helper()
			c, err := gateway.Session(t.Context(), old.AccessKey, old.Token)
			if !errors.Is(err, want) {
				t.Errorf("temporary key: %v, want %v", err, want)
			}
			if err == nil && c.Secret != old.Secret {
				t.Error("the temporary key has another secret")
			}
		}
		session(nil)
		for range 3 { // repeating the call must not end the session either
			if _, err := admin.AdoptNewestKey(t.Context(), keepSessions, func(int) {}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * MaxTTL)
		session(nil)
		if _, err := admin.AdoptNewestKey(t.Context(), endSessions, func(int) {}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * MaxTTL)
		session(s3.ErrInvalidToken)
	})
}

// TestOldTokenKeyEnds replaces the cluster key without ending temporary keys. The old key for
// tokens must be dropped after MaxSession, because somebody may know it.
func TestOldTokenKeyEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		files := &keyring{}
		files.n.Store(1)
		a := openWith(t, f, files.read)
		u := create(t, a, "u@example.com")
		n := NewSession{User: u.ID, Duration: 100 * time.Hour} // longer than anybody can get
		old, err := a.CreateSession(t.Context(), n)
		if err != nil {
			t.Fatal(err)
		}
		files.n.Store(2) // add a second cluster key
		const endSessions = false
		if _, err := a.AdoptNewestKey(t.Context(), endSessions, func(int) {}); err != nil {
			t.Fatal(err)
		}

		// The token works until just before MaxSession has passed, and not after that.
		for _, tc := range []struct {
			after time.Duration
			want  error
		}{{MaxSession - time.Minute, nil}, {2 * time.Minute, s3.ErrInvalidToken}} {
			time.Sleep(tc.after)
			if _, err := a.Session(t.Context(), old.AccessKey, old.Token); !errors.Is(err, tc.want) {
				t.Errorf("after %v more: %v, want %v", tc.after, err, tc.want)
			}
		}
	})
}

// TestSessionEnds checks that a temporary key ends when it expires, and when the access key that
// asked for it is revoked or comes back with another secret. It must survive an outage of the name
// server.
func TestSessionEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		a := open(t, f)
		brought := NewKey{AccessKey: "AKIAIOSFODNN7EXAMPLE", Secret: "first-secret"}
		u := create(t, a, "u@example.com")
		add := func(n NewKey) {
			t.Helper()
			if _, err := a.AddKey(t.Context(), u.ID, n); err != nil {
				t.Fatal(err)
			}
		}
		add(brought)
		n := NewSession{User: u.ID, Parent: brought.AccessKey, Duration: time.Hour}
		key, err := a.CreateSession(t.Context(), n)
		if err != nil {
			t.Fatal(err)
		}
		want := func(what string, want error) {
			t.Helper()
			if _, err := a.Session(t.Context(), key.AccessKey, key.Token); !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", what, err, want)
			}
		}
		want("new", nil)
		if err := a.RevokeKey(t.Context(), u.ID, brought.AccessKey); err != nil {
			t.Fatal(err)
		}
		want("the parent was revoked", s3.ErrInvalidAccessKeyID)
		brought.Secret = "second-secret"
		add(brought)
		want("the parent has another secret", s3.ErrInvalidAccessKeyID)

		// A new temporary key works on, from the cache, while the name server is down.
		key, err = a.CreateSession(t.Context(), n)
		if err != nil {
			t.Fatal(err)
		}
		want("another one", nil)
		f.users.set(func() { f.users.down = fault.New(fault.Unavailable, "down") })
		time.Sleep(MaxTTL + time.Second)
		want("the name server is down", nil)
		if c, _ := a.Session(t.Context(), key.AccessKey, key.Token); !c.Stale {
			t.Error("the credential is not stale")
		}
		f.users.set(func() { f.users.down = nil })
		time.Sleep(time.Hour)
		want("after an hour", s3.ErrExpiredToken)
	})
}

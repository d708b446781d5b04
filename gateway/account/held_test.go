package account

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/fault"
)

// holdable is a request that can be held. fakeNames does not call it.
type holdable struct{ hold.Request }

// TestHeldLookups lets the name server hang for a minute. A request that can be held and has no
// usable cached credential must wait for the server, even if the client that started the shared
// read has disconnected.
func TestHeldLookups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		known, unknown := open(t, f), open(t, f)
		u := create(t, known, "a@example.com")
		key := u.Keys[0].AccessKey
		ctx := hold.With(t.Context(), holdable{})
		if _, err := known.Lookup(ctx, key); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * MaxTTL)
		f.users.gate = make(chan struct{})
		if c, err := known.Lookup(ctx, key); err != nil || !c.Stale {
			t.Errorf("with an older answer: stale is %t, %v", c.Stale, err)
		}
		leaving, leave := context.WithTimeout(ctx, time.Second)
		defer leave()
		if _, err := unknown.Lookup(leaving, key); fault.KindOf(err) != fault.Unavailable {
			t.Errorf("the client that leaves: %v", err)
		}
		var all sync.WaitGroup
		for name, call := range map[string]func() (stale bool, err error){
			"unknown key": func() (bool, error) {
				c, err := unknown.Lookup(ctx, key)
				return c.Stale, err
			},
			"fresh key": func() (bool, error) {
				c, err := known.Lookup(WithoutStale(ctx), key)
				return c.Stale, err
			},
			"limits": func() (bool, error) {
				_, err := unknown.Limits(ctx, u.ID)
				return false, err
			},
			"token keys": func() (bool, error) {
				_, err := unknown.knownTokenKeys(ctx)
				return false, err
			},
		} {
			all.Go(func() {
				if stale, err := call(); stale || err != nil {
					t.Errorf("%s: stale is %t, %v", name, stale, err)
				}
			})
		}
		if c, err := known.Lookup(WithoutStale(t.Context()), key); err != nil || !c.Stale {
			t.Errorf("a request that cannot be held: stale is %t, %v", c.Stale, err)
		}
		time.Sleep(time.Minute)
		close(f.users.gate)
		all.Wait()
	})
}

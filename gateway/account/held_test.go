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

// holdable marks a request as one that the gateway can hold. The fake name server never calls its
// methods.
type holdable struct{ hold.Request }

// TestHeldLookups lets the name server hang for a minute. A request that can be held and has no
// usable cached credential must wait for the server, even if the client that started the shared
// read has disconnected.
func TestHeldLookups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		// Of these two gateways, only the first gets the key into its cache.
		known, unknown := open(t, f), open(t, f)
		u := create(t, known, "a@example.com")
		key := u.Keys[0].AccessKey
		ctx := hold.With(t.Context(), holdable{})
		if _, err := known.Lookup(ctx, key); err != nil {
			t.Fatal(err)
		}

		// The cached credential becomes stale, and the name server begins to hang.
		time.Sleep(2 * MaxTTL)
		f.users.gate = make(chan struct{})
		if c, err := known.Lookup(ctx, key); err != nil || !c.Stale {
			t.Errorf("with an older answer: stale is %t, %v", c.Stale, err)
		}
		// On the gateway without the key, a client starts the shared read, and gives up after a
		// second.
		leaving, leave := context.WithTimeout(ctx, time.Second)
		defer leave()
		if _, err := unknown.Lookup(leaving, key); fault.KindOf(err) != fault.Unavailable {
			t.Errorf("the client that leaves: %v", err)
		}

		// These calls have nothing usable in the cache, or refuse a stale result, so they must
		// wait.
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
		// WithoutStale has no effect on a request that cannot be held, so that request gets the
		// stale credential.
		if c, err := known.Lookup(WithoutStale(t.Context()), key); err != nil || !c.Stale {
			t.Errorf("a request that cannot be held: stale is %t, %v", c.Stale, err)
		}

		// The name server answers after a minute, long after the shared reads have timed out.
		time.Sleep(time.Minute)
		close(f.users.gate)
		all.Wait()
	})
}

package content

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/base/hold"
)

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// TestPartsAhead reads 20 parts of 5 MiB. Reads must overlap only if the servers are slower than
// the client, and the client must get the parts in order, up to the first failure.
func TestPartsAhead(t *testing.T) {
	t.Parallel()
	const (
		parts  = 20
		pieces = 5     // writes of 1 MiB in each part
		never  = parts // a part number that no part has
		ms     = time.Millisecond
	)
	broken := errors.New("broken")
	for name, c := range map[string]struct {
		server, client           time.Duration // the delay of a read, and of a write to the client
		serverFails, clientFails int           // the part at which that side fails
		overlap                  bool          // whether reads must run at the same time
	}{
		"fast server":   {0, ms, never, never, false},
		"slow server":   {20 * ms, ms, never, never, true},
		"slow client":   {20 * ms, time.Second, never, never, false},
		"damaged part":  {20 * ms, ms, 7, never, true},
		"client leaves": {20 * ms, ms, never, 7, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var running atomic.Int32
			var overlap, failedOnce atomic.Bool

			// Prepare the read of each part. Its delay varies, so that later reads can overtake
			// earlier ones. The first byte of each write is the part's index.
			var all []stretch
			for i := range parts {
				all = append(all, stretch{pieces << 20, func(_ context.Context, w io.Writer) (err error) {
					// Remember if two reads ever run at the same time.
					overlap.CompareAndSwap(false, running.Add(1) > 1)
					defer running.Add(-1)
					time.Sleep(c.server * time.Duration(3-i%3))
					if i == c.serverFails {
						return broken
					}
					// Let one read that was started ahead of time fail once. It must be retried.
					if c.overlap && i == 5 && !failedOnce.Swap(true) {
						return errors.New("the server is unreachable before the turn of this part")
					}
					b := make([]byte, 1<<20)
					b[0] = byte(i)
					for n := 0; n < pieces && err == nil; n++ {
						_, err = w.Write(b)
					}
					return err
				}})
			}

			// Read all parts, and record the part of each write that reaches the client.
			var got []byte
			s := newStore(nil)
			err := s.readStretches(t.Context(), all, writerFunc(func(p []byte) (int, error) {
				time.Sleep(c.client)
				if int(p[0]) == c.clientFails {
					return 0, broken
				}
				got = append(got, p[0])
				return len(p), nil
			}))

			wholeParts := min(c.serverFails, c.clientFails)
			if wantBroken := wholeParts < parts; errors.Is(err, broken) != wantBroken {
				t.Errorf("%s: got the error %v", name, err)
			}
			if len(got) != wholeParts*pieces || !slices.IsSorted(got) {
				t.Errorf("%s: got pieces of the parts %v", name, got)
			}
			if overlap.Load() != c.overlap {
				t.Errorf("%s: overlap is %t", name, overlap.Load())
			}
			if running.Load() != 0 || s.earlyReads.Load() != 0 {
				t.Errorf("%s: %d reads still run, and %d count as early", name, running.Load(), s.earlyReads.Load())
			}
		})
	}
}

// TestEarlyReadIsNotHeld reads parts, of which one is on an unreachable server. The request may be
// held for that part only after the client has got all earlier parts.
func TestEarlyReadIsNotHeld(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const parts = 10
		const unreachable = 7 // the index of the part whose server is unreachable
		var written, refused atomic.Int32
		var all []stretch
		// The read of the unreachable part asks to be held. That must be refused while it runs
		// ahead of time, and granted when it is retried after all earlier parts.
		for i := range parts {
			all = append(all, stretch{1 << 20, func(ctx context.Context, w io.Writer) error {
				const anyService = 1
				if i == unreachable && !hold.Of(ctx).Begin(anyService) {
					refused.Add(1)
					return errors.New("the server is unreachable")
				}
				if i == unreachable && written.Load() != unreachable {
					t.Errorf("held after %d parts", written.Load())
				}
				time.Sleep(20 * time.Millisecond)
				_, err := w.Write(make([]byte, 1<<20))
				return err
			}})
		}
		err := newStore(nil).readStretches(held(t), all, writerFunc(func(p []byte) (int, error) {
			time.Sleep(time.Millisecond)
			written.Add(1)
			return len(p), nil
		}))
		if err != nil || written.Load() != parts || refused.Load() != 1 {
			t.Errorf("%d parts were written, %d reads were refused, %v", written.Load(), refused.Load(), err)
		}
	})
}

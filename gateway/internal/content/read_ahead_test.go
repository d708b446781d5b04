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

// TestPartsAhead reads 20 parts of 5 MiB.
func TestPartsAhead(t *testing.T) {
	t.Parallel()
	const parts, pieces, never, ms = 20, 5, 20, time.Millisecond
	broken := errors.New("broken")
	for name, c := range map[string]struct {
		server, client           time.Duration
		serverFails, clientFails int // at this part
		overlap                  bool
	}{
		"fast server":   {0, ms, never, never, false},
		"slow server":   {20 * ms, ms, never, never, true},
		"slow client":   {20 * ms, time.Second, never, never, false},
		"damaged part":  {20 * ms, ms, 7, never, true},
		"client leaves": {20 * ms, ms, never, 7, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var running atomic.Int32
			var overlap, wasAway atomic.Bool
			var all []stretch
			for i := range parts {
				all = append(all, stretch{pieces << 20, func(_ context.Context, w io.Writer) (err error) {
					overlap.CompareAndSwap(false, running.Add(1) > 1)
					defer running.Add(-1)
					time.Sleep(c.server * time.Duration(3-i%3))
					if i == c.serverFails {
						return broken
					}
					if c.overlap && i == 5 && !wasAway.Swap(true) {
						return errors.New("the server is away before the turn of this part")
					}
					b := make([]byte, 1<<20)
					b[0] = byte(i)
					for n := 0; n < pieces && err == nil; n++ {
						_, err = w.Write(b)
					}
					return err
				}})
			}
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
			whole := min(c.serverFails, c.clientFails)
			if errors.Is(err, broken) != (whole < parts) || len(got) != whole*pieces || !slices.IsSorted(got) {
				t.Errorf("%s: got pieces of the parts %v, and %v", name, got, err)
			}
			if overlap.Load() != c.overlap || running.Load() != 0 || s.earlyReads.Load() != 0 {
				t.Errorf("%s: overlap is %t, %d reads run, and %d count as early", name, overlap.Load(),
					running.Load(), s.earlyReads.Load())
			}
		})
	}
}

// TestEarlyReadIsNotHeld reads parts, of which one is at a server that is away.
func TestEarlyReadIsNotHeld(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const parts, away = 10, 7
		var written, refused atomic.Int32
		var all []stretch
		for i := range parts {
			all = append(all, stretch{1 << 20, func(ctx context.Context, w io.Writer) error {
				if i == away && !hold.Of(ctx).Begin(1) {
					refused.Add(1)
					return errors.New("the server is away")
				}
				if i == away && written.Load() != away {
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

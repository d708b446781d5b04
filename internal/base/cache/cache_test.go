package cache

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

// TestWhatIsKept asks for one key twice. A value or a lasting error must be read only once, and any
// other error both times.
func TestWhatIsKept(t *testing.T) {
	t.Parallel()
	damaged := errors.New("damaged")
	unreachable := errors.New("unreachable")
	isDamage := func(err error) bool { return err == damaged }
	for name, tc := range map[string]struct {
		lasts func(error) bool
		err   error
		reads int
	}{
		"a value":              {nil, nil, 1},
		"an error":             {nil, damaged, 2},
		"an error that lasts":  {isDamage, damaged, 1},
		"an error that passes": {isDamage, unreachable, 2},
	} {
		c := Cache[int, int]{Limit: 1, Lasts: tc.lasts}
		reads := 0
		for range 2 {
			v, err := c.Get(t.Context(), 1, func() (int, error) {
				reads++
				return 7, tc.err
			})
			if v != 7 || err != tc.err {
				t.Errorf("%s: got %d, %v", name, v, err)
			}
		}
		if reads != tc.reads {
			t.Errorf("%s: %d reads, want %d", name, reads, tc.reads)
		}
	}
}

func TestLimit(t *testing.T) {
	t.Parallel()
	c := Cache[int, int]{Limit: 3}
	for key := range 10 {
		v, err := c.Get(t.Context(), key, func() (int, error) { return key, nil })
		if v != key || err != nil || len(c.results) != min(key+1, c.Limit) {
			t.Errorf("key %d: got %d, %v, and %d results are kept", key, v, err, len(c.results))
		}
	}
}

// TestCallersKeepTheirContexts lets three callers ask for one result. Two of them give up, among
// them the one that reads. The third must still get the result.
func TestCallersKeepTheirContexts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := Cache[int, int]{Limit: 1}
		reads := 0
		// Each read blocks until the test sends its outcome on answer.
		answer := make(chan error)
		// begin starts a caller, and returns its cancel function and a channel for its error.
		begin := func() (context.CancelFunc, <-chan error) {
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() {
				_, err := c.Get(ctx, 1, func() (int, error) {
					reads++
					return 0, <-answer
				})
				ended <- err
			}()
			synctest.Wait()
			return cancel, ended
		}
		cancelReader, reader := begin()
		cancelHasty, hasty := begin()
		_, waiter := begin()

		// A caller that is only waiting for another caller's read can give up at once.
		cancelHasty()
		if err := <-hasty; !errors.Is(err, context.Canceled) || reads != 1 {
			t.Errorf("a caller that waited got %v after %d reads", err, reads)
		}

		// The caller that reads gives up, so the remaining caller starts a second read.
		cancelReader()
		answer <- context.Canceled
		if err := <-reader; !errors.Is(err, context.Canceled) {
			t.Errorf("the reader got %v", err)
		}
		answer <- nil
		if err := <-waiter; err != nil || reads != 2 {
			t.Errorf("the last caller got %v after %d reads", err, reads)
		}
	})
}

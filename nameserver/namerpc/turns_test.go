package namerpc

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"ostor/internal/base/fair"
	"ostor/internal/cluster"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
)

// worker is a name server whose GetBucket blocks until done gets a value or is closed. It counts
// the calls that are running.
type worker struct {
	cluster.NameServer
	running atomic.Int64
	done    chan bool
}

func (w *worker) GetBucket(context.Context, string) (cluster.Bucket, error) {
	w.running.Add(1)
	defer w.running.Add(-1)
	<-w.done
	return cluster.Bucket{}, nil
}

// caller calls a handler for a user.
type caller struct {
	h    rpc.Handler
	user uint64
}

func (c caller) Call(ctx context.Context, op uint16, request, _ []byte) ([]byte, error) {
	call := rpc.Call{Op: op, Request: request, User: c.user}
	err := c.h(ctx, &call)
	return call.Reply, err
}

// TestTurns checks that a busy name server serves next the user with the fewest running calls. The
// cluster's own calls, which have user 0, never wait for the calls of users.
func TestTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const atOnce = 4
		queue := fair.NewFixed(atOnce)
		workers := map[uint64]*worker{}
		var calls sync.WaitGroup
		// begin starts n calls for a user, and returns when each of them runs or waits.
		begin := func(user uint64, n int) {
			w := &worker{done: make(chan bool)}
			workers[user] = w
			ns := wire.NewNameServer(caller{handler(w, queue), user})
			for range n {
				calls.Go(func() {
					if _, err := ns.GetBucket(t.Context(), "b"); err != nil {
						t.Error(err)
					}
				})
			}
			synctest.Wait()
		}
		// check verifies how many calls of a user are running.
		check := func(user uint64, want int64) {
			t.Helper()
			if got := workers[user].running.Load(); got != want {
				t.Errorf("%d calls of user %d run, want %d", got, user, want)
			}
		}

		// User 1 takes as many calls as the fair queue lets run at once. The cluster's own calls
		// still start, but user 2 must wait.
		begin(1, 100)
		check(1, atOnce)
		begin(0, 10)
		check(0, 10)
		begin(2, 1)
		check(2, 0)

		// When one call of user 1 ends, the call of user 2 starts, ahead of user 1's waiting calls.
		workers[1].done <- true
		synctest.Wait()
		check(1, atOnce-1)
		check(2, 1)
		for _, w := range workers {
			close(w.done)
		}
		calls.Wait()
	})
}

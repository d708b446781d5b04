package store

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestSlowReads checks that updates and checkpoints don't wait for one read after the other when
// each read of the mount takes 5 ms. The clock is simulated, so the times are exact.
func TestSlowReads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const keys, delay = 20_000, 5 * time.Millisecond
		fsys := faultfs.New(newFS(t), 1)
		o := smallOptions(fsys, &fake.Owner{Gen: 1})
		o.SegmentBytes = 8 << 20
		o.LogBytes = 64 << 20
		o.MemtableBytes = 64 << 20
		o.CacheBytes = 256 << 10 // the cache has 32 of about 800 pages
		s := mustOpen(t, o)
		key := func(i int) []byte { return fmt.Appendf(nil, "key%08d", i) }
		mustUpdate(t, s, func(tx *Tx) error {
			for i := range keys {
				tx.Put(key(i), make([]byte, 250))
			}
			return nil
		})
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		fsys.Add(faultfs.Rule{Ops: faultfs.OpRead, Delay: delay})

		// Updates read their pages in parallel. So a writer needs the time of a few reads for each
		// of its updates, however many other writers there are.
		const writers, each = 64, 20
		begun := time.Now()
		var work sync.WaitGroup
		for w := range writers {
			rng := rand.New(rand.NewPCG(1, uint64(w)))
			work.Go(func() {
				for range each {
					k := key(rng.IntN(keys))
					mustUpdate(t, s, func(tx *Tx) error {
						old, ok, err := tx.Get(k)
						if err != nil || !ok {
							return errors.Join(err, fault.NotFound)
						}
						tx.Put(k, append([]byte{1}, old...))
						return nil
					})
				}
			})
		}
		work.Wait()
		// An update runs again if its page was not in memory. At least half of the updates must
		// have done so, or else the test has measured too few reads.
		reruns := s.Stats().Reruns
		took := time.Since(begun)
		if limit := each * 4 * delay; took > limit || reruns < writers*each/2 {
			t.Errorf("%d updates of each of %d writers took %s with %d reruns, want at most %s", each, writers, took,
				reruns, limit)
		}

		// A checkpoint has at least 40 reads in flight, on average.
		begun = time.Now()
		read := fsys.Seen(faultfs.OpRead)
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		read = fsys.Seen(faultfs.OpRead) - read
		took = time.Since(begun)
		if limit := time.Duration(read) * delay / 40; took > limit || read < 400 {
			t.Errorf("a checkpoint with %d reads took %s, want at most %s", read, took, limit)
		}

		// An iterator has at least 8 reads in flight, on average.
		begun = time.Now()
		read = fsys.Seen(faultfs.OpRead)
		sn := s.Snapshot()
		it := sn.Iter(nil, nil)
		n := 0
		for it.Next() {
			n++
		}
		it.Close()
		sn.Close()
		read = fsys.Seen(faultfs.OpRead) - read
		took = time.Since(begun)
		if limit := time.Duration(read) * delay / 8; took > limit || n != keys || it.Err() != nil {
			t.Errorf("a walk over %d keys with %d reads took %s, want at most %s: %v", n, read, took, limit, it.Err())
		}
		fsys.Clear()
		mustClose(t, s)
	})
}

// TestPace checks that writers slow down to the speed of the checkpoints. Without that, they would
// fill both memtables at once and get fault.Busy.
func TestPace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
		o.StallFor = time.Second
		o.Sweep = func(context.Context, uint64, iter.Seq2[[]byte, []byte]) error {
			time.Sleep(time.Second) // a checkpoint takes this long
			return nil
		}
		s := mustOpen(t, o)
		var work sync.WaitGroup
		for w := range 8 {
			work.Go(func() {
				for i := range 200 {
					mustUpdate(t, s, put(fmt.Sprintf("%d-%d", w, i), fmt.Sprintf("%01000d", i)))
				}
			})
		}
		work.Wait()
		if n := s.Stats().Checkpoints; n < 5 {
			t.Errorf("only %d checkpoints were made, so the test has tested little", n)
		}
		mustClose(t, s)
	})
}

// TestBusy checks that updates don't hang while a checkpoint cannot finish. They get fault.Busy
// within StallFor, and succeed again when the checkpoint is done.
func TestBusy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
		o.StallFor = time.Second
		release := make(chan struct{})
		o.Sweep = func(context.Context, uint64, iter.Seq2[[]byte, []byte]) error {
			<-release
			return nil
		}
		s := mustOpen(t, o)

		// Eight writers update until they are refused.
		var work sync.WaitGroup
		var mu sync.Mutex
		var busy int
		for w := range 8 {
			work.Go(func() {
				for i := 0; ; i++ {
					begun := time.Now()
					err := s.Update(t.Context(), put(fmt.Sprintf("%d-%d", w, i), fmt.Sprintf("%01000d", i)))
					if took := time.Since(begun); took > o.StallFor+100*time.Millisecond {
						t.Errorf("an update took %s", took)
					}
					if errors.Is(err, fault.Busy) {
						mu.Lock()
						busy++
						mu.Unlock()
						return
					}
					if err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		work.Wait()
		if busy != 8 {
			t.Errorf("%d of 8 writers were told to come back later", busy)
		}
		close(release)
		synctest.Wait()
		mustUpdate(t, s, put("after", "it"))
		mustClose(t, s)
	})
}

// stalledFS is a mount whose directory listings can hang. While the field "moves" points to a
// channel, a listing waits until that channel is closed.
type stalledFS struct {
	fsbackend.FS
	moves *atomic.Pointer[chan struct{}] // listings hang only while it points to a channel
}

func (f stalledFS) List(dir string) ([]string, error) {
	if moves := f.moves.Load(); moves != nil {
		<-*moves
	}
	return f.FS.List(dir)
}

// TestStallIsNotBusy lets the mount hang for a minute while both memtables are full. No update may
// get fault.Busy for that, whether it waits through the hang, or times out and is sent again.
func TestStallIsNotBusy(t *testing.T) {
	t.Parallel()
	for _, timeout := range []time.Duration{time.Hour, 5 * time.Second, 100 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			fsys := stalledFS{newFS(t), new(atomic.Pointer[chan struct{}])}
			o := smallOptions(fsys, &fake.Owner{Gen: 1})
			o.StallFor = time.Second
			checkpoints := gateCheckpoints(&o)
			s := mustOpen(t, o)

			// Fill both memtables while the checkpoint is blocked, and then let the mount hang.
			mustUpdate(t, s, put("a", "1"))
			beginCheckpoint(t, s)
			fill(t, s, o.MemtableBytes)
			// Listings hang until this channel is closed.
			moves := make(chan struct{})
			fsys.moves.Store(&moves)
			var writers sync.WaitGroup
			for w := range 3 {
				writers.Go(func() {
					for ; ; time.Sleep(2 * time.Second) {
						ctx, cancel := context.WithTimeout(t.Context(), timeout)
						err := s.Update(ctx, put(fmt.Sprint(w), "v"))
						cancel()
						if errors.Is(err, context.DeadlineExceeded) {
							continue
						}
						if err != nil {
							t.Errorf("a writer that waits for %s at a time: %v", timeout, err)
						}
						return
					}
				})
			}

			// End the hang after a minute. Then all writers must succeed.
			time.Sleep(time.Minute)
			close(moves)
			time.Sleep(o.StallFor / 2) // the checkpoint needs a little more time after the hang
			close(checkpoints)
			writers.Wait()
			mustClose(t, s)
		})
	}
}

// TestPrepareClose checks that PrepareClose makes the last checkpoint, that Close makes no other,
// and that the updates in between reach the next owner.
func TestPrepareClose(t *testing.T) {
	t.Parallel()
	synctest.Test(t, prepareClose)
}

// prepareClose is the body of TestPrepareClose, which runs with a simulated clock.
func prepareClose(t *testing.T) {
	o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
	s := mustOpen(t, o)
	mustUpdate(t, s, put("early", "1"))
	if err := s.PrepareClose(t.Context()); err != nil {
		t.Fatal(err)
	}
	synctest.Wait() // a checkpoint is counted a moment after its callers have been released
	early := s.Stats().Checkpoints
	mustUpdate(t, s, put("late", "2"))
	mustClose(t, s)
	if all := s.counters.checkpoints.Load(); early != 1 || all != 1 {
		t.Errorf("%d checkpoints before Close and %d after it, want 1", early, all)
	}

	// The next owner must find the update in the tree and the one in the log.
	o.Owner = &fake.Owner{Gen: 2}
	s = mustOpen(t, o)
	defer mustClose(t, s)
	sn := s.Snapshot()
	defer sn.Close()
	for _, key := range []string{"early", "late"} {
		if _, ok, err := sn.Get([]byte(key)); err != nil || !ok {
			t.Errorf("%s: found %t, %v", key, ok, err)
		}
	}
}

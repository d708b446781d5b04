package store

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// gateCheckpoints makes each checkpoint wait until the test sends its result on the returned
// channel. Closing the channel lets all checkpoints succeed.
func gateCheckpoints(o *Options) chan<- error {
	results := make(chan error)
	o.Sweep = func(ctx context.Context, _ uint64, _ iter.Seq2[[]byte, []byte]) error {
		select {
		case err := <-results:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return results
}

// beginCheckpoint freezes the memtable, which must not be empty.
func beginCheckpoint(t *testing.T, s *Store) {
	t.Helper()
	if _, err := s.freeze(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// fill makes small lazy updates until the active memtable has n bytes.
func fill(t *testing.T, s *Store, n int64) {
	t.Helper()
	for i := 0; s.Stats().MemtableBytes < n; i++ {
		if err := s.UpdateLazy(t.Context(), put(fmt.Sprintf("fill%05d", i), strings.Repeat("v", 300))); err != nil {
			t.Fatal(err)
		}
	}
}

// timed makes an update with a timeout of one minute, and returns how long it took.
func timed(s *Store, fn func(*Tx) error) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	begun := time.Now()
	err := s.Update(ctx, fn)
	return time.Since(begun), err
}

// freeing is like put, but marks the batch as one that frees space.
func freeing(key, value string) func(*Tx) error {
	return func(tx *Tx) error {
		tx.Frees()
		return put(key, value)(tx)
	}
}

// reading returns an update function that reads a key, and then sets the key "has read".
func reading(key string) func(*Tx) error {
	return func(tx *Tx) error {
		if _, ok, err := tx.Get([]byte(key)); err != nil || !ok {
			return errors.Join(err, fault.NotFound)
		}
		return put("has read", key)(tx)
	}
}

// TestFullMemtables has updates while both memtables are full. They must wait for the checkpoint,
// because the memtables bound the store's memory. They must not wait any longer once the checkpoint
// is done, the store has failed, or the caller has given up.
func TestFullMemtables(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
		results := gateCheckpoints(&o)
		s := mustOpen(t, o)
		defer s.abandon()
		fill(t, s, 1) // a checkpoint needs at least one entry
		for _, result := range []error{nil, fault.Unavailable} {
			beginCheckpoint(t, s)
			fill(t, s, o.MemtableBytes)

			// While the checkpoint is blocked, an update waits until its timeout.
			took, err := timed(s, put("late", ""))
			if !errors.Is(err, context.DeadlineExceeded) || took != time.Minute {
				t.Errorf("an update without room: %v after %s", err, took)
			}

			// An update that waits goes on when the checkpoint ends. Its function runs only if the
			// checkpoint has succeeded.
			ran := false
			done := make(chan error)
			go func() {
				done <- s.Update(t.Context(), func(*Tx) error {
					ran = true
					return nil
				})
			}()
			synctest.Wait()
			results <- result
			if err := <-done; !errors.Is(err, result) || ran != (result == nil) {
				t.Errorf("after a checkpoint with the result %v: %v, the function ran: %v", result, err, ran)
			}
			if result == nil {
				if _, ok := contents(t, s)["late"]; ok {
					t.Error("the update that was given up has changed something")
				}
			}
		}
	})
}

// TestPauses checks how long pacing delays an update. An update is delayed only while a checkpoint
// runs, and more when less memory is left. It is delayed once, even if its function runs twice.
// Lazy updates are not delayed, and neither is any update in a store without Options.StallFor.
func TestPauses(t *testing.T) {
	t.Parallel()
	for _, stallFor := range []time.Duration{0, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			fsys := newFS(t)
			o := smallOptions(fsys, &fake.Owner{Gen: 1})
			o.MaxDelay = -1 // group commits do not wait, so only pacing can delay an update
			s := mustOpen(t, o)
			// After the restart, these keys are in pages that are not cached.
			for i := range 100 {
				mustUpdate(t, s, put(fmt.Sprintf("cold%02d", i), strings.Repeat("v", 1000)))
			}
			mustClose(t, s)
			o.Owner = &fake.Owner{Gen: 2, Prior: 1}
			o.StallFor = stallFor
			results := gateCheckpoints(&o)
			s = mustOpen(t, o)
			// check makes an update, and checks for how long it was delayed.
			check := func(when string, fn func(*Tx) error, atLeast, atMost time.Duration) {
				t.Helper()
				if stallFor == 0 {
					atLeast = 0
					atMost = 0
				}
				if took, err := timed(s, fn); err != nil || took < atLeast || took > atMost {
					t.Errorf("%s: an update took %s, want %s to %s: %v", when, took, atLeast, atMost, err)
				}
			}
			fill(t, s, o.MemtableBytes*3/4)
			check("no checkpoint", put("a", "1"), 0, 0)
			beginCheckpoint(t, s)
			check("an empty memtable", put("a", "1"), 0, 0)
			fill(t, s, o.MemtableBytes*3/4)
			// When the memtable is three quarters full, the delay is a quarter of longestPace.
			check("a memtable of three quarters", reading("cold10"), longestPace/5, longestPace/3)
			if s.Stats().Reruns == 0 {
				t.Error("the function ran only once, so the test has tested little")
			}
			begun := time.Now()
			if err := s.UpdateLazy(t.Context(), put("b", "2")); err != nil || time.Since(begun) > 0 {
				t.Errorf("a lazy update took %s: %v", time.Since(begun), err)
			}
			// In a store that paces its updates, a deadline must end the delay, and an update
			// without room must get fault.Busy within StallFor.
			if stallFor > 0 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
				defer cancel()
				if err := s.Update(ctx, put("late", "")); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("an update that was given up: %v", err)
				}
				// The next update is first paced, then waits for a page, and then finds the
				// memtable full.
				fill(t, s, o.MemtableBytes-1000)
				go func() {
					time.Sleep(time.Millisecond)
					fill(t, s, o.MemtableBytes)
				}()
				if took, err := timed(s, reading("cold90")); !errors.Is(err, fault.Busy) || took > stallFor {
					t.Errorf("an update without room: %v after %s, want busy after %s", err, took, stallFor)
				}
			}
			close(results)
			synctest.Wait()
			if _, ok := contents(t, s)["late"]; ok {
				t.Error("the update that was given up has changed something")
			}
			mustClose(t, s)
		})
	}
}

// TestFullLog writes until the log is full, while a checkpoint is blocked. A batch that frees space
// still finds room. Other batches wait for the checkpoint.
func TestFullLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
		o.LogBytes = 256 << 10
		o.MemtableBytes = 64 << 20
		results := gateCheckpoints(&o)
		s := mustOpen(t, o)
		value := strings.Repeat("v", 40_000) // so large that each segment holds only one value
		want := map[string]string{}
		// Write until an update times out. About one update for each segment must have found room.
		for err := error(nil); err == nil && len(want) < 20; {
			key := fmt.Sprint(len(want))
			_, err = timed(s, put(key, value))
			if err == nil {
				want[key] = value
			} else if !errors.Is(err, context.DeadlineExceeded) {
				t.Error(err)
			}
		}
		if n := int64(len(want)); n < o.LogBytes/o.SegmentBytes || n > o.LogBytes/o.SegmentBytes+1 {
			t.Errorf("%d updates found room", n)
		}
		if _, err := timed(s, freeing("frees", value)); err != nil {
			t.Errorf("a batch that frees space: %v", err)
		}

		// An ordinary update waits, and succeeds when the checkpoint may go on.
		done := make(chan error)
		go func() { done <- s.Update(t.Context(), put("late", value)) }()
		synctest.Wait()
		close(results)
		if err := <-done; err != nil {
			t.Errorf("after the checkpoint: %v", err)
		}
		want["frees"] = value
		want["late"] = value
		wantContents(t, s, want)
		mustClose(t, s)
	})
}

// TestNoNewSegments has a file system without room for more log segments. Updates must go on,
// because checkpoints make room in the existing segments. An update that waits must not get an
// error when the checkpoint is nearly done, but has not recycled the segments yet.
func TestNoNewSegments(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		segments int  // how many log segments can be created
		reserve  bool // the reserve can be created
		put      func(key, value string) func(*Tx) error
	}{
		"with the reserve":    {3, true, put},
		"without the reserve": {2, false, freeing},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := faultfs.New(newFS(t), 1, faultfs.Rule{Ops: faultfs.OpCreate, Name: "log-*", Skip: tc.segments,
				Err: fault.NoSpace})
			if !tc.reserve {
				f.Add(faultfs.Rule{Ops: faultfs.OpCreate, Name: reserveName, Err: fault.NoSpace})
			}
			// Make the check of the owner's right to write slow. That lengthens the time in a
			// checkpoint between writing the new root and recycling the log.
			slow := &fake.Owner{Gen: 1, OnCheck: func() { time.Sleep(time.Millisecond) }}
			o := smallOptions(f, slow)
			o.MemtableBytes = 64 << 20
			s := mustOpen(t, o)
			synctest.Wait()
			_, err := timed(s, put("plain", ""))
			wantRefusal := !tc.reserve
			if errors.Is(err, fault.NoSpace) != wantRefusal {
				t.Errorf("%s: a plain update: %v", name, err)
			}

			// Write much more than the existing segments can hold.
			for i := range 100 {
				if _, err := timed(s, tc.put(fmt.Sprint(i), strings.Repeat("v", 4000))); err != nil {
					t.Errorf("%s: update %d: %v", name, i, err)
					break
				}
			}
			mustClose(t, s)
		})
	}
}

// TestOnlySegment has a file system with room for a single file of the log, which is kept for
// batches that free space. Other updates must get an error, because no checkpoint will make room.
func TestOnlySegment(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := faultfs.New(newFS(t), 1, faultfs.Rule{Ops: faultfs.OpCreate, Name: "log-*", Skip: 1, Err: fault.NoSpace})
		s := mustOpen(t, smallOptions(f, &fake.Owner{Gen: 1}))
		synctest.Wait()
		if took, err := timed(s, put("a", "1")); !errors.Is(err, fault.NoSpace) || took > 0 {
			t.Errorf("an update: %v after %s", err, took)
		}
		if _, err := timed(s, freeing("b", "2")); err != nil {
			t.Errorf("a batch that frees space: %v", err)
		}

		// With room again, the log soon has more segments.
		f.Clear()
		time.Sleep(time.Minute)
		mustUpdate(t, s, put("c", "3"))
		wantContents(t, s, map[string]string{"b": "2", "c": "3"})
		mustClose(t, s)
	})
}

// TestRoomOnDamagedTree has a checkpoint that fails because of a damaged page. Updates go on until
// the log or the memtable is full, even if the log gets new segments slowly. Then updates fail at
// once with fault.Corrupt. Batches that free space may fill the memtable to twice its size.
func TestRoomOnDamagedTree(t *testing.T) {
	t.Parallel()
	const size = 20_000 // bytes of each value
	for name, tc := range map[string]struct {
		memtable, log int64
		newFile       time.Duration // how long the creation of a log segment takes
		// The store must accept "plain" bytes of ordinary batches, and after them "freeing" bytes
		// of batches that free space.
		plain, freeing int64
	}{
		"full memtable":           {128 << 10, 64 << 20, 0, 128 << 10, 128 << 10},
		"full memtable, slow log": {128 << 10, 64 << 20, time.Second, 128 << 10, 128 << 10},
		"full log":                {64 << 20, 512 << 10, time.Second, 384 << 10, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			fsys := newFS(t)
			f := faultfs.New(fsys, 1)
			if tc.newFile > 0 {
				f.Add(faultfs.Rule{Ops: faultfs.OpCreate, Name: "log-*", Delay: tc.newFile})
			}
			o := smallOptions(f, &fake.Owner{Gen: 1})
			o.MemtableBytes = tc.memtable
			o.LogBytes = tc.log
			s := mustOpen(t, o)
			mustUpdate(t, s, put("a", "1"))
			mustClose(t, s)

			// Damage the only leaf, and let the next owner's checkpoint fail on it.
			tree, leaf := leafOf(t, fsys)
			flipAt(t, fsys, tree, leaf+100)
			o.Owner = &fake.Owner{Gen: 2, Prior: 1}
			s = mustOpen(t, o)
			defer s.abandon()
			mustUpdate(t, s, put("a", "2"))
			if err := s.Checkpoint(t.Context()); !errors.Is(err, fault.Corrupt) {
				t.Fatalf("checkpoint: %v", err)
			}
			// write makes updates until one is refused, and returns how many bytes it has written.
			write := func(how func(key, value string) func(*Tx) error) (n int64) {
				for ; n < 2<<20; n += size {
					synctest.Wait()
					// The number of updates so far serves as a new key.
					took, err := timed(s, how(fmt.Sprint(s.Stats().Updates), strings.Repeat("v", size)))
					if errors.Is(err, fault.Corrupt) && took == 0 {
						return n
					}
					if err != nil {
						t.Fatalf("%s: an update after %d bytes: %v after %s", name, n, err, took)
					}
				}
				return n
			}
			if n := write(put); n < tc.plain || n > tc.plain+2*o.SegmentBytes {
				t.Errorf("%s: %d bytes had room, want %d", name, n, tc.plain)
			}
			if n := write(freeing); n < tc.freeing-size || n > tc.freeing+2*o.SegmentBytes {
				t.Errorf("%s: then %d bytes that free space had room, want %d", name, n, tc.freeing)
			}
		})
	}
}

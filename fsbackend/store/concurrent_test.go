package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestConcurrent lets writers move amounts between accounts, through many checkpoints, while
// readers add up all accounts. Every reader sees a consistent, durable state, and never an older
// one than before.
func TestConcurrent(t *testing.T) {
	t.Parallel()
	o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
	o.MemtableBytes = 16 << 10
	s := mustOpen(t, o)
	const accounts, writers, moves = 20, 8, 150
	key := func(i int) []byte { return fmt.Appendf(nil, "account%03d", i) }
	amount := func(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
	mustUpdate(t, s, func(tx *Tx) error {
		for i := range accounts {
			tx.Put(key(i), amount(1000))
		}
		return nil
	})

	// The readers check that the sum of all accounts never changes.
	var work, readers sync.WaitGroup
	var stop atomic.Bool
	for range 3 {
		readers.Add(1)
		go func() {
			defer readers.Done()
			var last uint64
			for !stop.Load() {
				err := s.View(func(sn *Snapshot) error {
					if sn.LSN() < last {
						return fmt.Errorf("LSN %d after %d", sn.LSN(), last)
					}
					last = sn.LSN()
					var sum uint64
					it := sn.Iter([]byte("account"), []byte("accounu")) // "accounu" is the first key after that prefix
					defer it.Close()
					for it.Next() {
						sum += binary.BigEndian.Uint64(it.Value())
					}
					if sum != accounts*1000 {
						return fmt.Errorf("LSN %d: the sum is %d", sn.LSN(), sum)
					}
					return it.Err()
				})
				if err != nil {
					t.Error(err)
					return
				}
			}
		}()
	}

	// Each writer moves amounts between accounts. It makes its number of moves, and then goes on
	// until there have been three checkpoints.
	for w := range writers {
		work.Add(1)
		go func() {
			defer work.Done()
			for i := 0; i < moves || s.Stats().Checkpoints < 3; i++ {
				// The factors 7 and 3 have no purpose but to vary the pairs of accounts.
				from, to := (w+i)%accounts, (w*7+i*3+1)%accounts
				err := s.Update(context.Background(), func(tx *Tx) error {
					a, _, err := tx.Get(key(from))
					if err != nil {
						return err
					}
					b, _, err := tx.Get(key(to))
					if err != nil || from == to {
						return err
					}
					tx.Put(key(from), amount(binary.BigEndian.Uint64(a)-1))
					tx.Put(key(to), amount(binary.BigEndian.Uint64(b)+1))
					tx.Put(fmt.Appendf(nil, "log/%d/%d", w, i), make([]byte, 100))
					return nil
				})
				if err != nil {
					t.Error(err)
					return
				}
				// An acknowledged update must be visible to readers.
				if own := fmt.Appendf(nil, "log/%d/%d", w, i); from != to {
					err := s.View(func(sn *Snapshot) error {
						if _, ok, err := sn.Get(own); !ok {
							return fmt.Errorf("%s is not there: %w", own, errors.Join(err, fault.Internal))
						}
						return nil
					})
					if err != nil {
						t.Error(err)
						return
					}
				}
			}
		}()
	}
	work.Wait()
	stop.Store(true)
	readers.Wait()
	if err := s.Check(t.Context()); err != nil {
		t.Error(err)
	}
	if st := s.Stats(); st.Checkpoints < 3 || st.Log.Commits > st.Updates {
		t.Errorf("too few checkpoints or too many commits: %+v", st)
	}
	mustClose(t, s)
}

// TestSnapshotStays checks that a snapshot does not change during later updates and checkpoints.
func TestSnapshotStays(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, smallOptions(newFS(t), &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("a", "1"))
	mustUpdate(t, s, put("!v", "volatile"))
	sn := s.Snapshot()
	defer sn.Close()
	for i := range 5 {
		mustUpdate(t, s, put("a", fmt.Sprint(i+2)))
		mustUpdate(t, s, func(tx *Tx) error {
			tx.Delete([]byte("!v"))
			return nil
		})
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		for k, want := range map[string]string{"a": "1", "!v": "volatile"} {
			if v, ok, err := sn.Get([]byte(k)); string(v) != want || !ok || err != nil {
				t.Errorf("%q: got %q, %v, %v", k, v, ok, err)
			}
		}
	}
	sn.Close()
	mustClose(t, s)
}

// TestFullLogWaits checks that writers wait when the log is full, until a checkpoint has made room.
// The checkpoint must not need a lock that they hold.
func TestFullLogWaits(t *testing.T) {
	t.Parallel()
	o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
	o.SegmentBytes = 16 << 10
	o.LogBytes = 64 << 10
	o.MemtableBytes = 64 << 20
	var s *Store
	// The channel "ready" keeps the sweep from using s before s is set.
	ready := make(chan struct{})
	slow := true
	// The first checkpoint hangs in its sweep until a writer has had to wait.
	o.Sweep = func(ctx context.Context, _ uint64, _ iter.Seq2[[]byte, []byte]) error {
		<-ready
		deadline := time.Now().Add(time.Minute)
		for slow && s.Stats().Stalls == 0 && time.Now().Before(deadline) {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(time.Millisecond):
			}
		}
		slow = false
		return nil
	}
	s = mustOpen(t, o)
	close(ready)

	// Write about 800 kB, many times the limit of the log.
	want := map[string]string{}
	for i := range 200 {
		k := fmt.Sprintf("key%d", i)
		v := fmt.Sprintf("%04000d", i)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		if err := s.Update(ctx, put(k, v)); err != nil {
			t.Fatalf("update %d: %v, %+v", i, err, s.Stats())
		}
		cancel()
		want[k] = v
	}
	if s.Stats().Stalls == 0 {
		t.Error("no writer had to wait, so the test has tested nothing")
	}
	wantContents(t, s, want)
	mustClose(t, s)
}

// TestWritersTakeTurns lets 64 goroutines update without pause until they have made 64,000 updates
// together. The writer lock is first come, first served, so each goroutine makes its share of them.
// With a lock that lets newcomers overtake, some goroutines wait for seconds.
func TestWritersTakeTurns(t *testing.T) {
	t.Parallel()
	o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
	o.LogBytes = 64 << 20
	o.MemtableBytes = 64 << 20
	s := mustOpen(t, o)
	const writers, share = 64, 1000
	var total atomic.Int64
	var updates [writers]int
	var work sync.WaitGroup
	start := make(chan struct{})
	for w := range writers {
		work.Go(func() {
			<-start
			for total.Add(1) <= writers*share {
				if err := s.UpdateLazy(context.Background(), put(fmt.Sprint(w), "")); err != nil {
					t.Error(err)
					return
				}
				updates[w]++
			}
		})
	}
	close(start)
	work.Wait()

	// Allow for the scheduler: a quarter of the average is enough.
	if least := slices.Min(updates[:]); least < share/4 {
		t.Errorf("a goroutine made %d updates while the average was %d: %v", least, share, updates)
	}
	mustClose(t, s)
}

// TestClockRunsWhileWritersWait checks that simulated time goes on while updates wait for a slow
// update. With a sync.Mutex as the writer lock, the clock of testing/synctest would stop, and this
// test would hang.
func TestClockRunsWhileWritersWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, smallOptions(newFS(t), &fake.Owner{Gen: 1}))
		var updates sync.WaitGroup
		for range 3 {
			updates.Go(func() {
				mustUpdate(t, s, func(*Tx) error {
					time.Sleep(time.Hour)
					return nil
				})
			})
		}
		updates.Wait()
		mustClose(t, s)
	})
}

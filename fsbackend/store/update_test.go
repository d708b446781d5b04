package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// ways lists the three methods with which a caller can make an update and get its result.
var ways = map[string]func(s *Store, fn func(*Tx) error) error{
	"Update":     func(s *Store, fn func(*Tx) error) error { return s.Update(context.Background(), fn) },
	"UpdateLazy": func(s *Store, fn func(*Tx) error) error { return s.UpdateLazy(context.Background(), fn) },
	"Submit": func(s *Store, fn func(*Tx) error) error {
		wait, err := s.Submit(fn)
		if err != nil {
			return err
		}
		return wait(context.Background())
	},
}

// TestVerdict has an update function that reads a value and returns an error because of it. The
// error must not be returned before the value is durable, and not at all if the sync of the log
// fails.
func TestVerdict(t *testing.T) {
	t.Parallel()
	verdict := errors.New("there is a value")
	for name, update := range ways {
		for _, lost := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				fsys := newFS(t)
				f := faultfs.New(fsys, 1)
				o := smallOptions(f, &fake.Owner{Gen: 1})
				o.LazyDelay = time.Hour
				s := mustOpen(t, o)
				mustUpdate(t, s, put("a", "1"))
				synctest.Wait()
				// This value is not durable yet when the function reads it.
				if err := s.UpdateLazy(t.Context(), put("b", "2")); err != nil {
					t.Fatal(err)
				}
				want := verdict
				if lost {
					want = fault.Unavailable
					f.Add(faultfs.Rule{Ops: faultfs.OpDatasync, Name: "log-*"})
				}
				err := update(s, func(tx *Tx) error {
					if _, ok, err := tx.Get([]byte("b")); !ok || err != nil {
						t.Errorf("%s: b: %v, %v", name, ok, err)
					}
					return verdict
				})
				leakedVerdict := lost && errors.Is(err, verdict)
				if !errors.Is(err, want) || leakedVerdict {
					t.Errorf("%s, log lost %v: got %v, want %v", name, lost, err, want)
				}

				// If the caller has got the function's error, the value must survive a power cut.
				crash := fsys.CrashClone(memfs.Nothing)
				s.abandon()
				next := mustOpen(t, smallOptions(crash, &fake.Owner{Gen: 2}))
				if got := contents(t, next); !lost && got["b"] != "2" {
					t.Errorf("%s: after a power cut there is %q", name, got)
				}
				next.abandon()
			})
		}
	}
}

// TestRefusedUpdates makes updates that cannot succeed. Update, UpdateLazy and Submit must each
// return the reason.
func TestRefusedUpdates(t *testing.T) {
	t.Parallel()
	for name, update := range ways {
		own := &fake.Owner{Gen: 1}
		o := smallOptions(newFS(t), own)
		o.Volatile = nil
		s := mustOpen(t, o)
		if err := update(s, put(strings.Repeat("k", MaxKeyBytes+1), "")); !errors.Is(err, fault.TooLarge) {
			t.Errorf("%s, long key: %v", name, err)
		}

		// The function's own error takes precedence over the error for its empty key.
		verdict := errors.New("the function's own error")
		if err := update(s, func(tx *Tx) error {
			tx.Put(nil, nil)
			return verdict
		}); !errors.Is(err, verdict) {
			t.Errorf("%s, two errors: %v", name, err)
		}

		// Without the right to write, the function must not even run.
		own.Lose()
		err := update(s, func(*Tx) error {
			t.Errorf("%s: the function runs", name)
			return nil
		})
		if !errors.Is(err, fault.Stale) {
			t.Errorf("%s without the right: %v", name, err)
		}
		if err := s.Begin(t.Context()); !errors.Is(err, fault.Stale) {
			t.Errorf("begin without the right: %v", err)
		}
		s.abandon()
	}
}

// TestWatch checks that the function of Store.Watch gets every key of a batch before readers can
// see the batch.
func TestWatch(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, smallOptions(newFS(t), &fake.Owner{Gen: 1}))
	var keys []string
	s.Watch(func(key []byte) {
		keys = append(keys, string(key))
		sn := s.Snapshot()
		defer sn.Close()
		if _, ok, err := sn.Get(key); ok || err != nil {
			t.Errorf("readers see %s before the watcher: %v", key, err)
		}
	})
	mustUpdate(t, s, func(tx *Tx) error {
		tx.Put([]byte("b"), nil)
		tx.Delete([]byte("a"))
		return nil
	})
	s.Watch(nil)
	mustUpdate(t, s, put("c", ""))
	if !slices.Equal(keys, []string{"b", "a"}) {
		t.Errorf("the watcher saw %q", keys)
	}
	mustClose(t, s)
}

// TestReadersSeeDurableGroups has three groups of records that wait for the disk. Readers must see
// each group only when that group is durable, and not already when an earlier group is.
func TestReadersSeeDurableGroups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := faultfs.New(newFS(t), 1)
		s := mustOpen(t, smallOptions(f, &fake.Owner{Gen: 1}))
		defer s.abandon()
		mustUpdate(t, s, put("a", "1"))

		// Each sync takes an hour. The next five updates queue up behind the first of these syncs.
		f.Add(faultfs.Rule{Ops: faultfs.OpDatasync, Name: "log-*", Delay: time.Hour})
		var last func(context.Context) error
		for _, key := range []string{"b", "c", "d", "e", "f"} { // 100 KB in segments of 64 KB
			var err error
			last, err = s.Submit(put(key, strings.Repeat("x", 20_000)))
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}

		// Every hour, count the keys that readers see, until they see all six. The records of the
		// five updates become durable in three groups, one group after the other, so the count must
		// rise in steps. A jump from one or two keys to all six means that readers have seen a
		// group too early.
		for seen := 1; seen < 6; time.Sleep(time.Hour) {
			synctest.Wait()
			// contents calls Check, which compares what readers see with what is durable.
			got := len(contents(t, s))
			skippedAGroup := got == 6 && seen < 3
			if got < seen || skippedAGroup {
				t.Fatalf("readers see %d values after %d", got, seen)
			}
			seen = got
		}
		if err := last(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// TestReadersDontSeeFrozenRecords freezes a memtable while its last records wait for the disk.
// Readers must not see these records, although the memtable has them.
func TestReadersDontSeeFrozenRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := faultfs.New(newFS(t), 1)
		s := mustOpen(t, smallOptions(f, &fake.Owner{Gen: 1}))
		synctest.Wait()
		f.Add(faultfs.Rule{Ops: faultfs.OpDatasync, Name: "log-*", Delay: time.Hour})
		for i, key := range []string{"a", "b"} { // "b" arrives while the disk is still writing "a"
			if _, err := s.Submit(put(key, "")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			synctest.Wait()
			// The updates so far have the LSNs 1 to i+1, so the next record gets i+2.
			if n := s.Stats().Log.Next; n != uint64(i+2) {
				t.Fatalf("the next record is %d", n)
			}
		}

		// The sync of "a" ends within the first hour, and that of "b" within the second.
		beginCheckpoint(t, s)
		time.Sleep(time.Hour)
		wantContents(t, s, map[string]string{"a": ""})
		time.Sleep(time.Hour)
		wantContents(t, s, map[string]string{"a": "", "b": ""})
		if n := s.Stats().Tree.Snapshots; n != 1 {
			t.Errorf("%d snapshots of the tree keep pages in use, want the current one", n)
		}
		mustClose(t, s)
	})
}

// TestLargestBatch checks that a batch of exactly MaxBatchBytes is accepted, and that one more byte
// is too many.
func TestLargestBatch(t *testing.T) {
	t.Parallel()
	o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
	o.SegmentBytes = 2 * MaxBatchBytes
	o.LogBytes = 8 * MaxBatchBytes
	o.MemtableBytes = 64 << 20
	s := mustOpen(t, o)
	// The loop's index, "more", is the number of bytes by which the batch exceeds the limit.
	for more, want := range []error{nil, fault.TooLarge} {
		err := s.Update(t.Context(), func(tx *Tx) error {
			value := make([]byte, MaxVolatileBytes)
			for i := range MaxBatchBytes/MaxVolatileBytes - 1 {
				tx.Put([]byte{'!', byte(i)}, value)
			}
			// Put a last value, and then replace it by one that brings the batch to the wanted
			// size.
			tx.Put([]byte("!last"), value[:MaxVolatileBytes/2])
			rest := MaxBatchBytes + more - tx.PayloadBytes()
			tx.Put([]byte("!last"), value[:MaxVolatileBytes/2+rest])
			return nil
		})
		if !errors.Is(err, want) {
			t.Errorf("a batch of %d bytes: %v, want %v", MaxBatchBytes+more, err, want)
		}
	}
	s.abandon()
}

// TestUpdateWithoutChanges checks that an update that only reads does not write to the log.
func TestUpdateWithoutChanges(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, smallOptions(newFS(t), &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("a", "1"))
	before := s.Stats().Log.Records
	mustUpdate(t, s, func(tx *Tx) error {
		_, _, err := tx.Get([]byte("a"))
		return err
	})
	if n := s.Stats().Log.Records - before; n > 0 {
		t.Errorf("%d records", n)
	}
	mustClose(t, s)
}

// TestUpdateIsGivenUp lets the context of an update expire while the update waits for the mount. If
// it waits for a page that its function reads, nothing changes. If it waits for the log, the batch
// still commits.
func TestUpdateIsGivenUp(t *testing.T) {
	t.Parallel()
	for _, op := range []faultfs.Op{faultfs.OpRead, faultfs.OpDatasync} {
		synctest.Test(t, func(t *testing.T) {
			f := faultfs.New(newFS(t), 1)
			s := mustOpen(t, smallOptions(f, &fake.Owner{Gen: 1}))
			for i := range 100 {
				mustUpdate(t, s, put(fmt.Sprintf("cold%02d", i), strings.Repeat("v", 1000)))
			}
			mustClose(t, s)
			s = mustOpen(t, smallOptions(f, &fake.Owner{Gen: 2, Prior: 1}))
			synctest.Wait()
			f.Add(faultfs.Rule{Ops: op, Delay: time.Hour})
			if took, err := timed(s, reading("cold50")); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("operation %d: %v after %s", op, err, took)
			}

			// Wait until the delayed operation has ended. The update would have set the key "has
			// read".
			f.Clear()
			time.Sleep(2 * time.Hour)
			if _, ok := contents(t, s)["has read"]; ok != (op == faultfs.OpDatasync) {
				t.Errorf("operation %d: the update has changed something: %v", op, ok)
			}
			mustClose(t, s)
		})
	}
}

// TestUpdateReadsDamage has an update function that reads a damaged page. The function must get the
// error without many reruns, because on a broken mount each read may take long.
func TestUpdateReadsDamage(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("a", "1"))
	mustClose(t, s)

	// Damage the leaf that has the key.
	tree, leaf := leafOf(t, fsys)
	flipAt(t, fsys, tree, leaf+100)
	s = mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 2, Prior: 1}))
	defer s.abandon()
	if err := s.Update(t.Context(), reading("a")); !errors.Is(err, fault.Corrupt) {
		t.Errorf("got %v, want Corrupt", err)
	}
	if n := s.Stats().Reruns; n != 1 {
		t.Errorf("the function ran again %d times, want once", n)
	}
}

package store

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// openGated opens a store in a bubble of synctest. Each checkpoint waits, with its memtable frozen,
// until the test receives from gate.
func openGated(t *testing.T, fsys fsbackend.FS) (s *Store, gate <-chan struct{}) {
	t.Helper()
	ch := make(chan struct{})
	o := openOptions(fsys, &fake.Owner{Gen: 1})
	o.Sweep = func(ctx context.Context, _ uint64, _ iter.Seq2[[]byte, []byte]) error {
		select {
		case ch <- struct{}{}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return mustOpen(t, o), ch
}

// TestIterLayers has keys in the tree, in a frozen and in an active memtable, and in a Tx. Each
// layer changes some keys of those below it. Iterators must show the newest value of each key, and
// skip deleted ones.
func TestIterLayers(t *testing.T) {
	t.Parallel()
	const keys = 20
	key := func(i int) string { return fmt.Sprintf("k%02d", i) }
	r := rand.New(rand.NewPCG(1, 1))
	want := map[string]string{}
	// change returns an update that sets some keys to the name of a layer, and deletes some others.
	change := func(layer string) func(tx *Tx) error {
		// Choose the changes here, because the Update function may run twice.
		changes := map[string]string{}
		for i := range keys {
			switch r.IntN(4) {
			case 0:
				changes[key(i)] = layer
			case 1:
				changes[key(i)] = ""
			}
		}
		return func(tx *Tx) error {
			for k, v := range changes {
				if v == "" {
					tx.Delete([]byte(k))
					delete(want, k)
				} else {
					tx.Put([]byte(k), []byte(v))
					want[k] = v
				}
			}
			return nil
		}
	}
	synctest.Test(t, func(t *testing.T) {
		// The first checkpoint passes the gate. The second one waits there with its frozen
		// memtable.
		s, gate := openGated(t, newFS(t))
		mustLog(t, s, change("tree"))
		go func() { <-gate }()
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		mustLog(t, s, change("frozen"))
		go func() { _ = s.Checkpoint(context.Background()) }()
		mustLog(t, s, change("active"))
		if st := s.Stats(); st.FrozenBytes == 0 || st.MemtableEntries == 0 || st.RootLSN != 1 {
			t.Fatalf("not in all layers: %+v", st)
		}

		// Check the iterators of a snapshot, and then those of a Tx with changes of its own.
		sn := s.Snapshot()
		checkIter(t, sn.Iter, want, keys)
		sn.Close()
		own := change("own")
		mustLog(t, s, func(tx *Tx) error {
			err := own(tx)
			checkIter(t, tx.Iter, want, keys)
			return err
		})

		// Let the waiting checkpoint pass, and then that of Close.
		<-gate
		go func() { <-gate }()
		mustClose(t, s)
	})
}

// checkIter compares the iterators that iterate returns with want, whose keys are among k00, k01
// and so on, up to the given number. It tries every range of keys, and a Seek before and after the
// first call of Next.
func checkIter(t *testing.T, iterate func(lo, hi []byte) *Iter, want map[string]string, keys int) {
	t.Helper()
	sorted := slices.Sorted(maps.Keys(want))
	// rest returns what an iterator over [from, to) must show.
	rest := func(from, to string) (all []string) {
		for _, k := range sorted {
			if k >= from && k < to {
				all = append(all, k+want[k])
			}
		}
		return all
	}
	// walk returns what an iterator shows. Not even a Seek may revive the iterator after its end.
	walk := func(it *Iter) (all []string) {
		for it.Next() {
			all = append(all, string(it.Key())+string(it.Value()))
		}
		it.Seek([]byte("k00"))
		if it.Next() || it.Err() != nil {
			t.Errorf("an iterator goes on after its end, or has an error: %v", it.Err())
		}
		it.Close()
		return all
	}
	for i := range keys {
		for j := range keys + 1 {
			lo, hi := fmt.Sprintf("k%02d", i), fmt.Sprintf("k%02d", j)
			if got := walk(iterate([]byte(lo), []byte(hi))); !slices.Equal(got, rest(lo, hi)) {
				t.Errorf("[%s, %s): %q, want %q", lo, hi, got, rest(lo, hi))
			}

			// Seek before the first Next. The bound "l" is above all keys.
			it := iterate([]byte(lo), nil)
			it.Seek([]byte(hi))
			if got, want := walk(it), rest(max(lo, hi), "l"); !slices.Equal(got, want) {
				t.Errorf("from %s, seek %s: %q, want %q", lo, hi, got, want)
			}

			// Call Seek after the first Next. Seek must never move the iterator back.
			it = iterate([]byte(lo), nil)
			if !it.Next() {
				it.Close()
				continue
			}
			next := string(it.Key()) + "\x00"
			it.Seek([]byte(hi))
			if got, want := walk(it), rest(max(next, hi), "l"); !slices.Equal(got, want) {
				t.Errorf("after %q, seek %s: %q, want %q", next, hi, got, want)
			}
		}
	}
}

// TestSweep checks which entries a checkpoint stores elsewhere, and that they are gone after that.
func TestSweep(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := openOptions(newFS(t), &fake.Owner{Gen: 1})
		var got []string
		var verdict atomic.Value // the kind of error that Sweep returns; fault.Other means none
		verdict.Store(fault.NoSpace)
		o.Sweep = func(_ context.Context, lsn uint64, entries iter.Seq2[[]byte, []byte]) error {
			got = []string{fmt.Sprint(lsn)}
			for k, v := range entries {
				got = append(got, string(k)+"="+string(v))
			}
			for range entries { // Sweep may stop the iteration early
				break
			}
			if kind := verdict.Load().(fault.Kind); kind != fault.Other {
				return kind
			}
			return nil
		}
		s := mustOpen(t, o)
		mustLog(t, s, func(tx *Tx) error {
			// The keys that begin with "!" are volatile.
			for _, k := range []string{"!c", "!b", "a", "!a", "b"} {
				tx.Put([]byte(k), []byte("1"))
			}
			return nil
		})
		mustLog(t, s, func(tx *Tx) error {
			tx.Delete([]byte("!b"))
			return nil
		})

		// While Sweep finds no room, the volatile entries stay in the store.
		if err := s.Checkpoint(t.Context()); !errors.Is(err, fault.NoSpace) {
			t.Errorf("checkpoint without room: %v", err)
		}
		wantContents(t, s, map[string]string{"!a": "1", "!c": "1", "a": "1", "b": "1"})

		// Let Sweep succeed. It must get LSN 2 and the volatile entries that are not deleted, in
		// order. Afterwards these entries must be gone from the store.
		verdict.Store(fault.Other)
		time.Sleep(time.Minute) // the checkpoint is tried again meanwhile
		synctest.Wait()
		if want := []string{"2", "!a=1", "!c=1"}; !slices.Equal(got, want) {
			t.Errorf("swept %q, want %q", got, want)
		}
		wantContents(t, s, map[string]string{"a": "1", "b": "1"})

		// An error of Sweep other than fault.NoSpace fails the store.
		verdict.Store(fault.Unavailable)
		mustLog(t, s, put("!d", "1"))
		if err := s.Checkpoint(t.Context()); !errors.Is(err, fault.Unavailable) || s.Err() == nil {
			t.Errorf("checkpoint after an error of Sweep: %v", err)
		}
		s.abandon()
	})
}

// TestCheckpointWaits calls Checkpoint while another checkpoint runs. The call must not return
// before the tree has every earlier update.
func TestCheckpointWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, gate := openGated(t, newFS(t))
		// start calls Checkpoint in the background, and returns the channel with its result.
		start := func(ctx context.Context) <-chan error {
			done := make(chan error, 1)
			go func() { done <- s.Checkpoint(ctx) }()
			synctest.Wait()
			return done
		}
		// Keys that begin with "!" are volatile, so a checkpoint drops them from the store.
		mustLog(t, s, put("!a", "1"))
		first := start(t.Context())
		second := start(t.Context()) // has no new update, so it only waits for the first checkpoint
		mustLog(t, s, put("!b", "1"))
		third := start(t.Context())
		ctx, cancel := context.WithCancel(t.Context())
		fourth := start(ctx)
		// A channel has a length above 0 once its call of Checkpoint has returned.
		if len(first)+len(second)+len(third)+len(fourth) > 0 {
			t.Error("a checkpoint ended before the memtable was written")
		}
		cancel()
		if err := <-fourth; !errors.Is(err, context.Canceled) {
			t.Errorf("after the context has ended: %v", err)
		}

		// The first checkpoint ends the first two calls. The third call needs the second
		// checkpoint.
		<-gate
		synctest.Wait()
		if err := errors.Join(<-first, <-second); err != nil || len(third) > 0 || s.Stats().RootLSN != 1 {
			t.Errorf("first memtable: %v, root at %d", err, s.Stats().RootLSN)
		}
		wantContents(t, s, map[string]string{"!b": "1"}) // the first checkpoint has swept "!a"
		<-gate
		if err := <-third; err != nil || s.Stats().RootLSN != 2 {
			t.Errorf("second memtable: %v, root at %d", err, s.Stats().RootLSN)
		}
		wantContents(t, s, map[string]string{})

		// A call that is still waiting must fail when the store ends.
		mustLog(t, s, put("!c", "1"))
		last := start(t.Context())
		s.abandon()
		if err := <-last; !errors.Is(err, fault.Unavailable) {
			t.Errorf("the store was closed: %v", err)
		}
	})
}

// TestPagesAreReused changes the same keys again and again, while readers come and go. The tree
// must use the pages of old values again.
func TestPagesAreReused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
		var used int64
		for i := range 40 {
			mustLog(t, s, func(tx *Tx) error {
				for k := range 10 {
					tx.Put(fmt.Appendf(nil, "k%d", k), []byte(strings.Repeat("v", 4000)))
				}
				return nil
			})
			sn := s.Snapshot()
			if err := s.Checkpoint(t.Context()); err != nil {
				t.Fatal(err)
			}
			sn.Close()
			sn.Close() // a second Close does nothing
			synctest.Wait()
			// After a few rounds the files have their final size.
			if i == 5 {
				used = fsys.Used()
			}
		}
		if grown := fsys.Used() - used; grown > 200_000 {
			t.Errorf("the files have grown by %d bytes", grown)
		}
		mustClose(t, s)
	})
}

// TestSnapshotClosedTwice keeps one snapshot open, and closes other snapshots twice. The tree must
// retain the pages of the open snapshot.
func TestSnapshotClosedTwice(t *testing.T) {
	t.Parallel()
	const keys = 200
	s := storeWithKeys(t, newFS(t), keys)
	kept := s.Snapshot()
	for range 5 {
		sn := s.Snapshot()
		sn.Close()
		sn.Close()
	}

	// Overwrite all keys several times. If the pages of the open snapshot were freed, they would be
	// reused here.
	for range 5 {
		mustUpdate(t, s, func(tx *Tx) error {
			for i := range keys {
				tx.Put(fmt.Appendf(nil, "k%04d", i), make([]byte, 100))
			}
			return nil
		})
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
	}

	// The open snapshot must still show the original, empty values.
	it := kept.Iter(nil, nil)
	n := 0
	for it.Next() {
		n++
		if len(it.Value()) > 0 {
			t.Errorf("%s has a later value", it.Key())
		}
	}
	it.Close()
	if it.Err() != nil || n != keys {
		t.Errorf("%d keys, %v", n, it.Err())
	}
	kept.Close()
	mustClose(t, s)
}

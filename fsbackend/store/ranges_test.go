package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestEachRange reads the keys of a store in several ranges at the same time. Together they must
// have each key once.
func TestEachRange(t *testing.T) {
	t.Parallel()
	const keys = 4000
	s := storeWithKeys(t, newFS(t), keys)
	mustUpdate(t, s, put("k0100x", "")) // this key is only in the memtable
	sn := s.Snapshot()
	if n := sn.Entries(); n != keys+1 {
		t.Errorf("%d entries, want %d", n, keys+1)
	}
	for _, tc := range []struct {
		lo, hi  []byte
		workers int
		want    int
	}{
		{nil, nil, 1, keys + 1}, {nil, nil, 0, keys + 1}, {[]byte("k0100"), []byte("k3000"), 3, 2901},
		{[]byte("k0100"), []byte("k0100x"), 1, 1}, {[]byte("x"), nil, 2, 0},
	} {
		var found sync.Map
		var ranges, running, n atomic.Int64
		err := sn.EachRange(t.Context(), tc.lo, tc.hi, tc.workers, func(_ context.Context, it *Iter) error {
			defer running.Add(-1)
			ranges.Add(1)
			if running.Add(1) > int64(tc.workers) && tc.workers > 0 {
				t.Errorf("%+v: too many calls at the same time", tc)
			}
			for it.Next() {
				if _, twice := found.LoadOrStore(string(it.Key()), true); twice {
					t.Errorf("%+v: %s is there twice", tc, it.Key())
				}
				n.Add(1)
			}
			return nil
		})
		// A span with many keys must have been divided into several ranges.
		notSplit := tc.want > 1 && ranges.Load() < 2
		if err != nil || n.Load() != int64(tc.want) || notSplit {
			t.Errorf("%+v: %d keys in %d ranges, %v", tc, n.Load(), ranges.Load(), err)
		}
	}
	sn.Close()
	mustClose(t, s)
}

// storeWithKeys returns an open store whose tree has the keys k0000, k0001 and so on.
func storeWithKeys(t *testing.T, fsys fsbackend.FS, keys int) *Store {
	t.Helper()
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	mustUpdate(t, s, func(tx *Tx) error {
		for i := range keys {
			tx.Put(fmt.Appendf(nil, "k%04d", i), nil)
		}
		return nil
	})
	if err := s.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestEachRangeFails checks that EachRange returns an error when its callback fails, the context is
// cancelled, the store is closed, or a leaf is damaged.
func TestEachRangeFails(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := storeWithKeys(t, fsys, 4000)
	sn := s.Snapshot()

	// With one worker, at most one more range may begin after the first error.
	calls := 0
	fail := func(context.Context, *Iter) error {
		calls++
		return io.EOF
	}
	if err := sn.EachRange(t.Context(), nil, nil, 1, fail); !errors.Is(err, io.EOF) || calls > 2 {
		t.Errorf("after an error: %v, %d calls", err, calls)
	}

	// With a cancelled context, no range may begin.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	calls = 0
	if err := sn.EachRange(ctx, nil, nil, 1, fail); !errors.Is(err, context.Canceled) || calls > 0 {
		t.Errorf("after the context has ended: %v, %d calls", err, calls)
	}
	sn.Close()

	// A snapshot of a closed store refuses every kind of read.
	mustClose(t, s)
	sn = s.Snapshot()
	if err := sn.EachRange(t.Context(), nil, nil, 1, fail); !errors.Is(err, fault.Unavailable) || sn.Entries() != 0 {
		t.Errorf("closed store: %v, %d entries", err, sn.Entries())
	}
	it := sn.Iter(nil, nil)
	if _, _, err := sn.Get([]byte("k0000")); !errors.Is(err, fault.Unavailable) || it.Next() ||
		!errors.Is(it.Err(), fault.Unavailable) {
		t.Errorf("closed store: get: %v, iterator: %v", err, it.Err())
	}

	// Damage the first leaf.
	flipAt(t, fsys, fsbackend.GenerationDir(testDir, 1)+"/tree-001", leaves(t, fsys)[0].Offset()+100)
	s = mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 2}))
	err := s.View(func(sn *Snapshot) error {
		return sn.EachRange(t.Context(), nil, nil, 1, func(_ context.Context, it *Iter) error {
			for it.Next() {
				calls++
			}
			return nil // EachRange itself must check the iterator's error
		})
	})
	if !errors.Is(err, fault.Corrupt) {
		t.Errorf("damaged leaf: %v", err)
	}
	s.abandon()
}

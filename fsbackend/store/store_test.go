package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

const testDir = "services/0800000000000000"

// quiet returns a logger that discards everything.
func quiet() *slog.Logger { return slog.New(slog.NewTextHandler(io.Discard, nil)) }

// smallOptions returns options with a small log and memtable. Keys that begin with "!" are
// volatile.
func smallOptions(fsys fsbackend.FS, o Owner) Options {
	return Options{FS: fsys, Dir: testDir, Owner: o, SegmentBytes: 64 << 10, LogBytes: 512 << 10,
		MemtableBytes: 128 << 10, CacheBytes: 1 << 20, Logger: quiet(),
		Volatile: func(key []byte) bool { return key[0] == '!' }}
}

// newFS returns a file system in memory that has the service directory testDir, durably.
func newFS(t testing.TB) *memfs.FS {
	t.Helper()
	fsys := memfs.New()
	if err := fsys.MkdirAll(testDir + "/" + fsbackend.GenDir); err != nil {
		t.Fatal(err)
	}
	for _, d := range []string{"", "services", testDir} {
		if err := fsys.SyncDir(d); err != nil {
			t.Fatal(err)
		}
	}
	return fsys
}

func mustOpen(t testing.TB, o Options) *Store {
	t.Helper()
	s, err := Open(t.Context(), o)
	if err != nil {
		t.Fatal("open:", err)
	}
	return s
}

// put returns an update function that sets key to value.
func put(key, value string) func(*Tx) error {
	return func(tx *Tx) error {
		tx.Put([]byte(key), []byte(value))
		return nil
	}
}

func mustUpdate(t testing.TB, s *Store, fn func(*Tx) error) {
	t.Helper()
	if err := s.Update(context.Background(), fn); err != nil {
		t.Fatal("update:", err)
	}
}

func mustClose(t testing.TB, s *Store) {
	t.Helper()
	if err := s.Close(context.Background()); err != nil {
		t.Fatal("close:", err)
	}
}

// contents returns the content that readers see. It fails the test when Get and Iter disagree or
// Check finds an error.
func contents(t testing.TB, s *Store) map[string]string {
	t.Helper()
	got := map[string]string{}
	err := s.View(func(sn *Snapshot) error {
		it := sn.Iter(nil, nil)
		defer it.Close()
		for it.Next() {
			got[string(it.Key())] = string(it.Value())
		}
		for k, v := range got {
			value, ok, err := sn.Get([]byte(k))
			if err != nil || !ok || string(value) != v {
				return fmt.Errorf("get %q: %q, %v, %w; iterator says %q", k, value, ok, err, v)
			}
		}
		return it.Err()
	})
	if err != nil {
		t.Fatal("view:", err)
	}
	if err := s.Check(context.Background()); err != nil {
		t.Fatal("check:", err)
	}
	return got
}

// wantContents ends the test unless the store has exactly the keys and values of want.
func wantContents(t testing.TB, s *Store, want map[string]string) {
	t.Helper()
	got := contents(t, s)
	if maps.Equal(got, want) {
		return
	}
	for k, v := range want {
		if g, ok := got[k]; !ok || g != v {
			t.Errorf("%q: got %.40q (%v), want %.40q", k, g, ok, v)
		}
	}
	for k := range got {
		if _, ok := want[k]; !ok {
			t.Errorf("%q: should not be there", k)
		}
	}
	t.FailNow()
}

// TestUpdateAndView makes updates in each of the three ways, and checks that readers and the next
// owner see them.
func TestUpdateAndView(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))

	// A transaction sees its own changes.
	mustUpdate(t, s, func(tx *Tx) error {
		tx.Put([]byte("b"), []byte("2"))
		tx.Put([]byte("a"), []byte("1"))
		tx.Put([]byte("c"), nil)
		tx.Delete([]byte("b"))
		if v, ok, err := tx.Get([]byte("a")); string(v) != "1" || !ok || err != nil {
			t.Errorf("own change: got %q %v %v", v, ok, err)
		}
		if _, ok, _ := tx.Get([]byte("b")); ok {
			t.Error("own removal does not show")
		}
		return nil
	})
	wantContents(t, s, map[string]string{"a": "1", "c": ""})

	// An update whose function fails returns that error, and changes nothing.
	verdict := errors.New("no")
	err := s.Update(t.Context(), func(tx *Tx) error {
		tx.Put([]byte("x"), nil)
		return verdict
	})
	if !errors.Is(err, verdict) {
		t.Errorf("got %v, want the verdict", err)
	}
	wait, err := s.Submit(put("d", "4"))
	if err != nil {
		t.Fatal(err)
	}
	if err := wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.UpdateLazy(t.Context(), put("e", "5")); err != nil {
		t.Fatal(err)
	}
	// This update changes nothing, but it waits until the lazy update that it has read is durable.
	mustUpdate(t, s, func(tx *Tx) error {
		if v, _, _ := tx.Get([]byte("e")); string(v) != "5" {
			t.Errorf("e: got %q", v)
		}
		return nil
	})
	want := map[string]string{"a": "1", "c": "", "d": "4", "e": "5"}
	wantContents(t, s, want)
	mustClose(t, s)

	// A closed store refuses updates, and the next owner inherits its content.
	if err := s.Update(t.Context(), put("f", "")); !errors.Is(err, fault.Unavailable) {
		t.Errorf("update after close: got %v", err)
	}
	s = mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 2, Prior: 1}))
	wantContents(t, s, want)
	if s.Home() != 1 {
		t.Errorf("home: got %d, want 1", s.Home())
	}
	mustClose(t, s)
}

// TestLimits checks that keys and values are accepted up to their size limits, and that larger ones
// and oversized batches are refused.
func TestLimits(t *testing.T) {
	t.Parallel()
	o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
	o.SegmentBytes = 4 << 20
	o.LogBytes = 16 << 20
	s := mustOpen(t, o)
	defer mustClose(t, s)
	tests := []struct {
		name  string
		key   []byte
		value []byte
		want  error
	}{
		{"empty key", nil, nil, fault.Invalid},
		{"longest key", bytes.Repeat([]byte("k"), MaxKeyBytes), nil, nil},
		{"key too long", bytes.Repeat([]byte("k"), MaxKeyBytes+1), nil, fault.TooLarge},
		{"longest value", []byte("k"), make([]byte, MaxValueBytes), nil},
		{"value too long", []byte("k"), make([]byte, MaxValueBytes+1), fault.TooLarge},
		{"longest volatile value", []byte("!k"), make([]byte, MaxVolatileBytes), nil},
		{"volatile value too long", []byte("!k"), make([]byte, MaxVolatileBytes+1), fault.TooLarge},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			err := s.Update(t.Context(), func(tx *Tx) error {
				// The test's Volatile function cannot take an empty key.
				if tc.key == nil {
					tx.s.opts.Volatile = nil
					defer func() { tx.s.opts.Volatile = o.Volatile }()
				}
				tx.Put(tc.key, tc.value)
				return nil
			})
			if !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
		})
	}
	// 70 values are too many for a segment of the log, and 200 for any batch.
	for _, n := range []int{70, 200} {
		err := s.Update(t.Context(), func(tx *Tx) error {
			for i := range n {
				tx.Put(fmt.Appendf(nil, "%d", i), make([]byte, MaxValueBytes))
			}
			return nil
		})
		if !errors.Is(err, fault.TooLarge) {
			t.Errorf("batch too large: got %v", err)
		}
	}
}

// TestModel runs random operations, checkpoints, clean restarts and kills against a map.
func TestModel(t *testing.T) {
	t.Parallel()
	r := testseed.Rand(t)
	fsys := newFS(t)
	own := &fake.Owner{Gen: 1}
	s := mustOpen(t, smallOptions(fsys, own))
	model := map[string]string{}
	for step := range longtest.Size(t, 1000, 3000) {
		switch n := r.IntN(1000); {
		case n < 900: // an update with random puts and deletes
			changes := map[string]string{}
			gone := map[string]bool{}
			for range 1 + r.IntN(20) {
				k := fmt.Sprintf("k%03d", r.IntN(600))
				if r.IntN(4) == 0 {
					gone[k] = true
					delete(changes, k)
				} else {
					changes[k] = fmt.Sprintf("%d-%s", step, bytes.Repeat([]byte("v"), r.IntN(300)))
					delete(gone, k)
				}
			}
			mustUpdate(t, s, func(tx *Tx) error {
				for _, k := range slices.Sorted(maps.Keys(changes)) {
					if v, ok, _ := tx.Get([]byte(k)); ok != hasKey(model, k) || string(v) != model[k] {
						t.Errorf("step %d: tx sees %q = %q", step, k, v)
					}
					tx.Put([]byte(k), []byte(changes[k]))
				}
				for k := range gone {
					tx.Delete([]byte(k))
				}
				return nil
			})
			maps.Copy(model, changes)
			for k := range gone {
				delete(model, k)
			}
		case n < 960: // a read of a range
			compareRange(t, r, s, model)
		case n < 980:
			if err := s.Checkpoint(t.Context()); err != nil {
				t.Fatal("checkpoint:", err)
			}
		case n < 990: // a clean restart
			mustClose(t, s)
			own = &fake.Owner{Gen: own.Gen + 1, Prior: own.Gen}
			s = mustOpen(t, smallOptions(fsys, own))
			wantContents(t, s, model)
		default: // a power cut
			clone := fsys.CrashClone(memfs.Nothing)
			own.Lose()
			_ = s.Close(t.Context())
			fsys = clone
			own = &fake.Owner{Gen: own.Gen + 1}
			s = mustOpen(t, smallOptions(fsys, own))
			wantContents(t, s, model)
		}
	}
	wantContents(t, s, model)
	mustClose(t, s)
}

func hasKey(m map[string]string, k string) bool {
	_, ok := m[k]
	return ok
}

// compareRange walks a random range of keys with random seeks, and compares it with the model.
func compareRange(t *testing.T, r *rand.Rand, s *Store, model map[string]string) {
	t.Helper()
	lo, hi := fmt.Sprintf("k%03d", r.IntN(600)), fmt.Sprintf("k%03d", r.IntN(600))
	keys := slices.Sorted(maps.Keys(model))
	err := s.View(func(sn *Snapshot) error {
		it := sn.Iter([]byte(lo), []byte(hi))
		defer it.Close()
		at := lo // the iterator must show the first key at or after this one
		for {
			if r.IntN(5) == 0 {
				to := fmt.Sprintf("k%03d", r.IntN(600))
				it.Seek([]byte(to))
				at = max(at, to)
			}
			i, _ := slices.BinarySearch(keys, at)
			if !it.Next() {
				if i < len(keys) && keys[i] < hi {
					t.Fatalf("end of [%s, %s), want %q", lo, hi, keys[i])
				}
				return it.Err()
			}
			if i >= len(keys) || keys[i] >= hi || string(it.Key()) != keys[i] || string(it.Value()) != model[keys[i]] {
				t.Fatalf("iterator shows %q behind %q", it.Key(), at)
			}
			at = keys[i] + "\x00" // the smallest key after the current one
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestTrimIdle checks that the space of deleted entries goes back to the file system within
// minutes, although no further checkpoint is made.
func TestTrimIdle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := newFS(t)
		o := smallOptions(fsys, &fake.Owner{Gen: 1})
		o.SegmentBytes = 16 << 20
		o.LogBytes = 64 << 20
		o.MemtableBytes = 64 << 20
		s := mustOpen(t, o)
		const keys = 5000
		key := func(i int) []byte { return fmt.Appendf(nil, "key%08d", i) }
		mustUpdate(t, s, func(tx *Tx) error {
			for i := range keys {
				tx.Put(key(i), make([]byte, 1500))
			}
			return nil
		})
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // wait until the log has prepared its segments
		full := fsys.Used()

		// Delete all keys but ten. At least two thirds of their bytes must come back.
		mustUpdate(t, s, func(tx *Tx) error {
			for i := range keys - 10 {
				tx.Delete(key(i))
			}
			return nil
		})
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		if freed := full - fsys.Used(); freed < keys*1000 {
			t.Errorf("%d KiB came back after %d of %d values of 1500 bytes were deleted", freed>>10, keys-10, keys)
		}
		mustClose(t, s)
	})
}

package btree

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

const testDir = "svc"

func newFS(t testing.TB) *memfs.FS {
	t.Helper()
	fs := memfs.New()
	if err := fs.MkdirAll(testDir + "/gen"); err != nil {
		t.Fatal(err)
	}
	return fs
}

// openTree opens a tree in generation 1. edit changes the options first, unless it is nil. At the
// end of the test, the tree is checked and closed, unless the test has closed it.
func openTree(t testing.TB, fs fsbackend.FS, edit func(*Options)) *Tree {
	t.Helper()
	o := Options{FS: fs, Dir: testDir, Home: 1, CacheBytes: 1 << 20, FileBytes: 1 << 20}
	if edit != nil {
		edit(&o)
	}
	tr, err := Open(context.Background(), o)
	if err != nil {
		t.Fatal(err)
	}
	cleanup.Register(t, func() {
		tr.applying <- struct{}{} // This channel is the lock that guards tr.closed.
		closed := tr.closed
		<-tr.applying
		if closed {
			return
		}
		if err := tr.Check(context.Background(), 0); err != nil && !t.Failed() {
			t.Errorf("check at cleanup: %v", err)
		}
		if err := tr.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return tr
}

// model is a map with the expected contents of a tree.
type model map[string]string

// sorted yields edits as changes in key order. A nil value deletes its key.
func sorted(edits map[string]*string) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for _, k := range slices.Sorted(maps.Keys(edits)) {
			c := Change{Key: []byte(k)}
			if v := edits[k]; v == nil {
				c.Delete = true
			} else {
				c.Value = []byte(*v)
			}
			if !yield(c) {
				return
			}
		}
	}
}

// edit applies edits to the model. A nil value deletes its key.
func (m model) edit(edits map[string]*string) {
	for k, v := range edits {
		if v == nil {
			delete(m, k)
		} else {
			m[k] = *v
		}
	}
}

// compare compares a snapshot with the model: all entries in order, and some single keys.
func (m model) compare(t testing.TB, s *Snapshot, rng *rand.Rand) {
	t.Helper()
	keys := slices.Sorted(maps.Keys(m))
	if got := s.Root().Entries; got != uint64(len(keys)) {
		t.Fatalf("root counts %d entries, want %d", got, len(keys))
	}

	// A cursor must return all entries in order.
	c := s.Cursor()
	i := 0
	for ok := c.First(); ok; ok = c.Next() {
		if i == len(keys) || string(c.Key()) != keys[i] {
			t.Fatalf("entry %d has key %q, want %q", i, c.Key(), keys[min(i, len(keys)-1)])
		}
		if string(c.Value()) != m[keys[i]] {
			t.Fatalf("key %q has another value", keys[i])
		}
		i++
	}
	if c.Err() != nil || i != len(keys) {
		t.Fatalf("cursor ended after %d of %d entries: %v", i, len(keys), c.Err())
	}

	// Look up random keys.
	for range min(len(keys), 50) {
		k := keys[rng.IntN(len(keys))]
		if v, ok, err := s.Get([]byte(k)); !ok || err != nil || string(v) != m[k] {
			t.Fatalf("get %q: found %v, %v", k, ok, err)
		}

		// Look up a key that is probably missing, and seek to it.
		miss := k + string(rune('a'+rng.IntN(26)))
		_, want := m[miss]
		if _, ok, err := s.Get([]byte(miss)); ok != want || err != nil {
			t.Fatalf("get %q: found %v, %v; want %v", miss, ok, err, want)
		}
		at, _ := slices.BinarySearch(keys, miss)
		ok := c.Seek([]byte(miss))
		if ok != (at < len(keys)) {
			t.Fatalf("seek %q: found %v", miss, ok)
		}
		if ok && string(c.Key()) != keys[at] {
			t.Fatalf("seek %q: at %q, want %q", miss, c.Key(), keys[at])
		}
		ok = c.Next()
		if ok != (at+1 < len(keys)) {
			t.Fatalf("next after seek %q: found %v", miss, ok)
		}
		if ok && string(c.Key()) != keys[at+1] {
			t.Fatalf("next after seek %q: at %q, want %q", miss, c.Key(), keys[at+1])
		}
	}
}

// randomEdits returns a random batch. There are several kinds: scattered keys, runs, long keys,
// deletes of a range, short and long values.
func (m model) randomEdits(rng *rand.Rand) map[string]*string {
	edits := make(map[string]*string)
	keys := slices.Sorted(maps.Keys(m))
	n := 1 + rng.IntN(300)

	// All new keys of the batch share a prefix, which is sometimes long.
	prefix := fmt.Sprintf("%c/", 'a'+rng.IntN(4))
	if rng.IntN(3) == 0 {
		prefix += string(bytes.Repeat([]byte{byte('p' + rng.IntN(3))}, rng.IntN(1500)))
	}

	// Choose the length of the longest value. A batch with long values has fewer keys.
	maxValue := []int{10, 200, 2000, 9000, 65536}[min(rng.IntN(9), 4)]
	if maxValue > 5000 {
		n = min(n, 30)
	}
	switch rng.IntN(5) {
	case 0: // a run of deletes
		if len(keys) > 0 {
			at := rng.IntN(len(keys))
			for _, k := range keys[at:min(at+rng.IntN(2000), len(keys))] {
				edits[k] = nil
			}
		}
	case 1: // scattered deletes, some of missing keys
		for range n {
			if len(keys) > 0 {
				edits[keys[rng.IntN(len(keys))]] = nil
			}
			edits[prefix+"none"+strconv.Itoa(rng.IntN(99))] = nil
		}
	default: // puts, a few of them with very long keys
		for range n {
			k := prefix + strconv.Itoa(rng.IntN(100000))
			if rng.IntN(40) == 0 {
				k += string(bytes.Repeat([]byte{'k'}, rng.IntN(MaxKeyBytes-len(k))))
			}
			v := string(bytes.Repeat([]byte{byte(rng.Uint32())}, rng.IntN(maxValue+1)))
			edits[k] = &v
		}
	}
	return edits
}

// TestRandomAgainstModel applies random batches, and compares the tree and its old snapshots with a
// map. It reopens the tree now and then. At the end it checks that an emptied tree gives up its
// pages.
func TestRandomAgainstModel(t *testing.T) {
	t.Parallel()
	rng := testseed.Rand(t)
	fs := newFS(t)
	tr := openTree(t, fs, nil)
	m := model{}
	type openSnapshot struct {
		s *Snapshot
		m model
	}
	var snaps []openSnapshot
	steps := 150
	if !longtest.On(t) {
		steps = 40
	}
	for step := range steps {
		edits := m.randomEdits(rng)
		if err := tr.Apply(t.Context(), uint64(step), sorted(edits)); err != nil {
			t.Fatal(err)
		}
		m.edit(edits)

		// At random, take a snapshot, or compare and release an old one.
		if rng.IntN(6) == 0 {
			snaps = append(snaps, openSnapshot{tr.Snapshot(), maps.Clone(m)})
		}
		if len(snaps) > 0 && rng.IntN(8) == 0 {
			i := rng.IntN(len(snaps))
			snaps[i].m.compare(t, snaps[i].s, rng)
			snaps[i].s.Release()
			snaps = slices.Delete(snaps, i, i+1)
		}

		// At random, check the current state.
		if rng.IntN(10) == 0 {
			s := tr.Snapshot()
			m.compare(t, s, rng)
			s.Release()
			if err := tr.Check(t.Context(), 0); err != nil {
				t.Fatalf("step %d: %v", step, err)
			}
		}

		// At random, reopen the tree. All snapshots must be released first.
		if rng.IntN(25) == 0 {
			for _, h := range snaps {
				h.m.compare(t, h.s, rng)
				h.s.Release()
			}
			snaps = nil
			if err := tr.Close(); err != nil {
				t.Fatal(err)
			}
			tr = openTree(t, fs, nil)
			if got := tr.Root().LSN; got != uint64(step) {
				t.Fatalf("reopened at LSN %d, want %d", got, step)
			}
		}
	}
	for _, h := range snaps {
		h.m.compare(t, h.s, rng)
		h.s.Release()
	}
	s := tr.Snapshot()
	m.compare(t, s, rng)
	s.Release()

	// Delete all keys.
	all := make(map[string]*string)
	for k := range m {
		all[k] = nil
	}
	if err := tr.Apply(t.Context(), uint64(steps), sorted(all)); err != nil {
		t.Fatal(err)
	}
	// The Apply that empties the tree cannot reuse the old tree's pages, which are still busy. So
	// the new directory and maps may be spread over several files, and each of these files has a
	// map.
	r := tr.Root()
	st := tr.Stats()
	if r.Page != 0 || r.Entries != 0 || r.Height != 0 || r.Pages != uint64(st.Files)+1 {
		t.Errorf("emptied tree of %d files: %+v, want no entries, a directory page, and a map for each file",
			st.Files, r)
	}

	// Two more checkpoints move the directory and its map into one file.
	v := "v"
	for i, edits := range []map[string]*string{{"k": &v}, {"k": nil}} {
		if err := tr.Apply(t.Context(), uint64(steps+1+i), sorted(edits)); err != nil {
			t.Fatal(err)
		}
	}
	r = tr.Root()
	st = tr.Stats()
	if r.Pages != 2 || st.Files != 1 {
		t.Errorf("emptied tree, two checkpoints later: %d pages in %d files, want a directory and a map in one",
			r.Pages, st.Files)
	}
}

package btree

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ostor/internal/fault"
)

// TestCheckFindsOurMistakes tests that Check finds errors that no checksum shows. Each case makes
// the writer do one thing wrong.
func TestCheckFindsOurMistakes(t *testing.T) {
	t.Parallel()
	home := func(tr *Tree) *fileSpace { return tr.space.files[0] }
	tests := []struct {
		name  string
		spoil func(tr *Tree) // corrupts the tree's state in memory, before the last Apply
		want  string
	}{
		{
			"page lost",
			func(tr *Tree) {
				// Allocate a page that nothing refers to.
				tr.space.begin()
				_, _ = tr.space.take(1)
				tr.space.commit()
			},
			"reachable pages, the directory says",
		},
		{"page free and reached", func(tr *Tree) {
			// Swap the bits of a live page and a free page, so that the counts stay right. The live
			// page must be one that the next Apply does not replace.
			f := home(tr)
			for j := range tr.space.perFile {
				id := f.key.page(j)
				isReplaced := j == tr.root.Page.index() || id == f.mapPage.id || id == tr.root.Directory
				if !f.live.has(j) || isReplaced {
					continue
				}
				f.live.clear(j)
				for k := range tr.space.perFile {
					if !f.busy.has(k) {
						f.busy.set(k)
						f.busyCount++
						f.live.set(k)
						return
					}
				}
			}
		}, "both free and reached"},
		{"entries miscounted", func(tr *Tree) { tr.root.Entries++ }, "entries, the leaves hold"},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()

			// Build a tree that passes the check.
			tr := openTree(t, newFS(t), nil)
			edits := make(map[string]*string)
			v := strings.Repeat("v", 100)
			for i := range 1000 {
				edits[fmt.Sprintf("%06d", i)] = &v
			}
			if err := tr.Apply(t.Context(), 1, sorted(edits)); err != nil {
				t.Fatal(err)
			}
			if err := tr.Check(t.Context(), 0); err != nil {
				t.Fatal(err)
			}

			// Corrupt the state in memory, and let the next Apply write it to disk.
			tc.spoil(tr)
			if err := tr.Apply(t.Context(), 2, sorted(map[string]*string{"999999": &v})); err != nil {
				t.Fatal(err)
			}
			err := tr.Check(t.Context(), 0)
			if err == nil || !errors.Is(err, fault.Corrupt) || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("check returned %v, want a message with %q", err, tc.want)
			}
			// Close the tree, so that the test's cleanup does not check it again and fail.
			if err := tr.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestConcurrentReaders checks that each snapshot shows one consistent state while Apply replaces
// the root and reuses pages. The cache has room for only a small part of the tree.
func TestConcurrentReaders(t *testing.T) {
	t.Parallel()
	tr := openTree(t, newFS(t), func(o *Options) { o.CacheBytes = 256 << 10 })
	const keys, rounds = 2000, 30
	// apply writes all keys in round 0, and a seventh of them in each later round. The round is
	// also the LSN.
	apply := func(round int) {
		edits := make(map[string]*string)
		for i := range keys {
			if round == 0 || i%7 == round%7 {
				v := fmt.Sprint(round) + strings.Repeat("v", 100)
				edits[fmt.Sprintf("%06d", i)] = &v
			}
		}
		// The key "mark" tells a reader which round its snapshot must show.
		mark := fmt.Sprint(round)
		edits["mark"] = &mark
		if err := tr.Apply(t.Context(), uint64(round), sorted(edits)); err != nil {
			t.Error(err)
		}
	}
	apply(0)

	// Three readers take snapshots until the writer is done. Each reads at least one.
	var done atomic.Bool
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			for again := true; again; again = !done.Load() {
				s := tr.Snapshot()
				want := fmt.Sprint(s.Root().LSN)
				if v, ok, err := s.Get([]byte("mark")); !ok || err != nil || string(v) != want {
					t.Errorf("mark %q in the snapshot of LSN %s: %v, %v", v, want, ok, err)
				}
				n := 0
				c := s.Cursor()
				for ok := c.First(); ok; ok = c.Next() {
					n++
				}
				if c.Err() != nil || n != keys+1 { // The additional key is "mark".
					t.Errorf("%d entries, %v", n, c.Err())
				}
				s.Release()
			}
		})
	}
	for round := 1; round <= rounds; round++ {
		apply(round)
	}
	done.Store(true)
	wg.Wait()
}

package btree

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// patch applies the diff between transaction since and the snapshot to m, which is the content at
// that transaction. It returns the resulting content. It splits the keys into one to three random
// ranges, and calls Diff for each.
func (m model) patch(t testing.TB, s *Snapshot, since TxID, rng *rand.Rand) model {
	t.Helper()
	keys := slices.Sorted(maps.Keys(m))
	now := model{}

	// The bounds of the ranges look like the keys of randomEdits. "" and "\xff" enclose all keys.
	bounds := []string{""}
	for range rng.IntN(3) {
		bounds = append(bounds, fmt.Sprintf("%c/%d", 'a'+rng.IntN(4), rng.IntN(10)))
	}
	slices.Sort(bounds)
	bounds = append(bounds, "\xff")
	last := ""
	// next checks that the callbacks come in key order.
	next := func(k []byte) {
		if string(k) <= last {
			t.Fatalf("key %q comes after %q", k, last)
		}
		last = string(k)
	}
	d := Diff{
		Put: func(k, v []byte) error {
			next(k)
			now[last] = string(v)
			return nil
		},
		// The keys from first to end are unchanged, so copy them from the old content.
		Keep: func(first, end []byte) error {
			next(first)
			i, ok := slices.BinarySearch(keys, string(first))
			j, ok2 := slices.BinarySearch(keys, string(end))
			if !ok || !ok2 || j < i {
				t.Fatalf("keeps %q to %q, which the older tree did not have", first, end)
			}
			for _, k := range keys[i : j+1] {
				now[k] = m[k]
			}
			last = string(end)
			return nil
		},
	}
	for i := range len(bounds) - 1 {
		if err := s.Diff(t.Context(), since, []byte(bounds[i]), []byte(bounds[i+1]), d); err != nil {
			t.Fatal(err)
		}
	}
	return now
}

// TestDiff compares random trees with random earlier states, also after the tree was closed and
// opened by another generation.
func TestDiff(t *testing.T) {
	t.Parallel()
	rng := testseed.Rand(t)
	fs := newFS(t)
	home := uint64(1)
	tr := openTree(t, fs, nil)
	m := model{}
	type state struct {
		tx TxID
		m  model
	}
	past := []state{{0, model{}}} // all earlier states, beginning with the empty tree
	for step := range longtest.Size(t, 20, 60) {
		edits := m.randomEdits(rng)
		if err := tr.Apply(t.Context(), uint64(step), sorted(edits)); err != nil {
			t.Fatal(err)
		}
		m.edit(edits)

		// The diff since a random earlier state must turn that state into the current one.
		s := tr.Snapshot()
		old := past[rng.IntN(len(past))]
		if got := old.m.patch(t, s, old.tx, rng); !maps.Equal(got, m) {
			t.Fatalf("step %d: since %d, the diff gives %d entries, want %d", step, old.tx, len(got), len(m))
		}
		past = append(past, state{s.Root().TxID, maps.Clone(m)})
		s.Release()

		// Now and then, the next generation takes the tree over.
		if rng.IntN(15) == 0 {
			base := tr.Root()
			if err := tr.Close(); err != nil {
				t.Fatal(err)
			}
			home++
			tr = openTree(t, fs, func(o *Options) {
				o.Home = home
				o.Base = base
			})
		}
	}
}

// TestDiffReadsLittle changes one entry of a large tree. The diff must be right without reading the
// rest.
func TestDiffReadsLittle(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "counts the reads of one goroutine in a large tree")
	tr := openTree(t, newFS(t), func(o *Options) { o.CacheBytes = 1 })

	// Fill the tree with 10,000 keys for each of the prefixes a/ to d/. The numbers in the keys are
	// the multiples of 9, so b/45000 is in the middle of its prefix.
	edits := map[string]*string{}
	value := string(make([]byte, 500))
	m := model{}
	for i := range 40_000 {
		edits[fmt.Sprintf("%c/%05d", 'a'+i/10_000, i%10_000*9)] = &value
	}
	if err := tr.Apply(t.Context(), 1, sorted(edits)); err != nil {
		t.Fatal(err)
	}
	m.edit(edits)

	// Change one entry.
	since := tr.Root().TxID
	other := "new"
	if err := tr.Apply(t.Context(), 2, sorted(map[string]*string{"b/45000": &other})); err != nil {
		t.Fatal(err)
	}
	s := tr.Snapshot()
	defer s.Release()
	now := maps.Clone(m)
	now["b/45000"] = other

	// The cache is tiny, so its misses count the pages that a diff reads. That must be at most half
	// of the tree.
	for seed := range uint64(5) {
		before := tr.Stats().CacheMisses
		if !maps.Equal(m.patch(t, s, since, rand.New(rand.NewPCG(seed, 1))), now) {
			t.Errorf("seed %d: the diff gives another state", seed)
		}
		read := tr.Stats().CacheMisses - before
		pages := int64(tr.Root().Pages)
		if read*2 > pages {
			t.Errorf("seed %d: the diff reads %d of %d pages", seed, read, pages)
		}
	}
}

package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/redolog"
	"ostor/internal/testkit/fake"
)

// TestSalvage reads every value in the logs and trees of two generations, also after damage.
func TestSalvage(t *testing.T) {
	t.Parallel()
	base := newFS(t)
	// The tree of generation 1 has the keys a=2 and x. Its log has the same two, and also a=1, b,
	// and a record that is not a batch. Salvage counts that record as lost.
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, openOptions(base, &fake.Owner{Gen: 1}))
		mustLog(t, s, put("a", "1"))
		mustLog(t, s, func(tx *Tx) error {
			tx.Put([]byte("a"), []byte("2"))
			tx.Put([]byte("x"), nil)
			return nil
		})
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		mustLog(t, s, func(tx *Tx) error {
			tx.Delete([]byte("a"))
			tx.Put([]byte("b"), nil)
			return nil
		})
		mustAppend(t, s, junk{})
		s.abandon()
		// Generation 2 starts with an empty store, as after a rebuild.
		if err := (&Manifest{Generation: 2, Home: 2, First: 1}).write(base, testDir); err != nil {
			t.Fatal(err)
		}
		s = mustOpen(t, openOptions(base, &fake.Owner{Gen: 3}))
		mustLog(t, s, put("c", "3"))
		s.abandon()
	})

	dir := fsbackend.GenerationDir(testDir, 1)
	noLogs := func(c *memfs.FS) {
		for name := range logsOf(t, c) {
			if err := c.Remove(name); err != nil {
				t.Fatal(err)
			}
		}
	}
	damagedTree := func(c *memfs.FS) {
		for _, leaf := range leaves(t, c) {
			flipAt(t, c, dir+"/tree-001", leaf.Offset()+100)
		}
	}
	for name, tc := range map[string]struct {
		below uint64 // Salvage reads the generations below this one
		spoil func(c *memfs.FS)
		rule  faultfs.Rule
		want  []string
		lost  int // how many files, records and pages cannot be read
		fails bool
	}{
		"all":           {below: 4, want: []string{"a=1", "a=2", "b=", "c=3", "x="}, lost: 1},
		"older":         {below: 3, want: []string{"a=1", "a=2", "b=", "x="}, lost: 1},
		"none":          {below: 1},
		"only the tree": {below: 3, spoil: noLogs, want: []string{"a=2", "x="}},
		"damaged tree":  {below: 3, spoil: damagedTree, want: []string{"a=1", "a=2", "b=", "x="}, lost: 2},
		"unreadable tree": {below: 3, rule: faultfs.Rule{Ops: faultfs.OpOpen, Name: "tree-*"},
			want: []string{"a=1", "a=2", "b=", "x="}, lost: 2},
		"removed meanwhile": {below: 4, want: []string{"c=3"},
			rule: faultfs.Rule{Ops: faultfs.OpList, Name: "0000000001", Err: fs.ErrNotExist}},
		"no list of generations": {below: 3, rule: faultfs.Rule{Ops: faultfs.OpList}, fails: true},
		"no list of logs":        {below: 3, rule: faultfs.Rule{Ops: faultfs.OpList, Name: "0000000001"}, fails: true},
		"no list of trees": {below: 3, rule: faultfs.Rule{Ops: faultfs.OpList, Name: "0000000001", Skip: 1},
			fails: true},
	} {
		c := base.CrashClone(memfs.Everything)
		if tc.spoil != nil {
			tc.spoil(c)
		}
		f := faultfs.New(c, 1)
		if tc.rule.Ops != 0 {
			f.Add(tc.rule)
		}
		found := map[string]bool{}
		lost, err := Salvage(t.Context(), f, testDir, tc.below, func(key, value []byte) error {
			found[fmt.Sprintf("%s=%s", key, value)] = true
			return nil
		})
		got := slices.Sorted(maps.Keys(found))
		failed := err != nil
		rightResult := lost == tc.lost && slices.Equal(got, tc.want)
		if failed != tc.fails || (!failed && !rightResult) {
			t.Errorf("%s: found %q, %d lost, %v; want %q, %d", name, got, lost, err, tc.want, tc.lost)
		}
	}

	// An error of the callback, or a cancelled context, must stop Salvage: first in a log, and
	// after the logs are removed, in a tree.
	for _, where := range []string{"log", "tree"} {
		calls := 0
		fail := func(_, _ []byte) error {
			calls++
			return io.EOF
		}
		if _, err := Salvage(t.Context(), base, testDir, 3, fail); !errors.Is(err, io.EOF) || calls != 1 {
			t.Errorf("%s: after an error: %v, %d calls", where, err, calls)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		// The callback must not be called again, so the count of calls stays at 1.
		if _, err := Salvage(ctx, base, testDir, 3, fail); !errors.Is(err, context.Canceled) || calls != 1 {
			t.Errorf("%s: after the context has ended: %v, %d calls", where, err, calls)
		}
		noLogs(base)
	}
}

// TestSalvageLongValue damages the overflow pages of a long value, so that only its key can still
// be read. Salvage must count the value as lost, and not report an empty value.
func TestSalvageLongValue(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("long", strings.Repeat("v", 30_000)))
	mustClose(t, s)
	// Remove the logs, so that the value exists only in the tree.
	for name := range logsOf(t, fsys) {
		if err := fsys.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	// The first round finds the value, and then damages its pages. The second round must not find
	// it.
	for _, want := range []int{1, 0} {
		got := 0
		// The limit 2 makes Salvage read generation 1.
		lost, err := Salvage(t.Context(), fsys, testDir, 2, func(_, value []byte) error {
			got++
			if len(value) != 30_000 {
				t.Errorf("a value of %d bytes", len(value))
			}
			return nil
		})
		// Something must count as lost exactly if the value is not found.
		if err != nil || got != want || (lost > 0) != (want == 0) {
			t.Errorf("%d values, %d lost, %v; want %d values", got, lost, err, want)
		}
		for _, id := range pages(t, fsys, "overflow") {
			flipAt(t, fsys, fsbackend.GenerationDir(testDir, 1)+"/tree-001", id.Offset()+100)
		}
	}
}

// leaves returns the leaves in tree-001 of generation 1.
func leaves(t *testing.T, fsys fsbackend.FS) []btree.PageID {
	t.Helper()
	return pages(t, fsys, "leaf")
}

// pages returns the pages of a kind in tree-001 of generation 1.
func pages(t *testing.T, fsys fsbackend.FS, kind string) (ids []btree.PageID) {
	t.Helper()
	add := func(p btree.PageInfo, _ []btree.PageEntry, err error) error {
		if p.Kind == kind {
			ids = append(ids, p.ID)
		}
		return err
	}
	const generation, fileNumber = 1, 1
	err := btree.ScanFile(t.Context(), fsys, testDir, generation, fileNumber, add)
	// Damaged pages make the scan return an error, which some callers expect. So the test fails
	// only if a search for leaves finds none.
	if kind == "leaf" && len(ids) == 0 {
		t.Fatalf("no leaves: %v", err)
	}
	return ids
}

// junk is the payload of a record that is no batch.
type junk struct{}

func (junk) PayloadBytes() int             { return 4 }
func (junk) AppendPayload(b []byte) []byte { return append(b, "junk"...) }

// mustAppend writes a record directly to the log, bypassing the store.
func mustAppend(t *testing.T, s *Store, p redolog.Payload) {
	t.Helper()
	const lazy = false
	s.mu.Lock()
	lsn, err := s.redo.Append(p, lazy)
	s.mu.Unlock()
	if err := errors.Join(err, s.redo.Wait(t.Context(), lsn)); err != nil {
		t.Fatal(err)
	}
}

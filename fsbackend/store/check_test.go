package store

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestCheckFinds breaks one invariant of an open store at a time. Check must find it.
func TestCheckFinds(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		spoil func(s *Store, first, last *entry)
		want  error
	}{
		"nothing":              {func(*Store, *entry, *entry) {}, nil},
		"order of a memtable":  {func(_ *Store, first, _ *entry) { first.key = []byte("z") }, fault.Internal},
		"same key twice":       {func(_ *Store, first, last *entry) { first.key = last.key }, fault.Internal},
		"empty key":            {func(_ *Store, first, _ *entry) { first.key = nil }, fault.Internal},
		"longest key":          {func(s *Store, _, last *entry) { lengthen(s, last, MaxKeyBytes) }, nil},
		"key is too long":      {func(s *Store, _, last *entry) { lengthen(s, last, MaxKeyBytes+1) }, fault.Internal},
		"volatile key":         {func(_ *Store, first, _ *entry) { first.volatile = true }, fault.Internal},
		"bytes of a memtable":  {func(s *Store, _, _ *entry) { s.active.bytes++ }, fault.Internal},
		"end of a memtable":    {func(s *Store, _, _ *entry) { s.active.last = 100 }, fault.Internal},
		"no end of a memtable": {func(s *Store, _, _ *entry) { s.active.last = 0 }, fault.Internal},
		"position of readers":  {func(s *Store, _, _ *entry) { s.published.lsn-- }, fault.Internal},
		"volatile in the tree": {func(s *Store, _, _ *entry) {
			s.opts.Volatile = func(k []byte) bool { return k[0] == 't' }
		}, fault.Internal},
		"failed store": {func(s *Store, _, _ *entry) { s.fail(fault.Corrupt) }, fault.Unavailable},
	} {
		// The tree has the key "tree", and the active memtable has "a" and "b".
		s := mustOpen(t, smallOptions(newFS(t), &fake.Owner{Gen: 1}))
		mustUpdate(t, s, put("tree", "1"))
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		mustUpdate(t, s, put("a", "1"))
		mustUpdate(t, s, put("b", "1"))
		first, _ := s.active.tree.Min()
		last, _ := s.active.tree.Max()
		tc.spoil(s, first, last)
		if err := s.Check(t.Context()); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
		s.abandon()
	}

	// A closed store cannot be checked.
	s := mustOpen(t, smallOptions(newFS(t), &fake.Owner{Gen: 1}))
	mustClose(t, s)
	if err := s.Check(t.Context()); !errors.Is(err, fault.Unavailable) {
		t.Errorf("closed store: %v", err)
	}
}

// lengthen gives an entry of the active memtable a key of n bytes.
func lengthen(s *Store, e *entry, n int) {
	s.active.bytes -= e.bytes()
	e.key = append(slices.Clone(e.key), make([]byte, n-len(e.key))...)
	s.active.bytes += e.bytes()
}

// TestCheckFindsDamage damages a page that has no keys. No read needs it while the store is open,
// but the next start does.
func TestCheckFindsDamage(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"map", "directory"} {
		fsys := newFS(t)
		s := storeWithKeys(t, fsys, 10)
		// Flip a bit inside each page of this kind.
		for _, id := range pages(t, fsys, kind) {
			flipAt(t, fsys, fsbackend.GenerationDir(testDir, 1)+"/tree-001", id.Offset()+100)
		}
		if err := s.Check(t.Context()); !errors.Is(err, fault.Corrupt) {
			t.Errorf("damaged %s: %v", kind, err)
		}
		s.abandon()
	}
}

// TestCheckReadsAll checks that Check finds a wrong key in the first of many pages of the tree, and
// that it accepts the longest key with a long value.
func TestCheckReadsAll(t *testing.T) {
	t.Parallel()
	s := storeWithKeys(t, newFS(t), 4000)
	mustUpdate(t, s, func(tx *Tx) error {
		tx.Put(bytes.Repeat([]byte("l"), MaxKeyBytes), make([]byte, MaxValueBytes/2))
		return nil
	})
	if err := errors.Join(s.Checkpoint(t.Context()), s.Check(t.Context())); err != nil {
		t.Errorf("the longest key and a long value: %v", err)
	}

	// Declare an early key of the tree volatile. A volatile key must never be in the tree.
	s.opts.Volatile = func(key []byte) bool { return string(key) == "k0001" }
	if err := s.Check(t.Context()); !errors.Is(err, fault.Internal) {
		t.Errorf("volatile key in the tree: %v", err)
	}
	s.abandon()
}

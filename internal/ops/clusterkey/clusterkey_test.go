package clusterkey

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// newStore returns a store in memory that has its first cluster key.
func newStore(t *testing.T) Store {
	t.Helper()
	s := Store{FS: memfs.New()}
	const shared = false
	if err := errors.Join(s.FS.MkdirAll("control"), s.Init(shared)); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestOrderOfKeys checks that Load keeps the order of more than nine keys, whose file names do not
// sort as their numbers do.
func TestOrderOfKeys(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	var before [][]byte
	for n := 1; n <= 11; n++ {
		keys, err := s.Load()
		if err != nil || len(keys) != n || !slices.EqualFunc(keys[:n-1], before, bytes.Equal) {
			t.Fatalf("got %d keys and %v, want the %d old keys and a new one", len(keys), err, n-1)
		}
		before = keys
		if err := s.Add(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestReplaceLost interrupts the replacement of a lost key. The second attempt uses the same key.
func TestReplaceLost(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	if err := s.ReplaceLost(nil); !errors.Is(err, fault.Exists) {
		t.Errorf("with a key: %v, want fault.Exists", err)
	}

	// Lose the key. The first attempt to replace it is interrupted, and the second one succeeds.
	if err := s.FS.Remove(FirstFile); err != nil {
		t.Fatal(err)
	}
	var offered [][]byte
	for _, result := range []error{errors.New("interrupted"), nil} {
		if _, err := s.Load(); !errors.Is(err, fault.NotFound) {
			t.Errorf("before the replacement has ended: %v, want fault.NotFound", err)
		}
		err := s.ReplaceLost(func(keys [][]byte) error {
			offered = append(offered, keys...)
			return result
		})
		if !errors.Is(err, result) {
			t.Fatalf("got %v, want %v", err, result)
		}
	}

	// Each of the two attempts must have been offered the key that is in use at the end.
	keys, err := s.Load()
	if err != nil || !slices.EqualFunc(offered, slices.Concat(keys, keys), bytes.Equal) {
		t.Errorf("the attempts did not both use the final key: %v", err)
	}
}

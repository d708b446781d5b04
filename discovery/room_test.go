package discovery

import (
	"errors"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// TestTryRoom tries a full storage and one with room, and checks that the file of a killed process
// is removed.
func TestTryRoom(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	const host = 1
	// A killed process of this host has left its file.
	if err := errors.Join(fsys.MkdirAll("s"), createFile(fsys, "s/room.0000000000000001", []byte("x"))); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		capacity int64 // 0 = no limit
		want     error
	}{{0, nil}, {1, fault.NoSpace}, {0, nil}} {
		fsys.SetCapacity(tc.capacity)
		if err := TryRoom(fsys, "s", host); !errors.Is(err, tc.want) {
			t.Errorf("with a capacity of %d: got %v, want %v", tc.capacity, err, tc.want)
		}
		if names, err := fsys.List("s"); err != nil || len(names) != 0 {
			t.Errorf("with a capacity of %d: left behind: %q, %v", tc.capacity, names, err)
		}
	}
	if err := TryRoom(fsys, "none", host); err == nil {
		t.Error("wrote in a directory that does not exist")
	}
}

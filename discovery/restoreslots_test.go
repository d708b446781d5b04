package discovery

import (
	"errors"
	"slices"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// TestRestoreSlots restores the slots of one name server after the other. It also checks that a
// restore is refused if a name server that had slots was removed since.
func TestRestoreSlots(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	old := mustCreate(t, fsys, 3, 1) // three name servers and one object server
	moved, err := ChangeVolume(fsys, old.ID, func(v *Volume) error {
		v.KeySlots = slices.Repeat([]uint16{1}, Slots)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	// All slots have moved to the second name server. After each step, the restored servers have
	// their old slots again, and the other slots are as the move left them.
	for i, id := range old.Names {
		if err := RestoreSlots(fsys, &old, id); err != nil {
			t.Fatal(err)
		}
		v, err := LoadVolume(fsys, old.ID)
		if err != nil {
			t.Fatal(err)
		}
		for slot, server := range v.KeySlots {
			want := moved.KeySlots[slot]
			// The entries of KeySlots are indexes into Names, and the servers 0 to i are restored.
			if old.KeySlots[slot] <= uint16(i) {
				want = old.KeySlots[slot]
			}
			if server != want {
				t.Fatalf("%d name servers are restored, and %d has slot %d, want %d", i+1, server, slot, want)
			}
		}
	}

	// The third name server is removed. The descriptor "old" gives it slots, but the descriptor
	// "moved" does not.
	shrunk := Volume{Names: old.Names[:2]}
	if err := shrunk.CanRestoreSlots(&old); !errors.Is(err, fault.Precondition) {
		t.Errorf("a name server with names was removed: %v", err)
	}
	if err := shrunk.CanRestoreSlots(&moved); err != nil {
		t.Errorf("a name server without names was removed: %v", err)
	}
}

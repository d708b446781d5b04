package objserver

import (
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
)

// TestRebuildAfterTool kills a server whose small objects are only in the log. Processes without a
// janitor, such as tools, then move the payloads to the tree. A rebuild must still find them when
// the tree is lost. The old log must be removed once the payloads are in blocks.
func TestRebuildAfterTool(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	wanted := map[cluster.ObjectID]int64{}
	s := open(t, testOptions(fs, &fake.Owner{Gen: 1}))
	data := content(1, 30_000)
	for range 5 {
		wanted[create(t, s, data)] = int64(len(data))
	}

	// Crash, and start two more generations, which run no janitor.
	fs = fs.CrashClone(memfs.Everything)
	for _, next := range []*fake.Owner{{Gen: 2}, {Gen: 3, Prior: 2}} {
		if err := s.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		s = open(t, testOptions(fs, next))
	}

	// In a copy without the tree, a rebuild must find the payloads in the old log.
	lost := fs.CrashClone(memfs.Everything)
	destroy(t, lost, "tree-")
	const generation = 4
	if r := rebuildOf(t, lost, generation, wanted); r.Objects != 5 || len(r.Lost) != 0 {
		t.Errorf("the rebuild found %d of 5 objects: %v", r.Objects, r.Lost)
	}

	// Once the janitor has written the payloads to blocks, the old log must be removed.
	if err := s.Collect(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := fs.Stat(fsbackend.GenerationDir(testDir, 1) + "/log-00000001"); err == nil {
		t.Error("the old log is still there")
	}
}

// nearlyFull is a file system that says that it has no room.
type nearlyFull struct{ *memfs.FS }

func (nearlyFull) Space() (fsbackend.Space, bool) { return fsbackend.Space{}, true }

// TestFullDiskGetsFreeBlocks deletes a few objects of a region. Their space must go back to a full
// file system, also when the same blocks are used and freed again.
func TestFullDiskGetsFreeBlocks(t *testing.T) {
	t.Parallel()
	const size = 128 << 10
	fs := newFS(t)
	s := openChecked(t, testOptions(nearlyFull{fs}, &fake.Owner{Gen: 1}))
	data := content(1, size)
	// allocated returns the space that the only pool file takes.
	allocated := func() int64 {
		info, err := fs.Stat(s.pools.Files()[0].Name(testDir))
		if err != nil {
			t.Fatal(err)
		}
		return info.Alloc
	}
	var ids []cluster.ObjectID
	for range 8 {
		ids = append(ids, create(t, s, data))
	}
	for range 2 {
		before := allocated()
		if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{ids[1], ids[4]}); err != nil {
			t.Fatal(err)
		}
		if err := s.Collect(t.Context()); err != nil {
			t.Fatal(err)
		}
		if freed := before - allocated(); freed != 2*size {
			t.Errorf("%d bytes came back, want %d", freed, 2*size)
		}

		// These objects get the blocks that have just become holes.
		ids[1] = create(t, s, data)
		ids[4] = create(t, s, data)
	}
	for _, id := range ids {
		wantBytes(t, s, id, data)
	}
}

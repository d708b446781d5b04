package discovery

import (
	"errors"
	"path"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
)

// TestRepeatedRemovalIsDurable repeats a removal whose first attempt has created the file that
// records it, and was killed before its sync. The caller goes on to delete files, so the record
// must survive a power cut once the second attempt has returned.
func TestRepeatedRemovalIsDurable(t *testing.T) {
	t.Parallel()
	volume := cluster.NewServiceID(cluster.TypeVolume, 1)
	server := cluster.NewServiceID(cluster.TypeObject, 1)
	removals := map[string]func(fsbackend.FS) error{
		VolumeDir(volume) + "/" + removedName: func(fsys fsbackend.FS) error { return MarkRemoved(fsys, volume) },
		leftName(volume, server):              func(fsys fsbackend.FS) error { return MarkLeft(fsys, volume, server) },
	}
	for record, remove := range removals {
		fsys := memfs.New()
		if err := makeDir(fsys, path.Dir(record)); err != nil {
			t.Fatal(err)
		}
		unsynced, err := fsys.Create(record)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(unsynced.Close(), remove(fsys)); err != nil {
			t.Fatal(err)
		}

		exists, err := fsbackend.Exists(fsys.CrashClone(memfs.Nothing), record)
		if !exists || err != nil {
			t.Errorf("%s is lost in a power cut (%v)", record, err)
		}
	}
}

package maintain

import (
	"testing"

	"ostor/discovery"
	"ostor/discovery/removal"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/testkit/must"
)

// TestRepeatedRemoveService repeats a removal that was killed after it had created its record that
// the server has left, and before it synced that record. After a power cut, the server's files must
// not be gone without the record.
func TestRepeatedRemoveService(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 2})
	must.Succeed(t, err)
	id := v.Objects()[1]
	_, err = discovery.ChangeVolume(fsys, v.ID, func(v *discovery.Volume) error {
		v.DropObjects(id)
		return nil
	})
	must.Succeed(t, err)
	must.Succeed(t, discovery.MarkLeft(fsys, v.ID, id))

	// Replace the record by one that is not durable.
	dir := discovery.VolumeDir(v.ID) + "/left"
	record := dir + "/" + id.String()
	must.Succeed(t, fsys.Remove(record))
	must.Succeed(t, fsys.SyncDir(dir))
	unsynced, err := fsys.Create(record)
	must.Succeed(t, err)
	must.Succeed(t, unsynced.Close())

	c := Cluster{FS: fsys}
	_, err = c.RemoveService(t.Context(), Removal{Service: id, DeleteOrphans: true, Progress: func(string) {}})
	must.Succeed(t, err)

	afterCut := fsys.CrashClone(memfs.Nothing)
	if !removal.Deleting(afterCut, id) {
		t.Error("the files of the server are still there")
	}
	left, err := discovery.HasLeft(afterCut, v.ID, id)
	if !left || err != nil {
		t.Errorf("the record is lost in a power cut (%v)", err)
	}
}

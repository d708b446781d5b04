package discovery

import (
	"context"
	"fmt"
	"io"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// removedName is the name of an empty file in a volume's directory, which says that the volume was
// removed. The file stays for ever, so that the id of the volume is never used again.
const removedName = "removed"

// IsRemoved reports whether a volume was removed. Its files may still exist.
func IsRemoved(fsys fsbackend.FS, id cluster.ServiceID) (bool, error) {
	removed, err := fsbackend.Exists(fsys, VolumeDir(id)+"/"+removedName)
	if err != nil {
		return false, fmt.Errorf("discovery: volume %s: %w", id, err)
	}
	return removed, nil
}

// MarkRemoved records on the mount that the volume id was removed. The volume's services then stop,
// and nobody starts them again. The removal cannot be undone.
func MarkRemoved(fsys fsbackend.FS, id cluster.ServiceID) error {
	if err := fsbackend.EnsureEmptyFile(fsys, VolumeDir(id)+"/"+removedName); err != nil {
		return fmt.Errorf("discovery: remove volume %s: %w", id, withKind(err))
	}
	// Let other processes soon notice that the volume was removed.
	announceVolume(fsys, id)
	return nil
}

// leftDir is a subdirectory of a volume's directory. It has an empty file for each service that was
// removed from the volume, and the files stay for ever. They are needed because a volume descriptor
// that lacks a service does not prove the service's removal: a newer descriptor may list the
// service and be damaged.
const leftDir = "left"

// leftName returns the path of the file which says that the service id was removed from a volume.
func leftName(volume, id cluster.ServiceID) string {
	return VolumeDir(volume) + "/" + leftDir + "/" + id.String()
}

// HasLeft reports whether a service was removed from a volume. Its files may still exist.
func HasLeft(fsys fsbackend.FS, volume, id cluster.ServiceID) (bool, error) {
	left, err := fsbackend.Exists(fsys, leftName(volume, id))
	if err != nil {
		return false, fmt.Errorf("discovery: service %s of volume %s: %w", id, volume, err)
	}
	return left, nil
}

// MarkLeft records that a service was removed from a volume. The caller must have proved that
// nobody needs the service. The service's process then stops, and nobody starts it again.
func MarkLeft(fsys fsbackend.FS, volume, id cluster.ServiceID) error {
	err := makeDir(fsys, VolumeDir(volume)+"/"+leftDir)
	if err == nil {
		err = fsbackend.EnsureEmptyFile(fsys, leftName(volume, id))
	}
	if err != nil {
		return fmt.Errorf("discovery: record that service %s was removed: %w", id, err)
	}
	// Let other processes soon notice that the service was removed.
	announceVolume(fsys, volume)
	return nil
}

// Left returns the services that were removed from a volume.
func Left(fsys fsbackend.FS, volume cluster.ServiceID) ([]cluster.ServiceID, error) {
	return listIDs(fsys, VolumeDir(volume)+"/"+leftDir)
}

// LeftVolume returns the volume from which a service was removed, or fault.NotFound.
func LeftVolume(fsys fsbackend.FS, id cluster.ServiceID) (cluster.ServiceID, error) {
	all, err := listIDs(fsys, volumesDir)
	if err != nil {
		return 0, err
	}
	for _, v := range all {
		if left, err := HasLeft(fsys, v, id); left || err != nil {
			return v, err
		}
	}
	return 0, fault.New(fault.NotFound, "discovery: service %s was removed from no volume", id)
}

// wasRemoved reports whether a service was removed from the volume. If the mount returns an error,
// the result is false.
func (t *Topology) wasRemoved(id cluster.ServiceID) bool {
	left, err := HasLeft(t.opts.FS, t.opts.Volume, id)
	return left && err == nil
}

// removedObjects is an object server that was removed. Names can still refer to its objects, if an
// administrator has given them up, or if the names come from an old backup.
type removedObjects struct{ id cluster.ServiceID }

var _ cluster.ObjectServer = removedObjects{}

// lost returns the error for any access to an object of the removed server.
func (s removedObjects) lost(id cluster.ObjectID) error {
	return fault.New(fault.NotFound, "object %s was on object server %s, which was removed", id, s.id)
}

func (s removedObjects) CreateObject(context.Context, cluster.ObjectID, int64, io.Reader) (
	cluster.ObjectInfo, error) {
	return cluster.ObjectInfo{}, fault.New(fault.Unavailable, "object server %s was removed", s.id)
}

func (s removedObjects) CloneObject(_ context.Context, _, from cluster.ObjectID, _, _ int64) (
	cluster.ObjectInfo, error) {
	return cluster.ObjectInfo{}, s.lost(from)
}

func (s removedObjects) ReadObject(_ context.Context, id cluster.ObjectID, _, _ int64, _ io.Writer) error {
	return s.lost(id)
}

func (s removedObjects) StatObject(_ context.Context, id cluster.ObjectID) (cluster.ObjectInfo, error) {
	return cluster.ObjectInfo{}, s.lost(id)
}

// DeleteObjects does nothing and succeeds, so that the garbage collectors of the name servers can
// forget the objects.
func (s removedObjects) DeleteObjects(context.Context, []cluster.ObjectID) error { return nil }

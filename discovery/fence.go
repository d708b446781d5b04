package discovery

import (
	"errors"
	"fmt"
	"io/fs"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control/format1"
	"ostor/internal/fault"
)

// fence keeps ostor 0.1.0 from starting the services of a volume that 0.1.0 has created, because
// 0.1.0 would misread what later releases store. (This has nothing to do with the fencing of
// hosts.) fence publishes the same descriptor again as the next epoch, in a version that 0.1.0
// refuses (internal/control/format1/FORMAT.md, "Fence"). It does not change volumes that later
// releases have created.
//
// The previous descriptor stays, so an interruption loses nothing, and the next call tries again. A
// full storage is not an error, because it must not keep a service from starting.
func fence(fsys fsbackend.FS, id cluster.ServiceID) error {
	for {
		switch err := tryFence(fsys, id); {
		case errors.Is(err, fs.ErrExist):
			// Another process has created the file of the next epoch. Try again, because that
			// process may never finish the file.
		case err == nil, errors.Is(err, fault.NoSpace):
			return nil
		default:
			return fmt.Errorf("close volume %s for ostor 0.1.0: %w", id, err)
		}
	}
}

// tryFence makes one attempt of [fence]: if ostor 0.1.0 can read the newest descriptor of the
// volume, it publishes one that 0.1.0 refuses. It returns fs.ErrExist if another process has taken
// the next epoch.
func tryFence(fsys fsbackend.FS, id cluster.ServiceID) error {
	_, file, err := newestDescriptor(fsys, id)
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Corrupt) {
		// Without a valid descriptor, ostor 0.1.0 cannot start, so no fence against it is needed.
		return nil
	}
	if err != nil || !format1.NeedsFence(file) {
		return err
	}
	var own uint64 // the epoch that this call has reserved; 0 until then
	r := volumeRecord(fsys, id)
	_, err = r.tryChange(func(next cluster.Epoch) ([]byte, error) {
		own = uint64(next)
		v, file, err := newestDescriptor(fsys, id)
		if err != nil {
			return nil, err
		}
		if b := format1.Fence(file, own); b != nil {
			return b, nil
		}
		// The newest descriptor is in the current format, which 0.1.0 refuses anyway: another host
		// has changed the volume meanwhile. The reserved epoch still needs a content, so write the
		// same descriptor again.
		v.Epoch = next
		return v.Append(nil), nil
	})
	if err != nil {
		// Remove the descriptor of the reserved epoch if the failure has left it incomplete.
		removeTorn(fsys, id, own)
		return err
	}
	// Clean up after earlier attempts that were interrupted.
	for epoch := range own {
		removeTorn(fsys, id, epoch)
	}
	return nil
}

// removeTorn removes the descriptor of one epoch of a volume if the file is damaged, as an
// interrupted call of [fence] leaves it. Otherwise a check would report the file. If the removal
// fails, readers skip the file.
func removeTorn(fsys fsbackend.FS, id cluster.ServiceID, epoch uint64) {
	if _, _, err := readDescriptor(fsys, id, epoch); errors.Is(err, fault.Corrupt) {
		_ = fsys.Remove(descriptorName(id, epoch))
	}
}

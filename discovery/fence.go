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

// fence keeps ostor 0.1.0 from starting the services of a volume that 0.1.0 has created, because it
// would misread what later releases store. fence publishes the same descriptor again as the next
// epoch, in a version that 0.1.0 refuses (internal/control/format1/FORMAT.md, "Fence"). It does not
// change volumes that later releases have created.
//
// The previous descriptor stays, so an interruption loses nothing, and the next call tries again. A
// full storage is not an error, because it must not keep a service from starting.
func fence(fsys fsbackend.FS, id cluster.ServiceID) error {
	for {
		switch err := tryFence(fsys, id); {
		case errors.Is(err, fs.ErrExist):
			// Another process has taken the epoch. Try again, because it may never finish the file.
		case err == nil, errors.Is(err, fault.NoSpace):
			return nil
		default:
			return fmt.Errorf("close volume %s for ostor 0.1.0: %w", id, err)
		}
	}
}

func tryFence(fsys fsbackend.FS, id cluster.ServiceID) error {
	_, file, err := newestDescriptor(fsys, id)
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Corrupt) {
		return nil // without a valid descriptor, 0.1.0 cannot start anyway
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
		// Another host has made the fence meanwhile, and has changed the volume since.
		v.Epoch = next
		return v.Append(nil), nil
	})
	if err != nil {
		removeTorn(fsys, id, own)
		return err
	}
	for epoch := range own {
		removeTorn(fsys, id, epoch)
	}
	return nil
}

// removeTorn removes the file of an epoch if an interrupted fence has left it incomplete, so that
// no check reports it as damage. If the removal fails, readers skip the file.
func removeTorn(fsys fsbackend.FS, id cluster.ServiceID, epoch uint64) {
	if _, _, err := readDescriptor(fsys, id, epoch); errors.Is(err, fault.Corrupt) {
		_ = fsys.Remove(descriptorName(id, epoch))
	}
}

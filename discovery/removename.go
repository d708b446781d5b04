package discovery

import (
	"slices"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// MarkName marks a name server as leaving, which begins its removal from the volume. It returns
// fault.NotFound if the volume does not have the server, and fault.Precondition if the server has
// records of buckets and users, and so has to stay.
func MarkName(fsys fsbackend.FS, volume, id cluster.ServiceID) error {
	v, err := LoadVolume(fsys, volume)
	if err != nil {
		return err
	}
	// Check in advance, so that a refusal or a repeated call makes no new epoch.
	if err := v.checkRemovable(id); err != nil || v.IsLeaving(id) {
		return err
	}
	_, err = ChangeVolume(fsys, volume, func(v *Volume) error {
		v.SetLeaving(id, true)
		return v.checkRemovable(id)
	})
	return err
}

// checkRemovable returns an error unless id is a name server of the volume that has no records of
// buckets and users.
func (v *Volume) checkRemovable(id cluster.ServiceID) error {
	if !slices.Contains(v.Names, id) {
		return fault.New(fault.NotFound, "volume %s has no name server %s", v.ID, id)
	}
	if slices.Contains(v.recordServers(), id) {
		return fault.New(fault.Precondition, "name server %s has records of buckets and users, as all name servers "+
			"that the volume was made with. They stay. ostor ctl bind and drain-host move it to another host", id)
	}
	return nil
}

// KeepName cancels the removal of a name server, so that the server can get slots again.
func KeepName(fsys fsbackend.FS, volume, id cluster.ServiceID) error {
	_, err := ChangeVolume(fsys, volume, func(v *Volume) error {
		if !slices.Contains(v.Names, id) {
			return fault.New(fault.NotFound, "volume %s has no name server %s", v.ID, id)
		}
		v.SetLeaving(id, false)
		return nil
	})
	return err
}

// DropName removes a name server without slots from the descriptor. checked is the epoch of the
// descriptor at the time when the caller found the server empty. DropName returns fault.Busy if
// there is a later epoch, because somebody may have cancelled the removal, and the server may have
// got slots.
func DropName(fsys fsbackend.FS, volume, id cluster.ServiceID, checked cluster.Epoch) error {
	_, err := ChangeVolume(fsys, volume, func(v *Volume) error {
		slots := v.KeySlotsOf(id)
		switch {
		case !slices.Contains(v.Names, id): // an earlier attempt succeeded
			return nil
		case v.Epoch != checked || !v.IsLeaving(id) || !slots.Empty():
			return fault.New(fault.Busy, "volume %s has changed meanwhile", volume)
		}
		v.SetLeaving(id, false)
		v.setNames(without(v.Names, id))
		return nil
	})
	return err
}

// SetLeaving adds a server to v.Leaving, or removes it from there.
func (v *Volume) SetLeaving(id cluster.ServiceID, leaving bool) {
	if leaving {
		v.Leaving = union(v.Leaving, []cluster.ServiceID{id})
	} else {
		v.Leaving = without(v.Leaving, id)
	}
}

// DropObjects removes an object server from the descriptor. Nothing may refer to its objects.
func (v *Volume) DropObjects(id cluster.ServiceID) {
	v.SetLeaving(id, false)
	v.Classes = slices.Clone(v.Classes)
	for i := range v.Classes {
		v.Classes[i].Servers = without(v.Classes[i].Servers, id)
	}
}

// without returns a copy of ids that lacks id.
func without(ids []cluster.ServiceID, id cluster.ServiceID) []cluster.ServiceID {
	return slices.DeleteFunc(slices.Clone(ids), func(other cluster.ServiceID) bool { return other == id })
}

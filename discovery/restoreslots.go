package discovery

import (
	"slices"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// SameSlots reports whether two descriptors of a volume assign every key to the same name server.
func (v *Volume) SameSlots(other *Volume) bool {
	if v.BucketSlots != other.BucketSlots {
		return false
	}
	own := v.keySlots()
	others := other.keySlots()
	for slot := range own {
		if v.Names[own[slot]] != other.Names[others[slot]] {
			return false
		}
	}
	return true
}

// CanRestoreSlots returns fault.Precondition if an old descriptor gives slots of keys to a name
// server that has since been removed from the volume.
func (v *Volume) CanRestoreSlots(old *Volume) error {
	// Visit each name server that the old slot table uses, once.
	for _, server := range slices.Compact(slices.Sorted(slices.Values(old.keySlots()))) {
		id := old.Names[server]
		if _, found := slices.BinarySearch(v.Names, id); !found {
			return fault.New(fault.Precondition, "name server %s had names then, but was removed from the volume since",
				id)
		}
	}
	return nil
}

// RestoreSlots gives one name server the slots that it had when the descriptor old was the newest
// one. The name server must be stopped, and must have been restored to that time. Once this is done
// for all name servers of old, the volume has the slot table of that time.
func RestoreSlots(fsys fsbackend.FS, old *Volume, id cluster.ServiceID) error {
	v, err := LoadVolume(fsys, old.ID)
	if err != nil {
		return err
	}
	if _, changed := v.withSlotsOf(old, id); !changed {
		return nil
	}
	_, err = ChangeVolume(fsys, old.ID, func(v *Volume) error {
		if err := v.CanRestoreSlots(old); err != nil {
			return err
		}
		v.KeySlots, _ = v.withSlotsOf(old, id)
		v.BucketSlots = old.BucketSlots
		return nil
	})
	return err
}

// withSlotsOf returns a copy of the slot table for keys, in which the given name server has the
// slots that the old descriptor gave it. The result "changed" is true if the copy differs from the
// table of v, or if the two descriptors differ in BucketSlots.
func (v *Volume) withSlotsOf(old *Volume, id cluster.ServiceID) (table []uint16, changed bool) {
	table = slices.Clone(v.keySlots())
	changed = v.BucketSlots != old.BucketSlots
	// A slot table names each server by its index in the Names of the same descriptor.
	at, _ := slices.BinarySearch(v.Names, id)
	for slot, server := range old.keySlots() {
		if old.Names[server] == id && table[slot] != uint16(at) {
			table[slot] = uint16(at)
			changed = true
		}
	}
	return table, changed
}

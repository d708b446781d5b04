package discovery

import (
	"cmp"
	"fmt"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Growth says which servers [AddServices] adds to a volume.
type Growth struct {
	Names   int   // the number of name servers to add
	Objects int   // the number of object servers to add
	Class   uint8 // the storage class of the object servers
	// Attributes returns the attributes for the new directories. text is what [AttributesOf]
	// returns for an existing server of the same class.
	Attributes func(text string) (Attributes, error)
	// Allow is called with the newest descriptor before the change. If it returns an error, no
	// server is added. Allow may be nil.
	Allow func(*Volume) error
}

// firstAdded returns the number of the first server that is added to a volume after its creation.
// The upper 32 bits are the number of the volume. So hosts can add servers to volumes on different
// mounts of a cluster at the same time, and all ids still differ.
func firstAdded(volume cluster.ServiceID) uint64 { return uint64(volume) << 32 }

// AddServices adds servers to a volume and returns the new descriptor and their ids. The agents
// start them. Gateways use them when they have read the descriptor and the servers answer. New name
// servers have no names yet: see [Volume.PlanSlots]. New servers get the same attributes as the
// existing servers of their kind and class.
//
// An error leaves no servers, unless the write of the descriptor has failed: that descriptor may
// exist in spite of the error. When the caller is interrupted before the new descriptor is durable,
// the volume does not change, and some ids stay unused.
func AddServices(fsys fsbackend.FS, volume cluster.ServiceID, g Growth) (
	v Volume, added []cluster.ServiceID, err error) {
	v, err = LoadVolume(fsys, volume)
	if err != nil {
		return v, nil, err
	}
	// refuse returns an error if the servers must not be added to the descriptor v.
	refuse := func(v *Volume) error {
		if err := g.check(v); err != nil || g.Allow == nil {
			return err
		}
		return g.Allow(v)
	}
	// Check once in advance, so that a refusal creates no servers.
	if err := refuse(&v); err != nil {
		return v, nil, err
	}

	// Create the directories of the name servers, and then those of the object servers.
	for _, part := range []struct {
		n    int
		t    cluster.ServiceType
		like []cluster.ServiceID // the existing servers, whose attributes the new ones get
	}{{g.Names, cluster.TypeName, v.Names}, {g.Objects, cluster.TypeObject, v.Class(g.Class)}} {
		if part.n == 0 {
			continue
		}
		ids, err := reserveLike(fsys, volume, part.t, part.n, part.like[0], g.Attributes)
		if err != nil {
			dropServices(fsys, added)
			return v, nil, fmt.Errorf("discovery: add servers: %w", err)
		}
		added = append(added, ids...)
	}
	v, err = publishServers(fsys, volume, g.Class, added, refuse)
	return v, added, err
}

// check returns an error if g asks for no servers, for too many, or for a storage class that the
// volume lacks.
func (g *Growth) check(v *Volume) error {
	class := v.Class(g.Class)
	switch {
	case g.Names < 0 || g.Objects < 0 || g.Names+g.Objects == 0:
		return fault.New(fault.Invalid, "add %d name servers and %d object servers: want one or more", g.Names,
			g.Objects)
	case class == nil:
		return fault.New(fault.NotFound, "volume %s has no storage class %d: ostor ctl set-storage-class adds it", v.ID,
			g.Class)
	case len(v.Names)+g.Names > MaxServers || len(class)+g.Objects > MaxServers:
		return fault.New(fault.TooLarge, "volume %s has %d name servers, and %d object servers of class %d: "+
			"want at most %d of each", v.ID, len(v.Names), len(class), g.Class, MaxServers)
	}
	return nil
}

// reserveLike creates the directories of n services of type t, and returns their ids. The parameter
// "like" is the id of an existing service. The new directories get the attributes of its directory.
func reserveLike(fsys fsbackend.FS, volume cluster.ServiceID, t cluster.ServiceType, n int, like cluster.ServiceID,
	attributes func(string) (Attributes, error)) ([]cluster.ServiceID, error) {
	text, err := AttributesOf(fsys, like)
	if err != nil {
		return nil, err
	}
	a, err := attributes(text)
	if err != nil {
		return nil, err
	}
	return reserveServices(fsys, volume, t, firstAdded(volume), n, nil, a)
}

// AddClass adds a storage class with n new object servers to a volume. Gateways use it when they
// have read the new descriptor. It returns fault.Exists if the volume has the class.
func AddClass(fsys fsbackend.FS, volume cluster.ServiceID, class uint8, n int, a Attributes) (Volume, error) {
	if class == StandardClass || class > cluster.MaxStorageClass || n < 1 || n > MaxServers {
		return Volume{}, fault.New(fault.Invalid,
			"discovery: add storage class %d with %d object servers: want class 1 to %d, and 1 to %d servers",
			class, n, cluster.MaxStorageClass, MaxServers)
	}
	v, err := LoadVolume(fsys, volume)
	if err != nil {
		return v, err
	}
	refuse := func(v *Volume) error {
		if v.Class(class) != nil {
			return fault.New(fault.Exists, "volume %s has the storage class %d already", volume, class)
		}
		return nil
	}
	// Check once in advance, so that a refusal creates no servers.
	if err := refuse(&v); err != nil {
		return v, err
	}
	// The argument nil says that no ids are taken besides those on this mount.
	servers, err := reserveServices(fsys, volume, cluster.TypeObject, firstAdded(volume), n, nil, a)
	if err != nil {
		return v, fmt.Errorf("discovery: add storage class: %w", err)
	}
	return publishServers(fsys, volume, class, servers, refuse)
}

// publishServers adds new servers to the descriptor of a volume. If refuse returns an error for the
// newest descriptor, publishServers removes the servers instead. If the write fails, the servers
// stay, because the new descriptor may exist in spite of the error.
func publishServers(fsys fsbackend.FS, volume cluster.ServiceID, class uint8, servers []cluster.ServiceID,
	refuse func(*Volume) error) (Volume, error) {
	written := false
	v, err := ChangeVolume(fsys, volume, func(v *Volume) error {
		// Only the first attempt may refuse. When ChangeVolume repeats the change, gateways may
		// already have stored objects on the servers.
		if !written {
			if err := refuse(v); err != nil {
				return err
			}
		}
		written = true
		v.add(class, servers)
		return nil
	})
	// If no descriptor with the servers can exist, their directories are not needed.
	if err != nil && !written {
		dropServices(fsys, servers)
	}
	return v, err
}

// add adds name servers and object servers to the descriptor, unless it has them. class is the
// storage class of the object servers.
func (v *Volume) add(class uint8, ids []cluster.ServiceID) {
	var names, objects []cluster.ServiceID
	for _, id := range ids {
		if id.Type() == cluster.TypeName {
			names = append(names, id)
		} else {
			objects = append(objects, id)
		}
	}
	if len(names) > 0 && v.KeySlots == nil {
		// The new name servers have no slots yet. Without a slot table for keys, listings would ask
		// them too.
		v.KeySlots = slices.Clone(v.Slots)
	}
	v.setNames(union(v.Names, names))
	if len(objects) == 0 {
		return
	}

	// Add the object servers to their class, which may be new. The classes are sorted by number.
	v.Classes = slices.Clone(v.Classes)
	at, found := slices.BinarySearchFunc(v.Classes, class, func(c ObjectClass, class uint8) int {
		return cmp.Compare(c.Class, class)
	})
	if !found {
		v.Classes = slices.Insert(v.Classes, at, ObjectClass{Class: class})
	}
	v.Classes[at].Servers = union(v.Classes[at].Servers, objects)
}

// union returns the ids of two lists, ascending and unique.
func union(a, b []cluster.ServiceID) []cluster.ServiceID {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// setNames replaces the list of name servers. The slot tables refer to name servers by their
// indexes in this list, so the tables change too. Each slot keeps its name server, which must be in
// the new list.
func (v *Volume) setNames(names []cluster.ServiceID) {
	position := make([]uint16, len(v.Names)) // maps the old index of a name server to its new one
	for i, id := range v.Names {
		at, found := slices.BinarySearch(names, id)
		if !found {
			// This index is out of range, so Volume.validate refuses a table that uses it.
			at = len(names)
		}
		position[i] = uint16(at)
	}
	for _, table := range []*[]uint16{&v.Slots, &v.KeySlots} {
		if *table == nil {
			continue
		}
		moved := make([]uint16, len(*table))
		for slot, server := range *table {
			moved[slot] = position[server]
		}
		*table = moved
	}
	v.Names = names
}

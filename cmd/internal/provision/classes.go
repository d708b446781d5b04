package provision

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/fsbackend/attributes"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// NewClass describes a storage class for AddClass.
type NewClass struct {
	Class      uint8
	Servers    int    // number of object servers
	Attributes string // attributes for the file system, from --vstorage-attr
}

// AddClass adds a storage class to a volume, and returns the class's object servers. The parameter
// "known" is that volume as the configuration has it.
func (c *Client) AddClass(ctx context.Context, storage daemon.MountedStorage, known configuration.Volume,
	n NewClass) ([]cluster.ServiceID, error) {
	if known.Storage != storage.URI {
		return nil, fault.New(fault.Invalid, "volume %s is on %s, and not on %s", known.ID, known.Storage, storage.URI)
	}
	a, err := daemon.AttributesFor(ctx, storage.Path, n.Attributes)
	if err != nil {
		return nil, err
	}
	fsys, err := fsbackend.NewOS(storage.Path)
	if err != nil {
		return nil, err
	}
	v, err := discovery.AddClass(fsys, known.ID, n.Class, n.Servers, a)
	added := v.Class(n.Class)
	if errors.Is(err, fault.Exists) && !containsAll(known.Services, added) {
		// The class exists on the mount, but an earlier attempt was interrupted before it added the
		// servers to the configuration. Continue if that class is what was asked for.
		err = sameClass(fsys, n.Class, added, n.Servers, a.Text)
	}
	if err != nil {
		return nil, err
	}
	if _, err := c.Change(ctx, &configuration.Change{
		ExtendVolume: &configuration.Extension{Volume: v.ID, Services: added}}); err != nil {
		return nil, fault.Wrap(fault.KindOf(err), err, "storage class %d is made, but its services are not in the "+
			"configuration yet; run the same command again", n.Class)
	}
	return added, nil
}

// sameClass returns fault.Exists if an existing storage class differs from what the command asks
// for. existing has the object servers of that class.
func sameClass(fsys fsbackend.FS, class uint8, existing []cluster.ServiceID, wantServers int,
	wantAttributes string) error {
	old, err := discovery.AttributesOf(fsys, existing[0])
	if err != nil {
		return err
	}
	if len(existing) != wantServers || old != wantAttributes {
		return fault.New(fault.Exists, "an interrupted command has made storage class %d: complete it with "+
			"--os-count %d --vstorage-attr %q", class, len(existing), old)
	}
	return nil
}

func containsAll(all, some []cluster.ServiceID) bool {
	return !slices.ContainsFunc(some, func(id cluster.ServiceID) bool { return !slices.Contains(all, id) })
}

// ChangeClass changes the file system attributes of the directories of a storage class. Attributes
// that are not set in the parameter "change" keep their values. It returns the resulting
// attributes, and the number of directories. It is safe to repeat after an error.
func (c *Client) ChangeClass(ctx context.Context, storage daemon.MountedStorage, host cluster.HostID,
	volume cluster.ServiceID, class uint8, change attributes.Attributes) (a attributes.Attributes, n int, err error) {
	fsys, err := fsbackend.NewOS(storage.Path)
	if err != nil {
		return a, 0, err
	}
	v, err := discovery.LoadVolume(fsys, volume)
	if err != nil {
		return a, 0, err
	}

	// Collect the services of the class. The name servers belong to the standard class.
	services := slices.Clone(v.Class(class))
	if len(services) == 0 {
		return a, 0, fault.New(fault.NotFound, "volume %s has no storage class %d: ostor ctl set-storage-class adds it",
			volume, class)
	}
	if class == cluster.StandardClass {
		services = append(services, v.Names...)
	}

	// Merge the change into the present attributes. Their field Data is the number of data parts of
	// an erasure code.
	before, err := discovery.AttributesOf(fsys, services[0])
	if err != nil {
		return a, 0, err
	}
	var old attributes.Attributes
	if before != "" {
		old, err = attributes.Parse(before)
		if err != nil {
			return a, 0, err
		}
	}
	if change.Data > 0 || old.Data > 0 {
		return a, 0, fault.New(fault.NotSupported,
			"an erasure code can't be changed: make another storage class, and copy the objects to it")
	}
	a = old.With(change)

	// Change each directory, and record its new attributes.
	setter, err := attributes.NewChanger(ctx, storage.Path, a)
	if err != nil {
		return a, 0, err
	}
	for _, id := range services {
		dir := filepath.Join(storage.Path, discovery.ServiceDir(id))
		if err := setter.Change(ctx, dir); err != nil {
			return a, 0, err
		}
		if err := discovery.RecordAttributes(fsys, id, host, a.String()); err != nil {
			return a, 0, err
		}
	}
	// The configuration has only the attributes of the standard class.
	if class == cluster.StandardClass {
		_, err = c.Change(ctx, &configuration.Change{
			ExtendVolume: &configuration.Extension{Volume: volume, Attributes: a.String()}})
	}
	return a, len(services), err
}

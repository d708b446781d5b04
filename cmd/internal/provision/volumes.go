package provision

import (
	"context"
	"slices"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// AddVolume makes a volume on the storage at mount, and adds it to the configuration. settings has
// the numbers of its servers, and the path of the cluster key.
func (c *Client) AddVolume(ctx context.Context, settings daemon.Config, mount, attributes string) (
	v discovery.Volume, err error) {
	storage, err := StorageAt(mount)
	if err != nil {
		return v, err
	}
	s, err := c.State(ctx)
	if err != nil {
		return v, err
	}
	a, err := daemon.AttributesFor(ctx, storage.Path, attributes)
	if err != nil {
		return v, err
	}
	fsys, err := fsbackend.NewOS(storage.Path)
	if err != nil {
		return v, err
	}
	v, err = makeVolume(fsys, settings, s, a)
	if err != nil {
		return v, err
	}
	if _, err := c.Change(ctx, &configuration.Change{AddVolume: volumeOf(v, storage.URI, a.Text)}); err != nil {
		return v, fault.Wrap(fault.KindOf(err), err,
			"volume %s is made, but is not in the configuration yet; run the same command again", v.ID)
	}
	return v, nil
}

// makeVolume makes a volume. If an interrupted add-vol has left a volume with the same numbers of
// servers and the same attributes, it returns that one instead.
func makeVolume(fsys fsbackend.FS, c daemon.Config, s *configuration.State, a discovery.Attributes) (
	v discovery.Volume, err error) {
	all, err := discovery.Volumes(fsys)
	if err != nil {
		return v, err
	}
	taken := takenIDs(s)
	for _, id := range all {
		if slices.Contains(taken, id) {
			continue
		}
		v, err := discovery.LoadVolume(fsys, id)
		if err != nil {
			return v, err
		}
		has, err := discovery.AttributesOf(fsys, v.Names[0])
		if err != nil {
			return v, err
		}
		if len(v.Names) == c.Names && len(v.Objects()) == c.Objects && has == a.Text {
			return v, nil
		}
	}
	return daemon.InitVolumeWith(fsys, c, discovery.VolumeSpec{Taken: taken, Attributes: a})
}

// takenIDs returns the ids of all volumes and their services. Ids are unique in the whole cluster,
// also on several storages.
func takenIDs(s *configuration.State) (taken []cluster.ServiceID) {
	for _, v := range s.Volumes {
		taken = append(append(taken, v.ID), v.Services...)
	}
	return taken
}

// volumeOf describes a volume for the configuration.
func volumeOf(v discovery.Volume, storage, attributes string) *configuration.Volume {
	return &configuration.Volume{ID: v.ID, Storage: storage, Attributes: attributes,
		Services: slices.Concat(v.Names, v.Objects())}
}

package maintain

import (
	"context"
	"errors"
	"slices"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/discovery/removal"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// AddServices adds servers to a volume, and then to the configuration of the cluster if there is
// one. It returns their ids. If an earlier command was interrupted between these two steps,
// AddServices only completes that command.
func (c *Cluster) AddServices(ctx context.Context, volume cluster.ServiceID, g discovery.Growth,
	progress func(string)) (added []cluster.ServiceID, err error) {
	// Without a configuration, only the volume changes.
	_, err = discovery.LoadConfiguration(c.FS)
	if errors.Is(err, fault.NotFound) {
		_, added, err = discovery.AddServices(c.FS, volume, g)
		return added, err
	}
	if err != nil {
		return nil, err
	}
	s, err := c.Configuration.State(ctx)
	if err != nil {
		return nil, err
	}
	v, err := discovery.LoadVolume(c.FS, volume)
	if err != nil {
		return nil, err
	}
	known, found := s.Volume(volume)
	if !found {
		return nil, fault.New(fault.NotFound,
			"the configuration has no volume %s: ostor ctl get-config -V shows the volumes", volume)
	}

	// Create the servers, unless an interrupted command has done so.
	added = interrupted(&v, known.Services, g)
	if added != nil {
		progress("completing an add-services that was interrupted; this adds no more servers")
	} else {
		v, added, err = discovery.AddServices(c.FS, volume, g)
		if err != nil {
			return nil, err
		}
	}
	_, err = c.Configuration.Change(ctx, &configuration.Change{ExtendVolume: &configuration.Extension{
		Volume: volume, Services: slices.Concat(v.Names, v.Objects())}})
	if err != nil {
		return nil, fault.Wrap(fault.KindOf(err), err, "the servers are made, but are not in the configuration yet; "+
			"run the same command again")
	}
	return added, nil
}

// interrupted returns the servers that an interrupted add-services has created, or nil. It counts
// the servers of the volume that the configuration does not know, and assumes an interruption if g
// would add exactly that many.
func interrupted(v *discovery.Volume, known []cluster.ServiceID, g discovery.Growth) []cluster.ServiceID {
	isKnown := func(id cluster.ServiceID) bool { return slices.Contains(known, id) }
	names := slices.DeleteFunc(slices.Clone(v.Names), isKnown)
	objects := slices.DeleteFunc(slices.Clone(v.Class(g.Class)), isKnown)
	if len(names) != g.Names || len(objects) != g.Objects {
		return nil
	}
	return append(names, objects...)
}

// BalanceObjects moves objects of a storage class from the fullest object servers to the emptiest.
func (c *Cluster) BalanceObjects(ctx context.Context, v discovery.Volume, class uint8,
	report func(removal.Progress)) (p removal.Progress, err error) {
	t, err := c.Servers.Topology(v)
	if err != nil {
		return p, err
	}
	defer func() { err = errors.Join(err, t.Close()) }()
	return removal.Balance(ctx, removal.BalanceOptions{Topology: t, Class: class, Used: c.UsedBytes, Report: report})
}

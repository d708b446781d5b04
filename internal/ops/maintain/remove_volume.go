package maintain

import (
	"context"
	"errors"
	"strings"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/discovery/removal"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// RemoveVolume deletes an unused volume with everything in it. profile is the lease profile of its
// servers.
func (c *Cluster) RemoveVolume(ctx context.Context, id cluster.ServiceID, profile lease.Profile,
	progress func(string)) error {
	if err := c.CheckUnused(ctx, id); err != nil {
		return err
	}

	// If the cluster has a configuration, take the volume out of it, so that the agents stop its
	// services.
	known, err := discovery.LoadConfiguration(c.FS)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	if err == nil {
		if _, found := known.Volume(id); found {
			// This change fails if somebody has added a gateway since CheckUnused.
			_, err := c.Configuration.Change(ctx, &configuration.Change{RemoveVolume: &id})
			if err != nil && !errors.Is(err, fault.NotFound) {
				return err
			}
		}
	}
	progress("waiting until the services have stopped, then deleting their files")
	err = removal.Volume(ctx, c.FS, id, func(s cluster.ServiceID) removal.Stopping { return c.stopping(s, profile) })
	if err != nil {
		return fault.Wrap(fault.KindOf(err), err, "volume %s is not deleted completely; run the same command again", id)
	}
	return nil
}

// CheckUnused returns an error while gateways may still serve a volume. It returns nil if the
// volume is marked as removed already.
func (c *Cluster) CheckUnused(ctx context.Context, id cluster.ServiceID) error {
	if removed, err := discovery.IsRemoved(c.FS, id); removed || err != nil {
		return err
	}
	v, err := discovery.LoadVolume(c.FS, id)
	if fault.KindOf(err) == fault.NotFound {
		return fault.New(fault.NotFound, "there is no volume %s in %s", id, c.Path)
	}
	if err != nil {
		return err
	}
	known, err := discovery.LoadConfiguration(c.FS)
	if errors.Is(err, fault.NotFound) {
		// Without a cluster configuration there is no list of gateways to check. So demand instead
		// that no name server runs.
		for _, s := range v.Names {
			if c.answers(ctx, s) {
				return fault.New(fault.Precondition, "name server %s of volume %s runs: stop ostor first", s, id)
			}
		}
		return nil
	}
	if err != nil {
		return err
	}
	var gateways []string
	for _, g := range known.Gateways {
		if g.Volume == id {
			gateways = append(gateways, g.ID.String())
		}
	}
	if len(gateways) > 0 {
		return fault.New(fault.Precondition,
			"volume %s has gateways: remove them first, with ostor ctl remove-s3gw: %s",
			id, strings.Join(gateways, ", "))
	}
	return nil
}

// Buckets returns the sorted names of the buckets of a running volume.
func (c *Cluster) Buckets(ctx context.Context, v discovery.Volume) (names []string, err error) {
	t, err := c.Servers.Topology(v)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, t.Close()) }()
	servers, err := t.NameServers()
	if err != nil {
		return nil, err
	}
	for b, err := range cluster.WalkBucketsOf(servers, cluster.ListBucketsRequest{}, cluster.AllBuckets).All(ctx) {
		if err != nil {
			return nil, err
		}
		names = append(names, b.Name)
	}
	return names, nil
}

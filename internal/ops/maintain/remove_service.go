package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/discovery/removal"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Removal says which server RemoveService removes, and what may be lost with it.
type Removal struct {
	Service cluster.ServiceID // a name server or an object server
	// MaxLoss is the most objects that may be lost. With -1, no object may be lost, and the server
	// must answer.
	MaxLoss       int64
	DeleteOrphans bool          // also delete objects without a name
	Profile       lease.Profile // the profile of the server's lease

	Progress func(string)
	Moving   func(removal.Progress) // called while the objects of an object server move
	Moved    func(removal.Progress) // called when the moves have ended, also after an error
}

// RemoveService moves what a server has to the others, removes the server from its volume and from
// the configuration, waits until it has stopped, and deletes its files.
func (c *Cluster) RemoveService(ctx context.Context, r Removal) (p removal.Progress, err error) {
	id := r.Service
	volume, left, err := c.findService(id)
	if err != nil {
		return p, err
	}

	// Empty the server, unless an earlier call has removed it from its volume already.
	switch {
	case left:
		// The earlier call may have been interrupted before it synced its record of the removal.
		err = discovery.MarkLeft(c.FS, volume, id)
	case id.Type() == cluster.TypeName:
		err = c.RemoveName(ctx, volume, id, r.Progress)
	default:
		p, err = c.emptyObjectServer(ctx, volume, r)
	}
	if err != nil {
		return p, err
	}
	if err := c.leaveConfiguration(ctx, volume); err != nil {
		return p, fault.Wrap(fault.KindOf(err), err,
			"service %s has left its volume, but not the configuration; run the same command again", id)
	}
	r.Progress(fmt.Sprintf("waiting until service %s has stopped, then deleting its files", id))
	stopping := c.stopping(id, r.Profile)
	if !r.DeleteOrphans {
		if err := c.checkOrphans(ctx, id, stopping); err != nil {
			return p, err
		}
	}
	if err := removal.DeleteFiles(ctx, c.FS, volume, id, stopping); err != nil {
		return p, fault.Wrap(fault.KindOf(err), err,
			"service %s has left its volume, but its files are not deleted yet; run the same command again", id)
	}
	return p, nil
}

// CancelRemoval cancels the unfinished removal of a server, so that the server stays in its volume.
// It returns that volume.
func (c *Cluster) CancelRemoval(ctx context.Context, id cluster.ServiceID) (volume cluster.ServiceID, err error) {
	volume, left, err := c.findService(id)
	switch {
	case err != nil:
		return 0, err
	case left:
		return 0, fault.New(fault.NotFound, "service %s was removed from volume %s: it is too late to cancel",
			id, volume)
	case id.Type() == cluster.TypeName:
		return volume, discovery.KeepName(c.FS, volume, id)
	}
	t, err := c.topology(volume)
	if err != nil {
		return 0, err
	}
	return volume, errors.Join(removal.Cancel(ctx, c.FS, t, id), t.Close())
}

// findService returns the volume of a service. The result "left" reports that the service was
// removed from it.
func (c *Cluster) findService(id cluster.ServiceID) (volume cluster.ServiceID, left bool, err error) {
	// If a volume has recorded the removal of the service, return that volume.
	volume, err = discovery.LeftVolume(c.FS, id)
	if fault.KindOf(err) != fault.NotFound {
		return volume, err == nil, err
	}

	// Search the descriptors of all volumes.
	all, err := discovery.Volumes(c.FS)
	if err != nil {
		return 0, false, err
	}
	// Remember the error of an unreadable volume, because that volume may have the service.
	var damaged error
	for _, of := range all {
		v, err := discovery.LoadVolume(c.FS, of)
		if err != nil {
			damaged = err
			continue
		}
		if slices.Contains(v.Objects(), id) || slices.Contains(v.Names, id) {
			return of, false, nil
		}
	}

	// No volume's descriptor lists the service, but the service's own directory may still name its
	// volume.
	volume, err = discovery.VolumeOf(c.FS, id)
	if err == nil {
		return volume, false, nil
	}
	return 0, false, errors.Join(fault.New(fault.NotFound, "no volume in %s has a service %s", c.Path, id), damaged)
}

// emptyObjectServer moves the objects of a server to others, and removes it from its volume.
func (c *Cluster) emptyObjectServer(ctx context.Context, volume cluster.ServiceID, r Removal) (
	p removal.Progress, err error) {
	t, err := c.topology(volume)
	if err != nil {
		return p, err
	}
	defer func() { err = errors.Join(err, t.Close()) }()
	// A negative MaxLoss means that no object may be lost.
	p, err = removal.Server(ctx, removal.Options{FS: c.FS, Topology: t, Server: r.Service,
		AcceptLoss: r.MaxLoss >= 0, MaxLoss: r.MaxLoss, Report: r.Moving})
	// fault.Exists means that another command has removed the server already.
	if fault.KindOf(err) == fault.Exists {
		return p, nil
	}
	r.Moved(p)
	return p, err
}

// topology returns connections to the servers of a volume. The caller closes the result.
func (c *Cluster) topology(volume cluster.ServiceID) (*discovery.Topology, error) {
	v, err := discovery.LoadVolume(c.FS, volume)
	if err != nil {
		return nil, err
	}
	return c.Servers.Topology(v)
}

// leaveConfiguration makes the volume's list of services in the configuration equal to the list in
// its descriptor, if the cluster has a configuration. Other commands may change the list at the
// same time, from an older descriptor or state. So leaveConfiguration compares the lists again
// after each change.
func (c *Cluster) leaveConfiguration(ctx context.Context, volume cluster.ServiceID) error {
	_, err := discovery.LoadConfiguration(c.FS)
	if fault.KindOf(err) == fault.NotFound {
		return nil
	}
	if err != nil {
		return err
	}
	s, err := c.Configuration.State(ctx)
	for err == nil {
		known, found := s.Volume(volume)
		if !found {
			return nil
		}
		v, verr := discovery.LoadVolume(c.FS, volume)
		if verr != nil {
			return verr
		}
		services := slices.Concat(v.Names, v.Objects())
		if slices.Equal(known.Services, services) {
			return nil
		}
		// AddVolume also replaces the entry of a volume that the configuration has already.
		known.Services = services
		_, err = c.Configuration.Change(ctx, &configuration.Change{AddVolume: &known})
		if err == nil {
			s, err = c.Configuration.State(ctx)
		}
	}
	return err
}

// checkOrphans returns an error if a removed object server has objects without a name. It first
// waits until the server has stopped. This is the last check before these objects are deleted. It
// checks nothing if the deletion has begun already.
func (c *Cluster) checkOrphans(ctx context.Context, id cluster.ServiceID, stopping removal.Stopping) error {
	const limit = 1_000_000
	if id.Type() == cluster.TypeName || removal.Deleting(c.FS, id) {
		return nil
	}
	if err := stopping.Await(ctx, c.FS, id); err != nil {
		return err
	}
	n, err := c.Servers.LeftObjects(ctx, id, limit)
	if err != nil {
		return fault.Wrap(fault.KindOf(err), err,
			"cannot find out whether service %s has objects without a name; to delete its files all the same, "+
				"add --delete-orphans", id)
	}
	if n > 0 {
		return fault.New(fault.Precondition, "service %s has left its volume, but has %d objects without a name "+
			"(at most %d are counted). They can be the last copies of objects whose names are lost. Its files stay "+
			"in %s/%s. To delete them, add --delete-orphans", id, n, limit, c.Path, discovery.ServiceDir(id))
	}
	return nil
}

// stopping returns the settings with which package removal finds out that a removed service has
// stopped.
func (c *Cluster) stopping(id cluster.ServiceID, profile lease.Profile) removal.Stopping {
	return removal.Stopping{Dead: 2 * profile.Wait(), Profile: profile,
		Answers: func(ctx context.Context) bool { return c.answers(ctx, id) }}
}

// answers reports whether a name server or object server accepts a connection.
func (c *Cluster) answers(ctx context.Context, id cluster.ServiceID) bool {
	if id.Type() == cluster.TypeName {
		server, err := c.Servers.DialName(ctx, id)
		return err == nil && server.Close() == nil
	}
	server, err := c.Servers.DialObject(ctx, id)
	return err == nil && server.Close() == nil
}

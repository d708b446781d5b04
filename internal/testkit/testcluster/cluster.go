package testcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
	"ostor/nameserver"
	"ostor/objserver"
)

// Cluster is a volume whose servers run in this process.
type Cluster struct {
	FS       fsbackend.FS
	Volume   discovery.Volume    // the volume as it was at the start; Topology follows its changes
	Topology *discovery.Topology // routes calls to the servers, also after they have restarted

	// Names and Objects are in the order of the volume. A server that does not run is nil.
	Names   []*nameserver.Server
	Objects []*objserver.Server

	options Options
	owners  map[cluster.ServiceID]Owner // the latest owner of each service
}

// Start starts all servers of a cluster. At the end of the test it checks the invariants of the
// running servers, and stops them.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	c := New(t, o)
	must.Succeed(t, c.StartAll(t.Context()))
	return c
}

// New is like [Start], but starts no server yet.
func New(t testing.TB, o Options) *Cluster {
	t.Helper()
	c, err := Open(o)
	must.Succeed(t, err)
	cleanup.Register(t, func() {
		if err := errors.Join(c.Check(context.Background()), c.Stop(), c.Close()); err != nil {
			t.Errorf("the cluster at the end of the test: %v", err)
		}
	})
	return c
}

// Open is like [New] for a test that expects errors. The caller must call [Cluster.Close].
func Open(o Options) (*Cluster, error) {
	if o.FS == nil {
		o.FS = memfs.New()
	}
	if o.Logger == nil {
		o.Logger = Logger()
	}
	volume, err := findOrCreateVolume(o)
	if err != nil {
		return nil, err
	}
	routing := discovery.Options{FS: o.FS, Volume: volume.ID}
	if o.Routing != nil {
		o.Routing(&routing)
	}
	topology, err := discovery.New(routing)
	if err != nil {
		return nil, err
	}
	return &Cluster{
		FS:       o.FS,
		Volume:   volume,
		Topology: topology,
		Names:    make([]*nameserver.Server, len(volume.Names)),
		Objects:  make([]*objserver.Server, len(volume.Objects())),
		options:  o,
		owners:   map[cluster.ServiceID]Owner{},
	}, nil
}

// findOrCreateVolume creates a volume on o.FS, or with o.Existing loads the only one there.
func findOrCreateVolume(o Options) (discovery.Volume, error) {
	if !o.Existing {
		spec := discovery.VolumeSpec{Names: cmp.Or(o.Names, 1), Objects: cmp.Or(o.Objects, 1)}
		return discovery.CreateVolume(o.FS, spec)
	}
	all, err := discovery.Volumes(o.FS)
	if err != nil {
		return discovery.Volume{}, err
	}
	if len(all) != 1 {
		return discovery.Volume{}, fmt.Errorf("the file system has %d volumes, want 1", len(all))
	}
	return discovery.LoadVolume(o.FS, all[0])
}

// Restart stops all servers cleanly, and starts them again.
func (c *Cluster) Restart(t testing.TB) {
	t.Helper()
	must.Succeed(t, c.Stop())
	must.Succeed(t, c.StartAll(t.Context()))
}

// Recover starts a second cluster on the files that a crash of c has left, such as a
// memfs.FS.CrashClone. The new cluster has the options of c. Its owners have the next generation,
// and inherit no files.
func (c *Cluster) Recover(t testing.TB, crashed fsbackend.FS) *Cluster {
	t.Helper()
	o := c.options
	o.FS = crashed
	o.Existing = true
	next := New(t, o)
	// Record each old owner without a release, so that its successor does not inherit its files.
	for id, owner := range c.owners {
		next.owners[id] = &fake.Owner{Gen: owner.Generation()}
	}
	must.Succeed(t, next.StartAll(t.Context()))
	return next
}

// Check verifies the invariants of all running servers.
func (c *Cluster) Check(ctx context.Context) error {
	var errs []error
	for id, s := range c.running() {
		if name, ok := s.(*nameserver.Server); ok {
			// Remove the leftover keys of slots that have moved away, because the check would
			// report them.
			errs = append(errs, name.SweepSlots(ctx))
		}
		if err := s.Check(ctx); err != nil {
			errs = append(errs, fmt.Errorf("check %s: %w", id, err))
		}
	}
	return errors.Join(errs...)
}

// Close closes the topology, and stops the running servers as [Cluster.Abandon] does.
func (c *Cluster) Close() error { return errors.Join(c.Topology.Close(), c.Abandon()) }

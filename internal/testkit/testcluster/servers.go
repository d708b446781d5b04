package testcluster

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
	"ostor/nameserver"
	"ostor/objserver"
)

// StartAll starts the servers of a stopped cluster. After an error, some of them may run.
func (c *Cluster) StartAll(ctx context.Context) error {
	if c.options.FakeObjects == nil {
		for i := range c.Objects {
			if err := c.StartObject(ctx, i); err != nil {
				return err
			}
		}
	}
	for i := range c.Names {
		if err := c.StartName(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

// StartName starts c.Names[i], which must not be running.
func (c *Cluster) StartName(ctx context.Context, i int) error {
	id := c.Volume.Names[i]
	o, err := c.NameOptions(ctx, i)
	if err != nil {
		return err
	}
	s, err := nameserver.Open(ctx, o)
	if err != nil {
		return errors.Join(err, c.owners[id].Close())
	}
	c.Names[i] = s
	c.Topology.SetLocalName(id, s)
	return nil
}

// StartObject starts c.Objects[i], which must not be running.
func (c *Cluster) StartObject(ctx context.Context, i int) error {
	o, err := c.objectOptions(ctx, i)
	if err != nil {
		return err
	}
	s, err := objserver.Open(ctx, o)
	if err != nil {
		return errors.Join(err, c.owners[o.ID].Close())
	}
	c.Objects[i] = s
	c.Topology.SetLocalObject(o.ID, s)
	return nil
}

// own acquires the lease of a service.
func (c *Cluster) own(ctx context.Context, id cluster.ServiceID) (Owner, error) {
	acquire := c.options.Own
	if acquire == nil {
		acquire = c.nextFakeOwner
	}
	owner, err := acquire(ctx, id)
	if err != nil {
		return nil, err
	}
	c.owners[id] = owner
	return owner, nil
}

// nextFakeOwner returns the successor of the service's last fake owner, or else a first owner.
func (c *Cluster) nextFakeOwner(_ context.Context, id cluster.ServiceID) (Owner, error) {
	if last, ok := c.owners[id].(*fake.Owner); ok {
		return last.Next(), nil
	}
	return &fake.Owner{Gen: max(c.options.Generation, 1)}, nil
}

// Name finds a name server by its service id.
func (c *Cluster) Name(id cluster.ServiceID) *nameserver.Server {
	return c.Names[slices.Index(c.Volume.Names, id)]
}

// Object finds an object server by its service id.
func (c *Cluster) Object(id cluster.ServiceID) *objserver.Server {
	return c.Objects[slices.Index(c.Volume.Objects(), id)]
}

// Owner returns the latest owner of a service.
func (c *Cluster) Owner(id cluster.ServiceID) Owner { return c.owners[id] }

// Stop closes the running servers and releases their leases, so that the next owners inherit the
// files. It also returns the error with which a server has given up a fake lease.
func (c *Cluster) Stop() error { return c.stop(true /* release */) }

// Abandon is like [Cluster.Stop], but releases no lease. The next owners must take the files over.
func (c *Cluster) Abandon() error { return c.stop(false /* release */) }

// stop closes the running servers and their leases. If release is true, it first releases the lease
// of each server that has closed without an error.
func (c *Cluster) stop(release bool) error {
	ctx := context.Background()
	var errs []error
	for id, s := range c.running() {
		owner := c.owners[id]
		err := s.Close(ctx)
		if f, ok := owner.(*fake.Owner); ok {
			err = errors.Join(err, f.Failure())
		}
		if err == nil && release {
			err = owner.Release(ctx)
		}
		if err := errors.Join(err, owner.Close()); err != nil {
			errs = append(errs, fmt.Errorf("stop %s: %w", id, err))
		}
	}
	clear(c.Names)
	clear(c.Objects)
	return errors.Join(errs...)
}

// server is a name server or an object server.
type server interface {
	Check(ctx context.Context) error
	Close(ctx context.Context) error
}

// running yields the running servers. Name servers come first, because they call object servers
// until they are closed.
func (c *Cluster) running() iter.Seq2[cluster.ServiceID, server] {
	return func(yield func(cluster.ServiceID, server) bool) {
		for i, id := range c.Volume.Names {
			if c.Names[i] != nil && !yield(id, c.Names[i]) {
				return
			}
		}
		for i, id := range c.Volume.Objects() {
			if c.Objects[i] != nil && !yield(id, c.Objects[i]) {
				return
			}
		}
	}
}

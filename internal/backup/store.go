package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/repair"
)

// volume gives access to the servers of a volume. If the store is stopped, these servers run in
// this process.
type volume struct {
	*discovery.Topology
	started []*daemon.Service

	// objects, retryPeriod and grace are fields so that tests can change them.
	objects     cluster.ObjectServers
	retryPeriod time.Duration // how long a call is retried, since a service may be moving to another host
	grace       time.Duration // how long a read is retried if an object server cannot read a file

	troubles sync.Map // a *trouble for each object server
}

// ErrStopped says that a store does not run.
var ErrStopped = fault.New(fault.Unavailable, "no name server answers: is ostor running?")

// openVolume connects to the servers of a volume. If the volume is stopped, it starts the servers
// if mayStart is set, and otherwise returns ErrStopped.
func openVolume(ctx context.Context, e *daemon.Env, id cluster.ServiceID, mayStart bool) (*volume, error) {
	desc, err := discovery.LoadVolume(e.FS, id)
	// Refuse a volume whose restore is not finished, unless this process is that restore.
	if err == nil && !e.Restores {
		err = discovery.CheckRestored(e.FS, id)
	}
	if err != nil {
		return nil, err
	}
	running, err := anyRunning(ctx, e, desc.Names)
	if err != nil {
		return nil, err
	}
	if !running && !mayStart {
		return nil, ErrStopped
	}
	t, err := e.Topology(desc)
	if err != nil {
		return nil, err
	}
	v := &volume{Topology: t, objects: t, retryPeriod: 75 * time.Second, grace: 5 * time.Second}
	if running {
		return v, nil
	}
	if err := v.start(ctx, *e, desc); err != nil {
		return nil, errors.Join(err, v.close(ctx))
	}
	return v, nil
}

// anyRunning reports whether at least one of the name servers answers.
func anyRunning(ctx context.Context, e *daemon.Env, names []cluster.ServiceID) (bool, error) {
	for _, id := range names {
		c, running, err := repair.DialRunning(ctx, e.DialName, id)
		if err != nil {
			return false, err
		}
		if running {
			return true, c.Close()
		}
	}
	return false, nil
}

// start runs the servers of a stopped volume in this process. They listen only on Unix sockets, and
// share a small budget of memory.
func (v *volume) start(ctx context.Context, e daemon.Env, desc discovery.Volume) error {
	const budget = 96    // MiB for the caches of all servers, and as much again for their memtables
	const leastShare = 4 // MiB that each server gets at least
	share := max(budget/int64(len(desc.Names)+len(desc.Objects())), leastShare)
	e.Config.Cache = min(e.Config.Cache, share)
	e.Config.Memtable = min(e.Config.Memtable, share)
	e.Passive = true
	e.Config.RPC = "unix"
	for _, id := range desc.Objects() {
		s, err := daemon.StartObject(ctx, &e, id)
		if err != nil {
			return err
		}
		v.started = append(v.started, s)
		v.SetLocalObject(id, s.Bytes)
	}
	names, err := e.StartNames(ctx, desc, v.Topology)
	v.started = append(v.started, names...)
	return err
}

// close closes the connections, and stops the servers that start has started.
func (v *volume) close(ctx context.Context) error {
	closing := v.Close()
	stopping := daemon.StopAll(context.WithoutCancel(ctx), v.started)
	// Return only one of the errors, because a joined error would have no fault kind.
	return cmp.Or(closing, stopping)
}

// hasServer reports whether the volume has this object server. A saved link can name a server that
// the store had only before it was restored.
func (v *volume) hasServer(id cluster.ServiceID) bool {
	desc := v.Volume()
	return slices.Contains(desc.Objects(), id)
}

func (v *volume) getBucket(ctx context.Context, name string) (b cluster.Bucket, err error) {
	err = v.withRetries(ctx, func() error {
		server, err := v.NameServerOfBucket(name)
		if err == nil {
			b, err = server.GetBucket(ctx, name)
		}
		return err
	})
	return b, err
}

// isTemporary reports whether an error of a service is temporary, so that a retry may succeed.
func isTemporary(err error) bool {
	kind := fault.KindOf(err)
	return kind == fault.Unavailable || kind == fault.Busy || kind == fault.Stale || kind == fault.Elsewhere ||
		kind == fault.Repairing
}

// withRetries retries a call for up to v.retryPeriod while its services are down or busy.
func (v *volume) withRetries(ctx context.Context, call func() error) error {
	err := call()
	if !isTemporary(err) {
		return err
	}
	retry := worker.Backoff{First: 20 * time.Millisecond, Max: time.Second}
	for begun := time.Now(); isTemporary(err) && time.Since(begun) < v.retryPeriod; err = call() {
		if err := pause.For(ctx, retry.Next()); err != nil {
			return err
		}
	}
	return err
}

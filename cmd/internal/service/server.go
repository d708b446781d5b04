package service

import (
	"context"
	"errors"
	"fmt"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/backup"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// runServer runs the name server or object server of --service until it is stopped or removed.
func runServer(ctx context.Context, p *daemon.Process, kind cluster.ServiceType, program string) (err error) {
	id, err := config.ParseService(p.Config.Service, kind)
	if err != nil {
		return err
	}
	volume, err := discovery.VolumeOf(p.FS, id)
	// Check the service's files if its volume was not found, or in a dry run. A real start makes
	// that check itself.
	if err != nil || p.Config.DryRun {
		history, err := discovery.CheckService(p.FS, id)
		// Ignore fault.Precondition, which says that the service's files are lost. A dry run only
		// tests this host, and a real start returns that error itself.
		if err != nil && !errors.Is(err, fault.Precondition) {
			return err
		}
		volume = history.Volume
	}
	// Shrink this process's read cache, because the gateways cache what clients read repeatedly.
	p.LeaveCachingToGateways()
	// ServerTopology needs only the id of the volume, and loads the rest.
	topology, err := p.ServerTopology(discovery.Volume{ID: volume})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, topology.Close()) }()
	if p.Config.DryRun {
		return nil // A dry run ends here, because the next steps need to own the service.
	}

	// Start the server, and serve until ctx is cancelled or the service is removed from its volume.
	// The function that Trace returns stops the traces.
	defer p.Trace(program, id.String())()
	var s *daemon.Service
	if kind == cluster.TypeName {
		s, err = daemon.StartName(ctx, p.Env, id, topology)
	} else {
		// An object server needs the name servers to search for orphans, and the backups to repair
		// damaged objects.
		p.Names = topology.NameServers
		p.Backups = backup.NewFinder(p.Env)
		s, err = daemon.StartObject(ctx, p.Env, id)
	}
	if err != nil {
		return err
	}
	p.Metrics.Watch(s)
	fmt.Println("ready", s.Addr)
	ctx, cancel := topology.UntilRemoved(ctx, id)
	defer cancel()
	if kind == cluster.TypeObject {
		// GrowClass adds object servers to the storage class when the existing ones have become
		// large. Nothing waits for this goroutine, which ends with ctx.
		go p.GrowClass(ctx, topology, s)
	}
	// Begin the watch that ends the service if its lease stays lapsed while the rest of the mount
	// works.
	if err := p.WatchLapse(ctx, s); err != nil {
		return errors.Join(err, s.Stop(context.WithoutCancel(ctx)))
	}
	return cli.WaitAndStop(ctx, s.HandOver)
}

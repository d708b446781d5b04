package removal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"

	"golang.org/x/sync/errgroup"
)

// parallelDeletes is how many services Volume deletes at the same time. It is high, because most of
// the time is spent waiting for the services to stop.
const parallelDeletes = 64

// Volume removes a volume with everything in it. stopping says how to find out that a service has
// stopped. The caller has made sure that nobody needs the volume any more: the first step cannot be
// undone. Call it again after an error.
//
//  1. The volume is marked as removed. Its services stop, and nobody starts them again.
//  2. The files of each service are deleted when that service has stopped.
//  3. The descriptors are deleted. Until then they say which services the volume had.
func Volume(ctx context.Context, fsys fsbackend.FS, id cluster.ServiceID,
	stopping func(cluster.ServiceID) Stopping) error {
	if id.Type() != cluster.TypeVolume {
		return fault.New(fault.Invalid, "%s is not a volume", id)
	}
	services, err := servicesOf(fsys, id)
	if err != nil {
		return err
	}
	if err := discovery.MarkRemoved(fsys, id); err != nil {
		return err
	}

	// Delete the files of the services. The first error cancels ctx.
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(parallelDeletes)
	for _, s := range services {
		all.Go(func() error { return DeleteFiles(ctx, fsys, id, s, stopping(s)) })
	}
	if err := all.Wait(); err != nil {
		return err
	}

	// Delete the volume's own files, except the one that marks it as removed. Wait has cancelled
	// ctx, so this needs a context without the cancellation.
	dir := discovery.VolumeDir(id)
	names, err := fsys.List(dir)
	if err != nil {
		return err
	}
	for _, n := range names {
		if n == "removed" {
			continue
		}
		if err := fsbackend.RemoveAll(context.WithoutCancel(ctx), fsys, dir+"/"+n); err != nil {
			return fmt.Errorf("delete the files of volume %s: %w", id, err)
		}
	}
	return fsys.SyncDir(dir)
}

// servicesOf returns the services that a volume's descriptor lists, and also the services whose
// directories say that they belong to the volume.
func servicesOf(fsys fsbackend.FS, volume cluster.ServiceID) (services []cluster.ServiceID, err error) {
	v, err := discovery.LastDescriptor(fsys, volume)
	removed, removedErr := discovery.IsRemoved(fsys, volume)
	// An earlier call may have deleted the descriptors already.
	descriptorsDeleted := removed && errors.Is(err, fault.NotFound)
	if removedErr != nil || (err != nil && !descriptorsDeleted) {
		return nil, errors.Join(err, removedErr)
	}
	services = slices.Concat(v.Names, v.Objects())
	all, err := discovery.Services(fsys)
	if err != nil {
		return nil, err
	}
	for _, id := range all {
		if of, err := discovery.VolumeOf(fsys, id); err == nil && of == volume && !slices.Contains(services, id) {
			services = append(services, id)
		}
	}
	return services, nil
}

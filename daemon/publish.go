package daemon

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"ostor/discovery"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// publishServed records in the volume that the current generation of a service serves. If this
// process has resumed an existing generation on a full disk, the record is optional. That
// generation writes the same files as an earlier one, whose record is enough.
func (e *Env) publishServed(s *Service) error {
	generation := cluster.Generation(s.lease.Generation())
	publish := func() error { return discovery.PublishServed(e.FS, s.past.Volume, s.ID, generation) }
	if hasOwnClaim := s.lease.Resumed() == 0; hasOwnClaim {
		return e.withRoom(discovery.ServiceDir(s.ID), publish)
	}

	// This process has resumed an existing generation instead of claiming a new one.
	prior, _ := s.lease.Inherits()
	if prior != uint64(generation) {
		// The resumed generation has no manifest of its own. Do not record that it has served,
		// because such a record promises a manifest.
		return nil
	}
	if s.past.Generation == generation {
		return nil // The record exists already.
	}
	if err := publish(); !errors.Is(err, fault.NoSpace) && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// publishHost records which host runs a service. The file is only for people to read. So requests
// do not wait for it, and it is no error if a full storage leaves it outdated.
func (e *Env) publishHost(s *Service) error {
	if err := discovery.PublishHost(e.FS, discovery.ServiceDir(s.ID), e.Host.ID); !errors.Is(err, fault.NoSpace) {
		return err
	}
	return nil
}

// publishAddress tells other processes where a service answers. If the storage has no room for
// that, the service starts all the same, because the gateway of this process needs no address. A
// job then retries until it succeeds or the service is closed.
func (e *Env) publishAddress(s *Service) error {
	dir := discovery.ServiceDir(s.ID)
	owner := discovery.Owner{Service: s.ID, Host: e.Host.ID, Generation: cluster.Generation(s.lease.Generation()),
		Addresses: s.addresses()}
	publish := func() error { return discovery.ReplaceOwner(e.FS, dir, owner) }
	err := e.withRoom(dir, publish)
	if !errors.Is(err, fault.NoSpace) {
		return err
	}
	s.log.Warn("the storage is full: other processes cannot find this service yet", logkey.Error, err)
	profile, err := e.Config.LeaseProfile()
	if err != nil {
		return err
	}
	stop := s.jobs.Start(context.Background(), worker.Job{Name: "publish-address", First: profile.N,
		Run: func(context.Context) (time.Duration, error) {
			if err := s.lease.Check(); err != nil {
				return worker.Done, err
			}
			if err := publish(); err != nil {
				return profile.N, err
			}
			return worker.Done, nil
		}})

	// Stop the job before the server closes.
	closeServer := s.close
	s.close = func(ctx context.Context) error {
		stop()
		return closeServer(ctx)
	}
	return nil
}

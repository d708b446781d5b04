package daemon

import (
	"context"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
)

// stuckRenewals is the number of renewal intervals for which a lease may stay lapsed on a mount
// that works.
const stuckRenewals = 6

// WatchLapse ends a service whose lease stays lapsed although the rest of the mount works, which
// means that only the service's own directory hangs. Otherwise no other host would take the service
// over, because its agent is alive. The watch ends with ctx.
func (e *Env) WatchLapse(ctx context.Context, s *Service) error {
	profile, err := e.Config.LeaseProfile()
	if err != nil {
		return err
	}
	e.processJobs().Start(ctx, lapseJob(s.lease, e.FS, profile))
	return nil
}

// lapseJob returns the job that fails the lease l once it has stayed lapsed for stuckRenewals
// checks in a row, while the mount answers.
func lapseJob(l *lease.Lease, fsys fsbackend.FS, p lease.Profile) worker.Job {
	mount := &discovery.MountProbe{FS: fsys}
	stuck := 0 // the number of checks in a row that have found the lease lapsed on a working mount
	return worker.Job{Name: "lease-watch", First: p.Renewal(), Run: func(ctx context.Context) (time.Duration, error) {
		ctx, cancel := context.WithTimeout(ctx, p.Renewal())
		defer cancel()
		stuck++
		// Begin to count again if the lease is valid, or if the whole mount hangs.
		if !l.Lapsed() || mount.Probe(ctx) != nil {
			stuck = 0
		}
		if stuck < stuckRenewals {
			return p.Renewal(), nil
		}
		l.Fail(fault.New(fault.Unavailable, "the directory of the service hangs, although the mount works"))
		return worker.Done, nil
	}}
}

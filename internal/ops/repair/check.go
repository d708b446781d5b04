package repair

import (
	"context"
	"errors"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsck"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc"
	"ostor/nameserver"
	"ostor/objserver"
)

// CheckVolume runs fsck on the stopped volume o.Volume. o says what to check and repair;
// CheckVolume adds the files, the leases and the progress. It returns fault.Corrupt if problems
// remain. The summary is nil if the check did not end, because its counts would look like a result.
func CheckVolume(ctx context.Context, e *daemon.Env, o fsck.Options, bar *progress.Bar, found func(fsck.Problem)) (
	summary *fsck.Summary, err error) {
	// The progress bar follows the bytes that are read from the mount.
	counted := *e
	var read *fsbackend.Counters
	counted.FS, read = fsbackend.Count(e.FS)
	bar.Follow(read.ReadBytes.Load)
	o.Progress = bar.Title
	// fsck announces how many bytes it will read next. The bar's total also includes the bytes that
	// were read before.
	o.Reading = func(bytes int64) {
		if bytes > 0 {
			bytes += read.ReadBytes.Load()
		}
		isKnown := bytes > 0
		bar.SetTotal(bytes, isKnown)
	}

	// Repairs of objects are recorded in the same way as those of a running server.
	logs := map[cluster.ServiceID]*daemon.DamageLog{}
	for _, id := range o.Volume.Objects() {
		logs[id] = e.NewDamageLog(o.Volume.ID, id)
		defer logs[id].Close()
	}
	o.Backups = e.Backups
	o.RepairLog = func(id cluster.ServiceID) objserver.RepairLog { return logs[id] }

	err = withVolume(ctx, &counted, o, func(o fsck.Options) error {
		// Remove the saved states of interrupted checks, because repairs make their findings stale.
		forgetChecks(e, o.Volume.ID)
		s, err := fsck.Run(ctx, o, found)
		if err != nil {
			return err
		}
		summary = &s
		if left := s.Problems - s.Repaired; left > 0 {
			return fault.New(fault.Corrupt, "%d problems remain", left)
		}
		// No problem remains, so clear the warnings that the volume's files were copied while their
		// services may have run.
		return counted.TrustCopies(o.Volume)
	})
	return summary, err
}

// FindMoved updates the links of restored names whose objects have moved since the backup. Call it
// after restoring the name server with the given id, or all name servers of its volume. All
// services of the volume must be stopped.
func FindMoved(ctx context.Context, e *daemon.Env, id cluster.ServiceID, step func(string)) (
	found fsck.Found, err error) {
	volume, err := discovery.VolumeOf(e.FS, id)
	if err != nil {
		return found, err
	}
	v, err := discovery.LoadVolume(e.FS, volume)
	if err != nil {
		return found, err
	}
	noTakeover := *e
	// The option Takeover was meant only for the restored servers. Turn it off, because the other
	// servers may still run, and must not be taken over.
	noTakeover.Config.Takeover = false
	err = withVolume(ctx, &noTakeover, fsck.Options{Volume: v, Progress: step}, func(o fsck.Options) (err error) {
		found, err = fsck.FindMoved(ctx, o)
		return err
	})
	if err == nil && !found.Complete {
		err = errors.New("a service is damaged, or its files are lost")
	}
	return found, err
}

// withVolume takes the leases of all services of o.Volume, and calls fn with options that can open
// these services.
func withVolume(ctx context.Context, e *daemon.Env, o fsck.Options, fn func(fsck.Options) error) (err error) {
	if err := e.OwnAll(ctx, append(o.Volume.Objects(), o.Volume.Names...)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, e.DropOwned(ctx)) }()
	o.FS = e.FS
	o.Logger = e.Log
	o.ObjectKey = e.ObjectKey()
	o.Own = func(ctx context.Context, id cluster.ServiceID) (fsck.Owner, error) { return e.Own(ctx, id) }
	return fn(o)
}

// CheckService checks one service. A running service checks itself. For a stopped service,
// CheckService opens the files in this process.
func CheckService(ctx context.Context, e *daemon.Env, id cluster.ServiceID) (
	problems []string, running bool, err error) {
	c, running, err := dialChecker(ctx, e, id)
	if err != nil {
		return nil, false, err
	}
	if running {
		problems, err = c.Check(ctx)
		return problems, true, errors.Join(err, c.Close())
	}

	// Only a failure to check is an error. The problems that the check finds are the result.
	check := func(s interface {
		Check(ctx context.Context) error
	}) error {
		found, err := rpc.ProblemsOf(s.Check(ctx))
		for _, p := range found {
			problems = append(problems, p.Error())
		}
		return err
	}
	if id.Type() == cluster.TypeName {
		err = e.WithName(ctx, id, func(s *nameserver.Server) error { return check(s) })
	} else {
		err = e.WithObject(ctx, id, func(s *objserver.Server) error { return check(s) })
	}
	return problems, false, err
}

// dialChecker connects to a name server or an object server. The result "running" is false if the
// server is stopped.
func dialChecker(ctx context.Context, e *daemon.Env, id cluster.ServiceID) (c checker, running bool, err error) {
	dial := func(ctx context.Context, id cluster.ServiceID) (checker, error) { return e.DialObject(ctx, id) }
	if id.Type() == cluster.TypeName {
		dial = func(ctx context.Context, id cluster.ServiceID) (checker, error) { return e.DialName(ctx, id) }
	}
	return DialRunning(ctx, dial, id)
}

// checker is a service that checks itself.
type checker interface {
	Check(ctx context.Context) (problems []string, err error)
	Close() error
}

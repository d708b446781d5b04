package daemon

import (
	"context"
	"errors"
	"fmt"

	"ostor/discovery"
	"ostor/fsbackend/lease"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/loss"
	"ostor/nameserver"
	"ostor/objserver"
)

// noObjects is a source of object servers that never finds one. It keeps a name server from
// collecting garbage.
type noObjects struct{}

func (noObjects) ObjectServer(id cluster.ServiceID) (cluster.ObjectServer, error) {
	return nil, fault.New(fault.Unavailable, "object servers are not used while a stopped name server is open: %s", id)
}

// withLease owns a stopped service while fn runs, and then releases the lease. served is the newest
// generation that is known to have served requests.
func (e *Env) withLease(ctx context.Context, id cluster.ServiceID, fn func(l *lease.Lease, served uint64) error) error {
	past, err := e.check(id)
	if err != nil {
		return err
	}
	l, err := e.own(ctx, id, past)
	if err != nil {
		return err
	}
	return endLease(ctx, l, fn(l, uint64(past.Generation)))
}

// WithLostLease owns a service while fn runs, for a command that restores the service's directory
// or gives it up. The present files of the service may be missing or damaged. The lease's
// generation is higher than the argument after.
func (e *Env) WithLostLease(ctx context.Context, id cluster.ServiceID, after cluster.Generation,
	fn func(*lease.Lease) error) error {
	past, err := discovery.CheckFiles(e.FS, id)
	if err != nil && !errors.Is(err, fault.Precondition) {
		return err
	}
	if err := makeDirs(e.FS, discovery.ServiceDir(id)); err != nil {
		return err
	}
	past.Generation = max(past.Generation, after)
	l, err := e.claim(ctx, id, past)
	if err != nil {
		return err
	}
	if err := endLease(ctx, l, fn(l)); err != nil {
		return err
	}
	return discovery.RestoreService(e.FS, id)
}

// endLease releases and closes a lease. If the work under the lease has failed with err, it
// abandons the lease instead, and returns err too.
func endLease(ctx context.Context, l *lease.Lease, err error) error {
	if err != nil {
		return errors.Join(err, l.Abandon(ctx, err))
	}
	return errors.Join(l.Release(context.WithoutCancel(ctx)), l.Close())
}

// closeServer closes a server, even if ctx has ended. If that fails, it also fails the lease, so
// that no release is written.
func closeServer(ctx context.Context, l *lease.Lease, s interface{ Close(context.Context) error }) error {
	err := s.Close(context.WithoutCancel(ctx))
	if err != nil {
		l.Fail(err)
	}
	return err
}

// WithName owns and opens a stopped name server, calls fn, and closes the server again.
func (e *Env) WithName(ctx context.Context, id cluster.ServiceID, fn func(*nameserver.Server) error) error {
	return e.withLease(ctx, id, func(l *lease.Lease, served uint64) error {
		o := e.NameOptions(id, l)
		o.Served = served
		s, err := nameserver.Open(ctx, o)
		if err != nil {
			return err
		}
		return errors.Join(fn(s), closeServer(ctx, l, s))
	})
}

// NameOptions returns the options for a command that opens a name server and serves no requests.
func (e *Env) NameOptions(id cluster.ServiceID, l *lease.Lease) nameserver.Options {
	return nameserver.Options{FS: e.FS, Dir: discovery.ServiceDir(id), Owner: l, Objects: noObjects{}, Logger: e.Log,
		Tool: true}
}

// WithObject owns and opens a stopped object server, calls fn, and closes the server again.
func (e *Env) WithObject(ctx context.Context, id cluster.ServiceID, fn func(*objserver.Server) error) error {
	return e.withLease(ctx, id, func(l *lease.Lease, served uint64) error {
		o := e.objectOptions(id, l)
		o.Served = served
		s, err := objserver.Open(ctx, o)
		if err != nil {
			return err
		}
		return errors.Join(fn(s), closeServer(ctx, l, s))
	})
}

// LeftObjects counts the objects that are left on a stopped object server which was removed from
// its volume. It stops counting at limit.
func (e *Env) LeftObjects(ctx context.Context, id cluster.ServiceID, limit int) (n int, err error) {
	past, err := discovery.CheckFiles(e.FS, id)
	// For a server that was removed, CheckFiles returns the history together with
	// fault.Precondition.
	if err != nil && !errors.Is(err, fault.Precondition) {
		return 0, err
	}
	env := *e
	env.Config.Takeover = true // The server's last owner may have been killed on another host.
	l, err := env.own(ctx, id, past)
	if err != nil {
		return 0, err
	}
	o := e.objectOptions(id, l)
	o.Served = uint64(past.Generation)
	s, err := objserver.Open(ctx, o)
	if err == nil {
		err = s.Objects(ctx, cluster.ObjectID{}, func(cluster.ObjectID, int64, int64) bool {
			n++
			return n < limit
		})
		err = errors.Join(err, closeServer(ctx, l, s))
	}
	return n, endLease(ctx, l, err)
}

// objectOptions returns the options for a command that opens an object server and serves no
// requests. The negative intervals switch the janitor and the scrub off.
func (e *Env) objectOptions(id cluster.ServiceID, l *lease.Lease) objserver.Options {
	return objserver.Options{FS: e.FS, Dir: discovery.ServiceDir(id), Owner: l, ID: id, Logger: e.Log,
		JanitorEvery: -1, ScrubEvery: -1}
}

// AcceptLoss records that an administrator gives up the missing parts of a service: files of its
// directory, the end of its log, or objects that a rebuild did not find. Afterwards the service
// starts with the rest. It returns fault.Precondition when nothing is missing.
func (e *Env) AcceptLoss(ctx context.Context, id cluster.ServiceID) error {
	dir := discovery.ServiceDir(id)
	if err := discovery.CheckRestoredOf(e.FS, id); err != nil {
		return err
	}

	// First try to open the service with the files that it has. A rebuild that had to leave
	// something out keeps the old generations. In that case it is enough to give those up.
	const namesLost, noNamesLost = true, false
	err := e.withLease(ctx, id, func(l *lease.Lease, served uint64) error {
		kept, err := store.KeepsOld(e.FS, dir)
		if err != nil {
			return err
		}
		if kept {
			if err := store.AcceptLoss(e.FS, dir); err != nil {
				return err
			}
			return e.openAndClose(ctx, id, l, served, noNamesLost)
		}
		if err := e.openAndClose(ctx, id, l, served, noNamesLost); err != nil {
			return err
		}
		return errNothingMissing
	})
	// Go on only if the error says that files are missing or damaged, or that the log has lost its
	// end.
	var short *store.ShortLog
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errNothingMissing):
		return fault.New(fault.Precondition, "nothing is missing from service %s in %s: it can start as it is", id, dir)
	case !errors.Is(err, fault.Precondition) && !errors.Is(err, fault.Corrupt) && !errors.As(err, &short):
		return err
	}

	// Files are missing or damaged. Claim the service without them, and start from what is left.
	e.Log.Warn("an administrator accepts the loss of files", logkey.Error, err)
	const noGeneration = 0
	err = e.WithLostLease(ctx, id, noGeneration, func(l *lease.Lease) error {
		if err := store.AcceptLoss(e.FS, dir); err != nil {
			return err
		}
		if id.Type() == cluster.TypeObject {
			if err := e.recordLoss(loss.Incomplete, id); err != nil {
				return err
			}
		}
		return e.openAndClose(ctx, id, l, noGeneration, namesLost)
	})
	if errors.Is(err, fault.Corrupt) {
		return fmt.Errorf("the remaining files in %s are damaged, too: restore a backup of a name server, "+
			"rebuild an object server with ostor fsck --rebuild, or, to start with an empty service, move the "+
			"folder gen away and try again: %w", dir, err)
	}
	return err
}

// errNothingMissing tells AcceptLoss that the service opens as it is.
var errNothingMissing = errors.New("nothing is missing")

// openAndClose opens a service and closes it again. served is the newest generation that is known
// to have served. lost says that an administrator has given up missing names.
func (e *Env) openAndClose(ctx context.Context, id cluster.ServiceID, l *lease.Lease, served uint64, lost bool) error {
	if id.Type() == cluster.TypeObject {
		o := e.objectOptions(id, l)
		o.Served = served
		s, err := objserver.Open(ctx, o)
		if err != nil {
			return err
		}
		return closeServer(ctx, l, s)
	}
	o := e.NameOptions(id, l)
	o.Served = served
	o.NamesLost = lost
	s, err := nameserver.Open(ctx, o)
	if err != nil {
		return err
	}
	// The names that have survived the loss may be outdated, and refer to objects that have moved
	// since. That is the same as after a restore, so record it as one.
	if lost && hasLinks(ctx, s) {
		err = e.MarkRestored(id)
	}
	return errors.Join(err, closeServer(ctx, l, s))
}

// hasLinks reports whether a name server may have a name that refers to an object. It stops at the
// first link. It also returns true if the links cannot be read.
func hasLinks(ctx context.Context, s *nameserver.Server) bool {
	found := errors.New("there is one")
	return s.EachLink(ctx, func(cluster.ServiceID, cluster.Referrer, int64) error { return found }) != nil
}

// Package repair runs checks and repairs on the services of a store: fsck of a volume or of one
// service, the trash, and the confirmation of names after a restore.
//
// A function for one service calls the service if it runs. Otherwise it takes the lease and opens
// the files, and the service cannot start meanwhile. A function for a stopped volume takes the
// leases of all its services. All leases are released when the function returns. CheckRunning takes
// no lease. Package fsck has the checks.
//
// No goroutine outlives the function that has started it.
package repair

import (
	"context"
	"errors"
	"time"

	"ostor/daemon"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// findTimeout is how long a command tries to connect to a server before it takes the server for
// stopped.
const findTimeout = 5 * time.Second

// DialRunning connects to a running server. ok is false when no server answers, because it is
// stopped.
func DialRunning[C any](ctx context.Context, dial func(context.Context, cluster.ServiceID) (C, error),
	id cluster.ServiceID) (c C, ok bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	c, err = dial(ctx, id)
	if fault.KindOf(err) == fault.Unavailable {
		return c, false, nil
	}
	return c, err == nil, err
}

// ConfirmNames tells a name server that no newer copy of its names will return, so that it may free
// objects again. It works whether the server runs or not.
func ConfirmNames(ctx context.Context, e *daemon.Env, id cluster.ServiceID) error {
	c, running, err := DialRunning(ctx, e.DialName, id)
	if err != nil {
		return err
	}
	if running {
		return errors.Join(c.ConfirmNames(ctx), c.Close())
	}
	return e.WithName(ctx, id, func(s *nameserver.Server) error { return s.ConfirmNames(ctx) })
}

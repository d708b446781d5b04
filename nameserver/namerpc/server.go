package namerpc

import (
	"context"
	"errors"
	"io"
	"math"

	"ostor/internal/base/fair"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
)

// Handler returns a handler that answers the calls of a [Client] with srv. While the processors are
// busy, the calls of S3 users wait in a fair queue. The cluster's own calls start at once, because
// other work may wait for them.
func Handler(srv cluster.NameServer) rpc.Handler {
	// The queue sets no limits on calls and memory of its own, because rpc.Server bounds the calls.
	queue := fair.New(math.MaxInt, math.MaxInt64)
	queue.WatchNetwork()
	return handler(srv, queue)
}

// handler is Handler with a given queue.
func handler(srv cluster.NameServer, queue *fair.Queue) rpc.Handler {
	return func(ctx context.Context, c *rpc.Call) (err error) {
		// User 0 stands for the cluster's own calls, which bypass the queue.
		if c.User != 0 {
			kind := fair.Writes
			if wire.Idempotent(c.Op, c.Request) {
				kind = fair.Reads
			}
			var permit fair.Permit
			err := permit.Enter(ctx, queue, fair.Sender{User: c.User}, kind)
			if errors.Is(err, fair.ErrBusy) {
				return fault.Wrap(fault.Busy, err, "%s", wire.OpName(c.Op))
			}
			if err != nil {
				return err
			}
			defer permit.Leave()
		}
		c.Reply, err = wire.ServeName(ctx, srv, c.Op, c.Request, c.Reply)
		return err
	}
}

// backupIDBytes is the length of the id of a backup.
const backupIDBytes = 16

// WithBackup returns a handler that answers the call BACKUP with the bytes that the function backup
// writes, and passes all other calls to h. The client takes the backup as complete only if the
// function returns nil. Its argument base is nil, or the id of an earlier backup to continue.
func WithBackup(h rpc.Handler, backup func(ctx context.Context, base *[backupIDBytes]byte, w io.Writer) error,
) rpc.Handler {
	return func(ctx context.Context, c *rpc.Call) error {
		switch {
		case c.Op != wire.OpBackup:
			return h(ctx, c)
		case len(c.Request) == 0:
			return backup(ctx, nil, c)
		case len(c.Request) != backupIDBytes:
			return fault.New(fault.Invalid, "the request of a backup must be empty or have %d bytes, but has %d",
				backupIDBytes, len(c.Request))
		}
		base := [backupIDBytes]byte(c.Request)
		return backup(ctx, &base, c)
	}
}

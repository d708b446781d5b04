package namerpc

import (
	"context"
	"fmt"
	"io"

	"ostor/internal/cluster"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
)

// Client is a name server in another process. It is safe for concurrent use.
type Client struct {
	wire.NameServer
	rpc *rpc.Client
}

var (
	_ cluster.NameServer = (*Client)(nil)
	_ cluster.Replicator = (*Client)(nil)
	_ wire.Caller        = (*Client)(nil)
)

// New returns a client that sends its calls through c. It closes c when it is closed.
func New(c *rpc.Client) *Client { return &Client{wire.NewNameServer(c), c} }

// Dial connects to a name server, as rpc.Dial does.
func Dial(ctx context.Context, opts rpc.ClientOptions) (*Client, error) {
	c, err := rpc.Dial(ctx, opts)
	if err != nil {
		return nil, err
	}
	return New(c), nil
}

// Close closes the connections. Running calls finish first.
func (c *Client) Close() error { return c.rpc.Close() }

// Ping checks that the server answers.
func (c *Client) Ping(ctx context.Context) error { return c.rpc.Ping(ctx) }

// Call implements wire.Caller.
func (c *Client) Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error) {
	return c.rpc.Call(ctx, op, request, reply)
}

// Backup writes a backup of the running server to w. The backup shows one durable state of the
// server. It is complete only if Backup returns nil; nameserver.ReadBackup checks that too. A
// server without backups returns fault.NotSupported.
func (c *Client) Backup(ctx context.Context, w io.Writer) error { return c.backup(ctx, nil, w) }

// BackupSince writes what has changed since the backup with the id base, as
// nameserver.Server.BackupSince does.
func (c *Client) BackupSince(ctx context.Context, base [backupIDBytes]byte, w io.Writer) error {
	return c.backup(ctx, base[:], w)
}

// backup downloads a backup to w. base is the id of the backup to continue, or nil for a full one.
func (c *Client) backup(ctx context.Context, base []byte, w io.Writer) error {
	const unknownSize = -1
	// The last argument is the buffer for a reply, and none is needed.
	if _, err := c.rpc.Download(ctx, wire.OpBackup, base, w, unknownSize, nil); err != nil {
		return fmt.Errorf("%s: %w", wire.OpName(wire.OpBackup), err)
	}
	return nil
}

// Check lets the running server verify its own files, and returns the problems that it found.
func (c *Client) Check(ctx context.Context) ([]string, error) { return c.rpc.Check(ctx, wire.OpCheck) }

package objrpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
)

// Client is an object server in another process. It is safe for concurrent use.
type Client struct {
	wire.ObjectServer
	rpc *rpc.Client
}

var (
	_ cluster.ObjectServer = (*Client)(nil)
	_ cluster.Trash        = (*Client)(nil)
)

// Dial connects to an object server, as rpc.Dial does.
func Dial(ctx context.Context, opts rpc.ClientOptions) (*Client, error) {
	c, err := rpc.Dial(ctx, opts)
	if err != nil {
		return nil, err
	}
	return &Client{wire.ObjectServer{To: caller{c}}, c}, nil
}

// caller is an rpc.Client whose downloads end early with rpc.ErrSlow when their reader is slow,
// because it makes them with DownloadPart.
type caller struct{ *rpc.Client }

func (c caller) Download(ctx context.Context, op uint16, request []byte, w io.Writer, size int64, reply []byte) (
	[]byte, error) {
	return c.DownloadPart(ctx, op, request, w, size, reply)
}

const (
	// pieceBytes is how much is fetched at a time for a slow reader.
	pieceBytes = 128 << 10
	// steadyBytes is how much a reader that was slow must take without a long pause before it gets
	// a connection for itself again. It is well above the few MiB that the buffers between the
	// gateway and an S3 client hold.
	steadyBytes = 16 << 20
	// longPause is how long a reader may take for a piece and still count as steady.
	longPause = 50 * time.Millisecond
)

var pieces = sync.Pool{New: func() any { return new([pieceBytes]byte) }}

// ReadObject implements cluster.ObjectServer. If w is slow, and too many slow readers hold
// connections already, it gives up the connection and fetches the rest in pieces. No connection is
// needed while w takes a piece, so slow S3 clients do not delay the others. But such a read fails
// if the object is deleted meanwhile.
func (c *Client) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	// Stream the range while w keeps up, and fetch it in pieces while w is slow.
	for {
		n, err := c.ReadSome(ctx, id, offset, length, w)
		if !errors.Is(err, rpc.ErrSlow) {
			return err
		}
		offset += n
		length -= n
		n, err = c.readPieces(ctx, id, offset, length, w)
		if err != nil || n == length {
			return err
		}
		offset += n
		length -= n
	}
}

// readPieces fetches a range piece by piece, and writes it to w. It returns early when w has taken
// steadyBytes without a long pause, and so is worth a stream again. It returns how many bytes it
// has written.
func (c *Client) readPieces(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) (
	done int64, err error) {
	buf := pieces.Get().(*[pieceBytes]byte)
	defer pieces.Put(buf)
	for steady := int64(0); done < length && steady < steadyBytes; {
		piece := bytes.NewBuffer(buf[:0])
		_, err := c.ReadSome(ctx, id, offset+done, min(pieceBytes, length-done), piece)
		// Even a read into memory can end early with rpc.ErrSlow on a busy machine. The next piece
		// then continues where this one has stopped.
		if err != nil && !errors.Is(err, rpc.ErrSlow) {
			return done, err
		}
		begin := time.Now()
		n, err := piece.WriteTo(w)
		done += n
		if err != nil {
			return done, fmt.Errorf("read object %s: %w", id, err)
		}
		steady += n
		if time.Since(begin) > longPause {
			steady = 0
		}
	}
	return done, nil
}

// Close closes the connections. Running calls finish first.
func (c *Client) Close() error { return c.rpc.Close() }

// Ping checks that the server answers.
func (c *Client) Ping(ctx context.Context) error { return c.rpc.Ping(ctx) }

// Check lets the running server verify its own files, and returns the problems that it found.
func (c *Client) Check(ctx context.Context) ([]string, error) { return c.rpc.Check(ctx, wire.OpCheck) }

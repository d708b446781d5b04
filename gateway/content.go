package gateway

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/logkey"
)

// Time limits for the steps of a write.
const (
	guardTimeout  = 24 * time.Hour   // enough for 5 GiB at 60 KiB a second; a slower client must start over
	commitTimeout = 60 * time.Second // for naming an object whose bytes are durable, also when the client left
	dropTimeout   = 10 * time.Second // for dropping a guard; one that is not dropped expires
	placeTries    = 3                // attempts to find an object server for a body that can be sent again
)

// content says which object or part some bytes are for.
type content struct {
	ns     cluster.Keys
	bucket cluster.BucketID
	key    string
	part   int32 // 0 for an object
	joined bool  // all bytes must be in one object, also those of a part
	class  uint8 // storage class

	encryption *encryption // nil = the bytes are stored as they are
}

// storedSize returns how many bytes are stored for size bytes.
func (to content) storedSize(size int64) int64 {
	if to.encryption == nil {
		return size
	}
	return cluster.StoredBytes(size)
}

// format says how size bytes are encrypted.
func (to content) format(size int64) sse.Content {
	return sse.Content{Key: *to.encryption.key, Part: to.part, Size: size}
}

// storeBytes stores b durably under a guard and returns its link, the zero link for no bytes. It
// tries another object server when one is unavailable.
func (g *Gateway) storeBytes(ctx context.Context, to content, b []byte) (cluster.Link, error) {
	if len(b) == 0 {
		return cluster.Link{}, nil
	}
	return g.retryOnOtherServer(ctx, func() bool { return true }, func() (cluster.Link, error) {
		return g.storeStream(ctx, to, int64(len(b)), bytes.NewReader(b))
	})
}

// retryOnOtherServer calls store up to placeTries times while its object server is unavailable or
// leaving the volume, and canResend returns true. store chooses a server each time.
func (g *Gateway) retryOnOtherServer(
	ctx context.Context, canResend func() bool, store func() (cluster.Link, error),
) (link cluster.Link, err error) {
	for try := range placeTries {
		link, err = store()
		if err == nil || ctx.Err() != nil || !canResend() {
			break
		}
		if errors.Is(err, fault.GuardGone) {
			// The server may be leaving the volume. With the newest descriptor store chooses
			// another one.
			if !g.topology.RetryMoved(ctx, try, fault.Elsewhere) {
				break
			}
		} else if !errors.Is(err, fault.Unavailable) {
			break
		}
	}
	return link, err
}

// storeStream stores size bytes of body under a guard, and returns their link when they are
// durable. size must be at least 1. It sends the guard and the bytes at the same time.
//
// After an error the guard is dropped, and garbage collection frees the stored bytes. body is not
// read after the return.
func (g *Gateway) storeStream(ctx context.Context, to content, size int64, body io.Reader) (cluster.Link, error) {
	if to.encryption != nil {
		body, size = to.format(size).Encrypt(body), to.storedSize(size)
	}
	seed := rand.Uint64()
	if size <= smallBodyBytes {
		seed = g.together(g.storing.Add(size) - size)
		defer g.storing.Add(-size)
	}
	server, err := g.topology.PlaceObject(to.class, seed)
	if err != nil {
		return cluster.Link{}, fmt.Errorf("gateway: place object: %w", err)
	}
	return g.storeOn(ctx, to, server, func(ctx context.Context, os cluster.ObjectServer, id cluster.ObjectID) error {
		_, err := os.CreateObject(ctx, id, size, body)
		return err
	})
}

// storeOn calls store, which makes a new object on a server, under a guard. The errors are those of
// storeStream.
func (g *Gateway) storeOn(ctx context.Context, to content, server cluster.ServiceID,
	store func(context.Context, cluster.ObjectServer, cluster.ObjectID) error) (cluster.Link, error) {
	os, err := g.topology.ObjectServer(server)
	if err != nil {
		return cluster.Link{}, fmt.Errorf("gateway: object server %s: %w", server, err)
	}
	link := cluster.Link{Server: server, Object: cluster.NewObjectID()}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	guarded := g.guardResult()
	go func() {
		err := to.ns.Guard(ctx, cluster.Guard{Bucket: to.bucket, Key: to.key, Content: link, Timeout: guardTimeout})
		if err != nil {
			cancel() // stop sending bytes that cannot be named
		}
		guarded <- err
	}()
	err = store(ctx, os, link.Object)
	guardErr := <-guarded
	g.guardResults.Put(guarded)
	switch {
	case guardErr != nil:
		g.discard(ctx, to, link)
		return cluster.Link{}, fmt.Errorf("gateway: guard: %w", guardErr)
	case err != nil:
		g.dropGuard(ctx, to, link)
		return cluster.Link{}, fmt.Errorf("gateway: store object %s on %s: %w", link.Object, server, err)
	}
	return link, nil
}

// togetherBytes is how many bytes of small objects go to one object server at the same time.
const togetherBytes = 256 << 10

// together returns a seed for PlaceObject. Small objects that are stored at the same time get the
// same one, because a server syncs them together. A second later they get another one. before is
// the size of the others.
func (g *Gateway) together(before int64) uint64 {
	return g.requestBase + uint64(g.clock().Unix())<<16 + uint64(before/togetherBytes)
}

// guardResult returns an empty channel with a buffer of one.
func (g *Gateway) guardResult() chan error {
	if c, ok := g.guardResults.Get().(chan error); ok {
		return c
	}
	return make(chan error, 1)
}

// dropGuard tells the name server that links will not be named. This only frees the space sooner: a
// guard that is not dropped expires.
func (g *Gateway) dropGuard(ctx context.Context, to content, links ...cluster.Link) {
	links = slices.DeleteFunc(links, cluster.Link.IsZero)
	if len(links) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropTimeout)
	defer cancel()
	if err := to.ns.DropGuard(ctx, links); err != nil {
		g.log.Warn("cannot drop a guard; it will expire",
			slog.String(logkey.Object, links[0].Object.String()), slog.Any(logkey.Error, err))
	}
}

// discard drops guards and deletes their bytes. It is for bytes that the name server may not know
// of: then no garbage queue has their links.
func (g *Gateway) discard(ctx context.Context, to content, links ...cluster.Link) {
	links = slices.DeleteFunc(links, cluster.Link.IsZero)
	g.dropGuard(ctx, to, links...)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropTimeout)
	defer cancel()
	objects := make(map[cluster.ServiceID][]cluster.ObjectID)
	for _, l := range links {
		objects[l.Server] = append(objects[l.Server], l.Object)
	}
	for server, ids := range objects {
		os, err := g.topology.ObjectServer(server)
		if err == nil {
			err = os.DeleteObjects(ctx, ids)
		}
		if err != nil {
			g.log.Warn("orphaned object left for garbage collection",
				slog.String(logkey.Object, ids[0].String()), slog.Any(logkey.Error, err))
		}
	}
}

// abandonContent gives up bytes that could not be named because of err.
func (g *Gateway) abandonContent(ctx context.Context, to content, err error, links ...cluster.Link) {
	if errors.Is(err, fault.GuardGone) {
		g.discard(ctx, to, links...)
		return
	}
	g.dropGuard(ctx, to, links...)
}

// committing returns the context for naming durable bytes. It does not end when the client leaves,
// so that the outcome of the write does not stay open.
func committing(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), commitTimeout)
}

// readContent writes the bytes [offset, offset+length) of an entry to w. The range must not be
// empty, and must be within the entry. It returns fault.NotFound when an object server does not
// have the bytes. key is that of an encrypted entry, otherwise nil.
func (g *Gateway) readContent(
	ctx context.Context, bucket cluster.BucketID, e *cluster.Entry, key *sse.Key, offset, length int64, w io.Writer,
) error {
	if e.PartCount == 0 && !e.Content.Embedded() {
		if key != nil {
			offset, length, w = decrypt(sse.Content{Key: *key, Size: e.Size}, offset, length, w)
		}
		return g.readLink(ctx, e.Content, offset, length, w, func() (cluster.Link, error) {
			ns, err := g.topology.KeysFor(bucket, e.Key)
			if err != nil {
				return cluster.Link{}, err
			}
			now, err := ns.Lookup(ctx, cluster.LookupRequest{Bucket: bucket, Key: e.Key, Version: e.Version})
			if err == nil && (now.Version != e.Version || now.ETag != e.ETag || now.Size != e.Size) {
				err = fault.New(fault.NotFound, "gateway: version %s of %q was replaced", e.Version, e.Key)
			}
			return now.Content, err
		})
	}
	ns, err := g.topology.KeysFor(bucket, e.Key)
	if err != nil {
		return err
	}
	if e.PartCount == 0 {
		r := cluster.LookupRequest{Bucket: bucket, Key: e.Key, Version: e.Version}
		_, data, err := lookup(ctx, ns, &r, true)
		if err != nil {
			return err
		}
		return writeEmbedded(e, key, data, offset, length, w)
	}
	for length > 0 {
		parts, err := ns.Parts(ctx, bucket, e.Key, e.Table, offset, partsPage(length))
		if err != nil {
			return fmt.Errorf("gateway: parts: %w", err)
		}
		if len(parts) == 0 {
			return fault.New(fault.Corrupt, "the parts of an object end at byte %d of %d", offset, e.Size)
		}
		for i := range parts {
			p := &parts[i]
			skip := offset - p.Offset
			if skip < 0 || skip > p.Size {
				return fault.New(
					fault.Corrupt, "part %d has the bytes %d+%d, not byte %d", p.Number, p.Offset, p.Size, offset)
			}
			n := min(p.Size-skip, length)
			if n == 0 {
				continue
			}
			from, size, out := skip, n, w
			if key != nil {
				from, size, out = decrypt(sse.Content{Key: *key, Part: p.Number, Size: p.Size}, skip, n, w)
			}
			err := g.readPart(ctx, p, from, size, out, func() ([]cluster.Part, error) {
				return ns.Parts(ctx, bucket, e.Key, e.Table, offset, 1)
			})
			if err != nil {
				return err
			}
			offset += n
			if length -= n; length == 0 {
				return nil
			}
		}
	}
	return nil
}

// readPart writes a range of the stored bytes of a part to w. newest returns the part as it is now.
func (g *Gateway) readPart(
	ctx context.Context, p *cluster.Part, offset, length int64, w io.Writer, newest func() ([]cluster.Part, error),
) error {
	read := func(l cluster.Link, piece int, offset, length int64) error {
		return g.readLink(ctx, l, offset, length, w, func() (cluster.Link, error) {
			now, err := newest()
			switch {
			case err != nil || len(now) == 0:
				return cluster.Link{}, err
			case piece < len(now[0].Pieces):
				return now[0].Pieces[piece].Content, nil
			}
			return now[0].Content, nil
		})
	}
	if len(p.Pieces) == 0 {
		return read(p.Content, 0, offset, length)
	}
	for i := range p.Pieces {
		size := p.Pieces[i].Size
		if n := min(size-offset, length); n > 0 {
			if err := read(p.Pieces[i].Content, i, offset, n); err != nil {
				return err
			}
			offset, length = offset+n, length-n
		}
		offset -= size
	}
	return nil
}

// decrypt returns which stored bytes have a range of the content, and the writer that takes these
// bytes and writes the content to w.
func decrypt(c sse.Content, offset, length int64, w io.Writer) (from, size int64, to io.Writer) {
	from, size = c.Stored(offset, length)
	return from, size, c.Decrypt(w, offset, length)
}

// writeEmbedded writes a range of an embedded object, whose stored bytes are data.
func writeEmbedded(e *cluster.Entry, key *sse.Key, data []byte, offset, length int64, w io.Writer) error {
	if key != nil {
		offset, length, w = decrypt(sse.Content{Key: *key, Size: e.Size}, offset, length, w)
	}
	_, err := w.Write(data[offset:][:length])
	return err
}

// partsPage returns the number of parts that a range can touch at most. All parts except the last
// have at least MinPartBytes.
func partsPage(length int64) int {
	return int(min(length/cluster.MinPartBytes+2, 1000))
}

// readLink writes a range of an object or part to w. The bytes can move to another object server
// meanwhile. So after an error it calls newest, which returns the present link. If that is another
// one, it continues there.
func (g *Gateway) readLink(
	ctx context.Context, l cluster.Link, offset, length int64, w io.Writer, newest func() (cluster.Link, error),
) error {
	out := cluster.ClientWriter{W: w}
	for {
		err := g.readFrom(ctx, l, offset+out.N, length-out.N, &out)
		if err == nil || out.Err != nil || ctx.Err() != nil {
			return err
		}
		now, nerr := newest()
		if nerr == nil && now == l {
			g.recordLoss(l, err)
		}
		if nerr != nil || now == l || now.Server.Type() != cluster.TypeObject || out.N == length {
			return err
		}
		l = now
	}
}

// recordLoss lets the status of the volume show that an object with a name cannot be read.
func (g *Gateway) recordLoss(l cluster.Link, cause error) {
	if r, ok := g.topology.(cluster.LossRecorder); ok {
		r.RecordLoss(l, cause)
	}
}

func (g *Gateway) readFrom(ctx context.Context, l cluster.Link, offset, length int64, w io.Writer) error {
	os, err := g.topology.ObjectServer(l.Server)
	if err != nil {
		return fmt.Errorf("gateway: object server %s: %w", l.Server, err)
	}
	if err := os.ReadObject(ctx, l.Object, offset, length, w); err != nil {
		return fmt.Errorf("gateway: read object %s on %s: %w", l.Object, l.Server, err)
	}
	return nil
}

// Buffers for small bodies. They are read and verified as a whole before they are stored.
const (
	smallBodyBytes = 128 << 10 // larger bodies are streamed
	tinyBodyBytes  = 16 << 10
)

var (
	tinyBodies  = sync.Pool{New: func() any { return new([tinyBodyBytes]byte) }}
	smallBodies = sync.Pool{New: func() any { return new([smallBodyBytes]byte) }}
)

// smallBuffer returns a pooled buffer with length size, at most smallBodyBytes, and the function
// that returns it to the pool.
func smallBuffer(size int64) (b []byte, release func()) {
	if size <= tinyBodyBytes {
		t := tinyBodies.Get().(*[tinyBodyBytes]byte)
		return t[:size], func() { tinyBodies.Put(t) }
	}
	t := smallBodies.Get().(*[smallBodyBytes]byte)
	return t[:size], func() { smallBodies.Put(t) }
}

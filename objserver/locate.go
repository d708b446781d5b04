package objserver

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// Sending a large object from one process to another costs more than to read it. So a gateway asks
// an object server of its host only where the bytes are (Server.Locate), and reads them from the
// files itself (Neighbour). It verifies them against the checksums of the object's record, as the
// server does.
//
// The blocks are pinned for some seconds. So the server does not use them again, even if the object
// is deleted. It forgets the pins when it is restarted, and may then write other bytes to the
// blocks of a deleted object. The checksums show that. After every failure, and when time is up,
// the gateway lets the server send the rest.
const (
	pinFor      = 15 * time.Second // how long blocks stay after Locate
	readWithin  = 10 * time.Second // how long a Neighbour reads them
	patience    = 5 * time.Second  // how long it waits for the mount, as for an answer of the server
	maxLocated  = 1 << 18          // ranges that are pinned at the same time
	minNear     = 16<<10 + 1       // smaller ranges are sent together with others
	maxNear     = 64 << 20         // most larger ones would not be read in time
	nearBuffers = 48 << 20

	// After a failure, the server sends everything for so long. This process may never be able to
	// read the files.
	tryAgainAfter = time.Minute
)

// Locate implements cluster.Locator.
func (s *Server) Locate(ctx context.Context, id cluster.ObjectID, offset, length int64) ([]byte, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var loc location
	pin, err := s.locate(ctx, &loc, id, offset, length)
	release := func() {
		s.unpin(pin)
		s.located.Add(-1)
	}
	var record []byte
	// A record says nothing about the offset of a clone in its origin.
	if err == nil && loc.pending == nil && loc.head.continuations() == 0 && loc.offset == offset {
		loc.head.Sharing = notShared // only the server needs to know
		record = append(loc.head.append(nil), loc.extents.b...)
	}
	if fault.KindOf(err) == fault.Corrupt {
		s.n.corrupt.Add(1)
	}
	// View can call the function and fail after that, because the lease has ended.
	if s.located.Add(1) > maxLocated || record == nil || err != nil {
		release()
		return nil, err
	}
	s.n.reads.Add(1)
	s.readBytes.Add(length)
	time.AfterFunc(pinFor+s.pinLonger, release)
	return record, nil
}

// Remote is an object server in another process.
type Remote interface {
	cluster.ObjectServer
	cluster.Locator
	Ping(ctx context.Context) error
	Close() error
}

// Neighbours reads the files of object servers that run in other processes of this host.
type Neighbours struct {
	fs   fsbackend.FS
	bufs *buffers
}

// NewNeighbours returns Neighbours that find the files in fs, the mount of the cluster.
func NewNeighbours(fs fsbackend.FS) *Neighbours { return &Neighbours{fs, newBuffers(nearBuffers)} }

// Neighbour is an object server in another process of this host. It reads large objects itself, and
// sends all other calls to its Remote.
type Neighbour struct {
	Remote
	files  *pools.Reader
	reader reader
	within time.Duration // readWithin, except in tests
	failed atomic.Int64  // when the files could not be used, in ns since 1970
}

// Connect returns the object server to, which keeps its files in dir.
func (n *Neighbours) Connect(to Remote, dir string, id cluster.ServiceID) *Neighbour {
	files := pools.NewReader(n.fs, dir, id)
	return &Neighbour{Remote: to, files: files, within: readWithin,
		reader: reader{blocks: files, bufs: n.bufs, cache: NewReadCache(0), interrupted: context.Cause,
			patience: patience}}
}

// Close closes the files and the Remote.
func (n *Neighbour) Close() error {
	n.files.Close()
	return n.Remote.Close()
}

// ReadObject implements cluster.ObjectServer.
func (n *Neighbour) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	begin := time.Now()
	if length < minNear || length > maxNear || begin.UnixNano()-n.failed.Load() < int64(tryAgainAfter) {
		return n.Remote.ReadObject(ctx, id, offset, length, w)
	}
	record, err := n.Locate(ctx, id, offset, length)
	loc := location{id: id, offset: offset}
	if err == nil && record != nil {
		loc.head, loc.extents.b, err = decodeHead(record)
		loc.extents.size = loc.head.Size
	}
	c := &cluster.ClientWriter{W: w}
	switch {
	case errors.Is(err, fault.NotSupported): // the server has another version
		n.failed.Store(begin.UnixNano())
	case err != nil:
		return err
	case record != nil:
		r := n.reader.rangeReader(&loc, length)
		r.trace(ctx)
		defer r.io.End()
		limited, cancel := context.WithDeadlineCause(ctx, begin.Add(n.within), errTooSlow)
		defer cancel()
		err := r.runAhead(limited, c) // not run, which would wait for the mount
		if err == nil || c.Err != nil || ctx.Err() != nil {
			return err
		}
		if !errors.Is(err, errTooSlow) {
			n.failed.Store(begin.UnixNano())
		}
		if errors.Is(err, errNoAnswer) {
			return err
		}
	}
	return n.Remote.ReadObject(ctx, id, offset+c.N, length-c.N, w)
}

var errTooSlow = errors.New("the client is too slow")

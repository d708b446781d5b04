package objserver

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// Sending a large object from one process to another costs more than to read it. So a gateway asks
// an object server of its host only where the bytes are (Server.Locate), and reads them from the
// files itself (Neighbour). It verifies them against the checksums of the object's record, as the
// server does. On some file systems it does the same with the servers of other hosts.
//
// The blocks are pinned for some seconds. So the server does not use them again, even if the object
// is deleted. It forgets the pins when it is restarted, and may then write other bytes to the
// blocks of a deleted object. The checksums show that. After every failure, and when time is up,
// the gateway lets the server send the rest.
//
// Server.Pin does the same for long ranges, whose pins the gateway renews while it reads, and for
// the objects that Locate cannot describe.
const (
	pinFor       = 15 * time.Second // how long blocks stay after Locate
	readWithin   = 10 * time.Second // how long a Neighbour reads them
	renewAfter   = 2 * time.Second  // how often it renews a hold
	mountTimeout = 5 * time.Second  // how long it waits for the mount, as for an answer of the server
	maxLocated   = 1 << 18          // ranges that are pinned at the same time
	minNear      = 16<<10 + 1       // smaller ranges are sent together with others
	maxNear      = 64 << 20         // larger ranges need Pin
	nearBuffers  = 48 << 20

	// After a failure, the server sends everything for so long. This process may never be able to
	// read the files.
	tryAgainAfter = time.Minute
)

// Locate implements cluster.Locator.
func (s *Server) Locate(ctx context.Context, id cluster.ObjectID, offset, length int64) ([]byte, error) {
	record := func(loc *location) []byte {
		// A record says nothing about the offset of a clone in its origin.
		if loc.head.continuations() > 0 || loc.offset != offset {
			return nil
		}
		// Only the server needs to know these, and a gateway of 0.3.0 does not know stripes.
		loc.head.Sharing = notShared
		loc.head.Striped = false
		loc.head.Early = false
		loc.head.Hollow = false
		return append(loc.head.append(nil), loc.extents.b...)
	}
	return s.lend(ctx, id, offset, length, record, func(release func()) { time.AfterFunc(pinFor+s.pinLonger, release) })
}

// lend pins a range for another process, and returns what describe says about its blocks. Unless
// that is nil, it passes the function that ends the pin to keep.
func (s *Server) lend(ctx context.Context, id cluster.ObjectID, offset, length int64,
	describe func(*location) []byte, keep func(release func())) ([]byte, error) {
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
	if err == nil && loc.pending == nil {
		record = describe(&loc)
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
	keep(release)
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
	fs    fsbackend.FS
	bufs  *buffers
	cache *ReadCache
	mount *mountSpeed
}

// NewNeighbours returns Neighbours that find the files in fs, the mount of the cluster.
func NewNeighbours(fs fsbackend.FS) *Neighbours {
	return NewNeighboursWith(fs, nearBuffers, NewReadCache(0))
}

// NewNeighboursWith is NewNeighbours with the BufferBytes and the ReadCache of [Options].
func NewNeighboursWith(fs fsbackend.FS, bufferBytes int64, cache *ReadCache) *Neighbours {
	return &Neighbours{fs, newBuffers(bufferBytes), cache, speedOf(fs)}
}

// Neighbour is an object server in another process of this host. It reads large objects itself, and
// sends all other calls to its Remote.
type Neighbour struct {
	Remote
	files  *pools.Reader
	reader reader
	within time.Duration // readWithin, except in tests
	// The server has another mount, which may answer while the one of this process hangs.
	otherHost bool
	failed    atomic.Int64 // when the files could not be used, in ns since 1970
}

// Connect returns the object server to, which keeps its files in dir.
func (n *Neighbours) Connect(to Remote, dir string, id cluster.ServiceID) *Neighbour {
	files := pools.NewReader(n.fs, dir, id)
	return &Neighbour{Remote: to, files: files, within: readWithin,
		reader: reader{blocks: files, bufs: n.bufs, cache: n.cache, mount: n.mount, timeout: mountTimeout}}
}

// ConnectAcross is Connect for a server on another host.
func (n *Neighbours) ConnectAcross(to Remote, dir string, id cluster.ServiceID) *Neighbour {
	neighbour := n.Connect(to, dir, id)
	neighbour.otherHost = true
	return neighbour
}

// Close closes the files and the Remote.
func (n *Neighbour) Close() error {
	n.files.Close()
	return n.Remote.Close()
}

// ReadObject implements cluster.ObjectServer.
func (n *Neighbour) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	begin := time.Now()
	if length < minNear || begin.UnixNano()-n.failed.Load() < int64(tryAgainAfter) {
		return n.Remote.ReadObject(ctx, id, offset, length, w)
	}
	l := loan{n: n, since: begin}
	defer l.end()
	loc, err := l.begin(ctx, id, offset, length)
	if err != nil && !errors.Is(err, fault.NotSupported) { // or the server has another version
		return err
	}
	c := &cluster.ClientWriter{W: w}
	if err == nil && loc != nil {
		r := n.reader.rangeReader(loc, length)
		r.trace(ctx)
		defer r.io.End()
		err := r.run(ctx, c, l.check)
		if err == nil || c.Err != nil || ctx.Err() != nil {
			return err
		}
		if !errors.Is(err, errLoanEnded) && fault.KindOf(err) != fault.Corrupt { // damage is about one block
			n.failed.Store(time.Now().UnixNano())
		}
		if errors.Is(err, errNoAnswer) && !n.otherHost {
			return err
		}
	}
	return n.Remote.ReadObject(ctx, id, offset+c.N, length-c.N, w)
}

// ReadObjects implements cluster.BatchReader.
func (n *Neighbour) ReadObjects(ctx context.Context, objects []cluster.SizedObject, p []byte) (int, error) {
	return cluster.ReadObjects(ctx, n.Remote, objects, p)
}

// loan is the time in which a Neighbour may read the blocks of a range.
type loan struct {
	n     *Neighbour
	since time.Time // before the server pinned them

	// These are only for a hold.
	renewed atomic.Int64 // when the last renewal began, as a time.Duration after since
	stop    func()       // ends the renewals, and waits for them
}

// begin asks where a range is. Without a location and an error, only the server can read it.
func (l *loan) begin(ctx context.Context, id cluster.ObjectID, offset, length int64) (*location, error) {
	if length <= maxNear {
		record, err := l.n.Locate(ctx, id, offset, length)
		if err != nil {
			return nil, err
		}
		if record != nil {
			h, extents, err := decodeHead(record)
			return &location{id: id, offset: offset, head: h, extents: extentIterator{size: h.Size, b: extents}}, err
		}
	}
	pinner, ok := l.n.Remote.(cluster.Pinner)
	if !ok || length < bigBuffer {
		return nil, nil
	}
	pinID := cluster.PinID(rand.Uint64())
	b, err := pinner.Pin(ctx, pinID, id, offset, length)
	if err != nil || b == nil {
		return nil, err
	}
	l.stop = l.renew(ctx, pinner, pinID)
	return decodeLocation(b)
}

// renew keeps a hold until stop is called, also while the client pauses. So a long download
// survives when its object is replaced.
func (l *loan) renew(ctx context.Context, pinner cluster.Pinner, pinID cluster.PinID) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	stopTimer := pause.Every(renewAfter, func() {
		if at := time.Since(l.since); ctx.Err() == nil && pinner.RenewPin(ctx, pinID) == nil {
			l.renewed.Store(int64(at))
		}
	})
	return func() {
		cancel() // a renewal may be waiting for the server
		stopTimer()
	}
}

func (l *loan) end() {
	if l.stop != nil {
		l.stop()
	}
}

var errLoanEnded = errors.New("the blocks are not pinned any more")

// check returns an error when the read must end.
func (l *loan) check(ctx context.Context) error {
	if time.Since(l.since)-time.Duration(l.renewed.Load()) >= l.n.within {
		return errLoanEnded
	}
	return context.Cause(ctx)
}

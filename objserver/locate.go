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

// Sending a large object from one process to another costs more than reading it from the files. So
// a gateway asks an object server of its host only where the bytes are (Server.Locate), and reads
// them from the files itself (Neighbour). It verifies them against the checksums of the object's
// record, as the server does. On some file systems it does the same with the servers of other
// hosts.
//
// The server pins the blocks for some seconds, so it does not reuse them even if the object is
// deleted. A restart drops the pins, and the server may then write other bytes to the blocks of a
// deleted object. The gateway notices that by the checksums. When its own read fails, or the pin
// expires, the gateway lets the server send the rest.
//
// Server.Pin is like Locate, but the gateway renews the pin while it reads. It is for long ranges,
// and for the objects that Locate cannot describe.
const (
	pinFor       = 15 * time.Second // how long a pin lasts after Locate, Pin or RenewPin
	readWithin   = 10 * time.Second // how long a gateway reads under a pin; shorter than pinFor
	renewAfter   = 2 * time.Second  // how often a gateway that reads the files renews its pin
	mountTimeout = 5 * time.Second  // a gateway waits this long for the mount, as it would for a server
	maxLocated   = 1 << 18          // the most ranges that a server pins at the same time
	minNear      = 16<<10 + 1       // a gateway reads only ranges of at least this length from the files
	maxNear      = 64 << 20         // the longest range for which a gateway calls Locate, not Pin
	nearBuffers  = 48 << 20         // the memory for the read buffers of NewNeighbours

	// After a Neighbour has failed to read the files, it lets the server send everything for this
	// long. The failure may be permanent, if this process has no access to the files.
	tryAgainAfter = time.Minute
)

// Locate implements cluster.Locator.
func (s *Server) Locate(ctx context.Context, id cluster.ObjectID, offset, length int64) ([]byte, error) {
	record := func(loc *location) []byte {
		// The reply is one object record. It cannot carry continuations, or the offset of a clone
		// in its origin.
		if loc.head.continuations() > 0 || loc.offset != offset {
			return nil
		}
		// Clear the flags that only the server needs. A gateway of 0.3.0 would not understand a
		// record with stripes.
		loc.head.Sharing = notShared
		loc.head.Striped = false
		loc.head.Early = false
		loc.head.Hollow = false
		return append(loc.head.append(nil), loc.extents.b...)
	}
	// The pin is never renewed, and ends by a timer.
	return s.lend(ctx, id, offset, length, record, func(release func()) { time.AfterFunc(pinFor+s.pinLonger, release) })
}

// lend pins a range of an object for another process, and returns a description of its blocks,
// which the callback describe makes. The callback keep gets the function that releases the pin, and
// must see to it that it is called. If the range cannot be described, or too many are pinned, lend
// returns nil and keeps no pin.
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
	if err == nil && loc.pending == nil { // a pending payload is not in the files yet
		record = describe(&loc)
	}
	if fault.KindOf(err) == fault.Corrupt {
		s.n.corrupt.Add(1)
	}
	// Count the pin in s.located. The function release subtracts it again. Check err even though
	// there may be a location: the lookup can fill it in and fail afterwards, because the lease has
	// ended.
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
	return NewNeighboursWith(fs, nearBuffers, NewReadCache(0)) // a cache of 0 bytes keeps nothing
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
	within time.Duration // how long a read may rely on a pin: readWithin, except in tests

	// otherHost says that the server runs on another host. Its mount may then answer while the
	// mount of this process hangs.
	otherHost bool

	failed atomic.Int64 // when reading the files last failed, as Unix time in ns
}

// Connect wraps a remote object server of this host, which keeps its files in dir.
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

// ReadObject implements cluster.ObjectServer. It reads the range from the server's files if it can,
// and otherwise lets the server send it.
func (n *Neighbour) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	begin := time.Now()
	failedLately := begin.UnixNano()-n.failed.Load() < int64(tryAgainAfter)
	if length < minNear || failedLately {
		return n.Remote.ReadObject(ctx, id, offset, length, w)
	}

	// Ask the server to pin the blocks, and to say where they are. The variable "lent" tracks how
	// long that pin lasts. loc is nil if only the server can read the range.
	lent := loan{n: n, since: begin}
	defer lent.end()
	loc, err := lent.begin(ctx, id, offset, length)
	// NotSupported means that the server has another version. It can still send the bytes itself.
	if err != nil && !errors.Is(err, fault.NotSupported) {
		return err
	}

	// Read the files. client counts the bytes that are sent, and remembers an error of w.
	client := &cluster.ClientWriter{W: w}
	if err == nil && loc != nil {
		r := n.reader.rangeReader(loc, length)
		r.trace(ctx)
		defer r.io.End()
		err := r.run(ctx, client, lent.check)
		if err == nil || client.Err != nil || ctx.Err() != nil {
			return err
		}
		// After a failure, avoid the files for tryAgainAfter. That is not needed if the error is
		// merely an expired pin or a damaged block.
		if !errors.Is(err, errLoanEnded) && fault.KindOf(err) != fault.Corrupt {
			n.failed.Store(time.Now().UnixNano())
		}
		// A server on this host uses the same mount, so it would hang too.
		if errors.Is(err, errNoAnswer) && !n.otherHost {
			return err
		}
	}

	// Let the server send what the client has not got yet.
	return n.Remote.ReadObject(ctx, id, offset+client.N, length-client.N, w)
}

// ReadObjects implements cluster.BatchReader.
func (n *Neighbour) ReadObjects(ctx context.Context, objects []cluster.SizedObject, p []byte) (int, error) {
	return cluster.ReadObjects(ctx, n.Remote, objects, p)
}

// loan tracks the pin of a range, to know how long a Neighbour may read its blocks.
type loan struct {
	n     *Neighbour
	since time.Time // a moment before the server pinned the blocks

	// These fields are only used for a pin from Server.Pin, which is renewed.
	// The time at which the last successful renewal of the pin began, counted from the field
	// "since".
	renewed atomic.Int64
	stop    func() // ends the renewals of the pin, and waits until they have ended
}

// begin asks the server to pin a range, and returns its location. It returns nil and no error if
// only the server can read the range.
func (l *loan) begin(ctx context.Context, id cluster.ObjectID, offset, length int64) (*location, error) {
	// For a short range, try Locate, whose pin needs no renewal.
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

	// Otherwise use Pin and keep renewing it, if the server offers that and the range is large
	// enough.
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

// renew keeps renewing a pin until stop is called, also while the client pauses. So a long download
// survives when its object is replaced.
func (l *loan) renew(ctx context.Context, pinner cluster.Pinner, pinID cluster.PinID) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	stopTimer := pause.Every(renewAfter, func() {
		// Take the time before the call, so that the pin never seems to last longer than it does.
		if at := time.Since(l.since); ctx.Err() == nil && pinner.RenewPin(ctx, pinID) == nil {
			l.renewed.Store(int64(at))
		}
	})
	return func() {
		cancel() // a renewal may be waiting for the server
		stopTimer()
	}
}

// end stops the renewals of the pin, if there are any. The pin then expires on the server.
func (l *loan) end() {
	if l.stop != nil {
		l.stop()
	}
}

var errLoanEnded = errors.New("the blocks are not pinned any more")

// check returns an error when the read must end, because the pin may expire soon or ctx has ended.
func (l *loan) check(ctx context.Context) error {
	// l.renewed says how long after l.since the pin was last renewed.
	sinceRenewal := time.Since(l.since) - time.Duration(l.renewed.Load())
	if sinceRenewal >= l.n.within {
		return errLoanEnded
	}
	return context.Cause(ctx)
}

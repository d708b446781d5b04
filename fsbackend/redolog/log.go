package redolog

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/invariant"
	"ostor/internal/fault"
	"ostor/internal/observe/trace"
)

// Payload is the content of a record. PayloadBytes returns its exact length. AppendPayload appends
// it to b and returns the longer slice.
type Payload interface {
	PayloadBytes() int
	AppendPayload(b []byte) []byte
}

// Options are the options of Open.
type Options struct {
	FS         fsbackend.FS
	Dir        string // directory of the home generation; must exist
	Home       uint64 // the home generation, which owns Dir
	Generation uint64 // generation of the writer; at least Home

	SegmentBytes int64     // size of new segments; 0 = 16 MiB
	MaxSegments  int       // largest number of segment files, including Existing; at least 3; 0 = 4
	Next         LSN       // LSN of the first record to append; all records before it are durable
	Existing     []Segment // the segments that Dir has already
	Obsolete     LSN       // Segments in Existing without records above this LSN may be reused at once.

	// FirstBytes is the size of the segment that Open creates. Set it if a segment of SegmentBytes
	// would take too long to create, or has no room. Records that do not fit into this first
	// segment wait for the next one. 0 means SegmentBytes.
	FirstBytes int64

	// Resume says that the segments in Existing were written by a process of the same generation,
	// which may have been killed. No write of that process may still be under way, and the caller
	// must have synced the files.
	Resume bool

	Mu *sync.Mutex // the log's lock; must be held for Append and the methods named ...Locked

	// The log calls the following functions. Each may be nil.

	// OnGroupEnd is called with Mu held when a group, the records that one commit writes, takes no
	// more records. last is the group's last record.
	OnGroupEnd func(last LSN)

	// OnDurable is called with Mu held when every record up to last is durable, before the waiters
	// are woken.
	OnDurable func(last LSN)

	// OnFail is called once, without Mu, when a failed write or sync has closed the log.
	OnFail func(err error)

	// OnFull is called without Mu when the storage is full. It should free space, because the log
	// retries afterwards.
	OnFull func(err error)

	// Check is called before a segment is reused or removed. An error forbids that.
	Check func() error

	Logger    *slog.Logger     // nil = slog.Default
	MaxDelay  time.Duration    // longest wait for more writers; 0 = 6 ms, negative = none
	LazyDelay time.Duration    // longest time that a lazy record stays in memory; 0 = 50 ms
	now       func() time.Time // for tests
}

// EnsureDefaults replaces zero fields by their defaults.
func (o *Options) EnsureDefaults() {
	if o.SegmentBytes == 0 {
		o.SegmentBytes = 16 << 20
	}
	// Round down to a multiple of 4 KiB.
	o.SegmentBytes = max(o.SegmentBytes&^4095, MinSegmentBytes)
	if o.MaxSegments == 0 {
		o.MaxSegments = 4
	}
	o.MaxSegments = max(o.MaxSegments, 3)
	if o.MaxDelay == 0 {
		o.MaxDelay = 6 * time.Millisecond
	}
	if o.LazyDelay == 0 {
		o.LazyDelay = 50 * time.Millisecond
	}
	if o.Next == 0 {
		o.Next = 1
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Mu == nil {
		o.Mu = new(sync.Mutex)
	}
	if o.now == nil {
		o.now = time.Now
	}
}

// Log is an open log. It is safe for concurrent use.
type Log struct {
	opts     Options
	log      *slog.Logger
	kick     chan struct{} // wakes the goroutine that writes records; capacity 1
	prepare  chan struct{} // wakes the goroutine that creates segments; capacity 1
	growing  chan struct{} // a lock, held while the preparer creates a segment and during PauseGrowth
	stop     chan struct{} // closed by Close and by fail
	stopOnce sync.Once
	wg       sync.WaitGroup
	durable  atomic.Uint64         // the highest durable LSN; written under mu
	full     atomic.Pointer[error] // why the storage has no room for the current group; nil if it has
	counters counters

	mu       *sync.Mutex
	err      error         // why the log has failed; nil while it works
	closing  bool          // Close was called: appends are refused, and the queue is being written.
	noWait   bool          // A full storage makes the log fail; see StopWaiting.
	next     LSN           // LSN of the next record
	tail     int64         // offset in cur at which the next record begins
	cur      *segment      // the segment that records are appended to; nil before the first append
	used     []*segment    // segments with records that are still needed, oldest first; cur is the last one
	free     []*segment    // segments that are ready for use
	files    int           // number of files: used, free, and one that is being created
	sequence uint64        // the sequence number that the next activated segment gets
	number   uint64        // the number that the next new file gets
	noSpace  error         // why the last new segment could not be created
	room     chan struct{} // closed and replaced when a segment becomes free
	queue    []*group      // groups to write, oldest first; the last one may still grow
	inflight *group        // the group that is being written
	gather   gather
	spareBuf [][]byte // buffers of finished groups, for reuse
	spareCap int      // total capacity of spareBuf, at most keepBufBytes
}

// group is a list of records that one write and one fdatasync make durable. It is in one segment.
type group struct {
	seg         *segment
	off         int64 // offset of buf in the segment
	buf         []byte
	headerBytes int // length of the segment header in buf: HeaderBytes in the first group of a segment, otherwise 0
	first, last LSN
	waiters     int  // number of records that are not lazy
	cut         bool // The group takes no more records.
	err         error
	done        chan struct{} // closed when the group is durable or the log has failed

	// These are set before done is closed, unless the log has failed.
	begun, ended time.Time // when the group's write began, and when its sync ended
	size         int       // number of bytes written
}

// Open starts a log after the existing records. It creates a segment when no existing one can be
// reused or continued.
func Open(ctx context.Context, opts Options) (*Log, error) {
	opts.EnsureDefaults()
	l := &Log{
		opts:     opts,
		log:      opts.Logger.With("component", "redolog"),
		kick:     make(chan struct{}, 1),
		prepare:  make(chan struct{}, 1),
		growing:  make(chan struct{}, 1),
		stop:     make(chan struct{}),
		mu:       opts.Mu,
		next:     opts.Next,
		sequence: 1,
		number:   1,
		room:     make(chan struct{}),
	}
	l.durable.Store(opts.Next - 1)
	l.gather.init(&opts)

	// Take over the existing segments, and make sure that one can take records.
	if err := l.adopt(); err != nil {
		l.closeFiles()
		return nil, err
	}
	if len(l.free) == 0 && l.cur == nil {
		s, err := l.newSegment(ctx, l.number, cmp.Or(opts.FirstBytes, opts.SegmentBytes))
		if err != nil {
			l.closeFiles()
			return nil, err
		}
		l.number++
		l.files++
		l.free = append(l.free, s)
	}
	l.wg.Add(2)
	go l.commitLoop()
	go l.prepareLoop()
	l.wakePreparer()
	return l, nil
}

// errNoRoomLocked returns the error of Append for a log that has no free segment.
func (l *Log) errNoRoomLocked() error {
	if l.noSpace != nil {
		return fault.Wrap(fault.NoSpace, l.noSpace, "redolog: no free segment")
	}
	return fault.New(fault.NoSpace, "redolog: no free segment")
}

// Append adds a record to the end of the log and returns its LSN. Mu must be held. Append copies
// the payload. Unless the record is lazy, a commit begins soon.
//
// It returns fault.TooLarge for a payload that does not fit in a segment, and fault.NoSpace when no
// segment is free (see RoomLocked). Then nothing was appended.
func (l *Log) Append(p Payload, lazy bool) (LSN, error) {
	if l.err != nil {
		return 0, l.err
	}
	if l.closing {
		return 0, fault.New(fault.Unavailable, "redolog: closed")
	}
	payloadBytes := p.PayloadBytes()
	size := RecordBytes(payloadBytes)
	if payloadBytes > MaxRecordBytes || HeaderBytes+int64(size) > l.opts.SegmentBytes {
		return 0, fault.New(fault.TooLarge, "redolog: record of %d bytes, segments have %d", payloadBytes,
			l.opts.SegmentBytes)
	}
	g, err := l.openGroupLocked(size)
	if err != nil {
		return 0, err
	}

	// Encode the record into the group's buffer, and pad it with zeroes. Its checksum is added when
	// the group is written.
	r := Record{LSN: l.next, Generation: l.opts.Generation, Durable: l.durable.Load(), Lazy: lazy}
	start := len(g.buf)
	g.buf = append(g.buf, make([]byte, RecordHeaderBytes)...)
	putRecordHeader(g.buf[start:], &r, payloadBytes)
	g.buf = p.AppendPayload(g.buf)
	invariant.Assert(len(g.buf)-start == RecordHeaderBytes+payloadBytes,
		"redolog: payload of %d bytes announced, got %d", payloadBytes, len(g.buf)-start-RecordHeaderBytes)
	for len(g.buf)-start < size {
		g.buf = append(g.buf, 0)
	}
	l.tail += int64(size)
	g.last = r.LSN
	l.next++
	l.counters.records.Add(1)
	l.counters.recordBytes.Add(uint64(size))

	// Schedule the commit.
	if lazy {
		l.lazyLocked(g)
	} else {
		g.waiters++
		l.hurryLocked()
	}
	return r.LSN, nil
}

// openGroupLocked returns the group for a record of size bytes. It begins a new group or a new
// segment when necessary.
func (l *Log) openGroupLocked(size int) (*group, error) {
	if l.cur == nil || l.tail+int64(size) > l.cur.sizeBytes {
		// The record needs a new segment. The segment's first group begins with its header.
		i := l.freeForLocked(size)
		if i < 0 {
			l.wakePreparer()
			return nil, l.errNoRoomLocked()
		}
		l.cutLocked()
		l.activateLocked(i)
		g := l.newGroupLocked()
		g.buf = l.cur.header.append(g.buf)
		g.buf = append(g.buf, make([]byte, HeaderBytes-len(g.buf))...)
		g.headerBytes = HeaderBytes
		l.tail = HeaderBytes
		return g, nil
	}

	// Join the last group in the queue, unless it is closed.
	if n := len(l.queue); n > 0 && !l.queue[n-1].cut {
		return l.queue[n-1], nil
	}
	return l.newGroupLocked(), nil
}

// freeForLocked returns the index of the first free segment with room for a record of size bytes,
// or -1. A record that is too large for any segment counts as fitting into a segment of full size,
// so that callers do not wait for room but get the refusal of Append.
func (l *Log) freeForLocked(size int) int {
	need := min(HeaderBytes+int64(size), l.opts.SegmentBytes)
	return slices.IndexFunc(l.free, func(s *segment) bool { return s.sizeBytes >= need })
}

// activateLocked makes free segment i the current one. Once the new header is durable, records of
// earlier uses are no longer valid.
func (l *Log) activateLocked(i int) {
	s := l.free[i]
	l.free = slices.Delete(l.free, i, i+1)
	s.header = SegmentHeader{
		Home:       l.opts.Home,
		Number:     s.number,
		Sequence:   l.sequence,
		SizeBytes:  uint64(s.sizeBytes),
		Generation: l.opts.Generation,
		First:      l.next,
	}
	s.seed = s.header.seed()
	l.sequence++
	l.cur = s
	l.tail = 0
	l.used = append(l.used, s)
	l.counters.segments.Add(1)
	l.wakePreparer()
}

// newGroupLocked adds an empty group to the queue, at the end of the current segment. It reuses the
// buffer of a finished group if there is one.
func (l *Log) newGroupLocked() *group {
	// last is one below first while the group has no records.
	g := &group{seg: l.cur, off: l.tail, first: l.next, last: l.next - 1, done: make(chan struct{})}
	if n := len(l.spareBuf); n > 0 {
		g.buf = l.spareBuf[n-1][:0]
		l.spareBuf = l.spareBuf[:n-1]
		l.spareCap -= cap(g.buf)
	}
	l.queue = append(l.queue, g)
	return g
}

// cutLocked closes the last group in the queue to further records, unless it is closed already.
func (l *Log) cutLocked() {
	if n := len(l.queue); n > 0 && !l.queue[n-1].cut {
		g := l.queue[n-1]
		g.cut = true
		g.seg.last = g.last
		if l.opts.OnGroupEnd != nil {
			l.opts.OnGroupEnd(g.last)
		}
	}
}

// Wait returns nil once every record up to lsn is durable. It starts a commit if necessary. lsn
// must not be above the newest record. When ctx ends first, Wait returns its error. When the log
// has failed, it returns the log's error. Mu must not be held.
func (l *Log) Wait(ctx context.Context, lsn LSN) error {
	if l.durable.Load() >= lsn {
		return nil
	}
	l.mu.Lock()
	g := l.groupLocked(lsn)
	if g == nil {
		// No group has the record, so either it has just become durable or the log has failed.
		err := l.err
		l.mu.Unlock()
		if l.durable.Load() >= lsn {
			return nil
		}
		return err
	}
	// If the group is queued and nobody has asked for a commit yet, ask for one.
	if g != l.inflight && !l.gather.urgent {
		l.hurryLocked()
	}
	l.mu.Unlock()
	span := trace.Of(ctx)
	begin := span.Now()
	if ctx.Done() == nil { // ctx cannot be cancelled, so a plain receive is enough.
		<-g.done
	} else {
		select {
		case <-g.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if span != nil {
		g.addTo(span, begin)
	}
	return g.err
}

// addTo records in a trace that a request has waited for the group since begin. The group's write
// gets its own span, so that the trace shows how much of the wait was for the disk, and how much
// for other writers and the previous group.
func (g *group) addTo(span *trace.Span, begin time.Time) {
	commit := span.Past("group commit", begin)
	if g.err == nil {
		write := commit.Past("write and fdatasync", g.begun)
		write.Number("ostor.commit.records", int64(g.last-g.first)+1)
		write.Number("ostor.commit.bytes", int64(g.size))
		write.Ended(g.ended)
	}
	commit.End(g.err)
}

// groupLocked returns the group that holds the record lsn, which must not be durable yet. It
// returns nil if there is no such group.
func (l *Log) groupLocked(lsn LSN) *group {
	if l.inflight != nil && lsn <= l.inflight.last {
		return l.inflight
	}
	for _, g := range l.queue {
		if lsn <= g.last {
			return g
		}
	}
	return nil
}

// Durable returns the highest LSN up to which all records are durable.
func (l *Log) Durable() LSN { return l.durable.Load() }

// LastLocked returns the LSN of the newest record, durable or not. Without any record it returns
// Options.Next-1. Mu must be held.
func (l *Log) LastLocked() LSN { return l.next - 1 }

// Err returns why the log is closed, or nil.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// fail closes the log for good. It calls OnFail before it wakes the callers that wait for records.
// Mu must not be held.
func (l *Log) fail(err error) {
	l.mu.Lock()
	isFirstFailure := l.err == nil
	if isFirstFailure {
		l.err = err
	}
	l.mu.Unlock()
	if !isFirstFailure {
		return
	}
	if l.opts.OnFail != nil {
		l.opts.OnFail(err)
	}

	// Wake all who wait for a record or for a free segment, and stop the goroutines.
	l.mu.Lock()
	waiting := l.queue
	if l.inflight != nil {
		waiting = append([]*group{l.inflight}, waiting...)
	}
	l.queue = nil
	l.inflight = nil
	for _, g := range waiting {
		g.err = l.err
		close(g.done)
	}
	l.signalRoomLocked()
	l.mu.Unlock()
	l.stopOnce.Do(func() { close(l.stop) })
}

// Close writes all appended records, also lazy ones, and ends the log's goroutines. Later appends
// return fault.Unavailable. When ctx ends first, the log fails with the error of ctx. Close returns
// the log's error, also from an earlier failure.
func (l *Log) Close(ctx context.Context) error {
	l.mu.Lock()
	l.closing = true
	l.hurryLocked()
	last := l.next - 1
	l.mu.Unlock()
	err := l.Wait(ctx, last)
	if err != nil {
		l.fail(err)
	}
	l.stopOnce.Do(func() { close(l.stop) })
	l.wg.Wait()
	l.closeFiles()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

package redolog

import (
	"context"
	"errors"
	"io/fs"
	"math/bits"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// segment is an open segment file.
type segment struct {
	number    uint64
	sizeBytes int64
	file      fsbackend.File // nil for a segment of an earlier owner, until it is reused
	header    SegmentHeader  // the header that the segment got when it was last activated
	seed      uint32         // initial value of the records' checksums since the segment was last activated
	last      LSN            // LSN of the segment's newest record; may be outdated in the current segment
}

// counters are read by Stats.
type counters struct {
	records, recordBytes, commits, writtenBytes, segments, delays atomic.Uint64

	commitTimes [CommitClasses]atomic.Uint64
	commitNanos atomic.Int64
}

// CommitClasses is the number of classes in Stats.CommitTimes.
const CommitClasses = 20

// CommitLimit returns the upper limit of the commit times in a class of Stats.CommitTimes. The last
// class has no limit.
func CommitLimit(class int) time.Duration { return 64 * time.Microsecond << class }

// countCommit counts a commit, and adds its duration to the histogram.
func (c *counters) countCommit(took time.Duration) {
	took = max(took, 0)
	c.commits.Add(1)
	// The limit doubles with each class, so the class is the bit length of the time in units of the
	// first limit.
	c.commitTimes[min(bits.Len64(uint64(took/CommitLimit(0))), CommitClasses-1)].Add(1)
	c.commitNanos.Add(int64(took))
}

// Stats are counts since Open, and the current state.
type Stats struct {
	Records      uint64 // appended records
	RecordBytes  uint64 // bytes of the appended records, including their headers
	Commits      uint64 // writes, each with its fdatasync
	WrittenBytes uint64
	CommitTimes  [CommitClasses]uint64 // histogram of the commits' durations; see CommitLimit
	CommitTime   time.Duration         // total duration of the commits
	Delays       uint64                // commits that waited for more writers
	Segments     uint64                // number of times that a segment was begun
	Used, Free   int                   // numbers of segments with needed records, and of segments ready for use
	Next         LSN
	Durable      LSN
	NoSpace      bool // The last attempt to create a segment failed for lack of space.
}

// Stats returns the log's counts and state.
func (l *Log) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &l.counters
	var times [CommitClasses]uint64
	for i := range times {
		times[i] = c.commitTimes[i].Load()
	}
	return Stats{
		Records:      c.records.Load(),
		RecordBytes:  c.recordBytes.Load(),
		Commits:      c.commits.Load(),
		WrittenBytes: c.writtenBytes.Load(),
		CommitTimes:  times,
		CommitTime:   time.Duration(c.commitNanos.Load()),
		Delays:       c.delays.Load(),
		Segments:     c.segments.Load(),
		Used:         len(l.used),
		Free:         len(l.free),
		Next:         l.next,
		Durable:      l.durable.Load(),
		NoSpace:      l.noSpace != nil,
	}
}

// adopt takes over the existing segments of the home generation. It keeps the segments whose
// records are still needed. The others are reused, or removed if their size is not SegmentBytes.
func (l *Log) adopt() (err error) {
	existing := l.opts.Existing
	if l.opts.Resume {
		existing, l.cur, err = l.resume()
		if err != nil {
			return err
		}
	}
	if l.cur != nil {
		l.number = l.cur.number + 1
		l.files++
		// The current segment must be the last in l.used, so add it after the older segments.
		defer func() { l.used = append(l.used, l.cur) }()
	}
	for i := range existing {
		e := &existing[i]
		// New file numbers and sequence numbers must be higher than all existing ones.
		l.number = max(l.number, e.Number+1)
		l.sequence = max(l.sequence, e.Header.Sequence+1)
		l.files++
		s := &segment{number: e.Number, sizeBytes: e.SizeBytes, header: e.Header, last: e.Last}
		if e.Valid && e.Last > l.opts.Obsolete {
			l.used = append(l.used, s)
			continue
		}
		if err := l.freeSegment(s); err != nil {
			return err
		}
	}
	return nil
}

// freeSegment makes an unneeded segment available for reuse. If its size is not SegmentBytes, it
// removes the file instead.
func (l *Log) freeSegment(s *segment) error {
	// Options.Check may forbid destroying the segment's records.
	if l.opts.Check != nil {
		if err := l.opts.Check(); err != nil {
			return err
		}
	}
	name := l.opts.Dir + "/" + SegmentName(s.number)
	if s.sizeBytes != l.opts.SegmentBytes {
		if s.file != nil {
			s.file.Close()
		}
		if err := l.opts.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fault.Wrap(fault.Unavailable, err, "redolog: remove %s", name)
		}
		l.mu.Lock()
		l.files--
		l.signalRoomLocked()
		l.mu.Unlock()
		return nil
	}
	if s.file == nil {
		// The segment is from an earlier owner, and has not been opened yet.
		f, err := l.opts.FS.Open(name)
		if err != nil {
			return fault.Wrap(fault.Unavailable, err, "redolog: reuse %s", name)
		}
		s.file = f
	}
	l.mu.Lock()
	l.free = append(l.free, s)
	l.signalRoomLocked()
	l.mu.Unlock()
	return nil
}

// Recycle frees the segments whose records are all at or below upTo. The caller guarantees that
// these records are no longer needed, also after a crash. Mu must not be held. An error closes the
// log for good.
func (l *Log) Recycle(upTo LSN) error {
	for {
		l.mu.Lock()
		if l.err != nil || !l.canRecycleOldestLocked(upTo) {
			err := l.err
			l.mu.Unlock()
			return err
		}
		s := l.used[0]
		l.used = l.used[1:]
		l.mu.Unlock()
		if err := l.freeSegment(s); err != nil {
			l.fail(err)
			return err
		}
	}
}

// canRecycleOldestLocked reports whether the oldest segment in use is finished, and all its records
// are durable and at or below upTo.
func (l *Log) canRecycleOldestLocked(upTo LSN) bool {
	if len(l.used) == 0 {
		return false
	}
	oldest := l.used[0]
	return oldest != l.cur && oldest.last <= upTo && oldest.last <= l.durable.Load()
}

// UsedBytesLocked returns the size of the segments with needed records. Mu must be held.
func (l *Log) UsedBytesLocked() (n int64) {
	for _, s := range l.used {
		n += s.sizeBytes
	}
	return n
}

// FitsLocked reports whether a record with n bytes of payload can be appended now. keep is the
// number of free segments that the record must leave untouched. Mu must be held.
func (l *Log) FitsLocked(n, keep int) bool {
	size := RecordBytes(n)
	if l.cur != nil && l.tail+int64(size) <= l.cur.sizeBytes {
		return true // The record fits into the current segment.
	}
	return len(l.free) > keep && l.freeForLocked(size) >= 0
}

// RoomLocked returns a channel that is closed when FitsLocked may have changed. err is
// fault.NoSpace when the last new segment could not be created. Mu must be held.
func (l *Log) RoomLocked() (changed <-chan struct{}, err error) { return l.room, l.noSpace }

// GrowsLocked reports whether a new segment is being created. If so, the channel of RoomLocked will
// be closed when that has succeeded or failed. Mu must be held.
func (l *Log) GrowsLocked() bool {
	return l.err == nil && l.noSpace == nil && len(l.free) < readySegments && l.files < l.opts.MaxSegments
}

// signalRoomLocked wakes all callers that wait on the channel from RoomLocked.
func (l *Log) signalRoomLocked() {
	close(l.room)
	l.room = make(chan struct{})
}

// wakePreparer wakes the goroutine that creates segments.
func (l *Log) wakePreparer() {
	pause.Wake(l.prepare)
}

// retryDelay is the preparer's pause after it met a full file system.
const retryDelay = 250 * time.Millisecond

// readySegments is the number of free segments that the preparer keeps ready. One is for the next
// records. The caller may reserve the second one for batches that free space (see FitsLocked).
const readySegments = 2

// prepareLoop is the goroutine that creates segments in advance. It keeps readySegments segments
// free, as long as the log has fewer than MaxSegments files.
func (l *Log) prepareLoop() {
	defer l.wg.Done()
	timer := time.NewTimer(time.Hour) // The timer is reset for a retry. A needless wake-up does no harm.
	defer timer.Stop()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	// Cancel ctx when the log stops. This goroutine exits with the preparer at the latest.
	go func() {
		select {
		case <-l.stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	for {
		select {
		case <-l.stop:
			return
		case <-l.prepare:
		case <-timer.C:
		}
		if err := l.prepareOne(ctx); err != nil {
			switch {
			case ctx.Err() != nil:
				return
			case errors.Is(err, fault.NoSpace):
				timer.Reset(retryDelay)
			default:
				l.fail(err)
				return
			}
		}
	}
}

// PauseGrowth keeps the log from creating segments until resume is called, so that it takes no
// space that was freed for something else. It first waits for a segment that is being created.
// Appends to the existing segments go on. Mu must not be held.
func (l *Log) PauseGrowth() (resume func()) {
	l.growing <- struct{}{}
	return func() { <-l.growing }
}

// prepareOne creates one more free segment, if one is needed and allowed.
func (l *Log) prepareOne(ctx context.Context) error {
	// The channel is a lock, which PauseGrowth may hold.
	select {
	case l.growing <- struct{}{}:
		defer func() { <-l.growing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	// On a full storage, leave any freed space to the records that are waiting for it.
	if err := l.Full(); err != nil {
		return err
	}
	// No segment is created if the log has failed, has enough free segments, or has the most files
	// allowed.
	l.mu.Lock()
	if l.err != nil || len(l.free) >= readySegments || l.files >= l.opts.MaxSegments {
		l.mu.Unlock()
		return nil
	}
	// Reserve the file's number and count the file, so that it can be created without the lock.
	number := l.number
	l.number++ // Each number is used once, so a leftover of a failed attempt does no harm.
	l.files++
	l.mu.Unlock()

	s, err := l.newSegment(ctx, number, l.opts.SegmentBytes)

	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.files--
		if errors.Is(err, fault.NoSpace) {
			// l.noSpace keeps the error for the callers of RoomLocked. Log only the first of a
			// series of such failures.
			if l.noSpace == nil {
				l.log.Warn("no space for a log segment", logkey.Error, err)
			}
			l.noSpace = err
		}
	} else {
		l.noSpace = nil
		l.free = append(l.free, s)
		l.wakePreparer() // Another segment may be needed.
	}
	l.signalRoomLocked()
	return err
}

// zeroes is the source from which segments are filled and erased. It is never modified.
var zeroes [1 << 20]byte

// zeroPieceBytes is the size of the extents of a new segment on btrfs. btrfs writes records to new
// space, and frees an extent of zeroes only when records have replaced all of it. Small extents are
// freed sooner.
const zeroPieceBytes = 256 << 10

// newSegment creates a zero-filled segment and makes it durable. It writes zeroes instead of only
// reserving the space, so that the fdatasync of a record has no metadata to write.
func (l *Log) newSegment(ctx context.Context, number uint64, size int64) (s *segment, err error) {
	name := l.opts.Dir + "/" + SegmentName(number)
	if fsbackend.HasNoRoomFor(l.opts.FS, size) {
		return nil, fault.New(fault.NoSpace, "redolog: create %s: no space left on device", name)
	}
	f, err := l.opts.FS.Create(name)
	if err != nil {
		return nil, fault.Wrap(kindOf(err), err, "redolog: create %s", name)
	}
	defer func() {
		if err != nil {
			f.Close()
			_ = l.opts.FS.Remove(name) // If the file stays, it does no harm, because it has no header.
		}
	}()
	for off := int64(0); off < size; off += int64(len(zeroes)) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		fill := zeroes[:min(int64(len(zeroes)), size-off)]
		if err := fsbackend.WriteApart(f, fsbackend.File.WriteAt, fill, off, zeroPieceBytes); err != nil {
			return nil, fault.Wrap(kindOf(err), err, "redolog: fill %s", name)
		}
	}
	if err := f.Sync(); err != nil {
		return nil, fault.Wrap(kindOf(err), err, "redolog: sync %s", name)
	}
	if err := l.opts.FS.SyncDir(l.opts.Dir); err != nil {
		return nil, fault.Wrap(kindOf(err), err, "redolog: sync %s", l.opts.Dir)
	}
	return &segment{number: number, sizeBytes: size, file: f}, nil
}

// kindOf returns fault.NoSpace for a full file system, and fault.Unavailable for all other errors.
func kindOf(err error) fault.Kind {
	if errors.Is(err, fault.NoSpace) {
		return fault.NoSpace
	}
	return fault.Unavailable
}

// closeFiles closes the files of all segments, used or free.
func (l *Log) closeFiles() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, list := range [][]*segment{l.used, l.free} {
		for _, s := range list {
			if s.file != nil {
				s.file.Close()
				s.file = nil
			}
		}
	}
}

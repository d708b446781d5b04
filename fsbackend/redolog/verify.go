package redolog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"ostor/internal/fault"
)

// written describes the durable part of a segment that is in use.
type written struct {
	header SegmentHeader
	last   LSN   // the segment's last durable record
	end    int64 // no durable record reaches beyond this offset
}

// writtenSegments returns the segments in use that have durable records.
func (l *Log) writtenSegments() (all []written) {
	l.mu.Lock()
	defer l.mu.Unlock()
	durable := l.durable.Load()
	for _, s := range l.used {
		w := written{header: s.header, last: min(s.last, durable), end: s.sizeBytes}
		if s == l.cur {
			// The current segment is still growing, so s.last may be outdated.
			w.last = durable
			w.end = l.tail
		}
		if w.header.First <= w.last {
			all = append(all, w)
		}
	}
	return all
}

// hasOnlyOldUses reports whether segments of the home generation have been used before, and none is
// in use now.
func (l *Log) hasOnlyOldUses() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Sequence numbers begin with 1, so a higher one shows that a segment has been used.
	return len(l.used) == 0 && l.sequence > 1
}

// VerifyBytes returns roughly how many bytes Verify reads if it is asked to read the records.
func (l *Log) VerifyBytes() (n int64) {
	for _, w := range l.writtenSegments() {
		n += w.end
	}
	return n
}

// AwaitWrite waits for the end of the write that is running, whether it succeeds or not. It starts
// no commit, and does not wait while the storage is full.
func (l *Log) AwaitWrite(ctx context.Context) error {
	l.mu.Lock()
	g := l.inflight
	l.mu.Unlock()
	if g == nil || l.full.Load() != nil {
		return nil
	}
	select {
	case <-g.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Verify opens the files of the log anew, and compares the segments in use with what the log has
// written. It reads their headers, and also their records if records is set. It returns
// fault.Corrupt for damage, together with fs.ErrNotExist if a segment is gone. Appends may run at
// the same time.
func (l *Log) Verify(records bool) error {
	before := l.writtenSegments()
	wasUsed := l.hasOnlyOldUses()
	found, err := List(l.opts.FS, l.opts.Dir, l.opts.Home)
	if err != nil {
		return err
	}
	// Even if no records are needed, one valid header must remain. Otherwise the next start would
	// conclude that the log is lost.
	if wasUsed && !slices.ContainsFunc(found, func(s Segment) bool { return s.Valid }) {
		return &fault.Corruption{File: l.opts.Dir + "/" + SegmentName(1), What: "log",
			Want: "a segment with a valid header", Got: "none"}
	}
	for _, w := range before {
		err := l.verifySegment(w, found, records)
		if err == nil {
			continue
		}
		// Report the error only if the segment is still in use. If it has been recycled meanwhile,
		// it may have any content.
		if slices.ContainsFunc(l.writtenSegments(), func(now written) bool { return now.header == w.header }) {
			return err
		}
	}
	return nil
}

// verifySegment checks that the segment w is among those found on disk, with the same header. If
// records is set, it also checks that all its durable records can be read.
func (l *Log) verifySegment(w written, found []Segment, records bool) error {
	name := l.opts.Dir + "/" + SegmentName(w.header.Number)
	i := slices.IndexFunc(found, func(s Segment) bool { return s.Number == w.header.Number })
	if i < 0 {
		return fault.Wrap(fault.Corrupt, fs.ErrNotExist, "log segment %s", name)
	}
	seg := &found[i]
	if !seg.Valid || seg.Header != w.header {
		return &fault.Corruption{File: name, What: "segment header",
			Want: fmt.Sprintf("sequence %d", w.header.Sequence), Got: "another or none"}
	}
	if !records {
		return nil
	}
	// Ignore the damage that Read reports, because records that are being written can look damaged.
	// It only matters that the valid records reach the last durable one.
	const noneObsolete = 0
	if err := seg.Read(l.opts.FS, w.end, noneObsolete, nil); err != nil && !errors.Is(err, fault.Corrupt) {
		return err
	}
	if seg.Last < w.last {
		return &fault.Corruption{File: name, Offset: seg.End, What: fmt.Sprintf("record of LSN %d", seg.Last+1),
			Want: "a valid record", Got: "none"}
	}
	return nil
}

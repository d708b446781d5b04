package redolog

import (
	"slices"

	"ostor/internal/fault"
)

// resume prepares the segments of an earlier process that had the same generation, and may have
// been killed. It returns the newest segment as cur, to be continued, so that a start needs no free
// segment. cur is nil if that is impossible. The result "rest" has the other segments of
// Options.Existing.
//
// A power cut can leave valid records after the end of the log. Usually the next writer has a
// higher generation, which keeps these stale records from being read as a continuation of its own.
// Here the generation stays the same, so resume erases them.
func (l *Log) resume() (rest []Segment, cur *segment, err error) {
	o := &l.opts
	rest = slices.Clone(o.Existing)

	// Find the segment with the highest sequence number.
	newest := -1
	sequence := uint64(0)
	for i, e := range rest {
		if e.Valid && e.Header.Sequence > sequence {
			newest = i
			sequence = e.Header.Sequence
		}
	}

	// The killed process may have begun to reuse a free segment, with a write that was torn. Erase
	// any records of such a write, because they carry the sequence number that this process will
	// use next.
	for i := range rest {
		e := &rest[i]
		// A segment is still needed if it has records above the LSN o.Obsolete.
		isNeeded := e.Valid && e.Last > o.Obsolete
		if i == newest || isNeeded {
			continue
		}
		next := SegmentHeader{Home: o.Home, Number: e.Number, Sequence: sequence + 1}
		if err := l.eraseRecords(e, HeaderBytes, next.seed()); err != nil {
			return nil, nil, err
		}
	}
	if newest < 0 { // No segment has been in use.
		return rest, nil, nil
	}

	// Find the end of the records in the newest segment.
	e := rest[newest]
	const noLimit = 0
	if err := e.Read(o.FS, noLimit, o.Obsolete, nil); err != nil {
		return nil, nil, err
	}
	if e.Last != o.Next-1 {
		// The newest segment does not end where the log does, so it cannot be continued. Its
		// records are not needed any more, and an interrupted reuse of the segment has damaged
		// them.
		next := SegmentHeader{Home: o.Home, Number: e.Number, Sequence: sequence + 1}
		return rest, nil, l.eraseRecords(&e, HeaderBytes, next.seed())
	}

	// Erase any stale records after the end of the log, and continue the segment there.
	if err := l.eraseRecords(&e, e.End, e.Header.seed()); err != nil {
		return nil, nil, err
	}
	f, err := o.FS.Open(e.Name())
	if err != nil {
		return nil, nil, fault.Wrap(kindOf(err), err, "redolog: continue %s", e.Name())
	}
	l.tail = e.End
	l.sequence = sequence + 1
	cur = &segment{number: e.Number, sizeBytes: e.SizeBytes, file: f, header: e.Header, seed: e.Header.seed(),
		last: e.Last}
	return slices.Delete(rest, newest, newest+1), cur, nil
}

// eraseRecords overwrites a segment with zeroes, from the given offset to its end. It does so only
// if that part has a record that is valid with this seed.
func (l *Log) eraseRecords(e *Segment, from int64, seed uint32) error {
	b, free, err := readAll(l.opts.FS, e.Name(), e.SizeBytes)
	if err != nil {
		return err
	}
	const anyLSN = 0 // Every valid record counts, however far the log was durable.
	_, _, found := findDurable(b, int(from), seed, anyLSN)
	free()
	if !found {
		return nil
	}
	f, err := l.opts.FS.Open(e.Name())
	if err == nil {
		defer f.Close()
		for off := from; off < e.SizeBytes && err == nil; off += int64(len(zeroes)) {
			_, err = f.WriteAt(zeroes[:min(int64(len(zeroes)), e.SizeBytes-off)], off)
		}
	}
	if err == nil {
		err = f.Datasync()
	}
	return fault.Wrap(kindOf(err), err, "redolog: erase the torn end of %s", e.Name())
}

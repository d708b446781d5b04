package redolog

import (
	"bytes"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// Inspect reads one segment file in dir, the directory of generation home, without changing it. It
// calls fn for each valid record; fn may be nil. It returns fault.Corrupt for damage. In the
// result, Valid is false when the segment is not in use.
func Inspect(fsys fsbackend.FS, dir, name string, home uint64, fn func(*Record) error) (Segment, error) {
	n, ok := ParseSegmentName(name)
	if !ok {
		return Segment{}, fault.New(fault.Invalid, "redolog: %q is not the name of a segment", name)
	}
	s := Segment{Dir: dir, Number: n}
	if err := s.readHeader(fsys, home); err != nil || !s.Valid {
		return s, err
	}
	const noLimit, noneObsolete = 0, 0
	return s, s.Read(fsys, noLimit, noneObsolete, fn)
}

// IsSegment reports whether a file that begins with b is a segment.
func IsSegment(b []byte) bool { return bytes.HasPrefix(b, segmentMagic[:]) }

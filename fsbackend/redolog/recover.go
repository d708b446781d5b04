package redolog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"ostor/fsbackend"
	"ostor/internal/base/checksum"
	"ostor/internal/base/together"
	"ostor/internal/fault"
)

// Segment describes a segment file on disk.
type Segment struct {
	Dir       string // directory of the file
	Number    uint64
	SizeBytes int64
	Valid     bool          // The header is valid, so the segment has been in use.
	Header    SegmentHeader // zero unless Valid
	End       int64         // length of the header and the valid records; 0 until they have been read
	Last      LSN           // LSN of the last valid record; Header.First-1 when there is none
	CRC       uint32        // CRC32C of [0, End)
}

// Name returns the path of the file.
func (s *Segment) Name() string { return s.Dir + "/" + SegmentName(s.Number) }

// List returns the segments in the directory of generation home. It reads their headers only.
// Segments with a valid header come first, ordered by sequence number. It returns fault.Corrupt
// when two segments have the same sequence number.
func List(fsys fsbackend.FS, dir string, home uint64) ([]Segment, error) {
	names, err := fsys.List(dir)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "redolog: list %s", dir)
	}
	var segs []Segment
	for _, name := range names {
		if n, ok := ParseSegmentName(name); ok {
			segs = append(segs, Segment{Dir: dir, Number: n})
		}
	}
	err = together.Each(len(segs), headersAtOnce, func(i int) error { return segs[i].readHeader(fsys, home) })
	if err != nil {
		return nil, err
	}

	// Sort the valid segments first, then by sequence number, then by file number.
	slices.SortFunc(segs, func(a, b Segment) int {
		switch {
		case a.Valid != b.Valid:
			if a.Valid {
				return -1
			}
			return 1
		case a.Header.Sequence != b.Header.Sequence:
			if a.Header.Sequence < b.Header.Sequence {
				return -1
			}
			return 1
		case a.Number < b.Number:
			return -1
		}
		return 1
	})
	for i := 1; i < len(segs) && segs[i].Valid; i++ {
		if segs[i-1].Header.Sequence == segs[i].Header.Sequence {
			return nil, &fault.Corruption{
				File: segs[i].Name(),
				What: "segment header",
				Want: "a sequence number of its own",
				Got:  fmt.Sprintf("%d, as %s", segs[i].Header.Sequence, SegmentName(segs[i-1].Number)),
			}
		}
	}
	return segs, nil
}

// These are the numbers of segment headers and of whole segments that a recovery reads at the same
// time. The reads are concurrent because requests wait for the recovery, and each read is a round
// trip on a cluster mount.
const (
	headersAtOnce = 16
	wholeAtOnce   = readySegments
)

// readHeader reads the size and the header of the segment into s. A missing or damaged header is no
// error, and leaves s.Valid false.
func (s *Segment) readHeader(fsys fsbackend.FS, home uint64) error {
	f, err := fsys.OpenRead(s.Name())
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "redolog: open %s", s.Name())
	}
	defer f.Close()
	s.SizeBytes, err = f.Size()
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "redolog: size of %s", s.Name())
	}
	h, err := newestHeader(f)
	if errors.Is(err, fault.NotSupported) {
		return fault.Wrap(fault.NotSupported, err, "redolog: %s", s.Name())
	}
	if errors.Is(err, fault.Corrupt) {
		// The segment is unused, or the write of its header was interrupted. The header could also
		// be damaged, which CheckUnused finds out later.
		return nil
	}
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "redolog: read %s", s.Name())
	}
	// The header must describe this very file.
	if h.Home != home || h.Number != s.Number || h.SizeBytes != uint64(s.SizeBytes) {
		return &fault.Corruption{
			File: s.Name(),
			What: "segment header",
			Want: fmt.Sprintf("home %d, number %d, %d bytes", home, s.Number, s.SizeBytes),
			Got:  fmt.Sprintf("home %d, number %d, %d bytes", h.Home, h.Number, h.SizeBytes),
		}
	}
	s.Valid = true
	s.Header = h
	// Until its records are read, the segment counts as empty: it ends just before its first LSN.
	s.Last = h.First - 1
	return nil
}

// newestHeader reads a segment's header twice, from the storage and through this host's cache,
// because either read may be stale. It returns the valid header with the higher sequence number.
func newestHeader(f fsbackend.File) (h SegmentHeader, err error) {
	for _, readAt := range [...]fsbackend.ReadFunc{fsbackend.File.ReadUncachedAt, fsbackend.File.ReadAt} {
		var b [SegmentHeaderBytes]byte
		if _, err := readAt(f, b[:], 0); err != nil && !errors.Is(err, io.EOF) {
			return h, err
		}
		// Sequence numbers begin with 1, so h.Sequence is 0 until a valid header has been found.
		found, decodeErr := DecodeSegmentHeader(b[:])
		switch {
		case fault.IsNewer(decodeErr) && h.Sequence == 0:
			// A stale cache must not hide that a newer ostor has written the segment.
			return h, decodeErr
		case decodeErr == nil && found.Sequence > h.Sequence:
			h = found
		case decodeErr != nil && h.Sequence == 0:
			err = decodeErr
		}
	}
	if h.Sequence > 0 {
		return h, nil
	}
	return h, err
}

// Relevant takes the result of List, and returns the segments that may have records with an LSN
// above the parameter "after". The oldest segment comes first. It returns fault.Corrupt when such a
// segment is missing.
func Relevant(segs []Segment, after LSN) ([]Segment, error) {
	// Drop the unused segments, which come last.
	for i := range segs {
		if !segs[i].Valid {
			segs = segs[:i]
			break
		}
	}
	// Drop the oldest segment as long as its successor begins early enough for the wanted records.
	for len(segs) > 1 && segs[1].Header.First <= after+1 {
		segs = segs[1:]
	}

	// The first segment must reach back to the first wanted record, and no later segment may be
	// missing.
	for i := range segs {
		switch s := &segs[i]; {
		case i == 0 && s.Header.First > after+1:
			return nil, &fault.Corruption{
				File: s.Name(),
				What: "segment header",
				Want: fmt.Sprintf("a segment with LSN %d", after+1),
				Got:  fmt.Sprintf("first LSN %d", s.Header.First),
			}
		case i > 0 && s.Header.Sequence != segs[i-1].Header.Sequence+1:
			return nil, &fault.Corruption{
				File: s.Name(),
				What: "segment header",
				Want: fmt.Sprintf("sequence %d", segs[i-1].Header.Sequence+1),
				Got:  fmt.Sprintf("sequence %d", s.Header.Sequence),
			}
		}
	}
	return segs, nil
}

// CheckUnused checks that the segments without a valid header are really unused. segs is the result
// of List, home is their generation, and last is the newest record that was found in the log. A
// segment without a valid header may have a valid record which shows that the log was durable
// beyond that newest record. Then its header is damaged and not just incomplete, and CheckUnused
// returns fault.Corrupt.
func CheckUnused(fsys fsbackend.FS, segs []Segment, home uint64, last LSN) error {
	return CheckUnusedDuring(fsys, segs, home, func() (LSN, error) { return last, nil })
}

// CheckUnusedDuring is CheckUnused for a caller that has yet to read the log. It calls readLog,
// which must return the LSN of the newest record, and reads the unused segments at the same time.
func CheckUnusedDuring(fsys fsbackend.FS, segs []Segment, home uint64, readLog func() (LSN, error)) error {
	// Skip the segments with a valid header, and remember their highest sequence number.
	var newest uint64
	for ; len(segs) > 0 && segs[0].Valid; segs = segs[1:] {
		newest = segs[0].Header.Sequence
	}
	var last LSN
	var logErr error
	logRead := make(chan struct{}) // closed once last and logErr are set
	// check reads unused segment i at once, but examines it only when the end of the log is known.
	check := func(i int) error {
		s := &segs[i]
		b, free, err := readAll(fsys, s.Name(), s.SizeBytes)
		if err != nil {
			return err
		}
		defer free()
		<-logRead
		if logErr != nil {
			return logErr
		}
		// If the segment was in use, its sequence number was one above the highest of the valid
		// headers.
		h := SegmentHeader{Home: home, Number: s.Number, Sequence: newest + 1}
		if off, r, found := findDurable(b, HeaderBytes, h.seed(), last+1); found {
			return &fault.Corruption{File: s.Name(), What: "segment header", Want: "a valid header",
				Got: fmt.Sprintf("none, but a record of LSN %d at %d", r.LSN, off)}
		}
		return nil
	}
	return together.Do(func() error {
		defer close(logRead)
		last, logErr = readLog()
		return logErr
	}, func() error { return together.Each(len(segs), wholeAtOnce, check) })
}

// findDurable looks in b[from:] for a valid record which proves that the log was durable up to the
// LSN in the parameter "expect", because it was written after that. seed is the initial value of
// the checksums in the segment.
func findDurable(b []byte, from int, seed uint32, expect LSN) (off int, r Record, found bool) {
	for off = from; off+RecordHeaderBytes <= len(b); off += recordAlign {
		if binary.LittleEndian.Uint32(b[off:]) != recordMagic {
			continue
		}
		if r, _, ok := decodeRecord(b[off:], seed); ok && r.Durable >= expect {
			return off, r, true
		}
	}
	return 0, Record{}, false
}

// buffers is a pool of buffers for whole segments. A recovery needs up to wholeAtOnce of them for
// unused segments, and one for the segment whose records it reads.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// readAll reads a file from the storage, not from this host's cache. free releases the buffer.
func readAll(fsys fsbackend.FS, name string, size int64) (_ []byte, free func(), err error) {
	return readAllBy(fsbackend.File.ReadUncachedAt, fsys, name, size)
}

// readAllBy reads the first size bytes of a file with the function readAt, into a pooled buffer.
// free releases the buffer.
func readAllBy(
	readAt fsbackend.ReadFunc, fsys fsbackend.FS, name string, size int64,
) (_ []byte, free func(), err error) {
	const maxSegmentBytes = 1 << 40
	if size > maxSegmentBytes {
		return nil, nil, fault.New(fault.Corrupt, "redolog: %s has %d bytes", name, size)
	}
	f, err := fsys.OpenRead(name)
	if err != nil {
		return nil, nil, fault.Wrap(fault.Unavailable, err, "redolog: open %s", name)
	}
	defer f.Close()
	buf := buffers.Get().(*[]byte)
	free = func() { buffers.Put(buf) }
	if int64(cap(*buf)) < size {
		*buf = make([]byte, size)
	}
	b := (*buf)[:size]
	n, err := readPieces(readAt, f, b)
	if err != nil {
		free()
		return nil, nil, fault.Wrap(fault.Unavailable, err, "redolog: read %s", name)
	}
	return b[:n], free, nil
}

// readPieces fills b from the start of f, with several concurrent reads. It returns the number of
// bytes read, which is less than len(b) if the file is shorter.
func readPieces(readAt fsbackend.ReadFunc, f fsbackend.File, b []byte) (n int, err error) {
	const pieceBytes, piecesAtOnce = 1 << 20, 8
	got := make([]int, (len(b)+pieceBytes-1)/pieceBytes)
	err = together.Each(len(got), piecesAtOnce, func(i int) (err error) {
		off := i * pieceBytes
		got[i], err = readAt(f, b[off:min(off+pieceBytes, len(b))], int64(off))
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})

	// The file ends with the first piece that is short.
	for _, bytes := range got {
		n += bytes
		if bytes < pieceBytes {
			break
		}
	}
	return n, err
}

// secondView checks whether the log really ends at off, by reading there again through this host's
// cache. On some mounts, one way of reading shows a write later than the other. b has the bytes
// that came directly from the storage. If the cached read shows the next record at off, secondView
// replaces b[off:] with what it has read. The cached read fetches the bytes anew, because the
// uncached read of b has dropped them from the cache.
func (s *Segment) secondView(fsys fsbackend.FS, b []byte, off int) error {
	if off+RecordHeaderBytes > len(b) {
		return nil
	}
	f, err := fsys.OpenRead(s.Name())
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "redolog: open %s", s.Name())
	}
	defer f.Close()

	// Look only at the first bytes at off, to see whether a record begins there. Usually none does.
	var magic [4]byte
	if _, err := f.ReadAt(magic[:], int64(off)); err != nil && !errors.Is(err, io.EOF) {
		return fault.Wrap(fault.Unavailable, err, "redolog: read %s", s.Name())
	}
	if binary.LittleEndian.Uint32(magic[:]) != recordMagic {
		return nil
	}

	// Read the whole segment, and use it if it has the record that comes next.
	other, free, err := readAllBy(fsbackend.File.ReadAt, fsys, s.Name(), int64(len(b)))
	if err != nil {
		return err
	}
	defer free()
	if r, _, ok := decodeRecord(other[min(off, len(other)):], s.Header.seed()); ok && r.LSN == s.Last+1 {
		copy(b[off:], other[off:])
	}
	return nil
}

// ErrChanged is the error of [Segment.Read] when the segment no longer has the header that [List]
// found. The storage lost power before the header was durable, or the owner uses the segment again.
// Call List again.
var ErrChanged = fault.New(fault.Unavailable, "redolog: the files changed while they were read")

// Read reads the valid records of a segment in order and sets s.End, s.Last and s.CRC. It calls fn
// for each record; fn may be nil. A payload is only valid during the call. If limit is not 0, Read
// ignores the bytes from that offset on, such as those that arrived after the segment was sealed.
//
// Read returns fault.Corrupt when the records end too early, because a durable record is damaged.
// It detects that from a valid record further on, since each record says how far the log was
// durable. Damage to records up to the LSN in the parameter "obsolete" is no error, because a reuse
// of the segment may have begun to overwrite them.
func (s *Segment) Read(fsys fsbackend.FS, limit int64, obsolete LSN, fn func(*Record) error) error {
	size := s.SizeBytes
	if limit > 0 {
		size = min(size, limit)
	}
	b, free, err := readAll(fsys, s.Name(), size)
	if err != nil {
		return err
	}
	defer free()

	// b was read from the storage itself. If it has another header than List found, List may have
	// got its header from this host's cache. So read the segment through the cache too.
	if h, err := DecodeSegmentHeader(b); err != nil || h != s.Header {
		other, freeOther, err := readAllBy(fsbackend.File.ReadAt, fsys, s.Name(), int64(len(b)))
		if err != nil {
			return err
		}
		copy(b, other)
		freeOther()
		if h, err := DecodeSegmentHeader(b); err != nil || h != s.Header {
			return fmt.Errorf("%w: %s", ErrChanged, s.Name())
		}
	}
	return s.read(fsys, b, obsolete, fn)
}

// read reads the records in b, the content of the segment, and sets s.End, s.Last and s.CRC. See
// Read for obsolete, fn and the errors.
func (s *Segment) read(fsys fsbackend.FS, b []byte, obsolete LSN, fn func(*Record) error) error {
	s.End = HeaderBytes
	s.Last = s.Header.First - 1
	if h, err := DecodeSegmentHeader(b); err != nil || h != s.Header {
		return &fault.Corruption{
			File: s.Name(),
			What: "segment header",
			Want: fmt.Sprintf("sequence %d", s.Header.Sequence),
			Got:  "another or none",
		}
	}
	// A file that ends within the space for the header has no records.
	if len(b) < HeaderBytes {
		s.End = int64(len(b))
		return nil
	}

	// Read records up to the first one that is invalid or out of order. At that point, try once
	// whether a read through this host's cache shows more records.
	seed := s.Header.seed()
	off := HeaderBytes
	generation := s.Header.Generation
	for triedCache := false; ; {
		r, size, ok := decodeRecord(b[off:], seed)
		if !ok || r.LSN != s.Last+1 || r.Generation < generation {
			if triedCache {
				break
			}
			if err := s.secondView(fsys, b, off); err != nil {
				return err
			}
			triedCache = true
			continue
		}
		generation = r.Generation
		off += size
		s.Last = r.LSN
		if fn != nil {
			if err := fn(&r); err != nil {
				return err
			}
		}
	}
	s.End = int64(off)
	s.CRC = checksum.CRC32C(b[:off])

	// Each record says how far the log was durable when the record was written. So a later record
	// may prove that the first invalid record had been durable. Damage to obsolete records does not
	// count.
	if at, r, found := findDurable(b, off, seed, max(s.Last, obsolete)+1); found {
		return &fault.Corruption{
			File:   s.Name(),
			Offset: int64(off),
			What:   fmt.Sprintf("record of LSN %d", s.Last+1),
			Want:   "a valid record",
			Got:    fmt.Sprintf("none, but it was durable when LSN %d at %d was written", r.LSN, at),
		}
	}
	return nil
}

// ReadSealed reads a segment whose End, Last and CRC are known from a manifest. It returns
// fault.Corrupt when the bytes have changed. It reads from the storage first, and tries this host's
// cache if the checksum does not match.
func (s *Segment) ReadSealed(fsys fsbackend.FS, fn func(*Record) error) error {
	b, free, err := readAll(fsys, s.Name(), s.End)
	if err != nil {
		return err
	}
	defer func() { free() }() // The closure is needed because free may be replaced below.
	if int64(len(b)) != s.End || checksum.CRC32C(b) != s.CRC {
		other, freeOther, err := readAllBy(fsbackend.File.ReadAt, fsys, s.Name(), s.End)
		if err != nil {
			return err
		}
		if int64(len(other)) != s.End || checksum.CRC32C(other) != s.CRC {
			freeOther()
			return &fault.Corruption{File: s.Name(), What: "sealed segment",
				Want: fmt.Sprintf("%d bytes with checksum %08x", s.End, s.CRC),
				Got:  fmt.Sprintf("%d bytes with checksum %08x", len(b), checksum.CRC32C(b))}
		}
		free()
		b = other
		free = freeOther
	}

	// Reading sets End, Last and CRC again. They must come out the same.
	was := *s
	const noneObsolete = 0
	if err := s.read(fsys, b, noneObsolete, fn); err != nil {
		return err
	}
	if s.End != was.End || s.Last != was.Last || s.CRC != was.CRC {
		return &fault.Corruption{
			File:   s.Name(),
			Offset: s.End,
			What:   "sealed segment",
			Want:   fmt.Sprintf("records up to LSN %d", was.Last),
			Got:    fmt.Sprintf("up to LSN %d", s.Last),
		}
	}
	return nil
}

// Sync makes durable those writes of another owner that have reached the segment's file.
func (s *Segment) Sync(fsys fsbackend.FS) error {
	f, err := fsys.OpenRead(s.Name())
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "redolog: open %s", s.Name())
	}
	defer f.Close()
	return fault.Wrap(fault.Unavailable, f.Sync(), "redolog: sync %s", s.Name())
}

package redolog

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// The sizes of the format, in bytes. FORMAT.md has the layout.
const (
	HeaderBytes        = 4096 // room for the segment header; the first record begins at this offset
	SegmentHeaderBytes = 64   // length of the segment header itself, without padding
	RecordHeaderBytes  = 40
	recordAlign        = 8

	// MaxRecordBytes bounds the payload of one record.
	MaxRecordBytes = 64 << 20

	// MinSegmentBytes is the size of the smallest segment. It has room for the header and a few
	// records.
	MinSegmentBytes = 16 << 10

	formatVersion = 1
	recordMagic   = 0x314c526f // "oRL1"
)

var segmentMagic = [8]byte{'o', 's', 't', 'o', 'r', 'l', 'o', 'g'}

// These lines compile only if SegmentHeaderBytes is 64, and RecordHeaderBytes is a multiple of
// recordAlign. Otherwise a constant is negative, and cannot be converted to uint.
const (
	_ = uint(SegmentHeaderBytes - 64)
	_ = uint(64 - SegmentHeaderBytes)
	_ = uint(0 - RecordHeaderBytes%recordAlign)
)

// LSN is a log sequence number, the number of a record. A service's records are numbered
// consecutively from 1, across all segments and generations.
type LSN = uint64

// SegmentHeader identifies one use of a segment file. A file gets a new header each time it is
// reused.
type SegmentHeader struct {
	Home       uint64 // generation in whose directory the file lies
	Number     uint64 // number in the file's name
	Sequence   uint64 // numbers the uses of all segments of the home generation; never repeats
	SizeBytes  uint64 // length of the file
	Generation uint64 // the generation that activated the segment and wrote this header
	First      LSN    // LSN of the first record
}

// SegmentName returns the file name of segment n.
func SegmentName(n uint64) string { return fmt.Sprintf("log-%08d", n) }

// ParseSegmentName returns the number in a name from SegmentName.
func ParseSegmentName(name string) (n uint64, ok bool) {
	digits, ok := strings.CutPrefix(name, "log-")
	if !ok || len(digits) < 8 {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	return n, err == nil && SegmentName(n) == name
}

// append appends the encoded header, which has SegmentHeaderBytes bytes.
func (h *SegmentHeader) append(b []byte) []byte {
	start := len(b)
	b = append(b, segmentMagic[:]...)
	b = binary.LittleEndian.AppendUint32(b, formatVersion)
	b = binary.LittleEndian.AppendUint32(b, 0) // room for the checksum
	for _, v := range [...]uint64{h.Home, h.Number, h.Sequence, h.SizeBytes, h.Generation, h.First} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	// The checksum, at offset 12, covers the fields after it.
	binary.LittleEndian.PutUint32(b[start+12:], checksum.CRC32C(b[start+16:]))
	return b
}

// DecodeSegmentHeader decodes a segment's header. It returns fault.Corrupt when b has no valid
// header, and fault.NotSupported for a version that this program does not know.
func DecodeSegmentHeader(b []byte) (SegmentHeader, error) {
	var h SegmentHeader
	switch {
	case len(b) < SegmentHeaderBytes:
		return h, fault.New(fault.Corrupt, "segment header: %d bytes, want %d", len(b), SegmentHeaderBytes)
	case [8]byte(b[:8]) != segmentMagic:
		return h, fault.New(fault.Corrupt, "segment header: wrong magic")
	}
	b = b[:SegmentHeaderBytes]
	// After the magic come the version at offset 8, the checksum at 12, and the fields at 16.
	if got, want := checksum.CRC32C(b[16:]), binary.LittleEndian.Uint32(b[12:]); got != want {
		return h, fault.New(fault.Corrupt, "segment header: checksum %08x, want %08x", got, want)
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v != formatVersion {
		return h, fault.UnknownVersion("the segment", v)
	}
	for i, p := range [...]*uint64{&h.Home, &h.Number, &h.Sequence, &h.SizeBytes, &h.Generation, &h.First} {
		*p = binary.LittleEndian.Uint64(b[16+8*i:])
	}
	return h, h.validate()
}

// validate returns fault.Corrupt if a field of the header has an impossible value.
func (h *SegmentHeader) validate() error {
	const maxSegmentBytes = 1 << 40
	isSizeValid := h.SizeBytes >= MinSegmentBytes && h.SizeBytes <= maxSegmentBytes
	if !isSizeValid || h.Sequence == 0 || h.First == 0 || h.Generation < h.Home {
		return fault.New(fault.Corrupt, "segment header: impossible values %+v", *h)
	}
	return nil
}

// seed returns the initial value for the checksum of each record in this use of the segment. A
// record of another segment, or of an earlier use of this segment, therefore fails its checksum.
func (h *SegmentHeader) seed() uint32 {
	var b [24]byte
	binary.LittleEndian.PutUint64(b[0:], h.Home)
	binary.LittleEndian.PutUint64(b[8:], h.Number)
	binary.LittleEndian.PutUint64(b[16:], h.Sequence)
	return checksum.CRC32C(b[:])
}

// Record is one entry of the log.
type Record struct {
	LSN        LSN
	Generation uint64 // generation that wrote the record
	Durable    LSN    // Every record up to this LSN was durable before this record was written.
	Lazy       bool   // Nobody waited for this record to become durable.
	Payload    []byte
}

const flagLazy = 1

// RecordBytes returns the size of a record in its segment for a payload of n bytes. That includes
// the record's header, and padding to a multiple of 8 bytes.
func RecordBytes(n int) int {
	return (RecordHeaderBytes + n + recordAlign - 1) &^ (recordAlign - 1)
}

// putRecordHeader writes the header of a record to b, without the checksum. The payload follows it.
func putRecordHeader(b []byte, r *Record, payloadBytes int) {
	var flags uint32
	if r.Lazy {
		flags |= flagLazy
	}
	binary.LittleEndian.PutUint32(b[0:], recordMagic)
	binary.LittleEndian.PutUint32(b[8:], uint32(payloadBytes))
	binary.LittleEndian.PutUint32(b[12:], flags)
	binary.LittleEndian.PutUint64(b[16:], r.LSN)
	binary.LittleEndian.PutUint64(b[24:], r.Generation)
	binary.LittleEndian.PutUint64(b[32:], r.Durable)
}

// sealRecord computes and stores the checksum of the first record in b, starting from the segment's
// seed. It returns the bytes after that record.
func sealRecord(b []byte, seed uint32) []byte {
	// The payload's length is at offset 8. The checksum, at offset 4, covers the rest of the header
	// and the payload.
	payloadBytes := int(binary.LittleEndian.Uint32(b[8:]))
	binary.LittleEndian.PutUint32(b[4:], checksum.Update(seed, b[8:RecordHeaderBytes+payloadBytes]))
	return b[RecordBytes(payloadBytes):]
}

// PeekRecord returns the LSN and the generation in the header of a record, without any check of
// its payload. ok is false when b does not begin like a record.
func PeekRecord(b []byte) (lsn LSN, generation uint64, ok bool) {
	if len(b) < RecordHeaderBytes || binary.LittleEndian.Uint32(b) != recordMagic {
		return 0, 0, false
	}
	return binary.LittleEndian.Uint64(b[16:]), binary.LittleEndian.Uint64(b[24:]), true
}

// decodeRecord decodes the first record in b, and returns its size. seed is the initial value of
// the checksums in this segment. The payload points into b. ok is false when there is no valid
// record, either because the log ends here or because the record is damaged. Only the records after
// it can show which is the case.
func decodeRecord(b []byte, seed uint32) (r Record, size int, ok bool) {
	if len(b) < RecordHeaderBytes || binary.LittleEndian.Uint32(b) != recordMagic {
		return r, 0, false
	}
	// The offsets are those of putRecordHeader. n is the length of the payload.
	n := int64(binary.LittleEndian.Uint32(b[8:]))
	flags := binary.LittleEndian.Uint32(b[12:])
	// The record must fit into b, and must have no unknown flags.
	if n > MaxRecordBytes || n > int64(len(b)-RecordHeaderBytes) || flags&^flagLazy != 0 {
		return r, 0, false
	}
	// The checksum is at offset 4, and covers the rest of the header and the payload.
	if checksum.Update(seed, b[8:RecordHeaderBytes+n]) != binary.LittleEndian.Uint32(b[4:]) {
		return r, 0, false
	}
	r = Record{
		LSN:        binary.LittleEndian.Uint64(b[16:]),
		Generation: binary.LittleEndian.Uint64(b[24:]),
		Durable:    binary.LittleEndian.Uint64(b[32:]),
		Lazy:       flags&flagLazy != 0,
		Payload:    b[RecordHeaderBytes : RecordHeaderBytes+n : RecordHeaderBytes+n],
	}
	// LSNs begin with 1, and a record cannot have been durable before it was written.
	if r.LSN == 0 || r.Durable >= r.LSN {
		return r, 0, false
	}
	// b may end within the record's padding.
	return r, min(RecordBytes(int(n)), len(b)), true
}

// Package backupfile writes and reads the file that holds the backup of a name server: a [Header],
// then entries in ascending order of keys, in frames with checksums. A backup that continues
// another one has ranges in place of the entries that have not changed, and [Merge] joins such a
// chain. nameserver/FORMAT.md, "Backup", describes the bytes.
//
// A [Reader] returns an entry only after it has verified its frame. It notices a frame that is
// damaged, missing or out of order, a torn end, and bytes after the end. Memory does not depend on
// the size of a backup.
//
// The package does not know what the entries mean, and has no goroutines or locks.
package backupfile

import (
	"encoding/binary"
	"io"

	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Header says which name server a backup is from.
type Header struct {
	Service    cluster.ServiceID
	Generation uint64 // the generation of the owner that wrote the backup
	CreatedMs  int64  // Unix time in milliseconds
	ID         ID     // zero: no backup can continue this one
	Base       ID     // the backup that this one continues; zero for a full backup
}

// ID is the random name of a backup that others can continue.
type ID = [16]byte

// Versions and sizes of a backup.
const (
	wholeVersion    = 1 // the format version of a full backup that has no id
	partVersion     = 2 // the format version of a backup with an id, which can be in a chain
	HeaderBytes     = 48
	partHeaderBytes = 40       // the bytes that format version 2 adds to the header
	frameHeadBytes  = 8        // length and checksum, before the entries of each frame
	endBytes        = 20       // the size of the payload of the file's last frame
	flushBytes      = 64 << 10 // a frame is written when its entries have this size
	maxFrame        = flushBytes + 128<<10
)

// lastFrame is a flag in the length field of a frame. It marks the last frame of a backup.
const lastFrame = 1 << 31

// endMagic has the last bytes of every complete backup.
const endMagic = "end."

var magic = [8]byte{'o', 's', 't', 'o', 'r', 'B', 'A', 'K'}

// ReadHeader reads only the header of a backup.
func ReadHeader(r io.Reader) (Header, error) {
	h, _, _, err := readHeader(r)
	return h, err
}

// encode returns the bytes of the header (nameserver/FORMAT.md, "Backup"). Version 1 has the magic,
// the version at offset 8, the fields from offset 16, and a checksum at offset 44.
func (h Header) encode() []byte {
	b := make([]byte, HeaderBytes, HeaderBytes+partHeaderBytes)
	le := binary.LittleEndian
	copy(b, magic[:])
	le.PutUint16(b[8:], wholeVersion)
	if h.ID != (ID{}) {
		le.PutUint16(b[8:], partVersion)
	}
	le.PutUint64(b[16:], uint64(h.Service))
	le.PutUint64(b[24:], h.Generation)
	le.PutUint64(b[32:], uint64(h.CreatedMs))
	le.PutUint32(b[44:], checksum.CRC32C(b[:44]))

	// Version 2 adds the id, the base, four reserved bytes and another checksum.
	if h.ID != (ID{}) {
		b = append(append(b, h.ID[:]...), h.Base[:]...)
		b = append(b, 0, 0, 0, 0)
		b = le.AppendUint32(b, checksum.CRC32C(b))
	}
	return b
}

// readHeader reads and verifies the header. It also returns the checksum that the first frame's
// checksum continues, and the length of the header.
func readHeader(r io.Reader) (h Header, sum uint32, length int64, err error) {
	b := make([]byte, HeaderBytes+partHeaderBytes)
	head := b[:HeaderBytes]
	part := b[HeaderBytes:]
	if _, err := io.ReadFull(r, head); err != nil {
		return h, 0, 0, torn(0, err)
	}
	h, err = decodeHeader(head)
	if err != nil {
		return h, 0, 0, err
	}
	le := binary.LittleEndian
	if le.Uint16(b[8:]) == wholeVersion {
		return h, checksum.CRC32C(head), HeaderBytes, nil
	}

	// Version 2 adds the id (16 bytes), the base (16), zeros (4) and another checksum (4).
	if _, err := io.ReadFull(r, part); err != nil {
		return h, 0, 0, torn(HeaderBytes, err)
	}
	if le.Uint32(part[36:]) != checksum.CRC32C(b[:len(b)-4]) {
		return h, 0, 0, fault.New(fault.Corrupt, "the checksum of the backup's header does not match")
	}
	h.ID = ID(part)
	h.Base = ID(part[16:])
	if h.ID == (ID{}) || le.Uint32(part[32:]) != 0 {
		return h, 0, 0, errFlags
	}
	return h, checksum.CRC32C(b), int64(len(b)), nil
}

var errFlags = fault.Wrap(fault.NotSupported, fault.ErrNewer, "the backup has unknown flags")

// decodeHeader decodes the part of the header that both versions have (nameserver/FORMAT.md,
// "Backup").
func decodeHeader(b []byte) (h Header, err error) {
	le := binary.LittleEndian
	// The header has the magic bytes at offset 0, the version at 8, the service at 16, the
	// generation at 24, the time at 32, and a checksum of all earlier bytes at 44.
	if len(b) != HeaderBytes || [8]byte(b) != magic {
		return h, fault.New(fault.Corrupt, "the file is not a backup of a name server")
	}
	if le.Uint32(b[44:]) != checksum.CRC32C(b[:44]) {
		return h, fault.New(fault.Corrupt, "the checksum of the backup's header does not match")
	}
	// The bytes 10 to 15 and 40 to 43 are reserved.
	reservedIsZero := le.Uint32(b[10:]) == 0 && le.Uint16(b[14:]) == 0 && le.Uint32(b[40:]) == 0
	if v := le.Uint16(b[8:]); v != wholeVersion && v != partVersion {
		return h, fault.UnknownVersion("the backup", v)
	}
	if !reservedIsZero {
		return h, errFlags
	}
	return Header{Service: cluster.ServiceID(le.Uint64(b[16:])), Generation: le.Uint64(b[24:]),
		CreatedMs: int64(le.Uint64(b[32:]))}, nil
}

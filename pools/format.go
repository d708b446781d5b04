package pools

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"

	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Pool is the number of a pool. Its blocks have 4 KiB << Pool.
type Pool uint8

// Sizes on disk. They are part of the format (FORMAT.md).
const (
	PoolCount     = 12
	MinBlockBytes = 4 << 10
	MaxBlockBytes = MinBlockBytes << (PoolCount - 1)

	// ChunkBytes is the size of a chunk, which has one checksum in the object record. Chunks are
	// counted from the start of a block. The last chunk of a payload may be shorter.
	ChunkBytes = 64 << 10

	// This does not compile unless both packages have the same size of a chunk.
	_ = uint(ChunkBytes-checksum.ChunkBytes) + uint(checksum.ChunkBytes-ChunkBytes)

	// SystemBytes is the size of the system block at the start of a file.
	SystemBytes = 4096

	// MaxFileBlocks is the largest number of blocks in one file.
	MaxFileBlocks = maxRegions * maxBlocksPerRegion

	headerBytes   = 64
	formatVersion = 1
	hollowVersion = 2 // format version in the header of a hollow block

	maxAlignBytes      = 1 << 20
	maxBlocksPerRegion = 512
	maxRegionBytes     = 64 << 20
	maxRegionsPerFile  = 128 // the most regions in a new file
	// the most regions in an existing file, which may have another geometry
	maxRegions          = 1 << 16
	maxFilePayloadBytes = 1 << 30
)

var systemMagic = [8]byte{'o', 's', 't', 'o', 'r', 'P', 'O', 'L'}

// IsPoolFile reports whether a file that begins with b is a pool file.
func IsPoolFile(b []byte) bool { return bytes.HasPrefix(b, systemMagic[:]) }

const headerMagic = 0x4862 // the bytes "bH" in little-endian order

// These constants do not compile when the fields do not fill a system block or a header exactly, or
// when a region of the largest blocks has fewer than 8 of them.
const (
	_ = uint(systemOffCRC + 4 - SystemBytes)
	_ = uint(SystemBytes - (systemOffCRC + 4))
	_ = uint(headerOffCRC + 4 - headerBytes)
	_ = uint(headerBytes - (headerOffCRC + 4))
	_ = uint(maxRegionBytes/MaxBlockBytes - 8)
)

// BlockBytes returns the size of the pool's blocks.
func (p Pool) BlockBytes() int64 { return MinBlockBytes << p }

func (p Pool) String() string { return fmt.Sprintf("pool-%02d", uint8(p)) }

// Chunks returns how many chunks, and so how many checksums, a block's payload of length bytes has.
func Chunks(length int64) int { return int((length + ChunkBytes - 1) / ChunkBytes) }

// Geometry is the layout of a pool file. The system block of the file records it.
type Geometry struct {
	BlocksPerRegion uint32 // 1 to 512
	Regions         uint32 // the number of regions in a file; at least 1
}

// DefaultGeometry returns the layout of new files. A region has at most 512 blocks and 64 MiB. A
// file has at most 128 regions and 1 GiB. FORMAT.md gives the reasons.
func DefaultGeometry(p Pool) Geometry {
	perRegion := min(maxBlocksPerRegion, maxRegionBytes/p.BlockBytes())
	regions := min(maxRegionsPerFile, maxFilePayloadBytes/(perRegion*p.BlockBytes()))
	return Geometry{uint32(perRegion), uint32(regions)}
}

// Validate returns fault.Invalid if a file cannot have this layout.
func (g Geometry) Validate() error {
	if g.BlocksPerRegion == 0 || g.BlocksPerRegion > maxBlocksPerRegion || g.Regions == 0 || g.Regions > maxRegions {
		return fault.New(fault.Invalid, "geometry of %d blocks in %d regions", g.BlocksPerRegion, g.Regions)
	}
	return nil
}

// Blocks returns the number of blocks in a file.
func (g Geometry) Blocks() uint32 { return g.BlocksPerRegion * g.Regions }

// alignBytes returns the alignment of the pool's regions and blocks in their files.
func (p Pool) alignBytes() int64 { return min(p.BlockBytes(), maxAlignBytes) }

// tableBytes returns the size of the table of headers with which each region begins, including its
// padding.
func (g Geometry) tableBytes(p Pool) int64 {
	a := p.alignBytes()
	return (int64(g.BlocksPerRegion)*headerBytes + a - 1) / a * a
}

// regionOffset returns where a region begins in its file. The regions follow the padded system
// block. Each has its table of headers, and then its blocks.
func (g Geometry) regionOffset(p Pool, region uint32) int64 {
	return p.alignBytes() + int64(region)*(g.tableBytes(p)+int64(g.BlocksPerRegion)*p.BlockBytes())
}

// BlockOffset returns the offset of a block in its file. It is a multiple of the block size or of 1
// MiB, whichever is smaller.
func (g Geometry) BlockOffset(p Pool, block uint32) int64 {
	return g.regionOffset(p, block/g.BlocksPerRegion) + g.tableBytes(p) + int64(block%g.BlocksPerRegion)*p.BlockBytes()
}

// firstBlockOffset returns the offset of the first block of the region that an offset is in.
func (g Geometry) firstBlockOffset(p Pool, off int64) int64 {
	first := g.regionOffset(p, 0)
	region := (off - first) / (g.regionOffset(p, 1) - first)
	return g.BlockOffset(p, uint32(region)*g.BlocksPerRegion)
}

// HeaderOffset returns the offset of a block's header in its file.
func (g Geometry) HeaderOffset(p Pool, block uint32) int64 {
	return g.regionOffset(p, block/g.BlocksPerRegion) + int64(block%g.BlocksPerRegion)*headerBytes
}

// System is the system block, the first block of a pool file. It identifies the file.
type System struct {
	Service   cluster.ServiceID
	File      FileID
	Geometry  Geometry
	CreatedMs int64 // Unix time, for information only
}

// Offsets in the system block.
const (
	systemOffVersion    = 8
	systemOffPool       = 10
	systemOffShift      = 11
	systemOffFlags      = 12
	systemOffService    = 16
	systemOffGeneration = 24
	systemOffNumber     = 32
	systemOffPerRegion  = 36
	systemOffRegions    = 40
	systemOffAlign      = 44
	systemOffCreated    = 48
	systemOffZero       = 56
	systemOffCRC        = SystemBytes - 4
)

// Encode returns the system block in the form of FORMAT.md.
func (s System) Encode() []byte {
	b := make([]byte, SystemBytes)
	copy(b, systemMagic[:])
	le := binary.LittleEndian
	le.PutUint16(b[systemOffVersion:], formatVersion)
	b[systemOffPool] = byte(s.File.Pool)
	b[systemOffShift] = byte(12 + s.File.Pool) // log2 of the block size
	le.PutUint64(b[systemOffService:], uint64(s.Service))
	le.PutUint64(b[systemOffGeneration:], s.File.Generation)
	le.PutUint32(b[systemOffNumber:], s.File.Number)
	le.PutUint32(b[systemOffPerRegion:], s.Geometry.BlocksPerRegion)
	le.PutUint32(b[systemOffRegions:], s.Geometry.Regions)
	le.PutUint32(b[systemOffAlign:], uint32(s.File.Pool.alignBytes()))
	le.PutUint64(b[systemOffCreated:], uint64(s.CreatedMs))
	le.PutUint32(b[systemOffCRC:], checksum.CRC32C(b[:systemOffCRC]))
	return b
}

// DecodeSystem decodes a system block. It returns fault.Corrupt if b is not a valid system block,
// and fault.NotSupported if it has another version.
func DecodeSystem(b []byte) (System, error) {
	var s System
	le := binary.LittleEndian
	switch {
	case len(b) != SystemBytes:
		return s, fault.New(fault.Corrupt, "system block has %d bytes instead of %d", len(b), SystemBytes)
	case [8]byte(b) != systemMagic:
		return s, fault.New(fault.Corrupt, "pool file does not begin with its magic number")
	case le.Uint32(b[systemOffCRC:]) != checksum.CRC32C(b[:systemOffCRC]):
		return s, fault.New(fault.Corrupt, "system block does not match its checksum")
	case le.Uint16(b[systemOffVersion:]) != formatVersion:
		return s, fault.UnknownVersion("the pool file", le.Uint16(b[systemOffVersion:]))
	case le.Uint32(b[systemOffFlags:]) != 0:
		return s, fault.Wrap(fault.NotSupported, fault.ErrNewer, "the pool file has the flags %#x",
			le.Uint32(b[systemOffFlags:]))
	}
	s.Service = cluster.ServiceID(le.Uint64(b[systemOffService:]))
	s.File = FileID{
		Generation: le.Uint64(b[systemOffGeneration:]),
		Pool:       Pool(b[systemOffPool]),
		Number:     le.Uint32(b[systemOffNumber:]),
	}
	s.Geometry = Geometry{le.Uint32(b[systemOffPerRegion:]), le.Uint32(b[systemOffRegions:])}
	s.CreatedMs = int64(le.Uint64(b[systemOffCreated:]))

	// The checksum is right, but the fields must also make sense. Byte systemOffShift is log2 of
	// the block size, which is 12 for pool 0 and grows by one with each pool.
	poolOK := s.File.Pool < PoolCount && b[systemOffShift] == byte(12+s.File.Pool)
	if !poolOK || int64(le.Uint32(b[systemOffAlign:])) != s.File.Pool.alignBytes() {
		return s, fault.New(fault.Corrupt, "system block says that pool %d has blocks of 1<<%d bytes",
			s.File.Pool, b[systemOffShift])
	}
	for _, c := range b[systemOffZero:systemOffCRC] {
		if c != 0 {
			return s, fault.New(fault.Corrupt, "system block has bytes behind its fields that are not zero")
		}
	}
	if err := s.Geometry.Validate(); err != nil {
		return s, fault.Wrap(fault.Corrupt, err, "system block")
	}
	return s, nil
}

// Header describes the payload of one block. All headers together are enough to rebuild the object
// tree.
type Header struct {
	Object    cluster.ObjectID
	SizeBytes int64  // size of the whole object
	Offset    int64  // where this payload begins in the object
	Part      uint32 // index among the blocks of the object
	Length    uint32 // bytes of payload, 1 to the block size
	CRC       uint32 // CRC32C of the payload

	// Hollow says that a repair has written zeros in place of some bytes of the object. The payload
	// can only serve readers that have their own checksum of the range that they need.
	Hollow bool
}

// Offsets in a header.
const (
	headerOffVersion    = 2
	headerOffPool       = 3
	headerOffLength     = 4
	headerOffObject     = 8
	headerOffGeneration = 24
	headerOffSize       = 32
	headerOffOffset     = 40
	headerOffPart       = 48
	headerOffPayloadCRC = 52
	headerOffBlock      = 56
	headerOffCRC        = 60
)

// headerSum returns the checksum of a header. It covers the header, and the service and number of
// the file, which the header does not contain. So a header in the wrong file is invalid.
func headerSum(b []byte, service cluster.ServiceID, file uint32) uint32 {
	var id [12]byte
	binary.LittleEndian.PutUint64(id[:], uint64(service))
	binary.LittleEndian.PutUint32(id[8:], file)
	return checksum.Update(checksum.CRC32C(b[:headerOffCRC]), id[:])
}

// encode writes the header of block a to b, which has headerBytes.
func (h Header) encode(b []byte, service cluster.ServiceID, a Addr) {
	le := binary.LittleEndian
	le.PutUint16(b, headerMagic)
	b[headerOffVersion] = formatVersion
	if h.Hollow {
		b[headerOffVersion] = hollowVersion
	}
	b[headerOffPool] = byte(a.Pool)
	le.PutUint32(b[headerOffLength:], h.Length)
	copy(b[headerOffObject:], h.Object[:])
	le.PutUint64(b[headerOffGeneration:], a.Generation)
	le.PutUint64(b[headerOffSize:], uint64(h.SizeBytes))
	le.PutUint64(b[headerOffOffset:], uint64(h.Offset))
	le.PutUint32(b[headerOffPart:], h.Part)
	le.PutUint32(b[headerOffPayloadCRC:], h.CRC)
	le.PutUint32(b[headerOffBlock:], a.Block)
	le.PutUint32(b[headerOffCRC:], headerSum(b, service, a.Number))
}

// decodeHeader decodes the header of block a. ok is false, without an error, when all bytes are
// zero, because then the block was never written. It returns fault.Corrupt when b is not a header
// of that block.
func decodeHeader(b []byte, service cluster.ServiceID, a Addr) (h Header, ok bool, err error) {
	if len(b) != headerBytes {
		return h, false, fault.New(fault.Corrupt, "header has %d bytes instead of %d", len(b), headerBytes)
	}
	if [headerBytes]byte(b) == [headerBytes]byte{} {
		return h, false, nil
	}
	le := binary.LittleEndian
	switch {
	case le.Uint16(b) != headerMagic:
		return h, false, fault.New(fault.Corrupt, "header does not begin with its magic number")
	case le.Uint32(b[headerOffCRC:]) != headerSum(b, service, a.Number):
		return h, false, fault.New(fault.Corrupt, "header does not match its checksum")
	case b[headerOffVersion] != formatVersion && b[headerOffVersion] != hollowVersion:
		return h, false, fault.UnknownVersion("the header", b[headerOffVersion])
	case Pool(b[headerOffPool]) != a.Pool || le.Uint64(b[headerOffGeneration:]) != a.Generation ||
		le.Uint32(b[headerOffBlock:]) != a.Block:
		return h, false, fault.New(fault.Corrupt, "header belongs to another block")
	}
	copy(h.Object[:], b[headerOffObject:])
	h.SizeBytes = int64(le.Uint64(b[headerOffSize:]))
	h.Offset = int64(le.Uint64(b[headerOffOffset:]))
	h.Part = le.Uint32(b[headerOffPart:])
	h.Length = le.Uint32(b[headerOffLength:])
	h.CRC = le.Uint32(b[headerOffPayloadCRC:])
	h.Hollow = b[headerOffVersion] == hollowVersion
	lengthOK := 1 <= h.Length && int64(h.Length) <= min(a.Pool.BlockBytes(), h.SizeBytes)
	offsetOK := 0 <= h.Offset && h.Offset <= h.SizeBytes-int64(h.Length)
	if h.Object.IsZero() || !lengthOK || !offsetOK {
		return h, false, fault.New(fault.Corrupt, "header says %d bytes at %d of object %v with %d bytes",
			h.Length, h.Offset, h.Object, h.SizeBytes)
	}
	return h, true, nil
}

// RegionRecord says which blocks of a region are in use. It is a value in the object server's tree.
// A region without a record has no block in use.
type RegionRecord struct {
	Objects   uint32 // number of objects whose first block is in the region
	LiveBytes uint64 // total length of the payloads in the region's used blocks
	Mask      []byte // bit i%8 of byte i/8 is set if block i is in use
}

// regionRecordFixed is the size of an encoded record without its mask: the version, Objects and
// LiveBytes.
const regionRecordFixed = 1 + 4 + 8

// MaxRegionRecordBytes is the largest size of an encoded region record.
const MaxRegionRecordBytes = regionRecordFixed + maxBlocksPerRegion/8

// Append appends the encoded record to b.
func (r RegionRecord) Append(b []byte) []byte {
	b = append(b, formatVersion)
	b = binary.LittleEndian.AppendUint32(b, r.Objects)
	b = binary.LittleEndian.AppendUint64(b, r.LiveBytes)
	return append(b, r.Mask...)
}

// DecodeRegionRecord decodes a region record. Mask of the result is a part of b. It returns
// fault.Corrupt when b is not a valid record.
func DecodeRegionRecord(b []byte) (r RegionRecord, err error) {
	if len(b) > 0 && b[0] != formatVersion {
		return r, fault.UnknownVersion("the region record", b[0])
	}
	if len(b) <= regionRecordFixed || len(b) > MaxRegionRecordBytes {
		return r, fault.New(fault.Corrupt, "region record has %d bytes", len(b))
	}
	// Objects and LiveBytes follow the version byte.
	r = RegionRecord{binary.LittleEndian.Uint32(b[1:]), binary.LittleEndian.Uint64(b[5:]), b[regionRecordFixed:]}
	// An empty region has no record. Each used block has at least one byte, and is the first block
	// of at most one object.
	used := uint64(r.Used())
	bytesOK := used <= r.LiveBytes && r.LiveBytes <= used*MaxBlockBytes
	if used == 0 || uint64(r.Objects) > used || !bytesOK {
		return r, fault.New(fault.Corrupt, "region record says %d blocks, %d objects and %d bytes",
			used, r.Objects, r.LiveBytes)
	}
	return r, nil
}

// Used returns the number of blocks that are in use.
func (r RegionRecord) Used() (n int) {
	for _, c := range r.Mask {
		n += bits.OnesCount8(c)
	}
	return n
}

// Has reports whether block i of the region is in use.
func (r RegionRecord) Has(i uint32) bool {
	return int(i/8) < len(r.Mask) && r.Mask[i/8]&(1<<(i%8)) != 0
}

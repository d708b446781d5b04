package table

import (
	"encoding/binary"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Head is the value that is stored under a key of TagHead: the current version of a key.
type Head struct {
	// Null is the id of the key's null version if that is noncurrent. Otherwise it is zero.
	Null  cluster.VersionID
	Entry RawEntry
}

// EncodeHead encodes an entry as a head. The entry itself is at b[HeadPrefixBytes:].
func EncodeHead(e *cluster.Entry) []byte {
	b := make([]byte, HeadPrefixBytes, HeadPrefixBytes+EntryBytes(e))
	b[0] = FormatHead
	return AppendEntry(b, e)
}

// SetHeadNull sets the field Head.Null in an encoded head. It must not be called once the head is
// stored.
func SetHeadNull(b []byte, null cluster.VersionID) {
	binary.LittleEndian.PutUint64(b[1:], null.Generation)
	binary.LittleEndian.PutUint64(b[9:], null.Sequence)
}

// HeadOf returns the encoded head for an entry that is encoded already.
func HeadOf(entry RawEntry, null cluster.VersionID) []byte {
	b := make([]byte, HeadPrefixBytes, HeadPrefixBytes+len(entry))
	b[0] = FormatHead
	SetHeadNull(b, null)
	return append(b, entry...)
}

// DecodeHead decodes a value that is stored under a key of TagHead. The entry shares memory with b.
func DecodeHead(b []byte) (h Head, err error) {
	if len(b) < HeadPrefixBytes || b[0] != FormatHead {
		return h, fault.Undecodable("the head", b, FormatHead)
	}
	h.Null.Generation = binary.LittleEndian.Uint64(b[1:])
	h.Null.Sequence = binary.LittleEndian.Uint64(b[9:])
	h.Entry, err = RawEntryOf(b[HeadPrefixBytes:])
	return h, err
}

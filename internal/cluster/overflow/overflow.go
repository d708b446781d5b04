package overflow

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Limits of the attributes of a bucket.
const (
	// RecordBytes bounds the record of a bucket as it is stored, and each piece.
	RecordBytes = 60 << 10
	// MaxDeferredBytes bounds a value that name servers return only as a Ref, until somebody asks
	// for it. It is enough for 1,000 rules with the longest ids, prefixes and tags in ASCII, even
	// if each character must be escaped. Such a value fits into one call.
	MaxDeferredBytes = 12 << 20
	// MaxShownBytes bounds the sum of the values that name servers return whole with the bucket,
	// because each request for the bucket needs them.
	MaxShownBytes = 1 << 20
)

// deferrable are the attributes for whose large values a name server returns only a Ref.
var deferrable = []uint16{cluster.AttrLifecycle, cluster.AttrReplication, cluster.AttrInventory,
	cluster.AttrMetrics, cluster.AttrAnalytics, cluster.AttrTiering}

// movable are the attributes that can be stored in pieces, but that a name server always returns
// whole. Attributes that are neither movable nor deferrable are small enough to stay in the record.
var movable = []uint16{cluster.AttrTags, cluster.AttrCORS, cluster.AttrWebsite, cluster.AttrNotification,
	cluster.AttrPrincipals, cluster.AttrLogging}

// CanMove reports whether the value of an attribute can be moved out of the bucket's record, into
// pieces that are records of their own.
func CanMove(id uint16) bool { return slices.Contains(deferrable, id) || slices.Contains(movable, id) }

// IsDeferred reports whether name servers return a Ref in place of the value of the attribute id,
// if that value has the given size.
func IsDeferred(id uint16, bytes int) bool {
	return bytes > RecordBytes && slices.Contains(deferrable, id)
}

// Shown returns the value that a name server returns after it has stored the attribute a: a Ref if
// the value is a very large list of rules or configurations, and otherwise the value itself.
func Shown(a cluster.Attribute) []byte {
	if IsDeferred(a.ID, len(a.Value)) {
		return RefTo(a.Value).Encode()
	}
	return a.Value
}

// Ref stands for a value that is stored in pieces.
type Ref struct {
	Bytes int
	Sum   [sha256.Size]byte
}

const (
	// formatRef is the first byte of a Ref. It counts as format version 2 of each attribute that
	// can be stored in pieces. So an older release takes a Ref for a value of a newer ostor, and
	// not for damage.
	formatRef = 2
	// RefBytes is the length of an encoded Ref.
	RefBytes = 1 + 4 + sha256.Size
)

// RefTo returns the Ref of a value.
func RefTo(value []byte) Ref { return Ref{Bytes: len(value), Sum: sha256.Sum256(value)} }

// RefIn returns the Ref that an attribute has in place of its value, if it has one.
func RefIn(a cluster.Attribute) (Ref, bool) {
	r, ok := DecodeRef(a.Value)
	return r, ok && CanMove(a.ID)
}

// RefOf returns the Ref that the attribute id of a bucket has in place of its value, if it has one.
func RefOf(b *cluster.Bucket, id uint16) (Ref, bool) {
	return RefIn(cluster.Attribute{ID: id, Value: cluster.GetAttribute(b.Attrs, id)})
}

// Encode returns the Ref as it is stored.
func (r Ref) Encode() []byte {
	b := append(make([]byte, 0, RefBytes), formatRef)
	b = binary.LittleEndian.AppendUint32(b, uint32(r.Bytes))
	return append(b, r.Sum[:]...)
}

// DecodeRef is the inverse of Encode. It returns false for all other bytes.
func DecodeRef(b []byte) (Ref, bool) {
	if len(b) != RefBytes || b[0] != formatRef {
		return Ref{}, false
	}
	// The format byte is followed by the size in 4 bytes, and by the SHA-256.
	size := binary.LittleEndian.Uint32(b[1:])
	if size == 0 || size > MaxDeferredBytes {
		return Ref{}, false
	}
	return Ref{Bytes: int(size), Sum: [sha256.Size]byte(b[5:])}, true
}

// Directory is the prefix of the names of all records that hold pieces, or lists of pieces.
const Directory = "/overflow/"

// Pieces returns the number of pieces of the value.
func (r Ref) Pieces() int { return (r.Bytes + RecordBytes - 1) / RecordBytes }

// Prefix returns the common prefix of the names of the value's pieces.
func (r Ref) Prefix(bucket string) string { return fmt.Sprintf("%s%s/%x/", Directory, bucket, r.Sum) }

// PieceName returns the name of the record that holds piece i. The names ascend with i.
func (r Ref) PieceName(bucket string, i int) string {
	return fmt.Sprintf("%s%03d", r.Prefix(bucket), i)
}

// Piece returns one piece of a value.
func Piece(value []byte, i int) []byte {
	return value[i*RecordBytes : min((i+1)*RecordBytes, len(value))]
}

// Join reassembles the value. It calls piece with the name of each piece in order, and returns an
// error of that function unchanged. It returns fault.Corrupt if the result does not match the Ref.
func (r Ref) Join(bucket string, piece func(name string) ([]byte, error)) ([]byte, error) {
	value := make([]byte, 0, r.Bytes)
	for i := range r.Pieces() {
		p, err := piece(r.PieceName(bucket, i))
		if err != nil {
			return nil, err
		}
		value = append(value, p...)
	}
	if RefTo(value) != r {
		return nil, fault.New(fault.Corrupt, "a large setting of bucket %q does not have its checksum", bucket)
	}
	return value, nil
}

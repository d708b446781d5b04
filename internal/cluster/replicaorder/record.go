package replicaorder

import (
	"bytes"
	"encoding/binary"
	"time"

	"ostor/internal/cluster"
)

// Record is the value of cluster.AttrOrder. Every replica has a record. Any other version has one
// only if its time in the order of versions is not the time at which it was written. Then only the
// field Time is used.
type Record struct {
	Position
	// Writer is the user or role that has written the replica.
	Writer cluster.UserID
	// RandomETag says that the replica's ETag is random and not an MD5, so the same content would
	// get another ETag the next time.
	RandomETag bool
	// Hidden is set if the replica came too late to become the current version. It is the time of
	// the version that was current then. Lifecycle rules count the replica as noncurrent from this
	// time on.
	Hidden time.Time
}

const (
	recordBytes    = 2 + 6*8 // the stored size: a format byte, a byte of flags, and six numbers
	flagRandomETag = 1
)

// Encode returns the value of cluster.AttrOrder.
func (r Record) Encode() []byte {
	// The value begins with the format byte and a byte of flags.
	b := append(make([]byte, 0, recordBytes), formatOrder, 0)
	if r.RandomETag {
		b[1] = flagRandomETag
	}
	b = appendTime(b, r.Time)
	b = binary.LittleEndian.AppendUint64(b, uint64(r.Source))
	b = binary.LittleEndian.AppendUint64(b, r.Version.Generation)
	b = binary.LittleEndian.AppendUint64(b, r.Version.Sequence)
	b = binary.LittleEndian.AppendUint64(b, uint64(r.Writer))
	return appendTime(b, r.Hidden)
}

// RecordOf returns the record in the attributes of a version. A record of an unknown format counts
// as missing, and the version is then ordered by its own time.
func RecordOf(attrs []cluster.Attribute) (r Record, ok bool) {
	b := cluster.GetAttribute(attrs, cluster.AttrOrder)
	if len(b) != recordBytes || b[0] != formatOrder {
		return r, false
	}
	// The format and the flags are followed by six numbers of 8 bytes, in the order of Encode.
	r.RandomETag = b[1]&flagRandomETag != 0
	r.Time = timeAt(b[2:])
	r.Source = cluster.BucketID(binary.LittleEndian.Uint64(b[10:]))
	r.Version.Generation = binary.LittleEndian.Uint64(b[18:])
	r.Version.Sequence = binary.LittleEndian.Uint64(b[26:])
	r.Writer = cluster.UserID(binary.LittleEndian.Uint64(b[34:]))
	r.Hidden = timeAt(b[42:])
	return r, true
}

// IsOrdered reports whether a version is a replica with the attribute cluster.AttrOrder. A gateway
// before 0.6.0 writes replicas without it, and expects each of them to become the current version.
func IsOrdered(e *cluster.Entry) bool {
	_, recorded := RecordOf(e.Attrs)
	return recorded && cluster.IsReplica(e.Attrs)
}

// Repeats reports whether an arriving replica is a second copy of a stored version. That needs the
// same writer and the same content (rule 4 of the package comment).
func Repeats(replica, stored *cluster.Entry) bool {
	// Both must be replicas of the same original, which AttrReplica names.
	if !bytes.Equal(cluster.GetAttribute(replica.Attrs, cluster.AttrReplica),
		cluster.GetAttribute(stored.Attrs, cluster.AttrReplica)) {
		return false
	}
	if !replica.Modified.Equal(stored.Modified) || replica.DeleteMarker != stored.DeleteMarker ||
		replica.Size != stored.Size || replica.Owner != stored.Owner {
		return false
	}
	first, recorded := RecordOf(stored.Attrs)
	if !recorded { // a release before 0.6.0 has stored the version without its writer
		return replica.ETag == stored.ETag
	}
	second, _ := RecordOf(replica.Attrs)
	if first.Writer != second.Writer {
		return false
	}
	if first.Source != 0 && second.Source != 0 && first.Source != second.Source { // 0 means that the source is unknown
		return false
	}
	// Random ETags differ even for the same content, so comparing them would prove nothing.
	bothRandom := first.RandomETag && second.RandomETag
	return bothRandom || replica.ETag == stored.ETag
}

// appendTime appends t as milliseconds since 1970, in 8 bytes.
func appendTime(b []byte, t time.Time) []byte {
	return binary.LittleEndian.AppendUint64(b, uint64(t.UnixMilli()))
}

// timeAt decodes the time that appendTime has put at the start of b.
func timeAt(b []byte) time.Time { return time.UnixMilli(int64(binary.LittleEndian.Uint64(b))).UTC() }

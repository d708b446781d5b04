package table

import (
	"encoding/binary"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Guard is the value that is stored under a key of TagGuard.
type Guard struct {
	Deadline int64 // milliseconds since 1970, by the server's clock
	Bucket   cluster.BucketID
	Key      string
}

// Encode returns the value that is stored under a key of TagGuard: the format, the deadline and the
// bucket in 17 bytes, and then the key.
func (g Guard) Encode() []byte {
	b := append(make([]byte, 0, 17+len(g.Key)), formatGuard)
	b = binary.LittleEndian.AppendUint64(b, uint64(g.Deadline))
	b = binary.LittleEndian.AppendUint64(b, uint64(g.Bucket))
	return append(b, g.Key...)
}

// DecodeGuard decodes a value that is stored under a key of TagGuard.
func DecodeGuard(b []byte) (Guard, error) {
	// The fixed fields take 17 bytes, and the key has at least one.
	if len(b) < 18 || b[0] != formatGuard || len(b) > 17+cluster.MaxKeyBytes {
		return Guard{}, fault.Undecodable("the guard", b, formatGuard)
	}
	return Guard{
		Deadline: int64(binary.LittleEndian.Uint64(b[1:])),
		Bucket:   cluster.BucketID(binary.LittleEndian.Uint64(b[9:])),
		Key:      string(b[17:]),
	}, nil
}

// GarbageKind is the kind of an entry in the garbage queue. The numbers are stored, so existing
// ones must not change.
type GarbageKind uint8

const (
	GarbageLink   GarbageKind = 1 // one object, on the object server that the store key names
	GarbageTable  GarbageKind = 2 // all parts of a part table
	GarbageUpload GarbageKind = 3 // the parts of an ended upload that its completed object does not have
	GarbageBucket GarbageKind = 4 // all content of a sealed bucket
)

// GarbageSource says what used to refer to a queued link. Before it deletes the object, the
// collector checks there for references that still exist. The numbers are stored, so existing ones
// must not change.
type GarbageSource uint8

const (
	FromVersion GarbageSource = 1 // a version of the key
	// FromGuard says that the link had a guard, which has expired or was dropped. That guard may
	// have come from a repeated Guard call that arrived after the write was committed. So any
	// version or part of the key may refer to the link.
	FromGuard GarbageSource = 2
	FromPart  GarbageSource = 3 // a part of an upload of the key
)

// Garbage is the value that is stored under a key of TagGarbage.
type Garbage struct {
	Kind    GarbageKind
	Source  GarbageSource
	Due     int64             // the collector waits until this time, in milliseconds since 1970
	Bucket  cluster.BucketID  // the bucket to which the garbage belonged
	ID      [16]byte          // id of the object, the part table or the upload
	Version cluster.VersionID // the version to which the garbage belonged; zero for other sources
	Key     string            // the key to which the garbage belonged; empty for GarbageBucket
}

const garbageFixedBytes = 51

// Encode returns g as a value that is stored under a key of TagGarbage: its fixed fields, followed
// by the key.
func (g *Garbage) Encode() []byte {
	b := append(make([]byte, 0, garbageFixedBytes+len(g.Key)), formatGarbage, byte(g.Kind), byte(g.Source))
	b = binary.LittleEndian.AppendUint64(b, uint64(g.Due))
	b = binary.LittleEndian.AppendUint64(b, uint64(g.Bucket))
	b = append(b, g.ID[:]...)
	b = binary.LittleEndian.AppendUint64(b, g.Version.Generation)
	b = binary.LittleEndian.AppendUint64(b, g.Version.Sequence)
	return append(b, g.Key...)
}

// DecodeGarbage decodes a value that is stored under a key of TagGarbage.
func DecodeGarbage(b []byte) (g Garbage, err error) {
	d := Decoder{b: b}
	if d.U8() != formatGarbage {
		d.bad = true
	}
	g.Kind = GarbageKind(d.U8())
	g.Source = GarbageSource(d.U8())
	g.Due = int64(d.U64())
	g.Bucket = cluster.BucketID(d.U64())
	g.ID = d.ID()
	g.Version = d.Version()
	// The kind and the source must each lie between their first and last constants.
	if g.Kind < GarbageLink || g.Kind > GarbageBucket || g.Source < FromVersion || g.Source > FromPart {
		d.bad = true
	}
	if d.bad || len(b) > garbageFixedBytes+cluster.MaxKeyBytes {
		return Garbage{}, fault.Undecodable("the garbage entry", b, formatGarbage)
	}
	g.Key = string(b[d.off:])
	return g, nil
}

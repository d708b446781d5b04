package relocate

import (
	"context"
	"time"

	"ostor/internal/cluster"
)

// Lineage is the random part of an object id. A copy that replaces an object keeps that part, so
// all objects of one lineage have the same bytes. A name from a backup finds its bytes by their
// lineage, however often they have moved.
type Lineage [10]byte

// timeBytes is the length of the time at the beginning of an object id.
const timeBytes = len(cluster.ObjectID{}) - len(Lineage{})

// LineageOf returns the lineage of an object.
func LineageOf(id cluster.ObjectID) Lineage { return Lineage(id[timeBytes:]) }

// Successor returns the id for a copy that replaces the object with the given id. The new id keeps
// the random part. It gets the present time, because the search for orphans examines only ids that
// are newer than those of its last run. The new time is later than the old one even if the clock
// was set back. So a copy never gets an id that the object has had before, which may be in the
// garbage queue.
func Successor(id cluster.ObjectID) cluster.ObjectID {
	ms := max(time.Now().UnixMilli(), id.Made().UnixMilli()+1)
	// The id begins with the time in big-endian order.
	for i := range timeBytes {
		id[i] = byte(ms >> (8 * (timeBytes - 1 - i)))
	}
	return id
}

// Content is what a name server knows about the bytes of a version without parts, or of one part.
type Content struct {
	Version cluster.VersionID // the version of this content; zero for a part of a running upload
	Class   uint8             // storage class of the version or upload
	Part    int32             // 0 for a version without parts

	Size     int64 // before encryption
	ETag     string
	Checksum cluster.Checksum
	Envelope []byte // cluster.AttrSSE; nil if the bytes are not encrypted

	Objects []cluster.Piece // the objects that have the bytes, in order, with their stored sizes
}

// Attach points the name in r at the object r.New, which must exist and have the bytes of r.Old.
// Nothing else may refer to r.New.
func Attach(ctx context.Context, names cluster.Keys, r cluster.ReplaceLinkRequest) error {
	// Do not drop the guard after an error, because that would turn the only copy into garbage.
	g := cluster.Guard{Bucket: r.Bucket, Key: r.Key, Content: r.New, Timeout: guardTime}
	if err := names.Guard(ctx, g); err != nil {
		return err
	}
	return names.ReplaceLink(ctx, r)
}

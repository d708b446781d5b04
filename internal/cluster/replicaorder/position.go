package replicaorder

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Position determines the order of a version among the versions of its key in all stores.
type Position struct {
	// Time is when the original was written. If the previous version has a later Time, it is just
	// after that one instead.
	Time time.Time
	// Source is the bucket of the original. It is zero if the sender is older than 0.6.0.
	Source cluster.BucketID
	// Version is the id of the original in its name server, or zero if that is unknown.
	Version cluster.VersionID
}

// PositionOf returns the position of a version in a bucket.
func PositionOf(bucket cluster.BucketID, e *cluster.Entry) Position {
	r, recorded := RecordOf(e.Attrs)

	// A replica has the position of its original. Without a record, that is estimated.
	if cluster.IsReplica(e.Attrs) {
		if recorded {
			return r.Position
		}
		return Position{Time: e.Modified, Version: originalOf(e).version()}
	}

	// Any other version is an original. The attributes AttrImported and AttrOrder can give it a
	// time other than e.Modified.
	p := Position{Time: e.Modified, Source: bucket, Version: e.Version}
	if from, imported := cluster.ImportOf(e.Attrs); imported {
		p.Time = from.Order
	}
	if recorded {
		p.Time = r.Time
	}
	return p
}

// Compare returns 1 if a replica that arrives in a bucket is newer than the current version there,
// -1 if it is older, and 0 if both have the same position.
func Compare(bucket cluster.BucketID, replica, current *cluster.Entry) int {
	p := PositionOf(bucket, replica)
	q := PositionOf(bucket, current)
	// Among the replicas of one bucket, a higher version id wins (rule 3 of the package comment).
	if shareSource(replica, current, p, q) && p.Version.Compare(q.Version) > 0 {
		return 1
	}
	return cmp.Or(p.Time.Compare(q.Time), cmp.Compare(p.Source, q.Source), p.Version.Compare(q.Version))
}

// shareSource reports whether two versions with the positions p and q are replicas of one bucket.
// If the id of either source bucket is unknown, it compares the names of the buckets.
func shareSource(a, b *cluster.Entry, p, q Position) bool {
	if !cluster.IsReplica(a.Attrs) || !cluster.IsReplica(b.Attrs) {
		return false
	}
	if p.Source != 0 && q.Source != 0 {
		return p.Source == q.Source
	}
	return originalOf(a).bucket() == originalOf(b).bucket()
}

// original names the original of a replica as BUCKET/ID.
type original string

// originalOf returns the original that cluster.AttrReplica names, or "".
func originalOf(replica *cluster.Entry) original {
	// AttrReplica has a format byte, a status byte, and a JSON object. In a replica, the key "" of
	// that object names the original.
	const statusBytes = 2
	var copies map[string]original
	if json.Unmarshal(cluster.GetAttribute(replica.Attrs, cluster.AttrReplica)[statusBytes:], &copies) != nil {
		return ""
	}
	return copies[""]
}

// bucket returns the name of the original's bucket.
func (o original) bucket() string {
	name, _, _ := strings.Cut(string(o), "/")
	return name
}

// version returns the id of the original. It returns zero for a null version, and for an id of
// another kind of store.
func (o original) version() cluster.VersionID {
	_, id, _ := strings.Cut(string(o), "/")
	v, err := cluster.ParseVersionID(id)
	if err != nil || v.Generation > cluster.MaxVersionGeneration {
		return cluster.VersionID{}
	}
	return v
}

// Guess returns the position of a replica whose sender has given none. The parameter "written" is
// the time of the original, and the parameter "of" names the original as BUCKET/ID.
func Guess(written time.Time, of string) Position {
	return Position{Time: written, Version: original(of).version()}
}

// String returns the position for the header of a request: the time in milliseconds since 1970, the
// id of the bucket, and the id of the version.
func (p Position) String() string {
	return fmt.Sprintf("%d %s %s", max(p.Time.UnixMilli(), 0), p.Source, p.Version)
}

// ParsePosition parses the result of [Position.String]. It ignores further fields, which a later
// release may add.
func ParsePosition(s string) (Position, error) {
	fields := strings.Fields(s)
	if len(fields) < 3 {
		return Position{}, fault.New(fault.Invalid, "%q is not the position of a version", s)
	}
	t, err := parseMillis(fields[0])
	if err != nil {
		return Position{}, err
	}
	source, err := cluster.ParseID(fields[1])
	if err != nil {
		return Position{}, err
	}
	version, err := cluster.ParseVersionID(fields[2])
	if err != nil {
		return Position{}, err
	}
	return Position{Time: t, Source: cluster.BucketID(source), Version: version}, nil
}

// parseMillis parses milliseconds since 1970. 48 bits are enough for 8,000 years.
func parseMillis(s string) (time.Time, error) {
	ms, err := strconv.ParseUint(s, 10, 48)
	if err != nil {
		return time.Time{}, fault.New(fault.Invalid, "%q is not a time in milliseconds", s)
	}
	return time.UnixMilli(int64(ms)).UTC(), nil
}

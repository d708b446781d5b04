package replicaorder

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Stamp orders the changes of one attribute of a version, such as its tags, in all stores.
type Stamp struct {
	// Time is when a client made the change. If the previous change has a later Time, it is just
	// after that one instead.
	Time time.Time
	// Random decides between changes of the same millisecond.
	Random uint64
}

// stampIDs maps each attribute whose changes are replicated to the attribute that holds its stamp.
var stampIDs = map[uint16]uint16{
	cluster.AttrACL:       cluster.AttrACLStamp,
	cluster.AttrTags:      cluster.AttrTagsStamp,
	cluster.AttrRetention: cluster.AttrRetentionStamp,
	cluster.AttrLegalHold: cluster.AttrLegalHoldStamp,
}

// IsStamped reports whether the changes of an attribute are ordered across stores by a [Stamp].
func IsStamped(id uint16) bool { return stampIDs[id] != 0 }

// stampBytes is the size of a stored stamp: a format byte, then the fields Time and Random.
const stampBytes = 1 + 2*8

// Attribute returns the attribute that stores s as the stamp of another attribute. The parameter
// "of" is the id of that other attribute, such as cluster.AttrTags.
func (s Stamp) Attribute(of uint16) cluster.Attribute {
	b := appendTime(append(make([]byte, 0, stampBytes), formatOrder), s.Time)
	return cluster.Attribute{ID: stampIDs[of], Value: binary.LittleEndian.AppendUint64(b, s.Random)}
}

// StampOf returns the stamp of the last change of an attribute. The parameter "of" is the id of
// that attribute. A stamp of an unknown format counts as missing.
func StampOf(attrs []cluster.Attribute, of uint16) (s Stamp, ok bool) {
	b := cluster.GetAttribute(attrs, stampIDs[of])
	if len(b) != stampBytes || b[0] != formatOrder {
		return s, false
	}
	// The format byte is followed by the time and the random number, in 8 bytes each.
	return Stamp{Time: timeAt(b[1:]), Random: binary.LittleEndian.Uint64(b[9:])}, true
}

// Before reports whether s is the stamp of an earlier change than other.
func (s Stamp) Before(other Stamp) bool {
	return cmp.Or(s.Time.Compare(other.Time), cmp.Compare(s.Random, other.Random)) < 0
}

// String returns the stamp for the header of a request: the time in milliseconds since 1970, and
// the random number in hex digits.
func (s Stamp) String() string { return fmt.Sprintf("%d %016x", s.Time.UnixMilli(), s.Random) }

// ParseStamp parses the result of [Stamp.String]. It ignores further fields, which a later release
// may add.
func ParseStamp(s string) (Stamp, error) {
	fields := strings.Fields(s)
	if len(fields) < 2 {
		return Stamp{}, fault.New(fault.Invalid, "%q is not the stamp of a change", s)
	}
	t, err := parseMillis(fields[0])
	if err != nil {
		return Stamp{}, err
	}
	random, err := cluster.ParseID(fields[1])
	if err != nil {
		return Stamp{}, err
	}
	return Stamp{Time: t, Random: random}, nil
}

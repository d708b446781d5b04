package cluster

import (
	"encoding/binary"
	"slices"
	"time"

	"ostor/internal/fault"
)

// Object lock. A retention or a legal hold protects a version. The name server checks the
// attributes AttrRetention and AttrLegalHold in the same atomic step in which it removes or changes
// a version. Delete markers are never protected.

// Retention protects a version until a time. In governance mode, callers with a special permission
// may bypass it. In compliance mode, nobody can.
type Retention struct {
	Compliance bool
	Until      time.Time // in UTC, with milliseconds
}

const (
	formatLock     = 1
	retentionBytes = 10 // format, mode (1 governance, 2 compliance), int64 milliseconds since 1970, little endian
)

// Encode returns the value of AttrRetention.
func (r Retention) Encode() []byte {
	b := []byte{formatLock, 1}
	if r.Compliance {
		b[1] = 2
	}
	return binary.LittleEndian.AppendUint64(b, uint64(r.Until.UnixMilli()))
}

// ParseRetention parses the result of Encode. It returns fault.Corrupt for other bytes.
func ParseRetention(b []byte) (Retention, error) {
	if len(b) != retentionBytes || b[0] != formatLock || b[1] != 1 && b[1] != 2 {
		return Retention{}, fault.Undecodable("a retention", b, formatLock)
	}
	return Retention{b[1] == 2, time.UnixMilli(int64(binary.LittleEndian.Uint64(b[2:]))).UTC()}, nil
}

// EncodeLegalHold returns the value of AttrLegalHold: a format byte, then 1 for on or 0 for off.
func EncodeLegalHold(on bool) []byte {
	if on {
		return []byte{formatLock, 1}
	}
	return []byte{formatLock, 0}
}

// ParseLegalHold parses the result of EncodeLegalHold. It returns fault.Corrupt for other bytes.
func ParseLegalHold(b []byte) (on bool, err error) {
	if len(b) != 2 || b[0] != formatLock || b[1] > 1 {
		return false, fault.Undecodable("a legal hold", b, formatLock)
	}
	return b[1] == 1, nil
}

// CheckRemoval returns fault.Denied if a version with these attributes must not be removed now.
// bypass says that the caller may bypass a governance retention.
func CheckRemoval(attrs []Attribute, now time.Time, bypass bool) error {
	for i := range attrs {
		switch attrs[i].ID {
		case AttrRetention:
			r, err := ParseRetention(attrs[i].Value)
			if err != nil {
				return err
			}
			if now.Before(r.Until) && (r.Compliance || !bypass) {
				return r.refusal()
			}
		case AttrLegalHold:
			on, err := ParseLegalHold(attrs[i].Value)
			if err != nil {
				return err
			}
			if on {
				return lockedBy("the version is under a legal hold")
			}
		}
	}
	return nil
}

// CheckUpdate returns fault.Denied if the locks in attrs forbid to replace the attributes in set.
// Besides the rules of CheckRetention, a protected version keeps its encryption, even with bypass:
// under a key that somebody deletes, it would be as lost as after its removal.
func CheckUpdate(attrs, set []Attribute, now time.Time, bypass bool) error {
	if slices.ContainsFunc(set, func(a Attribute) bool { return a.ID == AttrSSE }) {
		if err := CheckRemoval(attrs, now, false); err != nil {
			return err
		}
	}
	return CheckRetention(attrs, set, now, bypass)
}

// CheckRetention returns fault.Denied if replacing the attributes in set would weaken the retention
// in attrs: if it would end earlier or change its mode. With bypass, a governance retention may be
// changed in any way. It returns fault.Invalid if a value in set is malformed.
func CheckRetention(attrs, set []Attribute, now time.Time, bypass bool) error {
	var wanted *Attribute
	for i := range set {
		var err error
		switch a := &set[i]; {
		case a.ID == AttrRetention:
			wanted = a
			if a.Value != nil {
				_, err = ParseRetention(a.Value)
			}
		case a.ID == AttrLegalHold && a.Value != nil:
			_, err = ParseLegalHold(a.Value)
		}
		if err != nil {
			return fault.Wrap(fault.Invalid, err, "set an attribute")
		}
	}
	if wanted == nil {
		return nil
	}
	for i := range attrs {
		if attrs[i].ID != AttrRetention {
			continue
		}
		old, err := ParseRetention(attrs[i].Value)
		if err != nil {
			return err
		}
		if !now.Before(old.Until) || !old.Compliance && bypass {
			return nil
		}
		next, err := ParseRetention(wanted.Value) // a nil value removes the retention; it is malformed too
		if err != nil || next.Compliance != old.Compliance || next.Until.Before(old.Until) {
			return old.refusal()
		}
	}
	return nil
}

// refusal returns the error for a change that the retention forbids.
func (r Retention) refusal() error {
	mode := "governance"
	if r.Compliance {
		mode = "compliance"
	}
	return lockedBy("the version is retained until " + r.Until.Format(time.RFC3339) + " in " + mode + " mode")
}

// lockedBy returns the refusal by a lock. Gateways up to 0.5.0 show the lock only if its text
// begins with "the version is".
func lockedBy(text string) error { return &fault.Error{Kind: fault.Denied, Err: fault.Lock(text)} }

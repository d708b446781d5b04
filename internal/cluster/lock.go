package cluster

import (
	"encoding/binary"
	"slices"
	"time"

	"ostor/internal/fault"
)

// This file implements S3's object lock, in which a retention or a legal hold protects a version.
// The name server checks the attributes AttrRetention and AttrLegalHold in the same atomic step in
// which it removes or changes a version. Delete markers are never protected.

// Retention protects a version until a time. In governance mode, callers with a special permission
// may bypass it. In compliance mode, nobody can.
type Retention struct {
	Compliance bool
	Until      time.Time // in UTC, with milliseconds
}

// An encoded retention has the format, the mode, and the milliseconds since 1970 as a little-endian
// int64.
const (
	formatLock     = 1
	modeGovernance = 1
	modeCompliance = 2
	retentionBytes = 10
)

// Encode returns the value of AttrRetention.
func (r Retention) Encode() []byte {
	b := []byte{formatLock, modeGovernance}
	if r.Compliance {
		b[1] = modeCompliance
	}
	return binary.LittleEndian.AppendUint64(b, uint64(r.Until.UnixMilli()))
}

// ParseRetention parses the result of Encode. It returns fault.Corrupt for other bytes.
func ParseRetention(b []byte) (Retention, error) {
	if len(b) != retentionBytes || b[0] != formatLock {
		return Retention{}, fault.Undecodable("a retention", b, formatLock)
	}
	mode := b[1]
	if mode != modeGovernance && mode != modeCompliance {
		return Retention{}, fault.Undecodable("a retention", b, formatLock)
	}
	until := time.UnixMilli(int64(binary.LittleEndian.Uint64(b[2:]))).UTC()
	return Retention{Compliance: mode == modeCompliance, Until: until}, nil
}

// protects reports whether the retention is in force now. bypass says that the caller may bypass a
// governance retention.
func (r Retention) protects(now time.Time, bypass bool) bool {
	if !now.Before(r.Until) {
		return false
	}
	return r.Compliance || !bypass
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
			if r.protects(now, bypass) {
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

// CheckUpdate returns fault.Denied if the object locks in attrs, the attributes of a version,
// forbid giving the version the attributes in set. It applies the rules of CheckRetention. In
// addition, the encryption of a protected version cannot be changed, even with bypass. Otherwise
// somebody could destroy the version by moving it to another encryption key, and deleting that key.
func CheckUpdate(attrs, set []Attribute, now time.Time, bypass bool) error {
	if slices.ContainsFunc(set, func(a Attribute) bool { return a.ID == AttrSSE }) {
		if err := CheckRemoval(attrs, now, false /* bypass */); err != nil {
			return err
		}
	}
	return CheckRetention(attrs, set, now, bypass)
}

// CheckRetention returns fault.Denied if replacing the attributes in set would weaken the retention
// in attrs: if it would end earlier or change its mode. With bypass, a governance retention may be
// changed in any way. It returns fault.Invalid if a value in set is malformed.
func CheckRetention(attrs, set []Attribute, now time.Time, bypass bool) error {
	// Validate the new locks, and find the new retention.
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

	// While the version's present retention is in force, the new one must have the same mode and
	// must not end earlier.
	for i := range attrs {
		if attrs[i].ID != AttrRetention {
			continue
		}
		old, err := ParseRetention(attrs[i].Value)
		if err != nil {
			return err
		}
		if !old.protects(now, bypass) {
			return nil
		}
		// A nil value would remove the retention. It fails to parse, and so is refused too.
		next, err := ParseRetention(wanted.Value)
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

// lockedBy returns the error with which an object lock refuses a change. text must begin with "the
// version is", because gateways up to 0.5.0 recognise a lock by these words.
func lockedBy(text string) error { return &fault.Error{Kind: fault.Denied, Err: fault.Lock(text)} }

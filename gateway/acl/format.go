package acl

import (
	"encoding/binary"

	"ostor/internal/fault"
)

// FORMAT.md describes the bytes of an ACL.
const (
	formatVersion = 1
	headerBytes   = 4
	grantBytes    = 10
)

// These two constants check at compile time that the largest ACL has exactly 1004 bytes: otherwise
// one of them would be a negative uint.
const _ = uint(headerBytes + MaxGrants*grantBytes - 1004)
const _ = uint(1004 - headerBytes - MaxGrants*grantBytes)

// Encode returns the bytes of an ACL. It drops any grants beyond MaxGrants, which a valid ACL does
// not have.
func (a ACL) Encode() []byte {
	a = a[:min(len(a), MaxGrants)]
	b := make([]byte, 0, headerBytes+len(a)*grantBytes)
	b = append(b, formatVersion, 0) // the second byte is reserved
	b = binary.LittleEndian.AppendUint16(b, uint16(len(a)))
	for _, g := range a {
		b = append(b, byte(g.Grantee.Kind), byte(g.Permission))
		b = binary.LittleEndian.AppendUint64(b, g.Grantee.User)
	}
	return b
}

// Decode parses the bytes of an ACL. It returns ErrMalformed for bytes that Encode does not
// produce. If they have a later version, the error also says that a newer ostor wrote them.
func Decode(b []byte) (ACL, error) {
	if err := fault.CheckValue("the ACL", b, formatVersion); err != nil {
		return nil, newerError{err}
	}

	// The header has the version, a zero byte, and the number of grants.
	if len(b) < headerBytes || b[0] != formatVersion || b[1] != 0 {
		return nil, ErrMalformed
	}
	n := int(binary.LittleEndian.Uint16(b[2:]))
	if n > MaxGrants || len(b) != headerBytes+n*grantBytes {
		return nil, ErrMalformed
	}

	// Each grant has the kind of its grantee, the permission, and the id of a user, which is 0 for
	// a group.
	a := make(ACL, n)
	for i := range a {
		raw := b[headerBytes+i*grantBytes:]
		g := Grant{Grantee{Kind(raw[0]), binary.LittleEndian.Uint64(raw[2:])}, Permission(raw[1])}
		isKnownPermission := g.Permission >= Read && g.Permission <= FullControl
		isKnownKind := g.Grantee.Kind >= User && g.Grantee.Kind <= LogDelivery
		if !isKnownPermission || !isKnownKind {
			return nil, ErrMalformed
		}
		if g.Grantee.Kind != User && g.Grantee.User != 0 {
			return nil, ErrMalformed
		}
		a[i] = g
	}
	return a, nil
}

// newerError is the error for an ACL in a later format version. It matches ErrMalformed, so that
// callers refuse access. But its text says that a newer ostor wrote the ACL, not that it is
// malformed.
type newerError struct{ error }

func (e newerError) Unwrap() error      { return e.error }
func (newerError) Is(target error) bool { return target == ErrMalformed }

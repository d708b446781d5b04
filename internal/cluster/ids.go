package cluster

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"ostor/internal/fault"
)

// ServiceID identifies a volume or a service. The first byte is its type, the other bytes are a
// number. It is printed as 16 hex digits.
type ServiceID uint64

// ServiceType is the first byte of a ServiceID.
type ServiceType uint8

// The types of services and volumes.
const (
	TypeVolume  ServiceType = 0x01
	TypeName    ServiceType = 0x08
	TypeObject  ServiceType = 0x10
	TypeGateway ServiceType = 0x80
)

// NewServiceID returns the id of the n-th service of a type.
func NewServiceID(t ServiceType, n uint64) ServiceID {
	const numberBits = 56
	return ServiceID(uint64(t)<<numberBits | n&(1<<numberBits-1))
}

// Type returns the type of the service.
func (s ServiceID) Type() ServiceType { return ServiceType(s >> 56) }

func (s ServiceID) String() string { return fmt.Sprintf("%016x", uint64(s)) }

// String returns the short name that tables show: OBJ (volume), NS, OS or S3GW.
func (t ServiceType) String() string {
	switch t {
	case TypeVolume:
		return "OBJ"
	case TypeName:
		return "NS"
	case TypeObject:
		return "OS"
	case TypeGateway:
		return "S3GW"
	}
	return fmt.Sprintf("type-%02x", uint8(t))
}

// These ids are random numbers of 64 bits. Zero stands for no id.
type (
	HostID uint64 // identifies a host
	UserID uint64 // identifies an S3 user
	// BucketID identifies a bucket. A bucket that is deleted and created again gets a new id, so
	// nothing of the old bucket can appear in the new one.
	BucketID uint64
)

func (h HostID) String() string   { return fmt.Sprintf("%016x", uint64(h)) }
func (u UserID) String() string   { return fmt.Sprintf("%016x", uint64(u)) }
func (b BucketID) String() string { return fmt.Sprintf("%016x", uint64(b)) }

// ParseID parses a 64-bit id of 1 to 16 hex digits. It returns fault.Invalid for other strings.
func ParseID(s string) (uint64, error) {
	v, err := strconv.ParseUint(s, 16, 64)
	if err != nil || strings.HasPrefix(s, "+") || len(s) > 16 {
		return 0, fault.New(fault.Invalid, "%q is not an id: want 1 to 16 hex digits", s)
	}
	return v, nil
}

// RandomID returns a random id that is not zero.
func RandomID() uint64 {
	for {
		var b [8]byte
		rand.Read(b[:]) // crypto/rand.Read never returns an error
		if v := binary.LittleEndian.Uint64(b[:]); v != 0 {
			return v
		}
	}
}

// Generation is the number of a claim: each new owner of a service takes the next number. Zero
// stands for no generation.
type Generation uint64

func (g Generation) String() string { return strconv.FormatUint(uint64(g), 10) }

// Epoch is the version number of a record. Each change of the record adds one.
type Epoch uint64

// ObjectID identifies the bytes of an object or a part. An id is never used again. The first 6
// bytes are the milliseconds since 1970, so objects that are created together are stored together.
// The other 10 bytes are random. When a copy replaces the object, the copy's id keeps these 10
// bytes. Zero stands for no object.
type ObjectID [16]byte

// NewObjectID returns a new id.
func NewObjectID() ObjectID {
	var id ObjectID
	ms := uint64(time.Now().UnixMilli())
	// The id is the time in 6 bytes, big endian, followed by random bytes.
	rand.Read(id[6:])
	for i := range 6 {
		id[i] = byte(ms >> (8 * (5 - i)))
	}
	return id
}

// Made returns when the id was created, by the clock of the gateway that created it.
func (id ObjectID) Made() time.Time {
	var ms int64
	for _, b := range id[:6] { // milliseconds since 1970, big endian
		ms = ms<<8 | int64(b)
	}
	return time.UnixMilli(ms)
}

func (id ObjectID) String() string { return hex.EncodeToString(id[:]) }

// IsZero reports whether id is zero.
func (id ObjectID) IsZero() bool { return id == ObjectID{} }

// ParseObjectID parses 32 hex digits. It returns fault.Invalid for other strings.
func ParseObjectID(s string) (id ObjectID, err error) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(id) {
		return id, fault.New(fault.Invalid, "%q is not an object id: want 32 hex digits", s)
	}
	copy(id[:], b)
	return id, nil
}

// UploadID identifies a multipart upload. Clients see it as 32 hex digits.
type UploadID [16]byte

// NewUploadID returns a new id.
func NewUploadID() UploadID { return UploadID(NewObjectID()) }

// NewUploadIDFor returns a new id that has a hash of the upload's key. Like an [ObjectID], it
// begins with the time. Bytes 6 to 11 are random, bytes 12 and 13 are a hash of the bytes before
// them, and the last two are the hash of the key.
func NewUploadIDFor(key string) UploadID {
	u := NewUploadID()
	binary.BigEndian.PutUint16(u[12:], shortHash(u[:12]))
	binary.BigEndian.PutUint16(u[14:], shortHash([]byte(key)))
	return u
}

// SeemsOfOtherKey reports whether [NewUploadIDFor] seems to have made u for another key. It needs
// only the id, so it works after the upload has ended too. The result is only a hint: releases up
// to 0.4.0 made ids without a hash, and one in 65,536 of those looks as if it had one.
func (u UploadID) SeemsOfOtherKey(key string) bool {
	// Bytes 12 and 13 are a hash of the bytes before them, and bytes 14 and 15 a hash of the key.
	hasHash := binary.BigEndian.Uint16(u[12:]) == shortHash(u[:12])
	return hasHash && binary.BigEndian.Uint16(u[14:]) != shortHash([]byte(key))
}

// shortHash returns the low 16 bits of the CRC32 of b.
func shortHash(b []byte) uint16 { return uint16(crc32.ChecksumIEEE(b)) }

func (u UploadID) String() string { return hex.EncodeToString(u[:]) }

// IsZero reports whether u is zero.
func (u UploadID) IsZero() bool { return u == UploadID{} }

// ParseUploadID parses 32 hex digits. It returns fault.NoUpload for other strings, as for an upload
// that has ended.
func ParseUploadID(s string) (UploadID, error) {
	id, err := ParseObjectID(s)
	if err != nil {
		return UploadID{}, fault.New(fault.NoUpload, "no upload %q", s)
	}
	return UploadID(id), nil
}

// VersionID identifies a version of a key. A later version has a greater id. The order does not
// depend on clocks: it comes from the generation of the name server and a counter. Zero stands for
// no version.
type VersionID struct {
	Generation uint64
	Sequence   uint64
}

// Compare returns -1 if v is older than w, 1 if it is newer, and 0 if they are equal.
func (v VersionID) Compare(w VersionID) int {
	if v.Generation != w.Generation {
		return cmp.Compare(v.Generation, w.Generation)
	}
	return cmp.Compare(v.Sequence, w.Sequence)
}

// NoVersion is greater than the ids of all versions.
var NoVersion = VersionID{Generation: 1<<64 - 1, Sequence: 1<<64 - 1}

// MaxVersionGeneration is higher than any generation that a name server reaches. A version id with
// a higher generation comes from another store whose ids also have 32 hex digits, such as
// SeaweedFS. Such an id says nothing about the order of versions.
const MaxVersionGeneration = 1 << 40

// IsZero reports whether v is zero.
func (v VersionID) IsZero() bool { return v == VersionID{} }

// String returns the 32 hex digits that clients see.
func (v VersionID) String() string { return fmt.Sprintf("%016x%016x", v.Generation, v.Sequence) }

// ParseVersionID parses the result of String. It returns fault.Invalid for other strings. It
// refuses upper case too, because bucket policies compare version ids as text.
func ParseVersionID(s string) (VersionID, error) {
	id, err := ParseObjectID(s) // both kinds of id are 32 hex digits
	if err != nil || id.String() != s {
		return VersionID{}, fault.New(fault.Invalid, "%q is not a version id", s)
	}
	return VersionID{binary.BigEndian.Uint64(id[:8]), binary.BigEndian.Uint64(id[8:])}, nil
}

package cluster

import (
	"encoding/binary"
	"encoding/hex"
)

// Ids are 16 hex digits in JSON and in logs.

// MarshalText implements encoding.TextMarshaler.
func (s ServiceID) MarshalText() ([]byte, error) { return idText(s), nil }

// MarshalText implements encoding.TextMarshaler.
func (h HostID) MarshalText() ([]byte, error) { return idText(h), nil }

// MarshalText implements encoding.TextMarshaler.
func (u UserID) MarshalText() ([]byte, error) { return idText(u), nil }

// MarshalText implements encoding.TextMarshaler.
func (b BucketID) MarshalText() ([]byte, error) { return idText(b), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *ServiceID) UnmarshalText(text []byte) error { return readID(s, text) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *HostID) UnmarshalText(text []byte) error { return readID(h, text) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (u *UserID) UnmarshalText(text []byte) error { return readID(u, text) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *BucketID) UnmarshalText(text []byte) error { return readID(b, text) }

// idText returns an id as 16 hex digits.
func idText[T ~uint64](id T) []byte {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(id))
	return hex.AppendEncode(nil, b[:])
}

// readID parses the hex digits in text into *id.
func readID[T ~uint64](id *T, text []byte) error {
	v, err := ParseID(string(text))
	*id = T(v)
	return err
}

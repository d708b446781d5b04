package raftlog

import (
	"encoding/binary"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// TestNewerEntry raises the format version, which is the first byte of an entry. That counts as
// damage while the checksum is wrong, and as the entry of a newer release once the checksum fits.
func TestNewerEntry(t *testing.T) {
	t.Parallel()
	b := encodeEntry(&raft.Log{Index: 1})
	b[0]++
	if err := decodeEntry(b, new(raft.Log)); !errors.Is(err, fault.Corrupt) {
		t.Errorf("a damaged version: %v", err)
	}
	binary.BigEndian.PutUint32(b[len(b)-sumBytes:], checksum.CRC32C(b[:len(b)-sumBytes]))
	if err := decodeEntry(b, new(raft.Log)); !fault.IsNewer(err) {
		t.Errorf("a later version: %v", err)
	}
}

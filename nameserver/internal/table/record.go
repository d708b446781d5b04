package table

import (
	"encoding/binary"
	"fmt"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// EncodeRecord returns the value that is stored under a key of TagRecord.
func EncodeRecord(epoch cluster.Epoch, value []byte) []byte {
	b := append(make([]byte, 0, 9+len(value)), formatRecord)
	b = binary.LittleEndian.AppendUint64(b, uint64(epoch))
	return append(b, value...)
}

// DecodeRecord decodes a record. The result shares no memory with b.
func DecodeRecord(b []byte, name string) (cluster.Record, error) {
	// The format and the epoch take 9 bytes, and the value follows.
	if len(b) < 9 || b[0] != formatRecord {
		return cluster.Record{}, fault.Undecodable(fmt.Sprintf("record %q", name), b, formatRecord)
	}
	epoch := cluster.Epoch(binary.LittleEndian.Uint64(b[1:]))
	return cluster.Record{Name: name, Epoch: epoch, Value: append([]byte{}, b[9:]...)}, nil
}

package store

import (
	"encoding/binary"
	"slices"

	"ostor/internal/fault"
)

// Constants of the encoded batch, which is the payload of a log record (FORMAT.md).
const (
	batchVersion = 1
	opPut        = 1
	opDelete     = 2
)

// uvarintBytes returns the length of v as a varint.
func uvarintBytes(v uint64) (n int) {
	for n = 1; v >= 0x80; n++ {
		v >>= 7
	}
	return n
}

// opBytes returns the length of one encoded operation.
func opBytes(e *entry) int {
	// An operation is one byte for its type, then the key and the value, each behind its length.
	n := 1 + uvarintBytes(uint64(len(e.key))) + len(e.key)
	if !e.deleted {
		n += uvarintBytes(uint64(len(e.value))) + len(e.value)
	}
	return n
}

// appendBatch appends the encoding of a batch with the operations ops to b.
func appendBatch(b []byte, ops []entry) []byte {
	b = append(b, batchVersion)
	b = binary.AppendUvarint(b, uint64(len(ops)))
	for i := range ops {
		e := &ops[i]
		if e.deleted {
			b = append(b, opDelete)
			b = binary.AppendUvarint(b, uint64(len(e.key)))
			b = append(b, e.key...)
			continue
		}
		b = append(b, opPut)
		b = binary.AppendUvarint(b, uint64(len(e.key)))
		b = append(b, e.key...)
		b = binary.AppendUvarint(b, uint64(len(e.value)))
		b = append(b, e.value...)
	}
	return b
}

// decodeBatch decodes the output of appendBatch. The operations point into b. It returns
// fault.ErrNewer for a batch of a later version, and fault.Corrupt for any other invalid input.
func decodeBatch(b []byte) ([]entry, error) { return appendOps(nil, b) }

// appendOps decodes a batch as decodeBatch does, and appends its operations to ops. After an error
// it returns ops unchanged.
func appendOps(ops []entry, b []byte) ([]entry, error) {
	unchanged := ops
	bad := func(what string) error { return fault.New(fault.Corrupt, "batch: %s", what) }
	if len(b) == 0 || b[0] != batchVersion {
		return unchanged, fault.Undecodable("the batch", b, batchVersion)
	}

	// The number of operations follows the version. Each operation takes at least one byte.
	b = b[1:]
	count, n := binary.Uvarint(b)
	if n <= 0 || count > uint64(len(b)) {
		return unchanged, bad("impossible count")
	}
	b = b[n:]

	// field takes a length and that many bytes from the front of b.
	field := func(limit int) ([]byte, bool) {
		length, n := binary.Uvarint(b)
		if n <= 0 || length > uint64(len(b)-n) || length > uint64(limit) {
			return nil, false
		}
		end := n + int(length)
		f := b[n:end:end]
		b = b[end:]
		return f, true
	}
	ops = slices.Grow(ops, int(count))
	for range count {
		if len(b) == 0 || (b[0] != opPut && b[0] != opDelete) {
			return unchanged, bad("unknown operation")
		}
		e := entry{deleted: b[0] == opDelete}
		b = b[1:]
		e.key, _ = field(MaxKeyBytes)
		// If the function "field" has refused the key as too long or incomplete, the key is empty
		// too.
		if len(e.key) == 0 {
			return unchanged, bad("impossible key length")
		}
		if !e.deleted {
			var ok bool
			e.value, ok = field(MaxVolatileBytes)
			if !ok {
				return unchanged, bad("impossible value length")
			}
		}
		ops = append(ops, e)
	}
	if len(b) != 0 {
		return unchanged, bad("bytes after the last operation")
	}
	return ops, nil
}

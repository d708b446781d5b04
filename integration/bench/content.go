package main

import (
	"encoding/binary"
	"math/rand/v2"
)

// randomBytes returns content that no server can compress.
func randomBytes(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b)
	return b
}

// makeUnique randomizes the first bytes of each MiB of b, and returns b. Otherwise Garage would
// deduplicate the uploads, which it does in blocks of 1 MiB. Randomizing all bytes would cost the
// client as much as the upload costs a server.
func makeUnique(b []byte) []byte {
	// Overwrite the first 8 bytes of each MiB with a random uint64.
	for i := 0; i+8 <= len(b); i += 1 << 20 {
		binary.LittleEndian.PutUint64(b[i:], rand.Uint64())
	}
	return b
}

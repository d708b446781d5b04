package sigv4

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"

	"ostor/gateway/s3"
)

// chain verifies the signatures of the chunks of a body. Each signature covers the previous
// signature, and the first chunk's signature covers the signature of the request.
type chain struct {
	key   [sha256.Size]byte
	scope string            // the time and the credential scope, as "\n<time>\n<scope>\n"
	last  [sha256.Size]byte // the previous signature
	buf   []byte
}

var _ s3.ChunkVerifier = (*chain)(nil)

// newChain returns the verifier for the chunks of a request that was signed with key. It starts
// from the signature of the request.
func newChain(key [sha256.Size]byte, a *authorization) *chain {
	b := make([]byte, 0, 96)
	b = append(b, '\n')
	b = append(b, a.time...)
	b = append(b, '\n')
	b = a.appendScope(b)
	b = append(b, '\n')
	return &chain{key: key, scope: string(b), last: a.signature, buf: make([]byte, 0, 320)}
}

// emptySHA256 is the SHA-256 of no bytes. The string to sign of a chunk has it in place of a hash
// of headers, because a chunk has no headers.
const emptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

// VerifyChunk implements [s3.ChunkVerifier].
func (c *chain) VerifyChunk(sum *[sha256.Size]byte, signature []byte) bool {
	c.begin(Algorithm + "-PAYLOAD")
	c.buf = append(c.buf, emptySHA256+"\n"...)
	return c.verify(sum, signature)
}

// VerifyTrailer implements [s3.ChunkVerifier].
func (c *chain) VerifyTrailer(sum *[sha256.Size]byte, signature []byte) bool {
	c.begin(Algorithm + "-TRAILER")
	return c.verify(sum, signature)
}

// begin starts the string to sign in c.buf, up to and including the previous signature.
func (c *chain) begin(algorithm string) {
	c.buf = append(c.buf[:0], algorithm...)
	// c.scope has the lines with the time and the scope, and the line breaks around them.
	c.buf = append(c.buf, c.scope...)
	c.buf = hex.AppendEncode(c.buf, c.last[:])
	c.buf = append(c.buf, '\n')
}

// verify ends the string to sign with sum, computes its signature, and compares the result with the
// client's signature in hex. The computed signature becomes c.last.
func (c *chain) verify(sum *[sha256.Size]byte, signature []byte) bool {
	c.buf = hex.AppendEncode(c.buf, sum[:])
	hmacSHA256(&c.last, c.key[:], c.buf)
	var want [2 * sha256.Size]byte
	hex.Encode(want[:], c.last[:])
	return subtle.ConstantTimeCompare(want[:], signature) == 1
}

// Package envelope encrypts with a password, as MinIO does with the bodies of its admin API, and as
// its releases of 2019 to 2021 do with their configuration.
package envelope

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"io"

	"github.com/secure-io/sio-go"
	"golang.org/x/crypto/argon2"

	"ostor/internal/fault"
)

// An envelope is:
//
//	salt (32 bytes) | suite (1) | nonce (8) | a stream of package sio
const (
	saltBytes   = 32
	nonceBytes  = 8
	headerBytes = saltBytes + 1 + nonceBytes
	keyBytes    = 32
)

// A suite is a key derivation together with a cipher. The first three constants are the suites'
// numbers in the header. The other constants are the costs of the derivations. They are fixed, so
// that a client cannot raise them.
const (
	argonAES    = 0
	argonChaCha = 1
	pbkdf2AES   = 2

	argonKiB     = 64 << 10
	argonLanes   = 4
	pbkdf2Rounds = 8192
)

var errEnvelope = fault.New(fault.Invalid, "the body is not encrypted with the secret key of the caller")

// Seal encrypts a reply into an envelope. It derives the key with PBKDF2, which is cheaper than
// Argon2. That does not help an attacker to guess the secret key: whoever sees the reply has also
// seen the request's signature, against which guessing is cheaper still.
func Seal(secret string, plain []byte) ([]byte, error) {
	header := make([]byte, headerBytes)
	// The header is a random salt and a random nonce, with the number of the suite between them.
	rand.Read(header)
	header[saltBytes] = pbkdf2AES
	stream, err := streamOf(secret, header)
	if err != nil {
		return nil, err
	}
	sealed, err := io.ReadAll(stream.EncryptReader(bytes.NewReader(plain), header[saltBytes+1:], nil))
	return append(header, sealed...), err
}

// Open decrypts an envelope. The key derivation may need 64 MiB of memory.
func Open(secret string, envelope []byte) ([]byte, error) {
	if len(envelope) <= headerBytes {
		return nil, errEnvelope
	}
	header := envelope[:headerBytes]
	sealed := envelope[headerBytes:]
	stream, err := streamOf(secret, header)
	if err != nil {
		return nil, err
	}
	// The header has the salt, one byte that names the cipher suite, and the nonce.
	plain, err := io.ReadAll(stream.DecryptReader(bytes.NewReader(sealed), header[saltBytes+1:], nil))
	if err != nil {
		return nil, errEnvelope
	}
	return plain, nil
}

// streamOf derives the key for an envelope's header, and returns the cipher of the header's suite.
func streamOf(secret string, header []byte) (*sio.Stream, error) {
	switch salt := header[:saltBytes]; header[saltBytes] {
	case argonAES:
		return sio.AES_256_GCM.Stream(argonKey(secret, salt))
	case argonChaCha:
		return sio.ChaCha20Poly1305.Stream(argonKey(secret, salt))
	case pbkdf2AES:
		key, err := pbkdf2.Key(sha256.New, secret, salt, pbkdf2Rounds, keyBytes)
		if err != nil {
			return nil, err
		}
		return sio.AES_256_GCM.Stream(key)
	}
	return nil, errEnvelope
}

func argonKey(secret string, salt []byte) []byte {
	const passes = 1
	return argon2.IDKey([]byte(secret), salt, passes, argonKiB, argonLanes, keyBytes)
}

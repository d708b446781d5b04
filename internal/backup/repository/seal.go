package repository

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"io"

	"filippo.io/age"
	"github.com/zeebo/xxh3"

	"ostor/internal/base/passwordcost"
	"ostor/internal/fault"
)

// To seal a piece of a file means to append a tag that verifies it, and to encrypt it if the
// repository has a passphrase. Each piece is sealed on its own: a blob, the table, or a page of
// labels. So a reader fetches only the range that it needs, and a flipped bit destroys only one
// piece.
//
//  1. A seal is bound to the name of the file, and to the kind and the number of the piece.
//
//     Why: otherwise intact bytes in a wrong position would pass. Somebody could swap two packs, or
//     give an old snapshot the name of a new one.
//
//  2. With encryption, each file has its own key, which comes from the master key and the name.
//
//     Why: AES-GCM fails if a nonce repeats under one key. The nonce is only the kind and the
//     number, and a blob keeps its number when it is written to another pack.
//
//  3. The encrypted master key contains the ids in the header.
//
//     Why: anybody can compute the checksum of a header. An attacker could otherwise change the
//     ids, and pass the repository off as the backup of another store.
//
// Without encryption the tag is a plain hash. It finds accidents, but stops no attacker.

// masterKey is the random secret from which the key of each file is derived. It is nil in a
// repository without encryption.
type masterKey []byte

const (
	keyBytes      = 32
	tagBytes      = 16
	maxWorkFactor = 20
)

// newMasterKey creates a master key. The result "sealed" is the key, encrypted with the passphrase
// in the file format of the tool age. The parameter "bound" has the ids from the header. It is
// encrypted together with the key, so that nobody can change these ids unnoticed.
func newMasterKey(passphrase, bound string) (key masterKey, sealed []byte, err error) {
	to, err := age.NewScryptRecipient(passphrase)
	if err != nil {
		return nil, nil, err
	}
	to.SetWorkFactor(passwordcost.ScryptWorkFactor)
	key = random(keyBytes)
	r, err := age.EncryptReader(bytes.NewReader(append([]byte(bound), key...)), to)
	if err == nil {
		sealed, err = io.ReadAll(r)
	}
	return key, sealed, err
}

// openMasterKey decrypts a master key from newMasterKey, and checks that it was made for the ids in
// bound. It limits the work factor of scrypt, because that factor comes from the header, and a high
// one could take any amount of memory.
func openMasterKey(passphrase, bound string, sealed []byte) (masterKey, error) {
	identity, err := age.NewScryptIdentity(passphrase)
	if err != nil {
		return nil, err
	}
	identity.SetMaxWorkFactor(maxWorkFactor)
	r, err := age.Decrypt(bytes.NewReader(sealed), identity)
	if err != nil {
		return nil, fault.Tag(fault.New(fault.Denied, "wrong passphrase or key file"), ErrWrongPassphrase)
	}
	b, err := io.ReadAll(r)
	key, ok := bytes.CutPrefix(b, []byte(bound))
	if err != nil || !ok || len(key) != keyBytes {
		return nil, fault.New(fault.Corrupt, "somebody has changed their header")
	}
	return key, nil
}

// piece is the kind of a range of a file that is verified on its own. The kind and the number of a
// range together are unique within the file.
type piece uint32

const (
	pieceBlob piece = iota
	pieceTable
	pieceLabels
	pieceFile
)

// sealer protects the pieces of one file, and binds them to its name.
type sealer struct {
	file file
	gcms []cipher.AEAD // one for each master key; empty without encryption
	seed uint64        // without encryption, a hash of the file's name that goes into each tag
}

// sealerOf returns the sealer that protects and verifies the pieces of a file. It encrypts with the
// first master key, and decrypts with any of them. [Open] explains why there can be several.
func (r *Repository) sealerOf(f file) sealer {
	// A repository without encryption has a nil master key. Its pieces only get a checksum, which
	// depends on the file's name.
	if r.keys[0] == nil {
		return sealer{file: f, seed: xxh3.HashString(f.name)}
	}
	s := sealer{file: f}
	for _, k := range r.keys {
		key := orPanic(hkdf.Expand(sha256.New, k, "ostor backup "+f.name, keyBytes))
		s.gcms = append(s.gcms, orPanic(cipher.NewGCM(orPanic(aes.NewCipher(key)))))
	}
	return s
}

// orPanic returns v, or panics if there is an error. It is for errors that only wrong constants can
// cause.
func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// appendUnsealed appends data to b, followed by room for the tag that seal will write.
func appendUnsealed(b, data []byte) []byte {
	return append(append(b, data...), make([]byte, tagBytes)...)
}

// seal encrypts a piece in place and writes its tag, or writes only a hash if there is no key. The
// last tagBytes of b are the room for the tag.
func (s sealer) seal(b []byte, what piece, number uint64) {
	data := b[:len(b)-tagBytes]
	if s.gcms != nil {
		s.gcms[0].Seal(b[:0], nonce(what, number), data, nil)
		return
	}
	sum := s.checksum(data, what, number)
	copy(b[len(data):], sum[:])
}

// open verifies a piece that seal has protected, and returns its plain data. It may overwrite b.
func (s sealer) open(b []byte, what piece, number uint64) ([]byte, error) {
	size := len(b) - tagBytes
	// Without encryption, the tag is a hash.
	if size >= 0 && s.gcms == nil && s.checksum(b[:size], what, number) == [tagBytes]byte(b[size:]) {
		return b[:size], nil
	}
	// With encryption, s.gcms has a cipher for each master key. Try each.
	for i, gcm := range s.gcms {
		into := b[:0]
		// Decrypt in place only with the last key, because a failed attempt overwrites its output.
		if i < len(s.gcms)-1 {
			into = nil
		}
		if data, err := gcm.Open(into, nonce(what, number), b, nil); err == nil {
			return data, nil
		}
	}
	return nil, damaged(s.file)
}

// checksum returns the tag of a piece in a repository without encryption. It is a hash of the data,
// mixed with the file's name and with the kind and number of the piece.
func (s sealer) checksum(data []byte, what piece, number uint64) [tagBytes]byte {
	sum := xxh3.Hash128(data)
	sum.Hi ^= s.seed + uint64(what)
	sum.Lo ^= number
	return sum.Bytes()
}

// nonce returns the 12 bytes of the AES-GCM nonce for a piece: its kind and its number.
func nonce(what piece, number uint64) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(make([]byte, 0, 12), uint32(what)), number)
}

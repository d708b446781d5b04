package sse

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

const keyBytes = 32

// Key encrypts the content of one object, or the parts of one upload.
type Key [keyBytes]byte

// Method says who has the outer key. The numbers are stored, so they must never change.
type Method uint8

// The methods.
const (
	Customer Method = 1 // SSE-C
	Managed  Method = 2 // SSE-S3
	KMS      Method = 3 // SSE-KMS
)

// Envelope says how an object is encrypted, and has its key. It is the value of cluster.AttrSSE.
type Envelope struct {
	Method Method
	Outer  KeyID  // with the method Managed (SSE-S3): the id of the cluster key
	KMS    KMSKey // with the method KMS: the encrypted outer key

	sealedFor ObjectRef            // the object's former name, if a restore has moved it
	sealed    [SealedKeyBytes]byte // the encrypted key of the object
}

// KeyID identifies a key of the cluster.
type KeyID [8]byte

// KMSKey is the outer key of an SSE-KMS object, as the key management service (KMS) has encrypted
// it.
type KMSKey struct {
	ID        string // the name of the KMS key that has encrypted the outer key
	Context   string // encryption context of the client, as it was sent; "" = none
	BucketKey bool   // the outer key is shared by objects of the bucket
	Sealed    []byte // the outer key, encrypted by the KMS
}

// ObjectRef is the object that an envelope belongs to.
type ObjectRef struct {
	Bucket cluster.BucketID
	Key    string
}

const (
	envelopeVersion = 1
	movedVersion    = 2 // the encoding has Envelope.sealedFor, and then an envelope of version 1
)

// SealedKeyBytes is the size of an encrypted key: salt, key and tag.
const SealedKeyBytes = saltBytes + keyBytes + tagBytes

// SealKey encrypts a key with an outer key. use names the purpose, so that each purpose gets its
// own derived key. bound is authenticated data, which OpenKey must get too.
func SealKey(outer []byte, use string, key Key, bound []byte) (sealed [SealedKeyBytes]byte) {
	rand.Read(sealed[:saltBytes]) // never fails: crypto/rand, Go 1.24
	// Append the encrypted key to the salt, directly in the array sealed. The nonce can be 0,
	// because each random salt gives another derived key.
	var n nonce
	deriveCipher(outer, sealed[:saltBytes], use).Seal(sealed[:saltBytes], n.of(0), key[:], bound)
	return sealed
}

// OpenKey is the inverse of SealKey. It returns false if the sealed key was changed, or if outer,
// use or bound differs from what SealKey got.
func OpenKey(outer []byte, use string, sealed [SealedKeyBytes]byte, bound []byte) (key Key, ok bool) {
	var n nonce
	_, err := deriveCipher(outer, sealed[:saltBytes], use).Open(key[:0], n.of(0), sealed[saltBytes:], bound)
	return key, err == nil
}

// SealText encrypts a text like SealKey.
func SealText(outer []byte, use, text string, bound []byte) []byte {
	sealed := make([]byte, saltBytes, saltBytes+len(text)+tagBytes)
	rand.Read(sealed) // never fails: crypto/rand, Go 1.24
	// The result is the salt and the encrypted text. The nonce can be 0, because each random salt
	// gives another derived key.
	var n nonce
	return deriveCipher(outer, sealed, use).Seal(sealed, n.of(0), []byte(text), bound)
}

// OpenText is the inverse of SealText. It returns false if the sealed text was changed, or if
// outer, use or bound differs from what SealText got.
func OpenText(outer []byte, use string, sealed, bound []byte) (text string, ok bool) {
	if len(sealed) < saltBytes {
		return "", false
	}
	var n nonce
	b, err := deriveCipher(outer, sealed[:saltBytes], use).Open(nil, n.of(0), sealed[saltBytes:], bound)
	return string(b), err == nil
}

// NewKey returns a random key.
func NewKey() (key Key) {
	rand.Read(key[:]) // never fails: crypto/rand, Go 1.24
	return key
}

const objectKeyUse = "ostor object key "

// Seal creates a random key for the object that the argument "at" identifies, and returns that key.
// It stores the key in the envelope, encrypted with the outer key.
func (e *Envelope) Seal(outer []byte, at ObjectRef) Key {
	key := NewKey()
	e.SealAgain(key, outer, at)
	return key
}

// SealAgain is like Seal, but encrypts the object's existing key instead of creating a new one.
func (e *Envelope) SealAgain(key Key, outer []byte, at ObjectRef) {
	e.sealedFor = ObjectRef{}
	e.sealed = SealKey(outer, objectKeyUse, key, e.bound(at))
}

// Open decrypts and returns the key of the object that the argument "at" identifies. It returns
// false if the key was encrypted with another outer key, or for another object.
func (e *Envelope) Open(outer []byte, at ObjectRef) (Key, bool) {
	return OpenKey(outer, objectKeyUse, e.sealed, e.bound(cmp.Or(e.sealedFor, at)))
}

// MoveFrom records that the envelope was made for the object that the argument "at" identifies, so
// that Open works under any other name. A restore needs this, because it cannot encrypt the key
// again: it has neither the keys of customers nor those of a key management service.
func (e *Envelope) MoveFrom(at ObjectRef) { e.sealedFor = cmp.Or(e.sealedFor, at) }

// bound returns the data that the encryption of the key authenticates: the envelope's fields and
// its object. So Open fails if a field was changed, or if the envelope was copied to another
// object.
func (e *Envelope) bound(at ObjectRef) []byte {
	b := e.appendFields(make([]byte, 0, 128+len(at.Key)))
	b = binary.LittleEndian.AppendUint64(b, uint64(at.Bucket))
	return append(b, at.Key...)
}

// appendFields appends the stored form of the envelope up to the encrypted key: the version, the
// method, and the method's own fields.
func (e *Envelope) appendFields(b []byte) []byte {
	b = append(b, envelopeVersion, byte(e.Method))
	switch e.Method {
	case Managed:
		b = append(b, e.Outer[:]...)
	case KMS:
		// One byte has the flag BucketKey. Three texts follow, each after its length of 2 bytes.
		shared := byte(0)
		if e.KMS.BucketKey {
			shared = 1
		}
		b = append(b, shared)
		for _, s := range [...]string{e.KMS.ID, e.KMS.Context, string(e.KMS.Sealed)} {
			b = binary.LittleEndian.AppendUint16(b, uint16(len(s)))
			b = append(b, s...)
		}
	}
	return b
}

// MaxKMSText bounds each field of a KMSKey.
const MaxKMSText = 8 << 10

// Encode returns the value of cluster.AttrSSE.
func (e *Envelope) Encode() []byte {
	b := make([]byte, 0, 128)
	if e.sealedFor != (ObjectRef{}) { // the envelope of a moved object begins with its former name
		// The former name is stored as movedVersion, the bucket's id, the length of the key, and
		// the key.
		b = binary.LittleEndian.AppendUint64(append(b, movedVersion), uint64(e.sealedFor.Bucket))
		b = append(binary.LittleEndian.AppendUint16(b, uint16(len(e.sealedFor.Key))), e.sealedFor.Key...)
	}
	return append(e.appendFields(b), e.sealed[:]...)
}

var errEnvelope = fault.New(fault.Corrupt, "sse: how an object is encrypted is malformed")

// DecodeEnvelope decodes the value of cluster.AttrSSE. It returns fault.Corrupt for other bytes.
func DecodeEnvelope(b []byte) (*Envelope, error) {
	// Refuse an envelope that a newer ostor has written. movedVersion is the highest known version.
	if err := fault.CheckValue("sse: the envelope of the object", b, movedVersion); err != nil {
		return nil, err
	}

	// If a restore has moved the object, the encoding begins with the object's former name, which
	// is cut off here. The rest has one byte each for the version and the method, then fields that
	// depend on the method, and last the encrypted key.
	sealedFor, b := cutSealedFor(b)
	if len(b) < 2+SealedKeyBytes || b[0] != envelopeVersion {
		return nil, errEnvelope
	}
	e := &Envelope{Method: Method(b[1]), sealedFor: sealedFor}
	fields := b[2 : len(b)-SealedKeyBytes]
	copy(e.sealed[:], b[len(b)-SealedKeyBytes:])
	switch e.Method {
	// SSE-C has no fields.
	case Customer:
	// The only field of SSE-S3 is the id of the cluster key.
	case Managed:
		if len(fields) != len(e.Outer) {
			return nil, errEnvelope
		}
		copy(e.Outer[:], fields)
		fields = nil
	case KMS:
		// The first byte is the flag BucketKey, and must be 0 or 1.
		if len(fields) == 0 || fields[0] > 1 {
			return nil, errEnvelope
		}
		e.KMS.BucketKey = fields[0] == 1
		fields = fields[1:]

		// Three texts follow, each after its length of 2 bytes.
		var texts [3]string
		for i := range texts {
			if len(fields) < 2 {
				return nil, errEnvelope
			}
			n := int(binary.LittleEndian.Uint16(fields))
			fields = fields[2:]
			if n > len(fields) || n > MaxKMSText {
				return nil, errEnvelope
			}
			texts[i] = string(fields[:n])
			fields = fields[n:]
		}
		e.KMS.ID = texts[0]
		e.KMS.Context = texts[1]
		e.KMS.Sealed = []byte(texts[2])
	default:
		return nil, errEnvelope
	}
	// The case of the method must have consumed all bytes of the fields.
	if len(fields) > 0 {
		return nil, errEnvelope
	}
	return e, nil
}

// cutSealedFor splits an encoded envelope of version 2, which is that of a moved object, into the
// object's former name and the rest. For any other input, even a malformed one, it returns all of b
// as the rest.
func cutSealedFor(b []byte) (sealedFor ObjectRef, rest []byte) {
	const keyOffset = 1 + 8 + 2 // the version, the bucket id, and the length of the key
	if len(b) < keyOffset || b[0] != movedVersion {
		return sealedFor, b
	}
	// The bucket id begins at offset 1, and the length of the key at offset 9. The key must not be
	// empty.
	end := keyOffset + int(binary.LittleEndian.Uint16(b[9:]))
	if end == keyOffset || end > len(b) {
		return sealedFor, b
	}
	return ObjectRef{cluster.BucketID(binary.LittleEndian.Uint64(b[1:])), string(b[keyOffset:end])}, b[end:]
}

package miniodrive

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/minio/sio"
	"golang.org/x/crypto/chacha20"
	"golang.org/x/crypto/chacha20poly1305"

	"ostor/internal/fault"
)

// These are the names of the metadata of encrypted objects. MinIO calls an encrypted key "sealed".
const (
	sse           = internal + "server-side-encryption-"
	metaIV        = sse + "iv"
	metaSealing   = sse + "seal-algorithm"
	metaSealedC   = sse + "sealed-key" // the object's encrypted key, for SSE-C
	metaSealedS3  = sse + "s3-sealed-key"
	metaSealedKMS = sse + "kms-sealed-key"
	metaKeyName   = sse + "s3-kms-key-id"
	metaDataKey   = sse + "s3-kms-sealed-key" // the data key, which encrypts the object's key
	metaContext   = sse + "context"
	metaInParts   = internal + "encrypted-multipart"
)

const keyBytes = 32

func (v *Version) isEncrypted() bool {
	return v.meta[metaIV]+v.meta[metaSealedC]+v.meta[metaSealedS3]+v.meta[metaSealedKMS] != ""
}

// unlock decrypts the object key of an encrypted version into v.objectKey, and replaces v.ETag by
// the ETag that clients see. It does nothing for a version that is not encrypted.
func (d *Drive) unlock(v *Version, bucket, key string) (err error) {
	// MinIO stores the object key "sealed", that is, encrypted. These are its names for the two
	// algorithms with which it does that.
	const sealing, oldSealing = "DAREv2-HMAC-SHA256", "DARE-SHA256"
	method := "SSE-S3"
	sealed := v.meta[metaSealedS3]
	if sealed == "" {
		method = "SSE-KMS"
		sealed = v.meta[metaSealedKMS]
	}
	switch {
	case !v.isEncrypted():
		return nil
	case sealed == "":
		return unsupported("it is encrypted with a key of its client (SSE-C): copy it with that client")
	case v.meta[metaSealing] != sealing && v.meta[metaSealing] != oldSealing:
		return unsupported("its key is sealed with %.40q, which this ostor does not know", v.meta[metaSealing])
	}

	// The master key decrypts the data key, which is bound to a context that names the object.
	var context map[string]string
	if text := v.meta[metaContext]; text != "" && method == "SSE-KMS" {
		if err := json.Unmarshal(fromBase64(text), &context); err != nil {
			return damaged("its encryption context: %v", err)
		}
	}
	if context == nil {
		context = map[string]string{}
	}
	// As in MinIO, the context maps the bucket's name to the object's path, unless the client's
	// context has an entry with that name.
	name := path.Join(bucket, key)
	if _, ok := context[bucket]; !ok {
		context[bucket] = name
	}
	dataKey, err := d.kms.open(v.meta[metaKeyName], fromBase64(v.meta[metaDataKey]), context)
	if err != nil {
		return err
	}

	// A key that is derived from the data key decrypts the object key.
	sealingKey := mac(dataKey, append(fromBase64(v.meta[metaIV]), method+sealing+name...))
	if v.meta[metaSealing] == oldSealing {
		sum := sha256.Sum256(append(dataKey, fromBase64(v.meta[metaIV])...))
		sealingKey = sum[:]
	}
	objectKey, err := unseal(sealingKey, fromBase64(sealed))
	if err != nil || len(objectKey) != keyBytes {
		return damaged("its key cannot be unsealed; was it moved or renamed on the drive?")
	}
	v.objectKey = objectKey

	// MinIO stores the ETag encrypted. With SSE-KMS, clients get the last 32 digits of the
	// encrypted ETag.
	const md5Digits = 32
	switch {
	case len(v.ETag) <= md5Digits, strings.Contains(v.ETag, "-"): // a plain MD5 or a multipart ETag needs no decryption
	case method == "SSE-KMS":
		v.ETag = v.ETag[len(v.ETag)-md5Digits:]
	default:
		// If the ETag is not hexadecimal, unseal fails below.
		sealedETag, _ := hex.DecodeString(v.ETag)
		etag, err := unseal(mac(objectKey, []byte("SSE-etag")), sealedETag)
		if err != nil || len(etag) == 0 {
			return damaged("its ETag cannot be unsealed")
		}
		v.ETag = hex.EncodeToString(etag)
	}
	return nil
}

// fromBase64 decodes a key or an IV. It ignores errors, because wrong bytes make the decryption
// fail anyway.
func fromBase64(text string) []byte {
	b, _ := base64.StdEncoding.DecodeString(text)
	return b
}

// describeEncryption sets the S3 headers that say how the version is encrypted.
func (v *Version) describeEncryption(h http.Header) {
	const method = "X-Amz-Server-Side-Encryption"
	switch {
	case v.meta[metaSealedS3] != "":
		h.Set(method, "AES256")
	case v.meta[metaSealedKMS] != "":
		h.Set(method, "aws:kms")
		h.Set(method+"-Aws-Kms-Key-Id", v.meta[metaKeyName])
	}
}

// decrypt returns a reader that decrypts r, the part with the given number. Each part of a
// multipart object has its own key.
func (v *Version) decrypt(r io.Reader, part int) (io.Reader, error) {
	key := v.objectKey
	if _, inParts := v.meta[metaInParts]; inParts {
		key = mac(key, binary.LittleEndian.AppendUint32(nil, uint32(part)))
	}
	return sio.DecryptReader(r, sio.Config{Key: key})
}

// unseal decrypts a short secret in DARE, MinIO's format of encrypted data.
func unseal(key, sealed []byte) ([]byte, error) {
	r, err := sio.DecryptReader(bytes.NewReader(sealed), sio.Config{Key: key})
	if err != nil {
		return nil, err
	}
	plain, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	return plain, nil
}

func mac(key, text []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(text)
	return h.Sum(nil)
}

// kmsKeys are the master keys of MinIO's built-in KMS. Each key is tried with both the old and the
// new format of data keys, because users have moved the same key from MINIO_KMS_MASTER_KEY to
// MINIO_KMS_SECRET_KEY.
type kmsKeys struct{ secrets [][]byte }

// parseKMSKeys parses lines of the form NAME:KEY, where KEY is in Base64 or hexadecimal.
func parseKMSKeys(text string) (*kmsKeys, error) {
	k := new(kmsKeys)
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		_, encoded, _ := strings.Cut(line, ":")
		secret, err := base64.StdEncoding.DecodeString(encoded)
		if len(encoded) == hex.EncodedLen(keyBytes) {
			secret, err = hex.DecodeString(encoded)
		}
		if err != nil || len(secret) != keyBytes {
			return nil, fault.New(fault.Invalid, "MINIO_KMS_SECRET_KEY must be a name, a colon and 32 bytes in "+
				"Base64; MINIO_KMS_MASTER_KEY and MINIO_SSE_MASTER_KEY have 64 hexadecimal digits after the colon")
		}
		k.secrets = append(k.secrets, secret)
	}
	return k, nil
}

// open decrypts a data key that is bound to context. name is the name of the master key that has
// encrypted it. k is nil if no master keys were given.
func (k *kmsKeys) open(name string, sealed []byte, context map[string]string) ([]byte, error) {
	const oldBytes = 64 // the size of a data key in the old format, which is one DARE package
	variable := "MINIO_KMS_SECRET_KEY"
	open := openDataKey
	if len(sealed) == oldBytes {
		variable = "MINIO_KMS_MASTER_KEY"
		open = openOldDataKey
	}
	if bytes.HasPrefix(sealed, []byte("vault:")) {
		return nil, unsupported("it is encrypted with the key %.80q in Vault: copy it from the running MinIO", name)
	}
	if k == nil {
		return nil, unsupported("it is encrypted with the key %.80q: set %s as it was for MinIO", name, variable)
	}
	for _, secret := range k.secrets {
		if key, err := open(secret, name, sealed, context); err == nil {
			return key, nil
		}
	}
	return nil, unsupported("it is encrypted with the key %.80q, and %s is another one", name, variable)
}

// openDataKey decrypts a data key of MinIO's releases since April 2021 with the master key secret.
func openDataKey(secret []byte, _ string, sealed []byte, context map[string]string) ([]byte, error) {
	const ivBytes, nonceBytes = 16, 12
	var box struct {
		AEAD             string
		IV, Nonce, Bytes []byte
	}
	// The data key is either JSON, or the ciphertext followed by the IV and the nonce.
	if n := len(sealed) - ivBytes - nonceBytes; json.Unmarshal(sealed, &box) != nil && n > 0 {
		box.Bytes = sealed[:n]
		box.IV = sealed[n : n+ivBytes]
		box.Nonce = sealed[n+ivBytes:]
	}
	if len(box.IV) != ivBytes || len(box.Nonce) != nonceBytes {
		return nil, damaged("its data key has no IV or nonce")
	}
	aead, err := dataKeyCipher(box.AEAD, secret, box.IV)
	if err != nil {
		return nil, err
	}
	return aead.Open(nil, box.Nonce, box.Bytes, []byte(contextText(context, escapeJSON)))
}

// openOldDataKey decrypts a data key of MinIO's releases before April 2021. Most of these releases
// do not escape the context, so the unescaped form is tried first.
func openOldDataKey(secret []byte, name string, sealed []byte, context map[string]string) ([]byte, error) {
	// strings.Clone serves as the escape function that changes nothing.
	if key, err := unseal(mac(secret, []byte(name+contextText(context, strings.Clone))), sealed); err == nil {
		return key, nil
	}
	return unseal(mac(secret, []byte(name+contextText(context, escapeJSON))), sealed)
}

// dataKeyCipher returns the named cipher, by default AES-GCM, with a key that is derived from the
// master key secret and iv.
func dataKeyCipher(name string, secret, iv []byte) (cipher.AEAD, error) {
	if name == "ChaCha20Poly1305" {
		key, err := chacha20.HChaCha20(secret, iv)
		if err != nil {
			return nil, err
		}
		return chacha20poly1305.New(key)
	}
	block, err := aes.NewCipher(mac(secret, iv))
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// contextText returns the JSON to which a data key is bound. It must match MinIO's byte for byte,
// so package json cannot write it: its escapes differ from MinIO's, and between releases of Go.
func contextText(context map[string]string, escape func(string) string) string {
	var entries []string
	for _, name := range slices.Sorted(maps.Keys(context)) {
		entries = append(entries, `"`+escape(name)+`":"`+escape(context[name])+`"`)
	}
	return "{" + strings.Join(entries, ",") + "}"
}

// escapeJSON escapes a string of a context exactly as MinIO does.
func escapeJSON(text string) string {
	var b []byte
	for at, r := range text {
		// The range yields RuneError both for a byte that is not UTF-8 and for a real U+FFFD. Only
		// the first is invalid.
		isInvalid := r == utf8.RuneError && !strings.HasPrefix(text[at:], string(utf8.RuneError))
		// Five characters have a short escape, such as \n. short is the index of r among them.
		switch short := strings.IndexRune("\"\\\n\r\t", r); {
		case short >= 0:
			b = append(b, '\\', `"\nrt`[short])
		case r < ' ' || strings.ContainsRune("<>&\u2028\u2029", r) || isInvalid:
			b = fmt.Appendf(b, `\u%04x`, r)
		default:
			b = utf8.AppendRune(b, r)
		}
	}
	return string(b)
}

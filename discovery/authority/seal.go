package authority

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"

	"ostor/internal/base/passwordcost"
	"ostor/internal/fault"
)

// A sealed key is the authority's private key, encrypted with the cluster's password. It consists
// of a salt of saltBytes, followed by the key, encrypted with AES-256-GCM and a random nonce. The
// AES key is derived from the password by PBKDF2 with SHA-256.
const saltBytes = 16

// seal encrypts a private key with a password. The result begins with a random salt.
func seal(password, private string) ([]byte, error) {
	salt := make([]byte, saltBytes)
	rand.Read(salt)
	box, err := sealer(password, salt)
	if err != nil {
		return nil, err
	}
	// Seal appends to the salt, and chooses the nonce itself.
	return box.Seal(salt, nil, []byte(private), nil), nil
}

// sealer returns the AES-256-GCM cipher whose key is derived from a password and a salt.
func sealer(password string, salt []byte) (cipher.AEAD, error) {
	const keyBytes = 32
	key, err := pbkdf2.Key(sha256.New, password, salt, passwordcost.Iterations, keyBytes)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// Unseal decrypts the private key of an authority, from Authority.SealedKey. It returns
// fault.Denied for a wrong password.
func Unseal(password string, sealed []byte) (private string, err error) {
	if len(sealed) < saltBytes {
		return "", fault.New(fault.Corrupt, "the sealed key of the certificate authority is too short")
	}
	// Also try the password with a leading byte order mark. A released ostor-ctl did not strip that
	// mark from a password file before it encrypted the key. Logins ignore the mark (SASLprep), so
	// nobody knows that their password has one.
	for _, bom := range []string{"", "\ufeff"} {
		box, err := sealer(bom+password, sealed[:saltBytes])
		if err != nil {
			return "", err
		}
		if b, err := box.Open(nil, nil, sealed[saltBytes:], nil); err == nil {
			return string(b), nil
		}
	}
	return "", fault.New(fault.Denied, "wrong password")
}

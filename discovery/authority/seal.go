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

// A sealed key is a salt of 16 bytes, and AES-256-GCM with a random nonce of the private key. The
// key for that comes from the password (PBKDF2 with SHA-256).
const saltBytes = 16

func seal(password, private string) ([]byte, error) {
	salt := make([]byte, saltBytes)
	rand.Read(salt)
	box, err := sealer(password, salt)
	if err != nil {
		return nil, err
	}
	return box.Seal(salt, nil, []byte(private), nil), nil
}

func sealer(password string, salt []byte) (cipher.AEAD, error) {
	key, err := pbkdf2.Key(sha256.New, password, salt, passwordcost.Iterations, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// Unseal returns the private key of an authority. It returns fault.Denied for a wrong password.
func Unseal(password string, sealed []byte) (private string, err error) {
	if len(sealed) < saltBytes {
		return "", fault.New(fault.Corrupt, "the sealed key of the certificate authority is too short")
	}
	// A released ostor-ctl sealed with the byte order mark of a password file. Logins ignore the
	// mark (SASLprep), so nobody knows that their password has one.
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

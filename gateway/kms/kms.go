// Package kms asks a key management service for the outer keys of SSE-KMS: the transit engine of
// HashiCorp Vault, or a file with keys. The service's own keys never leave it. The service creates
// an outer key, and returns it both plain and encrypted. The encrypted form is stored with the
// object.
//
// [Service] lists the errors that a service returns, and [Cache] saves most calls. [Watch] renews
// the token for Vault, and knows whether the service works. The model is described in the S3 User
// Guide, "Using server-side encryption with AWS KMS keys".
package kms

import (
	"context"
	"strings"

	"ostor/gateway/sse"
)

// Service is a key management service.
//
// Both methods return fault.NotFound when there is no key with this name, fault.Denied when the
// service does not allow its use, fault.Invalid when the key cannot be used, and fault.Unavailable
// when the service does not answer, or refuses the gateway itself.
type Service interface {
	// NewKey makes an outer key, and encrypts it with a key of the service.
	NewKey(ctx context.Context, name string) (Outer, error)
	// Open decrypts an outer key.
	Open(ctx context.Context, name string, sealed []byte) (sse.Key, error)
}

// Outer is an outer key, which encrypts the keys of objects.
type Outer struct {
	Key    sse.Key
	Sealed []byte // the key, encrypted by the service
}

// DefaultKey is the name of the key for requests that name none.
const DefaultKey = "s3"

const maxName = 128

// ValidName reports whether a service can have a key with this name.
func ValidName(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."
	return name != "" && len(name) <= maxName && name[0] != '.' && strings.Trim(name, letters) == ""
}

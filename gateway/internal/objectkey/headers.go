package objectkey

import (
	"crypto/md5"
	"encoding/base64"
	"net/http"

	"ostor/gateway/s3"
	"ostor/gateway/sse"
)

// CustomerHeaders has the names of the three headers that carry a customer's key for SSE-C.
type CustomerHeaders struct{ Algorithm, Key, MD5 string }

// ObjectHeaders carry the key for the object that a request reads or writes. SourceHeaders carry
// the key for the source of a copy.
var (
	ObjectHeaders = CustomerHeaders{
		"X-Amz-Server-Side-Encryption-Customer-Algorithm",
		"X-Amz-Server-Side-Encryption-Customer-Key",
		"X-Amz-Server-Side-Encryption-Customer-Key-Md5",
	}
	SourceHeaders = CustomerHeaders{
		"X-Amz-Copy-Source-Server-Side-Encryption-Customer-Algorithm",
		"X-Amz-Copy-Source-Server-Side-Encryption-Customer-Key",
		"X-Amz-Copy-Source-Server-Side-Encryption-Customer-Key-Md5",
	}
)

// In reports whether h has any of the three headers.
func (names *CustomerHeaders) In(h http.Header) bool {
	return h[names.Algorithm] != nil || h[names.Key] != nil || h[names.MD5] != nil
}

const (
	aes256        = "AES256"
	sseHeader     = "x-amz-server-side-encryption" // Amazon's errors about SSE-C name this header too
	customerNeeds = "Requests specifying Server Side Encryption with Customer provided keys must "
)

// customerKey is a key of SSE-C.
type customerKey struct {
	key []byte
	md5 string // the MD5 of the key, in base64
}

// customerKey checks and returns the SSE-C key that the request has in the named headers. It
// returns nil if all three are absent.
func (r *Request) customerKey(names *CustomerHeaders) (*customerKey, error) {
	if !names.In(r.Header) {
		return nil, nil
	}
	refuse := func(message string) (*customerKey, error) {
		return nil, s3.Explain(s3.ErrInvalidArgument.With(message), s3.Detail{Name: "ArgumentName", Value: sseHeader})
	}
	algorithm := r.Header.Get(names.Algorithm)
	text := r.Header.Get(names.Key)
	sum := r.Header.Get(names.MD5)
	switch {
	case !r.TLS:
		return refuse(customerNeeds + "be made over a secure connection.")
	case text == "":
		return refuse(customerNeeds + "provide an appropriate secret key.")
	case algorithm == "":
		return refuse(customerNeeds + "provide a valid encryption algorithm.")
	case algorithm != aes256:
		return nil, s3.Explain(s3.ErrInvalidEncryptionAlgorithm, s3.Detail{Name: "ArgumentName", Value: sseHeader},
			s3.Detail{Name: "ArgumentValue", Value: algorithm})
	case sum == "":
		return refuse(customerNeeds + "provide the client calculated MD5 of the secret key.")
	}

	// The key must have the right length, and match its MD5.
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(key) != len(sse.Key{}) {
		return refuse("The secret key was invalid for the specified algorithm.")
	}
	if got := md5.Sum(key); base64.StdEncoding.EncodeToString(got[:]) != sum {
		return refuse("The calculated MD5 hash of the key did not match the hash that was provided.")
	}
	return &customerKey{key, sum}, nil
}

// askedMethod returns the encryption method that the request's header x-amz-server-side-encryption
// names, or 0 if there is no such header. It refuses headers that contradict each other.
func (r *Request) askedMethod() (method sse.Method, err error) {
	name, named := r.Header["X-Amz-Server-Side-Encryption"]
	if named {
		if ObjectHeaders.In(r.Header) {
			return 0, s3.BadArgument(sseHeader, name[0], "Server Side Encryption with Customer provided key is "+
				"incompatible with the encryption method specified")
		}
		unknown := s3.BadArgument(sseHeader, name[0], "The encryption method specified is not supported")
		method, err = MethodNamed(name[0], unknown)
		if err != nil {
			return 0, err
		}
	}
	if method != sse.KMS && r.Header["X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"] != nil {
		return 0, s3.Explain(s3.ErrInvalidArgument.With("Server Side Encryption with AWS KMS managed key "+
			"requires HTTP header x-amz-server-side-encryption : aws:kms"),
			s3.Detail{Name: "ArgumentName", Value: sseHeader})
	}
	return method, nil
}

// methodNames are the values of x-amz-server-side-encryption.
var methodNames = map[sse.Method]string{sse.Managed: aes256, sse.KMS: "aws:kms"}

// MethodName returns the value of x-amz-server-side-encryption for a method, "" for SSE-C.
func MethodName(m sse.Method) string { return methodNames[m] }

// MethodNamed returns the method for a value of x-amz-server-side-encryption. If there is no such
// method, it returns the error that the caller passes as unknown.
func MethodNamed(name string, unknown error) (sse.Method, error) {
	if name == "aws:kms:dsse" {
		return 0, s3.ErrNotImplemented.With("The encryption method " + name + " is not implemented.")
	}
	for m, n := range methodNames {
		if n == name {
			return m, nil
		}
	}
	return 0, unknown
}

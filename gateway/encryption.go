package gateway

import (
	"crypto/md5"
	"encoding/base64"
	"net/http"

	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Objects are encrypted here, so that name servers and object servers see only the encrypted bytes.
// Package sse has the format. S3 User Guide, "Protecting data with encryption", has the rules.

// encryption is how an object is encrypted. A nil one means: not at all.
type encryption struct {
	sse.Envelope
	key    *sse.Key // nil when only the properties of the object are needed
	keyMD5 string   // with SSE-C: the MD5 of the customer's key, as he sent it
}

// contentKey returns the key of the content, nil for content that is not encrypted.
func (e *encryption) contentKey() *sse.Key {
	if e == nil {
		return nil
	}
	return e.key
}

// customerHeaders are the headers that have a key of SSE-C.
type customerHeaders struct{ algorithm, key, md5 string }

var (
	customerKeyHeaders = customerHeaders{
		"X-Amz-Server-Side-Encryption-Customer-Algorithm",
		"X-Amz-Server-Side-Encryption-Customer-Key",
		"X-Amz-Server-Side-Encryption-Customer-Key-Md5",
	}
	sourceKeyHeaders = customerHeaders{ // of the source of a copy
		"X-Amz-Copy-Source-Server-Side-Encryption-Customer-Algorithm",
		"X-Amz-Copy-Source-Server-Side-Encryption-Customer-Key",
		"X-Amz-Copy-Source-Server-Side-Encryption-Customer-Key-Md5",
	}
)

const (
	aes256        = "AES256"
	sseHeader     = "x-amz-server-side-encryption" // Amazon names it in all these errors
	customerNeeds = "Requests specifying Server Side Encryption with Customer provided keys must "
)

// customerKey is a key of SSE-C.
type customerKey struct {
	key []byte
	md5 string // in base64
}

func (c *call) hasCustomerKey(names *customerHeaders) bool {
	h := c.r.Header
	return h[names.algorithm] != nil || h[names.key] != nil || h[names.md5] != nil
}

// customerKey returns the key in some headers, nil when there is none.
func (c *call) customerKey(names *customerHeaders) (*customerKey, error) {
	if !c.hasCustomerKey(names) {
		return nil, nil
	}
	refuse := func(message string) (*customerKey, error) {
		return nil, s3.Explain(invalidArgument(message), s3.Detail{Name: "ArgumentName", Value: sseHeader})
	}
	algorithm, text, sum := c.header(names.algorithm), c.header(names.key), c.header(names.md5)
	switch {
	case c.r.TLS == nil:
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
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(key) != len(sse.Key{}) {
		return refuse("The secret key was invalid for the specified algorithm.")
	}
	if got := md5.Sum(key); base64.StdEncoding.EncodeToString(got[:]) != sum {
		return refuse("The calculated MD5 hash of the key did not match the hash that was provided.")
	}
	return &customerKey{key, sum}, nil
}

// methodNames are the values of x-amz-server-side-encryption.
var methodNames = map[sse.Method]string{sse.Managed: aes256, sse.KMS: "aws:kms"}

func methodName(m sse.Method) string { return methodNames[m] }

// methodNamed returns the method with a name. For another name it returns the error unknown.
func methodNamed(name string, unknown error) (sse.Method, error) {
	if name == "aws:kms:dsse" {
		return 0, notImplemented("The encryption method " + name)
	}
	for m, n := range methodNames {
		if n == name {
			return m, nil
		}
	}
	return 0, unknown
}

// newEncryption returns how the new object of the request is encrypted. It allocates nothing when
// the object is not encrypted.
func (c *call) newEncryption() (*encryption, error) {
	method, err := c.askedMethod()
	if err != nil {
		return nil, err
	}
	customer, err := c.customerKey(&customerKeyHeaders)
	if err != nil {
		return nil, err
	}
	bucket, err := c.bucketEncryption()
	if err != nil {
		return nil, err
	}
	if customer != nil {
		if bucket.blocked {
			return nil, s3.ErrAccessDenied
		}
		e := &encryption{Envelope: sse.Envelope{Method: sse.Customer}, keyMD5: customer.md5}
		e.seal(customer.key, c)
		return e, nil
	}
	if method == 0 {
		method = bucket.method
	}
	switch method {
	case sse.Managed:
		id, outer := c.g.accounts.ObjectKey()
		e := &encryption{Envelope: sse.Envelope{Method: method, Outer: sse.KeyID(id)}}
		e.seal(outer, c)
		return e, nil
	case sse.KMS:
		return c.sealByKMS(bucket)
	}
	return nil, nil
}

// askedMethod returns the method that x-amz-server-side-encryption names, 0 for none.
func (c *call) askedMethod() (method sse.Method, err error) {
	name, named := c.r.Header["X-Amz-Server-Side-Encryption"]
	if named {
		if c.hasCustomerKey(&customerKeyHeaders) {
			return 0, badArgument(sseHeader, name[0], "Server Side Encryption with Customer provided key is "+
				"incompatible with the encryption method specified")
		}
		unknown := badArgument(sseHeader, name[0], "The encryption method specified is not supported")
		if method, err = methodNamed(name[0], unknown); err != nil {
			return 0, err
		}
	}
	if method != sse.KMS && c.r.Header["X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"] != nil {
		return 0, s3.Explain(invalidArgument("Server Side Encryption with AWS KMS managed key requires HTTP header "+
			"x-amz-server-side-encryption : aws:kms"), s3.Detail{Name: "ArgumentName", Value: sseHeader})
	}
	return method, nil
}

// seal makes the key of the object of the request.
func (e *encryption) seal(outer []byte, c *call) {
	key := e.Seal(outer, sse.Place{Bucket: c.bkt.ID, Key: c.key})
	e.key = &key
}

var (
	errNeedsKey = invalidRequest("The object was stored using a form of Server Side Encryption. The correct " +
		"parameters must be provided to retrieve the object.")
	errNoKeyNeeded = invalidRequest("The encryption parameters are not applicable to this object.")
	errWrongKey    = s3.ErrAccessDenied.With(customerNeeds + "provide the correct secret key.")

	errPartNeedsKey = invalidRequest("The multipart upload initiate requested encryption. Subsequent part requests " +
		"must include the appropriate encryption parameters.")
	errPartWrongKey = invalidRequest("The provided encryption parameters did not match the ones used originally.")
)

// encryptionOf returns how an existing object is encrypted. names are the headers with the key of
// the customer. With SSE-C, the caller must have it.
func (c *call) encryptionOf(bucket cluster.BucketID, e *cluster.Entry, names *customerHeaders) (*encryption, error) {
	if !e.Encrypted && !c.asksForSSE {
		return nil, nil
	}
	if v := c.r.Header["X-Amz-Server-Side-Encryption"]; v != nil && names == &customerKeyHeaders {
		return nil, badArgument(sseHeader, v[0], sseHeader+" header is not supported for this operation.")
	}
	customer, err := c.customerKey(names)
	if err != nil {
		return nil, err
	}
	if !e.Encrypted {
		if customer != nil {
			return nil, errNoKeyNeeded
		}
		return nil, nil
	}
	envelope, err := sse.DecodeEnvelope(attr(e.Attrs, cluster.AttrSSE))
	if err != nil {
		return nil, err
	}
	found := &encryption{Envelope: *envelope}
	var outer []byte
	switch {
	case found.Method == sse.Customer && customer == nil:
		return nil, errNeedsKey
	case found.Method == sse.Customer:
		outer, found.keyMD5 = customer.key, customer.md5
	case customer != nil:
		return nil, errNoKeyNeeded
	case c.r.Method == http.MethodHead: // the reply has no content
		return found, nil
	case found.Method == sse.KMS:
		if outer, err = c.openByKMS(&found.KMS); err != nil {
			return nil, err
		}
	default:
		outer, err = c.g.accounts.ObjectKeyOf(c.r.Context(), account.ObjectKeyID(found.Outer))
		if err != nil {
			return nil, err
		}
	}
	key, ok := envelope.Open(outer, sse.Place{Bucket: bucket, Key: e.Key})
	switch {
	case ok:
		found.key = &key
		return found, nil
	case found.Method == sse.Customer:
		return nil, errWrongKey
	}
	return nil, fault.New(fault.Corrupt, "gateway: the encryption key of %q is damaged, or belongs to another object",
		e.Key)
}

// encryptionOfUpload returns how the parts of an upload are encrypted. With SSE-C, the request must
// have the key that the upload began with.
func (c *call) encryptionOfUpload(u *cluster.Upload) (*encryption, error) {
	e := u.Template
	e.Key = u.Key
	found, err := c.encryptionOf(c.bkt.ID, &e, &customerKeyHeaders)
	switch err { //nolint:errorlint // the values above
	case errNeedsKey, errNoKeyNeeded:
		return nil, errPartNeedsKey
	case errWrongKey:
		return nil, errPartWrongKey
	}
	return found, err
}

// completedHeaders is encryptionHeaders for a completed upload. It shows nothing about SSE-C, as in
// S3.
func (c *call) completedHeaders(e *cluster.Entry) {
	if !e.Encrypted {
		return
	}
	envelope, err := sse.DecodeEnvelope(attr(e.Attrs, cluster.AttrSSE))
	if err == nil && envelope.Method != sse.Customer {
		c.encryptionHeaders(&encryption{Envelope: *envelope})
	}
}

// encryptionHeaders says in the reply how an object is encrypted.
func (c *call) encryptionHeaders(e *encryption) {
	switch {
	case e == nil:
		return
	case e.Method == sse.KMS:
		c.set(sseHeader+"-aws-kms-key-id", c.g.kmsARN(e.KMS.ID))
		if e.KMS.BucketKey {
			c.set(sseHeader+"-bucket-key-enabled", "true")
		}
	}
	if e.Method != sse.Customer {
		c.set(sseHeader, methodName(e.Method))
		return
	}
	c.set("x-amz-server-side-encryption-customer-algorithm", aes256)
	c.set("x-amz-server-side-encryption-customer-key-MD5", e.keyMD5)
}

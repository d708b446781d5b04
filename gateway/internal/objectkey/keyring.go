// Package objectkey makes and opens the keys of encrypted objects, as the headers of a request ask:
// SSE-S3, SSE-KMS and SSE-C (S3 User Guide, "Protecting data with encryption").
//
// Each object has a key of its own. It is stored with the object, encrypted by an outer key that
// comes from the cluster, from the key management service or from the customer. Package sse has the
// format, and package content encrypts the bytes. So name servers and object servers see only
// encrypted bytes. Refusals are the errors of Amazon S3.
//
// The package runs no goroutines and has no locks, apart from those in the cache of package kms.
package objectkey

import (
	"context"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/kms"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Accounts has the outer keys of SSE-S3. Package account implements it.
type Accounts interface {
	ObjectKey() (account.ObjectKeyID, []byte)
	ObjectKeyOf(ctx context.Context, id account.ObjectKeyID) ([]byte, error)
}

// Keyring provides the outer keys, which encrypt the keys of objects. It is safe for concurrent
// use.
type Keyring struct {
	accounts Accounts
	kms      *kms.Cache // nil if no KMS is configured
	region   string     // the region that appears in the ARNs of keys
	log      *slog.Logger
}

// NewKeyring returns a Keyring. If service is nil, the Keyring refuses SSE-KMS.
func NewKeyring(accounts Accounts, service kms.Service, region string, log *slog.Logger) *Keyring {
	k := &Keyring{accounts: accounts, region: region, log: log}
	if service != nil {
		k.kms = kms.NewCache(service, time.Now)
	}
	return k
}

// Request is what the rules of encryption need to know about a request.
type Request struct {
	ID        string // the request's id, for the log
	Header    http.Header
	TLS       bool
	SigV4     bool // the request has a signature of version 4, or is the gateway's own, for a log or an inventory
	NoContent bool // the reply lacks the object's content, so the outer key is not needed

	KMSTime *atomic.Int64 // sums up the nanoseconds spent in calls of the KMS; may be nil
}

// waited adds the time since begin to r.KMSTime.
func (r *Request) waited(begin time.Time) {
	if r.KMSTime != nil {
		r.KMSTime.Add(int64(time.Since(begin)))
	}
}

// Default is a bucket's default encryption. It applies where a request's headers leave something
// out.
type Default struct {
	Method     sse.Method // 0 if objects are not encrypted
	KMSKey     string     // the key for SSE-KMS; "" selects kms.DefaultKey
	BucketKey  bool       // whether objects with SSE-KMS share an outer key
	NoCustomer bool       // whether SSE-C is refused

	// Unreadable is the error from reading the bucket's setting, or nil. [Keyring.New] returns it,
	// unless it finds an error in the request's headers first.
	Unreadable error
}

// Key says how an object is encrypted. A nil Key means that it is not.
type Key struct {
	sse.Envelope
	cipher *sse.Key // nil when only the properties of the object are needed
	keyMD5 string   // with SSE-C: the MD5 of the customer's key, as they sent it
}

// Cipher returns the key of the content, nil for content that is not encrypted.
func (e *Key) Cipher() *sse.Key {
	if e == nil {
		return nil
	}
	return e.cipher
}

// New generates the encryption key for a new object. The request's headers say how to encrypt it,
// or else the bucket's default does. It returns nil if the object is not to be encrypted.
func (k *Keyring) New(ctx context.Context, r *Request, at sse.ObjectRef, bucket Default) (*Key, error) {
	method, err := r.askedMethod()
	if err != nil {
		return nil, err
	}
	customer, err := r.customerKey(&ObjectHeaders)
	if err != nil {
		return nil, err
	}
	if bucket.Unreadable != nil {
		return nil, bucket.Unreadable
	}

	// With SSE-C, the customer's key is the outer key.
	if customer != nil {
		if bucket.NoCustomer {
			return nil, ErrCustomerBlocked
		}
		e := &Key{Method: sse.Customer, keyMD5: customer.md5}
		e.seal(customer.key, at)
		return e, nil
	}

	// Without a method in the request, the bucket's default applies.
	if method == 0 {
		method = bucket.Method
	}
	switch method {
	case sse.Managed:
		id, outer := k.accounts.ObjectKey()
		e := &Key{Method: method, Outer: sse.KeyID(id)}
		e.seal(outer, at)
		return e, nil
	case sse.KMS:
		return k.sealByKMS(ctx, r, at, bucket)
	}
	return nil, nil
}

// seal generates an encryption key for the given object. It stores that key in e twice: in plain
// form, and in the envelope, encrypted by the outer key.
func (e *Key) seal(outer []byte, at sse.ObjectRef) {
	key := e.Seal(outer, at)
	e.cipher = &key
}

var (
	errNeedsKey = s3.ErrInvalidRequest.With("The object was stored using a form of Server Side Encryption. " +
		"The correct parameters must be provided to retrieve the object.")
	errNoKeyNeeded = s3.ErrInvalidRequest.With("The encryption parameters are not applicable to this object.")
	errWrongKey    = s3.ErrAccessDenied.With(customerNeeds + "provide the correct secret key.")

	errPartNeedsKey = s3.ErrInvalidRequest.With("The multipart upload initiate requested encryption. " +
		"Subsequent part requests must include the appropriate encryption parameters.")
	errPartWrongKey = s3.ErrInvalidRequest.With(
		"The provided encryption parameters did not match the ones used originally.")
)

// Open returns the key of an existing object, or nil if the object is not encrypted. For an object
// with SSE-C, the request must have the customer's key in the headers with the given names.
func (k *Keyring) Open(
	ctx context.Context, r *Request, bucket cluster.BucketID, e *cluster.Entry, names *CustomerHeaders,
) (*Key, error) {
	// The header x-amz-server-side-encryption is refused, except when the source of a copy is
	// opened. There it is meant for the copy's target.
	if v := r.Header["X-Amz-Server-Side-Encryption"]; v != nil && names == &ObjectHeaders {
		return nil, s3.BadArgument(sseHeader, v[0], sseHeader+" header is not supported for this operation.")
	}
	customer, err := r.customerKey(names)
	if err != nil {
		return nil, err
	}
	if !e.Encrypted {
		if customer != nil {
			return nil, errNoKeyNeeded
		}
		return nil, nil
	}
	envelope, err := sse.DecodeEnvelope(cluster.GetAttribute(e.Attrs, cluster.AttrSSE))
	if err != nil {
		return nil, err
	}

	// Get the outer key.
	found := &Key{Envelope: *envelope}
	var outer []byte
	switch {
	case found.Method == sse.Customer && customer == nil:
		return nil, errNeedsKey
	case found.Method == sse.Customer:
		outer = customer.key
		found.keyMD5 = customer.md5
	case customer != nil:
		return nil, errNoKeyNeeded
	case r.NoContent:
		// The reply has no content of the object, so the key need not be decrypted.
		return found, nil
	case found.Method == sse.KMS:
		outer, err = k.openByKMS(ctx, r, &found.KMS)
		if err != nil {
			return nil, err
		}
	default:
		outer, err = k.accounts.ObjectKeyOf(ctx, account.ObjectKeyID(found.Outer))
		if err != nil {
			return nil, err
		}
	}

	// Decrypt the object's own key with the outer key.
	key, ok := envelope.Open(outer, sse.ObjectRef{Bucket: bucket, Key: e.Key})
	switch {
	case ok:
		found.cipher = &key
		return found, nil
	case found.Method == sse.Customer:
		return nil, errWrongKey
	}
	return nil, fault.New(fault.Corrupt, "gateway: the encryption key of %q is damaged, or belongs to another object",
		e.Key)
}

// OpenUpload returns the key for the parts of an upload. With SSE-C, the request must
// have the key that the upload began with.
func (k *Keyring) OpenUpload(
	ctx context.Context, r *Request, bucket cluster.BucketID, u *cluster.Upload,
) (*Key, error) {
	e := u.Template
	e.Key = u.Key
	found, err := k.Open(ctx, r, bucket, &e, &ObjectHeaders)
	// Amazon has errors of its own for parts.
	switch err { //nolint:errorlint // the errors below are never wrapped
	case errNeedsKey, errNoKeyNeeded:
		return nil, errPartNeedsKey
	case errWrongKey:
		return nil, errPartWrongKey
	}
	return found, err
}

// Describe sets the headers of a reply that say how an object is encrypted. e must not be nil.
func (k *Keyring) Describe(e *Key, set func(name, value string)) {
	if e.Method == sse.KMS {
		set(sseHeader+"-aws-kms-key-id", k.ARN(e.KMS.ID))
		if e.KMS.BucketKey {
			set(sseHeader+"-bucket-key-enabled", "true")
		}
	}
	if e.Method != sse.Customer {
		set(sseHeader, MethodName(e.Method))
		return
	}
	set("x-amz-server-side-encryption-customer-algorithm", aes256)
	set("x-amz-server-side-encryption-customer-key-MD5", e.keyMD5)
}

// These errors have different causes, but the client sees both as a plain AccessDenied. The gateway
// tells them apart with errors.Is.
var (
	ErrCustomerBlocked = s3.Explain(s3.ErrAccessDenied) // the bucket refuses SSE-C
	ErrKeyDenied       = s3.Explain(s3.ErrAccessDenied) // the key management service refuses the key
)

package s3

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"time"

	"ostor/gateway/policy"
)

// Credential is an access key with its secret and its user.
type Credential struct {
	AccessKey string
	Secret    string // never logged
	UserID    uint64 // the account
	Email     string // of UserID; the display name in replies to that user
	System    bool   // may use the management API, as far as Identity allows
	// AdminRoles has the policies of an administrator's ready-made roles. They may use the
	// management API as far as these policies and Identity allow. nil = they have no role.
	AdminRoles *policy.Layer

	Member      uint64 // the IAM user or role that has the key; 0 = the account's root user
	MemberEmail string
	Identity    *policy.Identity // the policies of whoever has the key; nil = none
	Temporary   bool             // the key comes with a session token, and ends by itself
	Parent      string           // the access key that made a temporary one; "" = a web identity did
	Restricted  bool             // the key has a policy of its own, and cannot get keys of other users
	Expiring    bool             // the permanent key, or Parent, has an expiry
	Application bool             // it belongs to one of the user's accounts
	SignedIn    bool             // the temporary key is a session of the console, from single sign-on
	// Stale says that the key may have been revoked, because its record cannot be read at the
	// moment. Such a caller gets nothing that lasts, like a bucket or a key.
	Stale bool

	Issued time.Time   // when the key was made, or an earlier time if that is not known
	Web    WebIdentity // that got a temporary key; zero for other keys

	Profile *Profile // what the customer says about the IAM user; nil = nothing
}

// Profile describes a user or role of a customer. It is not modified.
type Profile struct {
	ARN, Name string
	Role      bool
	OwnKeys   bool              // of a user: they may manage their application keys without a policy for that
	Link      string            // of a user: who they are at the identity provider of single sign-on
	Session   string            // of a role: the name that the caller gave it
	Tags      map[string]string // by key in lower case; those of a role's session replace the role's

	SourceIdentity string // of a role's session
}

// WebIdentity is a user of an identity provider.
type WebIdentity struct {
	Issuer   string `json:"issuer"`
	Subject  string `json:"subject"`
	Audience string `json:"audience"`
}

// Lookup returns the credential of an access key. It returns ErrInvalidAccessKeyID when the key
// does not exist or must not be used. The request then fails with this error, after the same work
// as for a known key. Every other error ends the verification, which returns it.
type Lookup func(ctx context.Context, accessKey string) (Credential, error)

// Signature is the verified signature of a request. Packages sigv4 and sigv2 return it. It proves
// that the holder of the secret signed the method, path and query of the request at Time, and all
// x-amz-* headers.
type Signature struct {
	Version    int // 2 or 4
	Credential Credential
	Presigned  bool      // the signature is in the query
	Time       time.Time // as the client says; at most the allowed skew from now

	Payload PayloadMode
	SHA256  [sha256.Size]byte // of the whole body, with PayloadHashed
	Chunks  ChunkVerifier     // with PayloadChunked and PayloadChunkedTrailer; otherwise nil
}

// ParseDate reads the date of a signed request: a Date or x-amz-date header. Clients send the
// formats of HTTP, RFC 822 with a numeric zone ("-0000", as `date -R` prints it), and ISO 8601 in
// its short form (20060102T150405Z) and its long one.
func ParseDate(s string) (time.Time, error) {
	t, err := http.ParseTime(s)
	for _, layout := range [...]string{
		time.RFC1123Z, "Mon, _2 Jan 2006 15:04:05 -0700", "Mon, _2 Jan 2006 15:04:05 MST", "20060102T150405Z",
		time.RFC3339,
	} {
		if err == nil {
			break
		}
		t, err = time.Parse(layout, s)
	}
	return t, err
}

// PayloadMode is how a signature protects the body (SigV4 guide, "x-amz-content-sha256").
type PayloadMode uint8

// The payload modes.
const (
	PayloadUnsigned        PayloadMode = iota // UNSIGNED-PAYLOAD, or no header
	PayloadHashed                             // the header has the SHA-256 of the body
	PayloadChunked                            // STREAMING-AWS4-HMAC-SHA256-PAYLOAD: each chunk is signed
	PayloadChunkedTrailer                     // STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER: and a signed trailer
	PayloadUnsignedTrailer                    // STREAMING-UNSIGNED-PAYLOAD-TRAILER: no signatures, maybe a trailer
)

// Values of x-amz-content-sha256 that are not a hash.
const (
	UnsignedPayload         = "UNSIGNED-PAYLOAD"
	StreamingPayload        = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
	StreamingPayloadTrailer = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
	StreamingUnsigned       = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
)

// Chunked reports whether the body is aws-chunked.
func (m PayloadMode) Chunked() bool { return m >= PayloadChunked }

// Trailing reports whether the body may have a trailer.
func (m PayloadMode) Trailing() bool { return m >= PayloadChunkedTrailer }

// ParsePayload reads the value of x-amz-content-sha256. "" is PayloadUnsigned. It returns
// ErrNotImplemented for the streaming modes of SigV4A, and ErrInvalidArgument for a value that is
// neither a mode nor 64 hex digits.
func ParsePayload(v string) (m PayloadMode, sum [sha256.Size]byte, err error) {
	switch v {
	case "", UnsignedPayload:
		return PayloadUnsigned, sum, nil
	case StreamingPayload:
		return PayloadChunked, sum, nil
	case StreamingPayloadTrailer:
		return PayloadChunkedTrailer, sum, nil
	case StreamingUnsigned:
		return PayloadUnsignedTrailer, sum, nil
	case "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD", "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD-TRAILER":
		return 0, sum, ErrNotImplemented.With("SigV4A is not implemented.")
	}
	var text [2 * sha256.Size]byte
	if len(v) == len(text) {
		copy(text[:], v)
		if _, err := hex.Decode(sum[:], text[:]); err == nil {
			return PayloadHashed, sum, nil
		}
	}
	return 0, sum, BadArgument("x-amz-content-sha256", v,
		"x-amz-content-sha256 must be UNSIGNED-PAYLOAD, a STREAMING- value that is supported, or a valid sha256 value.")
}

// ChunkVerifier verifies the signatures of an aws-chunked body, in order. It is not safe for
// concurrent use.
type ChunkVerifier interface {
	// VerifyChunk verifies the next chunk. sum is the SHA-256 of its data, and signature is the 64
	// hex digits that came with it.
	VerifyChunk(sum *[sha256.Size]byte, signature []byte) bool
	// VerifyTrailer verifies the trailer after the last chunk. sum is the SHA-256 of its canonical
	// form.
	VerifyTrailer(sum *[sha256.Size]byte, signature []byte) bool
}

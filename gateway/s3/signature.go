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
	UserID    uint64 // the id of the account that the key belongs to
	Email     string // the account's e-mail address, which replies show as its display name
	System    bool   // the caller may use the management API, as far as Identity allows

	// AdminRoles has the policies of an administrator's ready-made roles, or is nil for a caller
	// without such a role. An administrator may use the management API as far as these policies and
	// Identity allow.
	AdminRoles *policy.Layer

	Member      uint64 // the IAM user or role that has the key; 0 for the account's root user
	MemberEmail string
	Identity    *policy.Identity // the policies of the key's owner; nil if there are none
	Temporary   bool             // the key comes with a session token, and expires
	Parent      string           // the access key that has created this temporary key; empty for a web identity
	Restricted  bool             // the key has a policy of its own, and cannot get keys of other users
	Expiring    bool             // this permanent key, or the Parent of this temporary key, has an expiry date
	Application bool             // the key, or its Parent, is an application key in one of the user's key sets
	SignedIn    bool             // this temporary key is a console session from single sign-on

	// Stale says that the key may have been revoked, because its record cannot be read at the
	// moment. Such a caller may create nothing that lasts, such as a bucket or a key.
	Stale bool

	Issued time.Time   // when the key was created, or an earlier time if that is not known
	Web    WebIdentity // the web identity that has obtained this temporary key; zero for other keys

	Profile *Profile // describes the IAM user or role that has the key; may be nil
}

// Profile describes an IAM user or role of an account. It must not be modified.
type Profile struct {
	ARN, Name string
	Role      bool
	OwnKeys   bool              // this user may manage their own application keys without a policy for that
	Link      string            // the user's identity at the provider of single sign-on
	Session   string            // for a role, the name that the caller has given to the session
	Tags      map[string]string // keys are in lower case; a session's tags replace the tags of its role

	SourceIdentity string // for a role, the source identity of the session
}

// WebIdentity is a user of an identity provider.
type WebIdentity struct {
	Issuer   string `json:"issuer"`
	Subject  string `json:"subject"`
	Audience string `json:"audience"`
}

// Lookup returns the credential of an access key. It returns ErrInvalidAccessKeyID when the key
// does not exist or must not be used. The verifier of the signature then does the same work as for
// a known key before it fails, so that its timing does not reveal which keys exist. The verifier
// returns any other error at once.
type Lookup func(ctx context.Context, accessKey string) (Credential, error)

// Signature is the verified signature of a request. Packages sigv4 and sigv2 return it. It proves
// that somebody who knows the secret key signed the method, path, query and all x-amz-* headers of
// the request at Time.
type Signature struct {
	Version    int // 2 or 4
	Credential Credential
	Presigned  bool      // the signature is in the query
	Time       time.Time // when the client says that it signed; checked against the allowed clock skew

	Payload PayloadMode
	SHA256  [sha256.Size]byte // the hash of the whole body, if Payload is PayloadHashed
	Chunks  ChunkVerifier     // nil unless Payload is PayloadChunked or PayloadChunkedTrailer
}

// ParseDate reads the date of a signed request: a Date or x-amz-date header. Clients send the
// formats of HTTP, RFC 822 with a numeric zone ("-0000", as `date -R` prints it), and ISO 8601 in
// its short form (20060102T150405Z) and its long one.
func ParseDate(s string) (time.Time, error) {
	// Try the formats of HTTP first, and then each further layout until one fits.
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
	PayloadChunkedTrailer                     // STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER: signed chunks and trailer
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

	// Any other value must be the SHA-256 of the body in hex.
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

package s3

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// Limits of names and metadata.
const (
	MaxKeyBytes      = 1024    // of UTF-8
	MaxMetadataBytes = 2 << 10 // of user metadata: values, and names without x-amz-meta-
	// MaxFields bounds the signed headers of a request, and its query parameters. Amazon allows
	// 8 KB of headers, which is not enough for more.
	MaxFields = 512
)

// CheckBucketName returns ErrInvalidBucketName when a new bucket must not have the name s. A name
// has 3 to 63 bytes and consists of parts between periods. A part has lower-case letters, digits,
// hyphens and underscores, and begins and ends with a letter or digit. The name must not look like
// an IPv4 address, and must not have a prefix or suffix that S3 reserves. Amazon S3 does not allow
// underscores.
func CheckBucketName(s string) error {
	if reservedBucketName(s) {
		return ErrInvalidBucketName
	}
	return CheckMinIOBucketName(s)
}

// CheckMinIOBucketName is [CheckBucketName] without the reserved prefixes and suffixes, which MinIO
// lets its clients use.
func CheckMinIOBucketName(s string) error {
	if len(s) < 3 || len(s) > 63 || looksLikeIPv4(s) {
		return ErrInvalidBucketName
	}
	edge := true // the next byte is the first one of a part
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9':
			edge = false
		case c == '-' || c == '_':
			if edge || i+1 == len(s) || s[i+1] == '.' {
				return ErrInvalidBucketName
			}
		case c == '.':
			if edge || i+1 == len(s) {
				return ErrInvalidBucketName
			}
			edge = true
		default:
			return ErrInvalidBucketName
		}
	}
	return nil
}

// CheckExistingBucketName returns ErrInvalidBucketName when no bucket can have the name s. Only an
// import creates some of these names, because MinIO lists such directories of its drive as buckets.
// They may also have capital letters, colons, and underscores next to periods.
func CheckExistingBucketName(s string) error {
	if len(s) < 3 || len(s) > 63 || looksLikeIPv4(s) {
		return ErrInvalidBucketName
	}
	for i := range len(s) {
		switch c := s[i]; {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9', c >= 'A' && c <= 'Z':
		case i == 0 || i+1 == len(s), c != '-' && c != '.' && c != '_' && c != ':':
			return ErrInvalidBucketName
		case s[i:i+2] == "..", s[i:i+2] == ".-", s[i:i+2] == "-.":
			return ErrInvalidBucketName
		}
	}
	return nil
}

func looksLikeIPv4(s string) bool {
	parts := 1
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '.':
			parts++
		case c < '0' || c > '9':
			return false
		}
	}
	return parts == 4
}

// reservedBucketName reports whether S3 reserves the prefix or suffix of s (S3 User Guide, "General
// purpose bucket naming rules").
func reservedBucketName(s string) bool {
	for _, p := range [...]string{"xn--", "sthree-", "amzn-s3-demo-"} {
		if strings.HasPrefix(s, p) {
			return true
		}
	}
	for _, p := range [...]string{"-s3alias", "--ol-s3", ".mrap", "--x-s3", "--table-s3"} {
		if strings.HasSuffix(s, p) {
			return true
		}
	}
	return false
}

// CheckKey returns ErrKeyTooLong or ErrInvalidURI when s must not be the key of an object. A key
// has 1 to MaxKeyBytes bytes of valid UTF-8. Slashes, dots and control characters have no special
// meaning.
func CheckKey(s string) error {
	switch {
	case len(s) > MaxKeyBytes:
		return Explain(ErrKeyTooLong, Sizes("Size", int64(len(s)), "MaxSizeAllowed", MaxKeyBytes)...)
	case s == "" || !utf8.ValidString(s):
		return ErrInvalidURI
	}
	return nil
}

// CheckHeaderParam checks a query parameter that replaces the header with the same name. It returns
// ErrInvalidArgument unless the name is a token (RFC 9110, 5.6.2) and the value has no control
// characters. With a colon or a line feed, one parameter could look like several signed headers.
func CheckHeaderParam(name, value string) error {
	if name == "" || strings.ContainsFunc(name, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' ||
			strings.ContainsRune("!#$%&'*+-.^_`|~", r))
	}) {
		return ErrInvalidArgument.With("The query parameter " + strconv.Quote(name) + " is not the name of a header.")
	}
	if strings.ContainsFunc(value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }) {
		return ErrInvalidArgument.With("The query parameter " + name + " has control characters.")
	}
	return nil
}

// ReplicaHeader marks a request of replication. Its value is the time of the original version, in
// RFC 3339. Other S3 servers ignore it. ostor gives the replica this time, marks it, and does not
// replicate it again. The header must be signed.
const ReplicaHeader = "X-Ostor-Replica"

// NullVersion is the id of a version that was written without versioning.
const NullVersion = "null"

// KeepACLHeader makes an upload or a copy fail if its ACL would be ignored, as it is for callers
// with the policies of MinIO. Any value counts.
const KeepACLHeader = "X-Ostor-Keep-Acl"

// ImportHeader marks a request that copies a version from another store. Its value is the time of
// the version there, in RFC 3339. Only system users may send it, and it must be signed, like the
// other headers of imports.
const ImportHeader = "X-Ostor-Import"

// Other headers of imports.
const (
	// ImportVersionHeader has the id that the version has in the other store, or "null".
	ImportVersionHeader = "X-Ostor-Import-Version"
	// ImportOrderHeader has a time that orders the versions of a key, if that is not the time of
	// the version: at Amazon S3 that is the start of an upload.
	ImportOrderHeader = "X-Ostor-Import-Order"
	// ImportETagHeader has the ETag that the version has there.
	ImportETagHeader = "X-Ostor-Import-Etag"
)

// Other headers of replicas. They must be signed, too.
const (
	// ReplicaOfHeader has the bucket and the version id of the original: BUCKET/ID.
	ReplicaOfHeader = "X-Ostor-Replica-Of"
	// ReplicaOwnerHeader says that the replica belongs to the owner of its bucket. The caller needs
	// s3:ObjectOwnerOverrideToBucketOwner.
	ReplicaOwnerHeader = "X-Ostor-Replica-Owner"
	// ReplicaRetainedHeader has a retention of the original that has passed: MODE DATE. The headers
	// of S3 take only future dates. It counts if the caller has s3:PutObjectRetention.
	ReplicaRetainedHeader = "X-Ostor-Replica-Retained"
	// ReplicaPositionHeader has the position of the original among the versions of its key. It
	// decides whether the replica becomes the current version.
	ReplicaPositionHeader = "X-Ostor-Replica-Position"
	// ReplicaStampHeader says when the tags, the lock or the ACL in a request were set. The request
	// changes nothing if the version has a later change of them.
	ReplicaStampHeader = "X-Ostor-Replica-Stamp"
	// ReplicaCurrentHeader is in the reply to a new replica. It is "true" if the replica is the
	// current version, and otherwise "false".
	ReplicaCurrentHeader = "X-Ostor-Replica-Current"
)

// Shown returns a name as text that browsers show completely: with visible symbols for control
// characters, and replacement characters for bytes that are not UTF-8.
func Shown(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r < ' ':
			return 0x2400 + r // SYMBOL FOR ...
		case r == 0x7f:
			return 0x2421
		case r >= 0x80 && r < 0xa0:
			return 0xfffd
		}
		return r
	}, strings.ToValidUTF8(name, "\ufffd"))
}

// CheckRulePrefix refuses the prefix of a rule if no key can begin with it.
func CheckRulePrefix(prefix string) error {
	if len(prefix) > MaxKeyBytes {
		return ErrInvalidRequest.With("The Prefix is longer than any key, which has at most 1024 bytes.")
	}
	return nil
}

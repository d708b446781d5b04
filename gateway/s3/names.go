package s3

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// Limits of names and metadata.
const (
	// MaxKeyBytes limits the length of a key in bytes of UTF-8.
	MaxKeyBytes = 1024

	// MaxMetadataBytes limits the user metadata of an object: the sum of the lengths of its values,
	// and of its names without the prefix x-amz-meta-.
	MaxMetadataBytes = 2 << 10

	// MaxFields limits the number of signed headers of a request, and the number of its query
	// parameters. Amazon allows 8 KB of headers, and more headers than this do not fit into 8 KB.
	MaxFields = 512
)

// CheckBucketName returns ErrInvalidBucketName when a new bucket must not have the name s. A name
// has 3 to 63 bytes and consists of parts between periods. A part has lower-case letters, digits,
// hyphens and, unlike at Amazon S3, underscores. It begins and ends with a letter or digit. The
// name must not look like an IPv4 address, and must not have a prefix or suffix that S3 reserves.
func CheckBucketName(s string) error {
	if reservedBucketName(s) {
		return ErrInvalidBucketName
	}
	return CheckMinIOBucketName(s)
}

// CheckMinIOBucketName is like [CheckBucketName], but accepts the prefixes and suffixes that S3
// reserves, as MinIO does.
func CheckMinIOBucketName(s string) error {
	if len(s) < 3 || len(s) > 63 || looksLikeIPv4(s) {
		return ErrInvalidBucketName
	}
	// Periods divide the name into parts. Each part must begin and end with a lower-case letter or
	// a digit.
	atPartStart := true
	for i := range len(s) {
		isLast := i+1 == len(s)
		switch c := s[i]; {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9':
			atPartStart = false
		case c == '-' || c == '_':
			atPartEnd := isLast || s[i+1] == '.'
			if atPartStart || atPartEnd {
				return ErrInvalidBucketName
			}
		case c == '.':
			if atPartStart || isLast {
				return ErrInvalidBucketName
			}
			atPartStart = true
		default:
			return ErrInvalidBucketName
		}
	}
	return nil
}

// CheckExistingBucketName returns ErrInvalidBucketName when no bucket can have the name s. It is
// more lenient than [CheckBucketName]: it also allows capital letters, colons, and underscores next
// to periods. Only an import creates buckets with such names, because MinIO lists such directories
// of its drive as buckets.
func CheckExistingBucketName(s string) error {
	if len(s) < 3 || len(s) > 63 || looksLikeIPv4(s) {
		return ErrInvalidBucketName
	}
	for i := range len(s) {
		switch c := s[i]; {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9', c >= 'A' && c <= 'Z':
		case i == 0 || i+1 == len(s): // the name must begin and end with a letter or digit
			return ErrInvalidBucketName
		case c != '-' && c != '.' && c != '_' && c != ':':
			return ErrInvalidBucketName
		case s[i:i+2] == "..", s[i:i+2] == ".-", s[i:i+2] == "-.":
			return ErrInvalidBucketName
		}
	}
	return nil
}

// looksLikeIPv4 reports whether s has exactly three periods, and otherwise only digits.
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
	if name == "" || strings.ContainsFunc(name, isNotInToken) {
		return ErrInvalidArgument.With("The query parameter " + strconv.Quote(name) + " is not the name of a header.")
	}
	if strings.ContainsFunc(value, isControlButTab) {
		return ErrInvalidArgument.With("The query parameter " + name + " has control characters.")
	}
	return nil
}

// isNotInToken reports whether r is forbidden in a token of HTTP, such as the name of a header.
func isNotInToken(r rune) bool {
	switch {
	case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9':
		return false
	}
	return !strings.ContainsRune("!#$%&'*+-.^_`|~", r)
}

// isControlButTab reports whether r is an ASCII control character other than the tab.
func isControlButTab(r rune) bool {
	if r == '\t' {
		return false
	}
	return r < ' ' || r == 0x7f
}

// ReplicaHeader marks a request that replication sends. Its value is the time of the original
// version, in RFC 3339. ostor gives the new version this time, marks the version as a replica, and
// does not replicate it again. Other S3 servers ignore the header. It must be signed.
const ReplicaHeader = "X-Ostor-Replica"

// NullVersion is the id of a version that was written without versioning.
const NullVersion = "null"

// KeepACLHeader makes an upload or a copy fail if its ACL would be ignored. That happens to a
// caller whose policies were translated from MinIO and do not allow setting the ACL. The value of
// the header does not matter.
const KeepACLHeader = "X-Ostor-Keep-Acl"

// ImportHeader marks a request that copies a version from another store. Its value is the time of
// the version in that store, in RFC 3339. Only system users may send this header. Like the other
// headers of imports, it must be signed.
const ImportHeader = "X-Ostor-Import"

// Other headers of imports.
const (
	// ImportVersionHeader has the id that the version has in the other store, or "null".
	ImportVersionHeader = "X-Ostor-Import-Version"
	// ImportOrderHeader has the time by which the version is sorted among the versions of its key.
	// That can differ from the time in ImportHeader, because Amazon S3 dates a version by the
	// beginning of its upload.
	ImportOrderHeader = "X-Ostor-Import-Order"
	// ImportETagHeader has the ETag that the version has in the other store.
	ImportETagHeader = "X-Ostor-Import-Etag"
)

// Further headers of replication. In a request they must be signed, like ReplicaHeader.
const (
	// ReplicaOfHeader has the bucket and the version id of the original: BUCKET/ID.
	ReplicaOfHeader = "X-Ostor-Replica-Of"
	// ReplicaOwnerHeader says that the replica belongs to the owner of its bucket. The caller needs
	// s3:ObjectOwnerOverrideToBucketOwner.
	ReplicaOwnerHeader = "X-Ostor-Replica-Owner"
	// ReplicaRetainedHeader has an expired retention of the original, as "MODE DATE". The object
	// lock headers of S3 cannot carry it, because they take only future dates. The header has an
	// effect only if the caller has s3:PutObjectRetention.
	ReplicaRetainedHeader = "X-Ostor-Replica-Retained"
	// ReplicaPositionHeader has the position of the original among the versions of its key. It
	// decides whether the replica becomes the current version.
	ReplicaPositionHeader = "X-Ostor-Replica-Position"
	// ReplicaStampHeader says when the tags, the lock or the ACL in a request were set on the
	// original. The request changes nothing if the replica already has a later change of that
	// setting.
	ReplicaStampHeader = "X-Ostor-Replica-Stamp"
	// ReplicaCurrentHeader is in the reply to a new replica. It is "true" if the replica is the
	// current version, and otherwise "false".
	ReplicaCurrentHeader = "X-Ostor-Replica-Current"
)

// Shown returns a name in a form that browsers display completely. Control characters become
// visible symbols, and bytes that are not UTF-8 become replacement characters.
func Shown(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r < ' ':
			return 0x2400 + r // the symbol for r in Unicode's block "Control Pictures"
		case r == 0x7f:
			return 0x2421 // Unicode's symbol for DEL
		case r >= 0x80 && r < 0xa0: // these control characters have no symbols
			return utf8.RuneError
		}
		return r
	}, strings.ToValidUTF8(name, "\ufffd"))
}

// CheckRulePrefix refuses the Prefix of a rule in a bucket's configuration if it is longer than any
// key.
func CheckRulePrefix(prefix string) error {
	if len(prefix) > MaxKeyBytes {
		return ErrInvalidRequest.With("The Prefix is longer than any key, which has at most 1024 bytes.")
	}
	return nil
}

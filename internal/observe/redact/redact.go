// Package redact removes secrets from what clients have sent, before ostor shows or stores it. The
// trace and all logs use it, so each of them hides the same things.
//
// A signature or a session token is as good as a password until it expires. An access key that
// ostor does not know may be a secret key, because people swap the two. All of these also turn up
// in the wrong places: when a client escapes the question mark of a presigned URL, the whole query
// becomes a part of the object's key.
//
// The package has no goroutines or locks.
package redact

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Placeholder stands for what was removed.
const Placeholder = "..."

// secretNames are suffixes of the names of secret parameters. Parameters with an access key are
// among them, because the access key may really be a secret key.
var secretNames = []string{"signature", "security-token", "x-amz-credential", "awsaccesskeyid", "customer-key",
	"webidentitytoken", "sessiontoken", "secretkey", "secretaccesskey"}

// isSecretName reports whether a text ends with the name of a secret parameter, in any case.
func isSecretName(name string) bool {
	return slices.ContainsFunc(secretNames, func(end string) bool { return hasSuffixFold(name, end) })
}

func hasSuffixFold(s, end string) bool {
	return len(s) >= len(end) && strings.EqualFold(s[len(s)-len(end):], end)
}

// Text removes secrets from a text that a client has chosen, or that may quote such a text. It
// drops everything after the first name of a secret parameter, because nothing tells where the
// value of a misplaced parameter ends. A text without a secret costs no allocation.
func Text(s string) string {
	if strings.IndexByte(s, '=') < 0 && strings.IndexByte(s, '%') < 0 {
		return s
	}
	for i := range len(s) {
		// equalsSign returns the length of a plain or escaped "=" at the start of a text, or 0.
		if n := equalsSign(s[i:]); n > 0 && isSecretName(s[:i]) {
			return s[:i+n] + Placeholder
		}
	}
	return s
}

// equalsSign returns the length of the equals sign at the start of s, or 0 if there is none. The
// sign may have been percent-encoded any number of times, as in %3D or %253D.
func equalsSign(s string) int {
	if s[0] == '=' {
		return 1
	}
	if s[0] != '%' {
		return 0
	}

	// Each further encoding has turned the percent sign into %25.
	rest := s[1:]
	for strings.HasPrefix(rest, "25") {
		rest = rest[2:]
	}
	if !strings.HasPrefix(rest, "3d") && !strings.HasPrefix(rest, "3D") {
		return 0
	}
	return len(s) - len(rest) + 2
}

// UnknownKey shortens an access key that ostor does not know to its first characters and its
// length, because it may be a secret key.
func UnknownKey(key string) string {
	return fmt.Sprintf("%.4s%s (%d characters)", key, Placeholder, len(key))
}

// URI returns the path and the query of a request without the values of secret parameters. The
// other parameters stay.
func URI(uri string) string {
	path, query, hasQuery := strings.Cut(uri, "?")
	path = Text(withoutUser(path))
	if !hasQuery {
		return path
	}
	params := strings.Split(query, "&")
	// Replace the values of secret parameters, whose names may be percent-encoded. The function
	// Text then removes secrets that are inside other values.
	for i, p := range params {
		name, _, hasValue := strings.Cut(p, "=")
		if plain, err := url.QueryUnescape(name); err == nil && hasValue && isSecretName(plain) {
			p = name + "=" + Placeholder
		}
		params[i] = Text(p)
	}
	return path + "?" + strings.Join(params, "&")
}

// ForeignURL returns the URL of another site, such as a Referer, without its user, query and
// fragment. ostor cannot know which parameters of that site are secret.
func ForeignURL(address string) string {
	if i := strings.IndexAny(address, "?#"); i >= 0 {
		address = address[:i+1] + Placeholder
	}
	return Text(withoutUser(address))
}

// withoutUser removes the user and the password from a URL that has no query.
func withoutUser(address string) string {
	scheme, rest, isAbsolute := strings.Cut(address, "://")
	if !isAbsolute || strings.Contains(scheme, "/") {
		return address
	}

	// The user and the password end at the last @ before the path.
	host, _, _ := strings.Cut(rest, "/")
	return scheme + "://" + rest[strings.LastIndexByte(host, '@')+1:]
}

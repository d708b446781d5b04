package notify

import (
	"net/url"
	"strings"
)

// The prefix and the suffix of a rule are stored as they were given. Amazon wants them URL-encoded,
// with + for a space. Other servers, and earlier releases of ostor, take them literally. So a key
// matches if it matches either reading. A rule with an ARN of MinIO has only MinIO's reading:
// nothing is encoded, and * stands for any text.

// selects reports whether a key passes the filter of the rule. The prefix and the suffix may each
// match literally or URL-decoded. In a rule with an ARN of MinIO, they match only literally, and *
// stands for any text.
func (r *Rule) selects(key string) bool {
	if r.IsOfMinIO() {
		if strings.Contains(r.Prefix, "*") || strings.Contains(r.Suffix, "*") {
			return fitsPattern(key, r.Prefix+"*"+r.Suffix)
		}
		return strings.HasPrefix(key, r.Prefix) && strings.HasSuffix(key, r.Suffix)
	}
	if !strings.HasPrefix(key, r.Prefix) && !strings.HasPrefix(key, r.decoded(r.Prefix)) {
		return false
	}
	return strings.HasSuffix(key, r.Suffix) || strings.HasSuffix(key, r.decoded(r.Suffix))
}

// decoded URL-decodes the prefix or the suffix of a rule, as Amazon does. It returns the text
// unchanged if it cannot be decoded, or if the rule has an ARN of MinIO.
func (r *Rule) decoded(part string) string {
	if text, err := url.QueryUnescape(part); err == nil && !r.IsOfMinIO() {
		return text
	}
	return part
}

// sharesKeys reports whether some key could pass the filters of both rules. It compares the two
// filters once literally and once URL-decoded, but never a literal filter with a decoded one. That
// is because a+b and a%2Bb are Amazon's way to tell a space from a plus, and must not count as
// overlapping.
func (r *Rule) sharesKeys(o *Rule) bool {
	// either reports whether one of a and b is a prefix or suffix of the other. The function "has"
	// is strings.HasPrefix or strings.HasSuffix.
	either := func(has func(s, part string) bool, a, b string) bool {
		// Compare the texts as they are, and then both URL-decoded.
		return has(a, b) || has(b, a) || has(r.decoded(a), o.decoded(b)) || has(o.decoded(b), r.decoded(a))
	}
	return either(strings.HasPrefix, r.Prefix, o.Prefix) && either(strings.HasSuffix, r.Suffix, o.Suffix)
}

// fitsPattern compares a key with a pattern that has at least one *. Unlike in a policy, ? is no
// wildcard.
func fitsPattern(key, pattern string) bool {
	// The key must begin with the first part, have the middle parts in order, and end with the
	// last.
	parts := strings.Split(pattern, "*")
	rest, ok := strings.CutPrefix(key, parts[0])
	for _, part := range parts[1 : len(parts)-1] {
		if ok {
			_, rest, ok = strings.Cut(rest, part)
		}
	}
	return ok && strings.HasSuffix(rest, parts[len(parts)-1])
}

package s3

import (
	"net/http"
	"strings"
	"time"
)

// Conditions are the headers that make a request depend on the state of the object. The zero value
// has no conditions.
type Conditions struct {
	IfMatch           string    // "*" or a list of ETags, as sent; empty if the header is missing
	IfNoneMatch       string    // "*" or ETags, in the same form as IfMatch
	IfModifiedSince   time.Time // zero if the header is missing or not a date
	IfUnmodifiedSince time.Time // zero if the header is missing or not a date
}

// ParseConditions reads the conditions of a GET or HEAD request.
func ParseConditions(h http.Header) Conditions {
	return conditions(h, "If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since")
}

// ParseCopyConditions reads the conditions on the source of a copy.
func ParseCopyConditions(h http.Header) Conditions {
	return conditions(h, "X-Amz-Copy-Source-If-Match", "X-Amz-Copy-Source-If-None-Match",
		"X-Amz-Copy-Source-If-Modified-Since", "X-Amz-Copy-Source-If-Unmodified-Since")
}

// conditions reads the conditions from the four headers with the given names.
func conditions(h http.Header, match, noneMatch, modified, unmodified string) (c Conditions) {
	if v := h[match]; len(v) > 0 {
		c.IfMatch = strings.Join(v, ",")
	}
	if v := h[noneMatch]; len(v) > 0 {
		c.IfNoneMatch = strings.Join(v, ",")
	}
	// A date that cannot be read must be ignored (RFC 9110, 13.1.3).
	if v := h[modified]; len(v) == 1 {
		c.IfModifiedSince, _ = ParseConditionTime(v[0])
	}
	if v := h[unmodified]; len(v) == 1 {
		c.IfUnmodifiedSince, _ = ParseConditionTime(v[0])
	}
	return c
}

// IsZero reports whether there is no condition.
func (c *Conditions) IsZero() bool { return *c == Conditions{} }

// EvaluateRead checks the conditions of a GET or HEAD request. etag has no quotes. It returns nil,
// ErrPreconditionFailed or ErrNotModified. If-Match overrides If-Unmodified-Since, and
// If-None-Match overrides If-Modified-Since (RFC 9110, 13.2.2).
func (c *Conditions) EvaluateRead(etag string, modified time.Time) error {
	modified = modified.Truncate(time.Second) // HTTP dates have whole seconds
	switch {
	case c.IfMatch != "":
		if !matchETag(c.IfMatch, etag) {
			return ErrPreconditionFailed
		}
	case !c.IfUnmodifiedSince.IsZero() && modified.After(c.IfUnmodifiedSince):
		return ErrPreconditionFailed
	}
	switch {
	case c.IfNoneMatch != "":
		if matchETag(c.IfNoneMatch, etag) {
			return ErrNotModified
		}
	case !c.IfModifiedSince.IsZero() && !modified.After(c.IfModifiedSince):
		return ErrNotModified
	}
	return nil
}

// EvaluateCopy checks the conditions on the source of a copy. It works like EvaluateRead, but every
// failure is ErrPreconditionFailed, as in CopyObject.
func (c *Conditions) EvaluateCopy(etag string, modified time.Time) error {
	if c.EvaluateRead(etag, modified) != nil {
		return ErrPreconditionFailed
	}
	return nil
}

// RangeHolds evaluates If-Range: it reports whether the server may answer a Range header with a
// part of the object. Without If-Range the result is true. With If-Range, the object must still
// have the ETag or date that the header names. Otherwise the client gets the whole object, so that
// it does not join parts of two versions. ETags are compared strongly, and dates must be equal (RFC
// 9110, 13.1.5).
func RangeHolds(h http.Header, etag string, modified time.Time) bool {
	v, ok := h["If-Range"]
	if !ok {
		return true
	}
	// A weak ETag, which begins with "W/", never matches in a strong comparison.
	if len(v) != 1 || strings.HasPrefix(v[0], "W/") {
		return false
	}
	if t, ok := ParseConditionTime(v[0]); ok {
		return t.Equal(modified.Truncate(time.Second))
	}
	return TrimETag(v[0]) == etag
}

// matchETag reports whether etag is in a list such as the value of If-Match. Weak ETags match when
// their text is equal, because an ETag of this server always stands for the exact bytes.
func matchETag(list, etag string) bool {
	for tag := range strings.SplitSeq(list, ",") {
		if t := TrimETag(tag); t == "*" || t == etag {
			return true
		}
	}
	return false
}

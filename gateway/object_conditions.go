package gateway

import (
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// A name server can check only a single ETag as the condition of a write. The gateway checks the
// other conditions of HTTP against the current object, and makes the write depend on that object's
// ETag.

// parseWriteCondition turns the conditional headers of a write into a condition that a name server
// can check. writeCondition calls it for requests that have such a header.
func (c *call) parseWriteCondition() (cluster.Condition, error) {
	var cond cluster.Condition
	match := c.r.Header["If-Match"]
	none := c.r.Header["If-None-Match"]
	if len(match) > 1 || len(none) > 1 {
		return cond, invalidRequest("A condition is given more than once.")
	}
	if len(match) == 1 {
		cond.IfMatch = s3.TrimETag(match[0])
		if cond.IfMatch == "" {
			return cond, invalidArgument("If-Match is empty.")
		}
	}
	if len(none) == 1 {
		cond.IfNoneMatch = s3.TrimETag(none[0])
		if cond.IfNoneMatch == "" {
			return cond, invalidArgument("If-None-Match is empty.")
		}
	}
	if cond.IfMatch != "" && cond.IfNoneMatch != "" {
		return cond, notImplemented("If-Match together with If-None-Match in a write")
	}
	if cond.IfMatch != "" { // If-Match takes precedence over If-Unmodified-Since
		return cond, nil
	}
	// TrimETag has removed the quotes around a single ETag, so only a list of ETags still has
	// quotes or commas.
	listsETags := strings.ContainsAny(cond.IfNoneMatch, `",`)
	if !listsETags && !c.hasDateCondition() {
		return cond, nil
	}

	// A name server cannot check a date or a list of ETags. Check them here, and let the write
	// succeed only if the object is still the same.
	switch etag, err := c.checkedETag(cluster.LookupRequest{Bucket: c.bkt.ID, Key: c.key}); {
	case err != nil:
		return cond, err
	case etag == "": // there is no object, so the write may succeed only if there still is none
		return cluster.Condition{IfNoneMatch: "*"}, nil
	default:
		return cluster.Condition{IfMatch: etag}, nil
	}
}

// conditionsOfWrite returns the conditional headers of a request that changes something. It ignores
// If-Modified-Since (RFC 9110, 13.1.3), which web applications send with every request to get
// around caches.
func (c *call) conditionsOfWrite() s3.Conditions {
	all := s3.ParseConditions(c.r.Header)
	cond := s3.Conditions{IfMatch: all.IfMatch, IfNoneMatch: all.IfNoneMatch}
	if date := c.header("If-Unmodified-Since"); date != "" {
		cond.IfUnmodifiedSince, _ = s3.ParseConditionTime(date) // checkHeader has refused an invalid date
	}
	return cond
}

// hasDateCondition reports whether the request has an If-Unmodified-Since with a date.
func (c *call) hasDateCondition() bool { return !c.conditionsOfWrite().IfUnmodifiedSince.IsZero() }

// checkConditionsOfWrite returns ErrPreconditionFailed unless the conditions hold for a version.
func (c *call) checkConditionsOfWrite(e *cluster.Entry) error {
	cond := c.conditionsOfWrite()
	// Evaluate them as for a read. Where a read would get 304, a write gets 412 too.
	if cond.EvaluateRead(e.ETag, e.Modified) != nil {
		return s3.ErrPreconditionFailed
	}
	return nil
}

// checkedETag looks up an object, checks the conditions of the write against it, and returns its
// ETag. It returns "" if there is no object. The request must have no If-Match.
func (c *call) checkedETag(r cluster.LookupRequest) (string, error) {
	ns, err := c.nameServer()
	if err != nil {
		return "", err
	}
	e, err := ns.Lookup(c.r.Context(), r)
	switch {
	case fault.KindOf(err) == fault.NotFound, err == nil && e.DeleteMarker:
		return "", nil
	case err != nil:
		return "", err
	}
	return e.ETag, c.checkConditionsOfWrite(&e)
}

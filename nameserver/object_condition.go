package nameserver

import (
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// checkConditions checks the conditions of a write. cur is the version that the write would replace
// or remove, or nil. A delete marker counts as no object. It returns fault.NotFound when a
// condition needs an object and there is none, and fault.Precondition when a condition does not
// hold.
//
// Source: S3 User Guide, "Conditional requests"; RFC 9110, 13.1 (strong comparison).
func checkConditions(c *cluster.Condition, cur table.RawEntry) error {
	needsObject := c.IfMatch != "" || c.IfModified != nil || c.IfSize != nil
	if !needsObject && c.IfNoneMatch == "" {
		return nil
	}
	if cur == nil || cur.DeleteMarker() {
		if needsObject {
			return fault.New(fault.NotFound, "the request has a condition on an object that does not exist")
		}
		return nil
	}
	// The object key is not needed for the comparison, so it is left empty.
	e, err := table.DecodeEntry(cur, "", table.DetailListing)
	if err != nil {
		return err
	}
	switch {
	case c.IfMatch != "" && c.IfMatch != "*" && c.IfMatch != e.ETag:
		return fault.New(fault.Precondition, "If-Match: the ETag is %q", e.ETag)
	case c.IfNoneMatch == "*":
		return fault.New(fault.Precondition, "If-None-Match: the object exists")
	case c.IfNoneMatch != "" && c.IfNoneMatch == e.ETag:
		return fault.New(fault.Precondition, "If-None-Match: the ETag is %q", e.ETag)
	case c.IfModified != nil && c.IfModified.Unix() != e.Modified.Unix():
		return fault.New(fault.Precondition, "the object was modified at %s", e.Modified)
	case c.IfSize != nil && *c.IfSize != e.Size:
		return fault.New(fault.Precondition, "the object has %d bytes", e.Size)
	}
	return nil
}

package gateway

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"ostor/gateway/internal/content"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// deleteObject answers DeleteObject. As in S3, deleting a missing object succeeds, unless the
// request has a condition.
func (g *Gateway) deleteObject(c *call) error {
	if from, ok := c.write.source.(*fromImport); ok {
		return from.delete(c)
	}

	// Describe the deletion for the name server: the version, the bypass of a retention, and the
	// conditions.
	r := g.deleteRequest(c, c.key)
	versioned := c.query.has("versionId")
	if versioned {
		if err := c.readVersion(c.query.get("versionId"), &r.LookupRequest); err != nil {
			return err
		}
	}
	var err error
	r.Bypass, err = c.bypasses(c.key, c.query.get("versionId"))
	if err != nil {
		return err
	}
	if err := c.deleteCondition(&r.Condition); err != nil {
		return err
	}
	// A name server cannot check If-Unmodified-Since. Check it here, and let the deletion depend on
	// the ETag of the object that has met it.
	if r.Condition.IfMatch == "" && c.hasDateCondition() {
		r.Condition.IfMatch, err = c.checkedETag(r.LookupRequest)
		if err != nil {
			return err
		}
		// An empty condition means that there is no object. Delete nothing then, because an object
		// that is created right now would not meet If-Unmodified-Since.
		if r.Condition == (cluster.Condition{}) && !versioned {
			return c.replyEmpty(http.StatusNoContent)
		}
	}

	// Delete, and let the name server queue the change for events and replication.
	r.Notes = c.notesForVersion(deletionEvent(&r), &r.LookupRequest)
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	deleted, err := c.deleteOrReplicate(ctx, r)
	// For "If-Match: *", a delete marker fails the condition, and does not count as a missing key.
	if r.Condition.IfMatch == "*" && errors.Is(err, s3.ErrNoSuchKey) && c.isDeleteMarker(r.LookupRequest) {
		return s3.ErrPreconditionFailed // S3 User Guide, "How to perform conditional deletes"
	}
	if err != nil {
		return c.explainBypass(err, c.key, c.query.get("versionId"))
	}

	// Say in the reply which version was removed, or which delete marker was added.
	if deleted.DeleteMarker {
		c.set("x-amz-delete-marker", "true")
	}
	id := deletedVersion(deleted)
	if r.Imported != "" && deleted.Found { // clients know an imported version by its id in the other store
		id = r.Imported
	}
	showsVersion := versioned || c.bkt.Versioning != cluster.Unversioned
	if showsVersion && id != "" {
		c.set("x-amz-version-id", id)
	}
	return c.replyEmpty(http.StatusNoContent)
}

// isDeleteMarker reports whether a version is known to be a delete marker. The error of a
// conditional deletion does not say that, because name servers treat a delete marker like a missing
// object.
func (c *call) isDeleteMarker(r cluster.LookupRequest) bool {
	ns, err := c.nameServer()
	if err != nil {
		return false
	}
	e, err := ns.Lookup(c.r.Context(), r)
	return err == nil && e.DeleteMarker
}

// deleteRequest returns the request with which a name server deletes the current version of a key.
func (g *Gateway) deleteRequest(c *call, key string) cluster.DeleteEntryRequest {
	return cluster.DeleteEntryRequest{
		LookupRequest: cluster.LookupRequest{Bucket: c.bkt.ID, Key: key},
		Versioning:    c.bkt.Versioning,
		Owner:         c.who.user,
		Modified:      c.modified(),
	}
}

// deleteEntry sends a deletion to the name server of its key, and tells the background jobs.
func (g *Gateway) deleteEntry(ctx context.Context, r cluster.DeleteEntryRequest) (cluster.Deleted, error) {
	ns, err := g.topology.KeysFor(r.Bucket, r.Key)
	if err != nil {
		return cluster.Deleted{}, err
	}
	d, err := ns.DeleteEntry(ctx, r)
	if fault.KindOf(err) == fault.NotFound { // only a conditional deletion fails for a missing key
		return d, s3.ErrNoSuchKey
	}
	// If the result has no version, the deletion has changed nothing.
	if err == nil && !d.Version.IsZero() {
		g.wakeJobs(r.Notes, r.Bucket, r.Key)
	}
	return d, explainLock(err)
}

// deletedVersion returns the version id for the reply to a delete, or "".
func deletedVersion(d cluster.Deleted) string {
	switch {
	case d.Null:
		return s3.NullVersion
	case d.Version.IsZero():
		return ""
	}
	return d.Version.String()
}

// deleteCondition reads the conditions of a DeleteObject.
func (c *call) deleteCondition(cond *cluster.Condition) error {
	if len(c.r.Header["If-None-Match"]) > 0 {
		return notImplemented("If-None-Match in a delete")
	}
	match := c.r.Header["If-Match"]
	if len(match) > 1 {
		return invalidRequest("A condition is given more than once.")
	}
	if len(match) == 1 {
		cond.IfMatch = s3.TrimETag(match[0])
		if cond.IfMatch == "" { // an empty ETag must not mean "no condition"
			return invalidArgument("If-Match is empty.")
		}
	}
	if v := c.r.Header["X-Amz-If-Match-Last-Modified-Time"]; len(v) > 0 {
		t, ok := s3.ParseConditionTime(v[0])
		if !ok {
			return badArgument(
				"x-amz-if-match-last-modified-time", v[0], "x-amz-if-match-last-modified-time is not a date.")
		}
		cond.IfModified = &t
	}
	if v := c.r.Header["X-Amz-If-Match-Size"]; len(v) > 0 {
		n, err := strconv.ParseInt(v[0], 10, 64)
		if err != nil || n < 0 {
			return badArgument("x-amz-if-match-size", v[0], "x-amz-if-match-size is not a size.")
		}
		cond.IfSize = &n
	}
	return nil
}

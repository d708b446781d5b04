package gateway

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"ostor/gateway/internal/content"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

const (
	maxDeleteKeys = 1000
	// maxDeleteXML is the largest document of a DeleteObjects, in bytes. It is enough for a
	// thousand keys of 1024 bytes with versions and conditions, even if every byte is escaped as
	// six.
	maxDeleteXML = 8 << 20
	// deleteConcurrent is how many keys of one request are deleted in parallel. Parallel deletions
	// share the disk syncs of the name servers.
	deleteConcurrent = 32
)

// deleteObjects answers DeleteObjects. Each key is authorised and deleted as in a DeleteObject.
func (g *Gateway) deleteObjects(c *call) error {
	body, err := c.openBody(maxDeleteXML)
	if err != nil {
		return documentError(err)
	}
	if !body.Digested() {
		return invalidRequest("Missing required header for this request: Content-MD5 OR x-amz-checksum-*")
	}
	var doc s3.Delete
	if err := s3.DecodeXML(body, maxDeleteXML, &doc); err != nil {
		return err
	}
	if len(doc.Objects) > maxDeleteKeys {
		return s3.MalformedXML("Delete takes up to 1000 elements Object.")
	}
	if slices.ContainsFunc(doc.Objects, func(o s3.DeleteObject) bool { return o.Key == "" }) {
		return s3.ErrUserKeyMustBeSpecified
	}

	// Delete the keys in several goroutines, whose stacks count as memory of the request. The reply
	// may begin meanwhile, so that the client does not time out.
	if err := c.keepMemory(int64(min(len(doc.Objects), deleteConcurrent)) * stackBytes); err != nil {
		return err
	}
	err = c.keepAlive(func() error {
		c.record.deleted = g.deleteAll(c, doc.Objects)
		// Return the refusal by the bucket's rate limit, if there was one.
		return c.limits.bucketErr
	})
	// If the rate limit of the bucket has refused all keys, fail the whole request, because clients
	// retry a failed request, but not single keys. But if the status 200 has been sent, send the
	// result, because most clients then look only at the errors of the keys.
	if err != nil && !c.w.begun() {
		return err
	}
	return c.replyXML(func(x *s3.XML) { s3.WriteDeleteResult(x, c.record.deleted, doc.Quiet) })
}

// deleteAll deletes the objects in parallel, and returns the result for each.
func (g *Gateway) deleteAll(c *call, objects []s3.DeleteObject) []s3.DeletedObject {
	done := make([]s3.DeletedObject, len(objects))
	var next atomic.Int64 // the index of the next object that no worker has taken
	var workers sync.WaitGroup
	for range min(len(done), deleteConcurrent) {
		workers.Go(func() {
			for {
				i := int(next.Add(1)) - 1
				if i >= len(done) {
					return
				}
				done[i] = g.deleteOne(c, i, &objects[i])
			}
		})
	}
	workers.Wait()
	return done
}

// The message that explains why a key of DeleteObjects was refused repeats that key. To save
// memory, a key of more than shortKeyBytes gets such a message only if it is among the first
// explainedKeys of the request.
const (
	explainedKeys = 100
	shortKeyBytes = 128
)

// withoutKey returns the S3 error for err. If that is a refusal whose message contains the key, it
// returns the same kind of error with its standard message instead.
func withoutKey(err error, key string) *s3.Error {
	switch e := errorFor(err); {
	case e.Status != http.StatusForbidden || !strings.Contains(e.Message, key):
		return e
	case isLocked(err):
		return s3.ErrLocked
	}
	return s3.ErrAccessDenied
}

// deleteOne deletes o, the object with index i in a DeleteObjects, and returns its result. Several
// goroutines call it at the same time.
func (g *Gateway) deleteOne(c *call, i int, o *s3.DeleteObject) s3.DeletedObject {
	out := s3.DeletedObject{Key: o.Key, VersionID: o.VersionID}

	// fail returns the result with an error. It also records a refusal, and logs a failure of the
	// server.
	fail := func(err error) s3.DeletedObject {
		out.Err = errorFor(err)
		// In a long list, the errors of later keys leave a long key out of their message.
		if i >= explainedKeys && len(o.Key) > shortKeyBytes {
			out.Err = withoutKey(err, o.Key)
		}
		out.Message = out.Err.Message
		if out.Err.Status == http.StatusForbidden {
			c.result.refused.addKey(i, err)
		}
		serverFailed := out.Err.Status >= http.StatusInternalServerError && out.Err.Status != http.StatusNotImplemented
		if serverFailed && !errors.Is(err, s3.ErrSlowDown) {
			g.logFailure(c, out.Err, err)
		}
		return out
	}

	// Check and authorise the key as in a DeleteObject.
	if err := s3.CheckKey(o.Key); err != nil {
		return fail(err)
	}
	r := g.deleteRequest(c, o.Key)
	if o.VersionID != "" {
		if err := parseVersion(o.VersionID, &r.LookupRequest); err != nil {
			return fail(s3.ErrNoSuchVersion)
		}
	}
	if err := c.authorizeKey(o); err != nil {
		return fail(err)
	}
	if !canHaveVersion(c.bkt, &r.LookupRequest) {
		return fail(s3.ErrNoSuchVersion)
	}
	if err := c.limitBucket(); err != nil {
		return fail(err)
	}
	var err error
	// Find out whether the deletion may bypass a governance retention.
	r.Bypass, err = c.bypasses(o.Key, o.VersionID)
	if err != nil {
		return fail(err)
	}
	if err := bulkCondition(o, &r.Condition); err != nil {
		return fail(err)
	}

	// Delete, and let the name server queue the change for events and replication.
	r.Notes = c.notesForVersion(deletionEvent(&r), &r.LookupRequest)
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	d, err := g.deleteEntry(ctx, r)
	if err != nil {
		return fail(c.explainBypass(err, o.Key, o.VersionID))
	}
	if d.DeleteMarker {
		out.DeleteMarker = true
		out.DeleteMarkerVersionID = deletedVersion(d)
		if r.Imported != "" {
			// Clients know an imported version by its id in the other store.
			out.DeleteMarkerVersionID = r.Imported
		}
	}
	return out
}

// bulkCondition reads the conditions for one object of a DeleteObjects.
func bulkCondition(o *s3.DeleteObject, cond *cluster.Condition) error {
	if o.ETag != "" {
		cond.IfMatch = s3.TrimETag(o.ETag)
		if cond.IfMatch == "" {
			return invalidArgument("ETag is empty.")
		}
	}
	if o.LastModifiedTime != "" {
		t, ok := s3.ParseConditionTime(o.LastModifiedTime)
		if !ok {
			return invalidArgument("LastModifiedTime is not a date.")
		}
		cond.IfModified = &t
	}
	if o.Size != nil {
		n, err := strconv.ParseInt(*o.Size, 10, 64)
		if err != nil || n < 0 {
			return invalidArgument("Size is not a size.")
		}
		cond.IfSize = &n
	}
	return nil
}

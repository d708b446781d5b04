package gateway

import (
	"context"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/replication"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/cluster/replicaorder"
	"ostor/internal/fault"
)

// This file has the receiving side of replication: requests with s3.ReplicaHeader.

// fromReplica is the [versionSource] of a replica.
type fromReplica struct {
	fromClient
	time     time.Time // when the original was written
	position replicaorder.Position

	// stamp says when the tags, the lock or the ACL in the request were set. It is zero if the
	// sender has given none.
	stamp replicaorder.Stamp
}

func (r fromReplica) written() time.Time { return r.time }

// annotate adds the attributes that mark a version as a replica. With these attributes the name
// server orders the replica among the other versions, and recognises a repeated request. annotate
// returns no notes for the replication queue, because replicas are not replicated again.
func (r fromReplica) annotate(c *call, e cluster.Entry) ([]cluster.Attribute, []cluster.Note) {
	record := replicaorder.Record{Position: r.position, Writer: c.who.self(), RandomETag: c.getsRandomETag(&e)}
	attrs := cluster.SetAttribute(e.Attrs, cluster.AttrReplica, replication.ReplicaOf(c.header(s3.ReplicaOfHeader)))
	return cluster.SetAttribute(attrs, cluster.AttrOrder, record.Encode()), nil
}

// getsRandomETag reports whether the ETag of a new version is random, and not the MD5 of its
// content. That is so if the bucket asks for it, and with SSE-KMS or SSE-C.
func (c *call) getsRandomETag(e *cluster.Entry) bool {
	if c.randomETags() {
		return true
	}
	envelope := attr(e.Attrs, cluster.AttrSSE)
	if envelope == nil {
		return false
	}
	how, err := sse.DecodeEnvelope(envelope)
	return err == nil && how.Method != sse.Managed
}

// replicaHeader sets the reply header that tells the sender of a replica whether e has become the
// current version. It does nothing for other requests.
func (c *call) replicaHeader(e *cluster.Entry) {
	if _, ok := c.write.source.(fromReplica); ok {
		c.set(s3.ReplicaCurrentHeader, strconv.FormatBool(e.Latest))
	}
}

// withStamp returns set, the attributes that a request changes. If the request replicates such a
// change, withStamp appends one more attribute: a stamp that says when set[0] was changed at the
// source.
func (c *call) withStamp(set ...cluster.Attribute) []cluster.Attribute {
	r, ok := c.write.source.(fromReplica)
	if !ok || r.stamp.Time.IsZero() {
		return set
	}
	return append(set, r.stamp.Attribute(set[0].ID))
}

// deleteOrReplicate carries out the deletion of a DeleteObject. If the request is the replica of a
// delete marker, it creates the marker at the position that its original has among the versions,
// like any other replica.
func (c *call) deleteOrReplicate(ctx context.Context, r cluster.DeleteEntryRequest) (cluster.Deleted, error) {
	from, ok := c.write.source.(fromReplica)
	if !ok || !addsPlainMarker(&r) {
		return c.g.deleteEntry(ctx, r)
	}
	ns, err := c.nameServer()
	if err != nil {
		return cluster.Deleted{}, err
	}
	marker := cluster.Entry{Key: r.Key, DeleteMarker: true, Modified: r.Modified, Owner: r.Owner}
	// annotate marks the entry as a replica. It returns no notes, because replicas are not
	// replicated again.
	marker.Attrs, _ = from.annotate(c, marker)
	e, err := ns.CreateEntry(ctx, cluster.CreateEntryRequest{Bucket: r.Bucket, Versioning: r.Versioning, Entry: marker,
		Notes: r.Notes})
	// A name server of a release before 0.6.0 refuses a delete marker in CreateEntry. Fall back to
	// an ordinary deletion.
	if fault.KindOf(err) == fault.Invalid {
		return c.g.deleteEntry(ctx, r)
	}
	if err != nil {
		return cluster.Deleted{}, explainLock(err)
	}
	c.g.wakeJobs(r.Notes, r.Bucket, r.Key)
	c.replicaHeader(&e)
	d := cluster.Deleted{DeleteMarker: true, Null: e.Null, Version: e.Version}
	// A marker that has arrived late is a noncurrent version with an internal id. Return the id by
	// which clients know it.
	if alias, err := cluster.ParseVersionID(e.ClientID()); err == nil {
		d.Version = alias
	}
	return d, nil
}

// addsPlainMarker reports whether a deletion adds a delete marker without any condition.
func addsPlainMarker(r *cluster.DeleteEntryRequest) bool {
	if !r.Version.IsZero() || r.Null {
		return false
	}
	return r.Versioning != cluster.Unversioned && r.Condition == cluster.Condition{}
}

var (
	replicateObject = only("s3:ReplicateObject")
	replicateDelete = only("s3:ReplicateDelete")
	overrideOwner   = only("s3:ObjectOwnerOverrideToBucketOwner")
)

// authorizeReplica returns AccessDenied unless the caller may write replicas. Otherwise it reads
// the headers that describe the original, and marks the request as the write of a replica.
func (c *call) authorizeReplica(t *target) error {
	if c.sig == nil || c.sig.Version == 2 { // signature version 2 does not cover s3.ReplicaHeader
		return denied("A replica needs signature version 4.")
	}
	a := replicateObject
	if c.op.class == classDelete {
		a = replicateDelete
	}
	if err := c.authorizeTarget(t, a); err != nil {
		return err
	}
	if c.r.Header[s3.ReplicaOwnerHeader] != nil { // the replica shall belong to the bucket's owner
		if err := c.authorizeTarget(t, overrideOwner); err != nil {
			return err
		}
	}
	from, err := c.readReplica()
	if err != nil {
		return err
	}
	c.write.source = from
	return nil
}

// readReplica reads the times in the headers of a replica. No time in the result lies more than
// replicaorder.MaxClockSkew in the future.
func (c *call) readReplica() (r fromReplica, err error) {
	latest := c.g.clock().Add(replicaorder.MaxClockSkew)
	r.time, err = c.timeOfOriginal(s3.ReplicaHeader, latest)
	if err != nil {
		return r, err
	}
	// The position orders the replica among the versions of its key. Guess it unless a header gives
	// it.
	r.position = replicaorder.Guess(r.time, c.header(s3.ReplicaOfHeader))
	if v := c.header(s3.ReplicaPositionHeader); v != "" {
		r.position, err = replicaorder.ParsePosition(v)
		if err != nil {
			return r, badArgument(strings.ToLower(s3.ReplicaPositionHeader), v,
				"The header must have the position of the original.")
		}
	}
	// The stamp says when the tags, the lock or the ACL were changed at the source.
	if v := c.header(s3.ReplicaStampHeader); v != "" {
		r.stamp, err = replicaorder.ParseStamp(v)
		if err != nil {
			return r, badArgument(strings.ToLower(s3.ReplicaStampHeader), v,
				"The header must have the stamp of the change.")
		}
	}
	// Clamp a position or a stamp from the future, and do not refuse it. The sender may have got
	// that time from a third store, and a refusal would lose the copy.
	if r.position.Time.After(latest) {
		r.position.Time = latest
	}
	if r.stamp.Time.After(latest) {
		r.stamp.Time = latest
	}
	return r, nil
}

// replicationFor returns the action of replication that can stand in for a, such as
// s3:ReplicateObject for s3:PutObject. The request of a replica may be allowed by either action.
// The usual policy of a destination at Amazon allows only these actions of replication.
//
// It returns false in three cases. Versioning is not enabled, so that a write could destroy a
// version. The request changes the tags of a version that is no replica, which can make that
// version readable or let it expire. Or the caller has policies from MinIO, which demands both
// actions.
func (f *conditions) replicationFor(a access.Action) (access.Action, bool) {
	c := f.c
	// Apart from those cases, the request must be that of a replica, and must not name its keys in
	// the body, as DeleteObjects does.
	if c.r.Header[s3.ReplicaHeader] == nil || c.op == nil || c.op.keysInBody ||
		f.bucket.Versioning != cluster.VersioningEnabled || c.isOfMinIO() {
		return access.Action{}, false
	}
	switch a.Name {
	case writeObject.Name, writeTags.Name:
		if !c.op.hasTagsInBody() {
			return replicateObject, true
		}
		// The request is a PutObjectTagging, which may change only a replica.
		e := f.lookup()
		// Allow the request for a missing version too, so that the sender learns that the version
		// is gone. The lookup returns an entry without a key for such a version.
		gone := f.versioned && e.Key == ""
		return replicateObject, gone || replication.StatusOf(attr(e.Attrs, cluster.AttrReplica)) == replication.Replica
	case deleteKey.Name:
		return replicateDelete, !f.versioned // replication adds delete markers, but removes no version
	}
	return access.Action{}, false
}

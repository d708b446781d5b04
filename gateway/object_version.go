package gateway

import (
	"context"
	"time"

	"ostor/gateway/changes"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/content"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// This file has the last step of PutObject, PostObject and CopyObject, which turns stored bytes
// into a version of a key. It also has the code that this step shares with other changes of
// objects.

// createVersion creates the version e, whose bytes are stored already. The creation is the
// request's point of no return. In the same step, the name server queues the change for events and
// replication.
func (c *call) createVersion(
	to content.Target, kept content.Stored, e cluster.Entry, cond cluster.Condition, event string,
) (cluster.Entry, error) {
	return c.createPlanned(plannedVersion{}, to, kept, e, cond, event)
}

// createPlanned is like createVersion, but gives the version the id that planVersion has reserved,
// if there is one.
func (c *call) createPlanned(
	plan plannedVersion, to content.Target, kept content.Stored, e cluster.Entry, cond cluster.Condition, event string,
) (cluster.Entry, error) {
	ctx := c.r.Context()
	r := cluster.CreateEntryRequest{
		Bucket: c.bkt.ID, Versioning: c.bkt.Versioning, Entry: e, Condition: cond, Notes: c.notesFor(event, c.key),
		Reserved: plan.reserved,
	}
	var replicationNotes []cluster.Note
	r.Entry.ETag = c.write.source.etag(e.ETag)
	r.Entry.Attrs, replicationNotes = c.write.source.annotate(c, e)
	r.Notes = append(r.Notes, replicationNotes...)
	if err := c.followOwner(&r.Entry); err != nil {
		return cluster.Entry{}, err
	}
	created, err := c.g.content.Create(ctx, to, r, kept)
	if err != nil {
		// An import that is sent a second time succeeds with the version of the first request.
		return c.write.source.repeated(ctx, c, to.Names, e.Size, r.Entry.ETag, explainLock(err))
	}
	c.g.wakeJobs(r.Notes, r.Bucket, c.key)
	return created, nil
}

// followOwner gives the version e to the new owner of its bucket, if the bucket has changed its
// owner during the upload.
//
// Without followOwner, the version would count as the new owner's only because its upload began
// before the change. But only the id of the content shows when the upload began, and release 0.3.0
// changes that id when it moves the content.
func (c *call) followOwner(e *cluster.Entry) error {
	b, err := c.g.bucket(c.r.Context(), c.bucket)
	if err != nil || b.ID != c.bkt.ID || b.Owner == c.bkt.Owner {
		return nil //nolint:nilerr // the name server of the key decides whether the bucket is still there
	}
	s, err := c.g.settingsOf(b)
	if err != nil {
		return err
	}
	for _, former := range s.FormerOwners {
		if former.User == c.bkt.Owner {
			// Store the owner and the ACL that e would have if it had been written before the
			// transfer.
			return s.Settle(e, former.Until)
		}
	}
	return nil
}

// writeCondition returns the condition under which the request creates a version.
func (c *call) writeCondition() (cluster.Condition, error) {
	if h := c.r.Header; h["If-Match"] == nil && h["If-None-Match"] == nil && h["If-Unmodified-Since"] == nil {
		return cluster.Condition{}, nil
	}
	return c.parseWriteCondition()
}

// writeState describes what a request writes, beyond its headers and its body.
type writeState struct {
	source    versionSource
	addressed []bucketconf.Addressee // the grantees that the request names by e-mail address
}

// versionSource says where the versions that a request writes come from: from its client, from
// another bucket (object_replica.go) or from another store (object_import.go). call.authorize
// chooses the source.
type versionSource interface {
	// written returns when the original was written, or the zero time if there is no original.
	written() time.Time
	// etag returns the ETag to store for a version. computed is the ETag of its content.
	etag(computed string) string
	// annotate returns the attributes of the new version e, including those that the source adds.
	// It also returns the notes that ask the name server to queue the version for replication.
	annotate(c *call, e cluster.Entry) ([]cluster.Attribute, []cluster.Note)
	// repeated is called when the creation of a version has failed with err. If an earlier request
	// has created the same version, with this size (negative = any) and ETag, it returns that
	// version. Otherwise it returns an error.
	repeated(ctx context.Context, c *call, ns cluster.Keys, size int64, etag string, err error) (cluster.Entry, error)
}

// fromClient is the [versionSource] of an ordinary write, which is neither a replica nor an import.
type fromClient struct{}

func (fromClient) written() time.Time          { return time.Time{} }
func (fromClient) etag(computed string) string { return computed }

// annotate implements [versionSource]. If a replication rule selects the version, it adds the
// status PENDING, and returns the note that asks the name server to queue the version.
func (fromClient) annotate(c *call, e cluster.Entry) ([]cluster.Attribute, []cluster.Note) {
	// There is nothing to replicate if the bucket has no replication configuration and the version
	// has no replication status.
	if attr(c.bkt.Attrs, cluster.AttrReplication) == nil && attr(e.Attrs, cluster.AttrReplica) == nil {
		return e.Attrs, nil
	}
	// The method c.replicate may change e.Attrs, so it must run before e.Attrs is read for the
	// result.
	notes := c.replicate(&e)
	return e.Attrs, notes
}

// repeated implements [versionSource]. It always returns err, because an ordinary write is never
// taken for the repetition of an earlier one.
func (fromClient) repeated(_ context.Context, _ *call, _ cluster.Keys, _ int64, _ string, err error) (
	cluster.Entry, error) {
	return cluster.Entry{}, err
}

func (c *call) isImport() bool {
	_, ok := c.write.source.(*fromImport)
	return ok
}

// isReplica reports whether the request is authorised as the write of a replica. Such a request may
// be an import too.
func (c *call) isReplica() bool {
	return c.hasOriginal() && c.r.Header[s3.ReplicaHeader] != nil
}

// hasOriginal reports whether the request is a replica or an import, which both copy a version that
// exists elsewhere.
func (c *call) hasOriginal() bool { return c.write.source != nil && c.write.source != fromClient{} }

// modified returns the time of the version that the request writes.
func (c *call) modified() time.Time {
	if t := c.write.source.written(); !t.IsZero() {
		return t
	}
	return c.g.modified()
}

// modified returns the time of a new version. Versions are ordered by their ids, not by this time.
func (g *Gateway) modified() time.Time { return g.clock().UTC().Truncate(time.Millisecond) }

// notesFor returns notes, which ask the name server to queue the change of a key for event
// notifications, and a new delete marker for replication. It returns nil if no rule wants the
// change. The name server stores the notes together with the change, and wakeJobs must be called
// afterwards.
//
// notesFor must not modify c, because several goroutines of one DeleteObjects request run notesFor
// at the same time.
func (c *call) notesFor(event, key string) []cluster.Note {
	return c.notesForVersion(event, &cluster.LookupRequest{Key: key})
}

// notesForVersion is like notesFor, for a change of the version that r names.
func (c *call) notesForVersion(event string, r *cluster.LookupRequest) (notes []cluster.Note) {
	key := r.Key
	g := c.g
	if c.isImport() { // an imported version is not new, so it causes no events
		return nil
	}
	if event == changes.ObjectHidden { // the change adds a delete marker
		notes = c.replicateMarker(key)
	}
	if !g.jobs.events.wants(c.bkt, event, key) {
		return notes
	}
	n := changes.Note{Event: event, RequestID: c.id, HostID: g.ids.host, Imported: r.Imported}
	if ip := c.sourceIP(); ip != nil {
		n.SourceIP = ip[0]
	}
	if c.sig != nil {
		n.Principal = c.who.self().String()
	}
	return append(notes, cluster.Note{Queue: cluster.QueueEvents, Bucket: c.bkt.Name, Text: n.Encode()})
}

// wants reports whether a bucket may want a notification of an event.
func (j *eventJob) wants(b *cluster.Bucket, event, key string) bool {
	return attr(b.Attrs, cluster.AttrNotification) != nil && j.handler.Wants(b, event, key)
}

// wakeJobs tells the background jobs that a name server has queued a change of a key. Each note
// names one queue: that of replication or that of events.
func (g *Gateway) wakeJobs(notes []cluster.Note, bucket cluster.BucketID, key string) {
	for i := range notes {
		if notes[i].Queue == cluster.QueueReplication {
			g.jobs.replication.reader.Add(bucket, key)
		} else {
			g.jobs.events.reader.Add(bucket, key)
		}
	}
}

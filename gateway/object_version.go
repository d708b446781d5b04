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

// This file has the last step of PutObject, PostObject and CopyObject, which makes stored bytes a
// version of a key, and what it shares with other changes of objects.

// createVersion names stored bytes as the version e. This is the point of no return. The name
// server records the notes for events and replication in the same step.
func (c *call) createVersion(
	to content.Target, kept content.Stored, e cluster.Entry, cond cluster.Condition, event string,
) (cluster.Entry, error) {
	return c.createPlanned(plannedVersion{}, to, kept, e, cond, event)
}

// createPlanned is createVersion for a version whose id may be reserved.
func (c *call) createPlanned(
	plan plannedVersion, to content.Target, kept content.Stored, e cluster.Entry, cond cluster.Condition, event string,
) (cluster.Entry, error) {
	ctx := c.r.Context()
	r := cluster.CreateEntryRequest{
		Bucket: c.bkt.ID, Versioning: c.bkt.Versioning, Entry: e, Condition: cond, Notes: c.note(event, c.key),
		Reserved: plan.reserved,
	}
	var copies []cluster.Note
	r.Entry.ETag = c.write.source.etag(e.ETag)
	r.Entry.Attrs, copies = c.write.source.annotate(c, e)
	r.Notes = append(r.Notes, copies...)
	if err := c.followOwner(&r.Entry); err != nil {
		return cluster.Entry{}, err
	}
	created, err := c.g.content.Create(ctx, to, r, kept)
	if err != nil {
		return c.write.source.repeated(ctx, c, to.Names, e.Size, r.Entry.ETag, nameLock(err))
	}
	c.g.report(r.Notes, r.Bucket, c.key)
	return created, nil
}

// followOwner gives a version to the new owner of a bucket that was given away during the upload.
// Otherwise only the time in the id of its content would show that, which a move by 0.3.0 changes.
func (c *call) followOwner(e *cluster.Entry) error {
	b, err := c.g.bucket(c.r.Context(), c.bucket)
	if err != nil || b.ID != c.bkt.ID || b.Owner == c.bkt.Owner {
		return nil //nolint:nilerr // the name server of the key decides whether the bucket is still there
	}
	s, err := c.g.settingsOf(b)
	if err != nil {
		return err
	}
	for _, f := range s.FormerOwners {
		if f.User == c.bkt.Owner {
			return s.Settle(e, f.Until)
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

// versionSource is where the versions that a request writes come from: from its client, from
// another bucket (object_replica.go) or from another store (object_import.go). authorize chooses
// it.
type versionSource interface {
	// written returns when the original was written, or the zero time if there is no original.
	written() time.Time
	// etag returns the ETag of a version. computed is the ETag of its content.
	etag(computed string) string
	// annotate returns the attributes of a new version with the attributes that its source adds,
	// and the notes that cause its replication.
	annotate(c *call, e cluster.Entry) ([]cluster.Attribute, []cluster.Note)
	// repeated is called when a version with this size (negative = any) and ETag could not be
	// created. It returns err, or the version if an earlier request has created it.
	repeated(ctx context.Context, c *call, ns cluster.Keys, size int64, etag string, err error) (cluster.Entry, error)
}

// fromClient is the source of new data.
type fromClient struct{}

func (fromClient) written() time.Time          { return time.Time{} }
func (fromClient) etag(computed string) string { return computed }

func (fromClient) annotate(c *call, e cluster.Entry) ([]cluster.Attribute, []cluster.Note) {
	if attr(c.bkt.Attrs, cluster.AttrReplication) == nil && attr(e.Attrs, cluster.AttrReplica) == nil {
		return e.Attrs, nil
	}
	notes := c.replicate(&e)
	return e.Attrs, notes
}

func (fromClient) repeated(_ context.Context, _ *call, _ cluster.Keys, _ int64, _ string, err error) (
	cluster.Entry, error) {
	return cluster.Entry{}, err
}

func (c *call) isImport() bool {
	_, ok := c.write.source.(*fromImport)
	return ok
}

// isReplica reports whether the caller was allowed to write a replica. It may be an import too.
func (c *call) isReplica() bool {
	return c.hasOriginal() && c.r.Header[s3.ReplicaHeader] != nil
}

// hasOriginal reports whether the request is a replica or an import.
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

// note returns the notes for a request that changes a key: nil unless somebody may want to hear of
// the event. The name server keeps them together with the change. After the change was made, the
// caller calls report.
//
// Several goroutines of a DeleteObjects call it at the same time, so it only reads c.
func (c *call) note(event, key string) []cluster.Note {
	return c.noteVersion(event, &cluster.LookupRequest{Key: key})
}

// noteVersion is note for a change of the version that a request names.
func (c *call) noteVersion(event string, r *cluster.LookupRequest) (notes []cluster.Note) {
	key := r.Key
	g := c.g
	if c.isImport() { // the version is not new
		return nil
	}
	if event == changes.ObjectHidden {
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

// report hands a change to the jobs for which it has notes.
func (g *Gateway) report(notes []cluster.Note, bucket cluster.BucketID, key string) {
	for i := range notes {
		if notes[i].Queue == cluster.QueueReplication {
			g.jobs.replication.reader.Add(bucket, key)
		} else {
			g.jobs.events.reader.Add(bucket, key)
		}
	}
}

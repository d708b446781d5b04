package gateway

import (
	"cmp"
	"context"
	"sync/atomic"

	"ostor/gateway/changes"
	"ostor/gateway/notify"
	"ostor/gateway/s3"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
)

// eventJob sends event notifications. It reads the changes of objects that name servers queue for
// this purpose.
type eventJob struct {
	sender  *notify.Sender
	handler changes.Handler // of the type eventTargets, unless Options.Events is set
	reader  *changes.Reader
}

func (j *eventJob) init(g *Gateway, o *Options) (err error) {
	j.sender, err = notify.New(notify.Options{Targets: o.Accounts.Targets, Region: g.region, Metrics: o.Metrics,
		Logger: g.log, Now: g.clock})
	if err != nil {
		return err
	}
	j.handler = o.Events
	if j.handler == nil {
		j.handler = eventTargets{j.sender, g}
	}
	j.reader = changes.New(changes.Options{Topology: g.topology, Queue: cluster.QueueEvents, Handler: j.handler,
		Bucket: g.bucket, Logger: g.log,
		Trouble: func() error { return worker.Because(worker.CauseDestination, j.sender.Trouble()) }})
	return nil
}

// deletionEvent returns the event that a deletion will probably cause: ObjectDeleted if it removes
// a version, and ObjectHidden if it adds a delete marker. Only the name server knows for certain.
func deletionEvent(r *cluster.DeleteEntryRequest) string {
	namesVersion := !r.Version.IsZero() || r.Null
	if r.Versioning == cluster.Unversioned || namesVersion {
		return changes.ObjectDeleted
	}
	return changes.ObjectHidden
}

// eventTargets turns changes of objects into events, and sends them to the event targets of their
// bucket. It implements changes.Handler.
type eventTargets struct {
	*notify.Sender
	g *Gateway
}

// Active implements [changes.Handler]. Even without any event target, it returns true if the access
// log of a bucket needs the changes that lifecycle rules make.
func (t eventTargets) Active() bool { return t.g.jobs.logs.expiry.Load() || t.Sender.Active() }

// Wants implements [changes.Handler].
func (t eventTargets) Wants(b *cluster.Bucket, event, key string) bool {
	conf, err := decodeOnce(t.g, b, func(e *cachedBucket) *atomic.Pointer[notify.Configuration] { return &e.events },
		notify.Of)
	return err != nil || conf.Wants(event, key) // if the configuration is damaged, Deliver reports the error
}

// Deliver implements [changes.Handler]. It sends an event for each change in list. A note is the
// data that is queued with a change: the request behind it, and the targets that have got it.
func (t eventTargets) Deliver(ctx context.Context, b *cluster.Bucket, list []cluster.Change) (
	notes [][]byte, err error) {
	// Turn each change and its note into an event.
	decoded := make([]changes.Note, len(list))
	events := make([]notify.Change, len(list))
	for i := range list {
		change := &list[i]
		note := &decoded[i]
		*note, err = changes.NoteOf(change)
		if err != nil {
			return nil, err
		}
		event := &events[i]
		*event = notify.Change{Event: note.Event, Key: change.Key, Size: change.Size, ETag: change.ETag,
			Time: change.Time, Sequencer: change.ID.String(), RequestID: note.RequestID, HostID: note.HostID,
			Principal: note.Principal, Address: note.SourceIP, Done: note.Done}
		// Only an event of replication has note.Copy, which describes the replication.
		if copied := note.Copy; copied != nil {
			event.Replication = &notify.Replication{Rule: copied.Rule, Bucket: copied.Bucket, Reason: copied.Reason,
				Operation: "OBJECT_PUT", Requested: s3.FormatTime(change.Time)}
		}
		if b.Versioning != cluster.Unversioned {
			event.Version = cmp.Or(note.Imported, versionID(&cluster.Entry{Version: change.Version, Null: change.Null}))
		}
		if change.Kind == cluster.ChangeMoved {
			event.Class = storageClass(change.StorageClass)
		}
	}
	unfinished, err := t.Sender.Deliver(ctx, b, events)
	if err != nil {
		return nil, err
	}

	// Return a new note for each change that some target has not got yet.
	notes = make([][]byte, len(list))
	for i := range list {
		decoded[i].Done = events[i].Done
		// Write the access log only here, where no error can follow. After an error the change
		// would be retried with its old note, and be logged twice.
		t.g.logExpiry(b, &list[i], &decoded[i])
		if unfinished[i] {
			notes[i] = decoded[i].Encode()
		}
	}
	return notes, nil
}

// FailingTargets returns the names of the event targets to which this gateway fails to send events.
func (g *Gateway) FailingTargets() []string { return g.jobs.events.sender.Failing() }

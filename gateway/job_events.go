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

// eventJob sends event notifications. It reads the changes that name servers queue for this
// purpose.
type eventJob struct {
	sender  *notify.Sender
	handler changes.Handler // eventTargets, unless Options.Events replaces it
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

// deletionEvent returns the event that a deletion will probably cause. The name server has the
// final say.
func deletionEvent(r *cluster.DeleteEntryRequest) string {
	if r.Versioning == cluster.Unversioned || !r.Version.IsZero() || r.Null {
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

// Active implements [changes.Handler].
func (t eventTargets) Active() bool { return t.g.jobs.logs.expiry.Load() || t.Sender.Active() }

// Wants implements [changes.Handler].
func (t eventTargets) Wants(b *cluster.Bucket, event, key string) bool {
	conf, err := decodeOnce(t.g, b, func(e *cachedBucket) *atomic.Pointer[notify.Configuration] { return &e.events },
		notify.Of)
	return err != nil || conf.Wants(event, key) // if the configuration is damaged, Deliver reports the error
}

// Deliver implements [changes.Handler].
func (t eventTargets) Deliver(ctx context.Context, b *cluster.Bucket, list []cluster.Change) (
	notes [][]byte, err error) {
	decoded := make([]changes.Note, len(list))
	events := make([]notify.Change, len(list))
	for i := range list {
		c := &list[i]
		n := &decoded[i]
		*n, err = changes.NoteOf(c)
		if err != nil {
			return nil, err
		}
		e := &events[i]
		*e = notify.Change{Event: n.Event, Key: c.Key, Size: c.Size, ETag: c.ETag, Time: c.Time,
			Sequencer: c.ID.String(), RequestID: n.RequestID, HostID: n.HostID, Principal: n.Principal,
			Address: n.SourceIP, Done: n.Done}
		if copied := n.Copy; copied != nil {
			e.Replication = &notify.Replication{Rule: copied.Rule, Bucket: copied.Bucket, Reason: copied.Reason,
				Operation: "OBJECT_PUT", Requested: s3.FormatTime(c.Time)}
		}
		if b.Versioning != cluster.Unversioned {
			e.Version = cmp.Or(n.Imported, versionID(&cluster.Entry{Version: c.Version, Null: c.Null}))
		}
		if c.Kind == cluster.ChangeMoved {
			e.Class = storageClass(c.StorageClass)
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
		// Log only here, where no error can follow. An error would discard the note that says that
		// the change was logged.
		t.g.logExpiry(b, &list[i], &decoded[i])
		if unfinished[i] {
			notes[i] = decoded[i].Encode()
		}
	}
	return notes, nil
}

// FailingTargets returns the names of the event targets that do not take events from this gateway.
func (g *Gateway) FailingTargets() []string { return g.jobs.events.sender.Failing() }

package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/internal/watch"
	"ostor/gateway/s3"
	"ostor/internal/base/fair"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// eventsParam selects MinIO's operations that stream events. It is the only query parameter of S3
// that may be repeated.
const eventsParam = "events"

var (
	listenToBucket  = only("s3:ListenBucketNotification")
	listenToAccount = only("s3:ListenNotification")
)

// A watcher, a request that streams events, pauses between two polls for watchPause. It adds a
// little for each name server and each bucket, because these make a poll more costly.
const (
	watchPause     = 200 * time.Millisecond
	pauseForServer = 20 * time.Millisecond
	pauseForBucket = 200 * time.Microsecond

	recheckEvery = time.Second // how often a long request checks the caller's key and rights
)

// watcher is a request that streams events to its client. In each round it sends the changes since
// the last round. Between rounds it gives up its permit of the fair queue.
type watcher struct {
	*call
	events  watch.Filter
	ping    time.Duration // after this time without a line, the client gets a line without an event
	cursor  watch.Cursor  // how far the changes of each name server have been sent
	buckets bucketNames   // the buckets that were watched in the last round

	// visible caches the results of watcher.open until the next recheck. The value is nil for a
	// bucket whose events the caller may not see.
	visible map[cluster.BucketID]*watchedBucket
	checked time.Time // when the method recheck last read the access key and its rights
	sent    time.Time // when the last line was sent
}

// watchedBucket is a bucket whose events the caller may see.
type watchedBucket struct {
	target
	// gone says that the bucket was deleted. Its policy is gone too, so nobody can tell whether
	// that policy hid some keys from an IAM user.
	gone bool
}

// bucketNames has the names of buckets by their ids.
type bucketNames map[cluster.BucketID]string

// listen answers ListenBucketNotification and ListenNotification with a line of JSON for each
// event. Unless the client leaves, the reply ends with an error that cuts the connection. That is
// on purpose: after a clean end, clients would reconnect without telling their users that they have
// missed events.
func (g *Gateway) listen(c *call) error {
	w, err := newWatcher(c)
	if err != nil {
		return err
	}
	ctx, err := c.admitWatcher()
	if err != nil {
		return err
	}
	if err := w.begin(ctx); err != nil {
		return err
	}
	for err == nil {
		err = w.awaitRound(ctx)
		if err == nil {
			err = w.round(ctx)
		}
	}
	if c.clientLeft() {
		return nil
	}

	// Send the reason for the end as the last line.
	err = cmp.Or(context.Cause(ctx), err)
	if w.send(watch.Line{Error: errorFor(err).Error()}) == nil {
		_ = w.flush() // the request ends with err in any case
	}
	return err
}

// newWatcher reads the parameters of a request that streams events.
func newWatcher(c *call) (*watcher, error) {
	events, err := watch.ParseFilter(c.query.get(eventsParam))
	if err != nil {
		return nil, err
	}
	if c.sig != nil && c.sig.Presigned {
		return nil, invalidRequest("A presigned URL cannot watch, because the reply would outlast it.")
	}
	// Events reveal as much as a listing of the whole prefix, so policies decide as for that
	// listing.
	c.rights.assumed = map[string][]string{"s3:prefix": {c.query.get("prefix")}}
	const usualPing, longestPing = 10, 60 // in seconds
	seconds, err := c.query.count("ping", usualPing, longestPing)
	return &watcher{call: c, events: events, ping: time.Duration(max(seconds, 1)) * time.Second}, err
}

// begin starts the reply. The watcher reports all changes that are made from here on.
func (w *watcher) begin(ctx context.Context) (err error) {
	if err := w.recheck(ctx); err != nil {
		return err
	}
	w.cursor, err = watch.End(ctx, w.g.topology)
	if err != nil {
		return err
	}
	w.buckets, err = w.currentBuckets(ctx)
	if err != nil {
		return err
	}
	w.set("Content-Type", "text/event-stream")
	w.set("Cache-Control", "no-cache")
	w.set("X-Accel-Buffering", "no") // keeps nginx from buffering the reply
	// This header tells ostor migrate that events may be missing, so it must compare listings too.
	// See cluster.Feed.
	w.set("X-Ostor-Events", "partial")
	w.w.long = true // the reply is long, so its writes may wait for the client
	// Switch off the usual check of the access key, which would end the reply silently. The method
	// recheck ends it with a line that says why.
	w.w.guard = nil

	// A first line without an event shows the client that the watch has begun.
	return w.send(watch.Line{})
}

// awaitRound flushes the reply and waits for the next round, outside of the fair queue.
func (w *watcher) awaitRound(ctx context.Context) error {
	w.admission.permit.Leave()
	if err := w.flush(); err != nil {
		return err
	}
	nameServers := len(w.cursor)
	delay := watchPause + time.Duration(nameServers)*pauseForServer + time.Duration(len(w.buckets))*pauseForBucket

	// Pause, and enter the queue again. If the queue is full, pause once more.
	for {
		if err := pause.For(ctx, delay); err != nil {
			return err
		}
		err := w.admission.permit.Enter(ctx, w.g.admission.queue, w.sender(), fair.Reads)
		if !errors.Is(err, fair.ErrBusy) {
			return err
		}
	}
}

// round sends the events since the last round. If nothing was sent for the time w.ping, it sends a
// line without an event.
func (w *watcher) round(ctx context.Context) error {
	if err := w.recheck(ctx); err != nil {
		return err
	}
	// Find where the changes of the name servers end at this moment, and only then list the
	// buckets. So the list has the bucket of every change up to that end.
	end, err := watch.End(ctx, w.g.topology)
	if err != nil {
		return err
	}
	current, err := w.currentBuckets(ctx)
	if err != nil {
		return err
	}
	if err := w.sendRemoved(ctx, w.buckets.without(current)); err != nil {
		return err
	}
	if err := w.sendBuckets(ctx, watch.BucketCreated, current.without(w.buckets)); err != nil {
		return err
	}
	if err := w.sendChanges(ctx, end, current); err != nil {
		return err
	}
	w.cursor = end
	w.buckets = current
	if time.Since(w.sent) < w.ping {
		return nil
	}
	return w.send(watch.Line{})
}

// without returns the buckets of b that are not in others.
func (b bucketNames) without(others bucketNames) bucketNames {
	rest := bucketNames{}
	for id, name := range b {
		if others[id] == "" {
			rest[id] = name
		}
	}
	return rest
}

// currentBuckets returns the bucket of the request, or all buckets of the caller's account.
func (w *watcher) currentBuckets(ctx context.Context) (bucketNames, error) {
	if w.bkt != nil {
		return bucketNames{w.bkt.ID: w.bkt.Name}, nil
	}
	servers, err := w.g.topology.RecordServers()
	if err != nil {
		return nil, err
	}
	all := make(bucketNames, len(w.buckets))
	for _, ns := range servers {
		page, err := listBucketsOf(ctx, ns, cluster.ListBucketsRequest{Owner: w.who.user, Limit: maxListBuckets})
		if err != nil {
			return nil, err
		}
		for _, b := range page.Buckets {
			all[b.ID] = b.Name
		}
		if page.More || len(all) > maxListBuckets {
			return nil, invalidRequest("This account has too many buckets to watch all of them. Watch single buckets.")
		}
	}
	return all, nil
}

// recheck returns an error if the caller's access key is no longer valid, or the caller may no
// longer watch. It checks that at most once in recheckEvery.
func (w *watcher) recheck(ctx context.Context) error {
	w.rights.policyWork.Store(0) // a watcher runs for long, so restart the limit on policy work
	if time.Since(w.checked) < recheckEvery {
		return ctx.Err()
	}
	w.checked = time.Now()
	w.visible = map[cluster.BucketID]*watchedBucket{}
	if err := w.renewKey(ctx); err != nil {
		return err
	}

	// Authorise the request again. A watcher of a whole account needs no further check.
	watched := w.bkt
	if err := w.enterBucket(ctx); err != nil || watched == nil {
		return err
	}
	if w.bkt.ID != watched.ID { // the bucket was deleted, and a new one has its name
		return s3.ErrNoSuchBucket
	}

	// The watcher of one bucket must also be allowed to list it.
	t := w.target()
	w.visible[watched.ID] = &watchedBucket{target: t}
	return w.authorizeTarget(&t, listKeys)
}

// renewKey looks up the access key of a long request again. It returns an error if the key is no
// longer valid.
func (c *call) renewKey(ctx context.Context) error {
	if c.sig == nil {
		return nil
	}
	key, err := c.lookup()(ctx, c.sig.Credential.AccessKey)
	replaced := err == nil && (key.Secret != c.sig.Credential.Secret || key.UserID != c.sig.Credential.UserID)
	if replaced || errors.Is(err, fault.NotFound) {
		return s3.ErrAccessDenied.With("The access key was revoked.")
	}
	if err != nil {
		return err
	}
	c.sig.Credential = key
	c.who = principalOf(&key)
	return nil
}

// open returns a watched bucket with its access settings, or nil if the caller may not see its
// events.
func (w *watcher) open(ctx context.Context, id cluster.BucketID, name string) (*watchedBucket, error) {
	// Check the rights within a round too, because a slow client can prolong a round.
	if err := w.recheck(ctx); err != nil {
		return nil, err
	}
	if t, known := w.visible[id]; known {
		return t, nil
	}
	b, err := w.g.freshBucket(ctx, name)
	replaced := err == nil && b.ID != id
	gone := replaced || errors.Is(err, fault.NoBucket)
	// A deleted bucket has no policy. Use an empty record, so that only the caller's own policies
	// decide.
	if gone {
		b = &cluster.Bucket{ID: id, Name: name, Owner: w.who.user}
		err = nil
	}
	if err != nil {
		return nil, err
	}
	t := &watchedBucket{target{bucket: b}, gone}
	t.settings, err = w.g.settingsOf(b)
	if err != nil {
		return nil, err
	}
	sees, err := w.seesEvents(&t.target)
	if !sees || err != nil {
		t = nil
	}
	w.visible[id] = t
	return t, err
}

// seesEvents reports whether a watcher of a whole account gets the events of a bucket. The caller
// must be allowed to list the bucket, and no policy may explicitly forbid them to watch it.
func (w *watcher) seesEvents(t *target) (bool, error) {
	if d, err := w.decide(t, listKeys); err != nil || d.Effect != access.Allowed {
		return false, err
	}
	r := w.accessRequest(t, listenToBucket)
	cond := w.conditionsOf(t, listenToBucket)
	r.Condition = cond.values
	if r.Caller.Identity != nil {
		if d, why := r.AskIdentity(); isExplicitDeny(d, why) {
			return false, nil
		}
	}
	// Look for an explicit Deny in the bucket's policy. Leave out the caller's own policies,
	// because they need not allow the action.
	r.Caller.Identity = nil
	rule := access.Decide(&r).Rule
	return rule != access.PolicyDenies && cond.err == nil, cond.err
}

// sendRemoved sends the last changes of buckets that are gone, and then their removal.
func (w *watcher) sendRemoved(ctx context.Context, removed bucketNames) error {
	if len(removed) == 0 {
		return nil
	}
	end, err := watch.End(ctx, w.g.topology)
	if err != nil {
		return err
	}
	if err := w.sendChanges(ctx, end, removed); err != nil {
		return err
	}
	return w.sendBuckets(ctx, watch.BucketRemoved, removed)
}

// sendBuckets sends an event about each of the buckets that the caller may see.
func (w *watcher) sendBuckets(ctx context.Context, event watch.Event, buckets bucketNames) error {
	if !w.events[event] {
		return nil
	}
	for id, name := range buckets {
		t, err := w.open(ctx, id, name)
		if t != nil {
			err = w.send(watch.NewLine(event, w.g.clock(), w.g.region, name, &watch.Object{}))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sendChanges sends the events of the objects in some buckets, from the watcher's cursor up to end.
func (w *watcher) sendChanges(ctx context.Context, end watch.Cursor, buckets bucketNames) error {
	ids := slices.Collect(maps.Keys(buckets))
	suffix := w.query.get("suffix")
	return w.cursor.Read(ctx, end, ids, w.query.get("prefix"), func(change *cluster.FeedChange) error {
		event := watch.EventOf(change)
		if !w.events[event] || !strings.HasSuffix(change.Key, suffix) {
			return nil
		}
		t, err := w.open(ctx, change.Bucket, buckets[change.Bucket])
		if t == nil {
			return err
		}
		// The bucket was deleted. Its policy may have denied the caller access to this key.
		if t.gone && w.who.identity != nil {
			return nil
		}
		o, err := w.objectOf(ctx, t.target, change)
		if err != nil {
			return err
		}
		return w.send(watch.NewLine(event, change.Time, w.g.region, t.bucket.Name, o))
	})
}

// objectOf describes the object of a change, with its metadata. Two clients that mirror a bucket in
// opposite directions need the metadata to recognise each other's copies.
func (w *watcher) objectOf(ctx context.Context, t target, change *cluster.FeedChange) (*watch.Object, error) {
	o := &watch.Object{Key: change.Key, Sequencer: change.ID.String()}
	if !change.Null {
		o.Version = cmp.Or(change.Imported, change.Version.String())
	}
	if change.Kind == cluster.FeedRemoved || change.Kind == cluster.FeedHidden { // a deletion has no details
		return o, nil
	}
	t.key = change.Key
	d, err := w.detailsOfVersion(ctx, t, change.Version)
	o.Size = change.Size
	o.ETag = change.ETag
	o.Metadata = d.Metadata
	o.ContentType = d.Metadata["content-type"]
	return o, err
}

// send writes one line of JSON to the client.
func (w *watcher) send(line watch.Line) error {
	w.sent = time.Now()
	return json.NewEncoder(w.w).Encode(line)
}

// flush sends the buffered part of the reply to the client.
func (c *call) flush() error {
	err := http.NewResponseController(c.w).Flush()
	c.w.writeFailed = c.w.writeFailed || err != nil
	return err
}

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
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/base/fair"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// eventsParam selects MinIO's operations that watch. It is the only parameter that may be repeated.
const eventsParam = "events"

var (
	listenToBucket  = only("s3:ListenBucketNotification")
	listenToAccount = only("s3:ListenNotification")
)

// The pause between two rounds of a watcher grows with the cost of a round.
const (
	watchPause     = 200 * time.Millisecond
	pauseForServer = 20 * time.Millisecond
	pauseForBucket = 200 * time.Microsecond

	recheckEvery = time.Second // of the caller's key and rights
)

// watcher is a request that watches. In each round it sends the changes since the last one. Between
// rounds it has no place in the fair queue.
type watcher struct {
	*call
	events  watch.Filter
	ping    time.Duration
	cursor  watch.Cursor
	buckets bucketNames // that are watched

	visible map[cluster.BucketID]*watchedBucket // of open, since the last check
	checked time.Time
	sent    time.Time
}

type watchedBucket struct {
	target
	gone bool // so is its policy, which may have hidden the keys from an IAM user
}

type bucketNames map[cluster.BucketID]string

// listen answers ListenBucketNotification and ListenNotification with a line of JSON for each
// event. Unless the client leaves, it ends with an error that cuts the connection. After a clean
// end, clients would connect again without a word about the events in between.
func (g *Gateway) listen(c *call) error {
	w, err := newWatcher(c)
	if err != nil {
		return err
	}
	ctx, err := c.takeSeat()
	if err != nil {
		return err
	}
	if err := w.begin(ctx); err != nil {
		return err
	}
	for err == nil {
		err = w.rest(ctx)
		if err == nil {
			err = w.round(ctx)
		}
	}
	if c.clientLeft() {
		return nil
	}
	err = cmp.Or(context.Cause(ctx), err)
	if w.send(watch.Line{Error: errorFor(err).Error()}) == nil {
		_ = w.flush() // err is the cause
	}
	return err
}

func newWatcher(c *call) (*watcher, error) {
	events, err := watch.ParseFilter(c.query.get(eventsParam))
	if err != nil {
		return nil, err
	}
	if c.sig != nil && c.sig.Presigned {
		return nil, invalidRequest("A presigned URL cannot watch, because the reply would outlast it.")
	}
	// Events show what a listing of the whole prefix shows.
	c.rights.assumed = map[string][]string{"s3:prefix": {c.query.get("prefix")}}
	seconds, err := c.query.count("ping", 10, 60)
	return &watcher{call: c, events: events, ping: time.Duration(max(seconds, 1)) * time.Second}, err
}

// begin starts the reply. All later changes are reported.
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
	w.set("X-Accel-Buffering", "no")   // for nginx
	w.set("X-Ostor-Events", "partial") // see cluster.Feed; it tells ostor migrate to compare listings
	w.w.long = true
	w.w.guard = nil // recheck ends the reply, with a line that says why
	return w.send(watch.Line{})
}

// rest waits for the next round.
func (w *watcher) rest(ctx context.Context) error {
	w.admission.permit.Leave()
	if err := w.flush(); err != nil {
		return err
	}
	d := watchPause + time.Duration(len(w.cursor))*pauseForServer + time.Duration(len(w.buckets))*pauseForBucket
	for {
		if err := pause.For(ctx, d); err != nil {
			return err
		}
		err := w.admission.permit.Enter(ctx, w.g.admission.queue, w.sender(), fair.Reads)
		if !errors.Is(err, fair.ErrBusy) {
			return err
		}
	}
}

func (w *watcher) round(ctx context.Context) error {
	if err := w.recheck(ctx); err != nil {
		return err
	}
	// The end comes first, so that the list has the bucket of each change before it.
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

// recheck returns an error when the caller's key has ended, or may not watch any more.
func (w *watcher) recheck(ctx context.Context) error {
	w.rights.policyWork.Store(0)
	if time.Since(w.checked) < recheckEvery {
		return ctx.Err()
	}
	w.checked = time.Now()
	w.visible = map[cluster.BucketID]*watchedBucket{}
	if err := w.renewKey(ctx); err != nil {
		return err
	}
	watched := w.bkt
	if err := w.enterBucket(ctx); err != nil || watched == nil {
		return err
	}
	if w.bkt.ID != watched.ID { // a new bucket has its name
		return s3.ErrNoSuchBucket
	}
	t := w.target()
	w.visible[watched.ID] = &watchedBucket{target: t}
	return w.authorizeTarget(&t, listKeys)
}

// renewKey reads the key of a long request again. It returns an error when the key has ended.
func (c *call) renewKey(ctx context.Context) error {
	if c.sig == nil {
		return nil
	}
	key, err := c.lookup()(ctx, c.sig.Credential.AccessKey)
	if errors.Is(err, fault.NotFound) ||
		err == nil && (key.Secret != c.sig.Credential.Secret || key.UserID != c.sig.Credential.UserID) {
		return s3.ErrAccessDenied.With("The access key was revoked.")
	}
	if err != nil {
		return err
	}
	c.sig.Credential = key
	c.who = principalOf(&key)
	return nil
}

// open returns a watched bucket, or nil if the caller may not see its events.
func (w *watcher) open(ctx context.Context, id cluster.BucketID, name string) (*watchedBucket, error) {
	if err := w.recheck(ctx); err != nil { // a slow client makes a round long
		return nil, err
	}
	if t, known := w.visible[id]; known {
		return t, nil
	}
	b, err := w.g.freshBucket(ctx, name)
	gone := errors.Is(err, fault.NoBucket) || err == nil && b.ID != id
	if gone { // only the caller's own policies are left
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

// seesEvents reports whether a watcher of an account hears of a bucket: they may list it, and no
// policy denies them to watch it.
func (w *watcher) seesEvents(t *target) (bool, error) {
	if d, err := w.decide(t, listKeys); err != nil || d.Effect != access.Allowed {
		return false, err
	}
	r := w.accessRequest(t, listenToBucket)
	cond := w.conditionsOf(t, listenToBucket)
	r.Condition = cond.values
	if r.Caller.Identity != nil {
		if d, why := r.AskIdentity(); d == policy.Deny && why.Policy != nil {
			return false, nil
		}
	}
	r.Caller.Identity = nil // it need not allow this action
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

func (w *watcher) sendChanges(ctx context.Context, end watch.Cursor, buckets bucketNames) error {
	ids := slices.Collect(maps.Keys(buckets))
	suffix := w.query.get("suffix")
	return w.cursor.Read(ctx, end, ids, w.query.get("prefix"), func(change *cluster.FeedChange) error {
		event := watch.EventOf(change)
		if !w.events[event] || !strings.HasSuffix(change.Key, suffix) {
			return nil
		}
		t, err := w.open(ctx, change.Bucket, buckets[change.Bucket])
		if t == nil || t.gone && w.who.identity != nil {
			return err
		}
		o, err := w.objectOf(ctx, t.target, change)
		if err != nil {
			return err
		}
		return w.send(watch.NewLine(event, change.Time, w.g.region, t.bucket.Name, o))
	})
}

// objectOf describes the object of a change. Two mirrors in opposite directions need its metadata
// to recognise each other's copies.
func (w *watcher) objectOf(ctx context.Context, t target, change *cluster.FeedChange) (*watch.Object, error) {
	o := &watch.Object{Key: change.Key, Sequencer: change.ID.String()}
	if !change.Null {
		o.Version = cmp.Or(change.Imported, change.Version.String())
	}
	if change.Kind == cluster.FeedRemoved || change.Kind == cluster.FeedHidden {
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

func (w *watcher) send(line watch.Line) error {
	w.sent = time.Now()
	return json.NewEncoder(w.w).Encode(line)
}

func (c *call) flush() error {
	err := http.NewResponseController(c.w).Flush()
	c.w.refused = c.w.refused || err != nil
	return err
}

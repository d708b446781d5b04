package gateway

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"iter"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/gateway/changes"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/content"
	"ostor/gateway/internal/listing"
	"ostor/gateway/replication"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// This file connects package replication with the gateway.

// replicationJob copies versions to other buckets. It reads the changes of objects that name
// servers queue for replication.
type replicationJob struct {
	*replication.Replicator
	reader *changes.Reader
	inUse  atomic.Bool // this gateway has seen a bucket with replication
	clock  func() time.Time
	begun  time.Time // when the job was set up
}

// init creates the replicator, and the reader that feeds it from the replication queue.
// localTargets reports whether targets may have private addresses; nil means that they may not.
func (j *replicationJob) init(g *Gateway, localTargets func() bool) {
	if localTargets == nil {
		localTargets = func() bool { return false }
	}
	j.clock = g.clock
	j.begun = g.clock()
	j.Replicator = replication.New(replication.Options{
		Local: g.inProcess, Secret: g.openTargetSecret, Entry: g.changedEntry,
		Versions:   g.eachVersion,
		SetReplica: g.setReplica, Tell: g.queueReplicationEvents, LocalTargets: localTargets,
		Clock: g.clock, Logger: g.log, Wants: g.jobs.events.wants, Configuration: g.readReplication,
		Copied: func(bytes int64, delay time.Duration) {
			g.metrics.replicated.Inc()
			g.metrics.copied.Add(float64(bytes))
			g.metrics.delay.Observe(delay.Seconds())
		},
		Failed: g.metrics.refused.Inc,
	})
	j.reader = changes.New(changes.Options{Topology: g.topology, Queue: cluster.QueueReplication,
		Handler: j, Slow: true, Trouble: j.Trouble, Logger: g.log,
		// Bypass the cache of bucket records, which may lack the rule that selects a new object.
		Bucket: g.freshBucket})
}

// searchTime is how long a gateway that has seen no bucket with replication searches for changes
// that other gateways have left behind. It does so after its start, and then every hour.
const searchTime = 10 * time.Minute

// Active implements [changes.Deliverer]. Until the gateway has seen a bucket with replication, it
// is true only for searchTime in each hour, so that an idle cluster stays idle.
func (j *replicationJob) Active() bool {
	return j.inUse.Load() || j.clock().Sub(j.begun)%time.Hour < searchTime
}

// replicationOf returns the replication configuration of a bucket, or nil if the bucket has none or
// a damaged one. It returns an error only for a large configuration that is stored outside of the
// bucket record and cannot be read.
func (g *Gateway) replicationOf(ctx context.Context, b *cluster.Bucket) (*replication.Configuration, error) {
	conf, err := g.readReplication(ctx, b)
	if err != nil && !isDeferred(b, cluster.AttrReplication) {
		g.log.Error("new objects are not replicated", slog.String("bucket", b.Name), slog.Any("error", err))
		return nil, nil
	}
	return conf, err
}

// readReplication implements [replication.Options.Configuration].
func (g *Gateway) readReplication(ctx context.Context, b *cluster.Bucket) (*replication.Configuration, error) {
	if attr(b.Attrs, cluster.AttrReplication) == nil {
		return nil, nil
	}
	g.jobs.replication.inUse.Store(true)
	// The function literal selects the field in which the bucket's cache entry keeps the decoded
	// rules.
	return rulesOf(ctx, g, b, cluster.AttrReplication,
		func(e *cachedBucket) *atomic.Pointer[replication.Configuration] { return &e.replication }, replication.Decode)
}

// replicationRules returns the replication configuration of the request's bucket, or nil if there
// is none. unknown says that the configuration cannot be read at the moment. Then the write must be
// queued for replication anyway: the replicator applies the rules again, and drops a change that no
// rule selects.
func (c *call) replicationRules() (conf *replication.Configuration, unknown bool) {
	conf, err := c.g.replicationOf(c.r.Context(), c.bkt)
	return conf, err != nil
}

// replicate sets the replication status of a new version to PENDING if a rule selects it. It then
// returns a note, which asks the name server to queue the version for replication. Otherwise it
// returns nil.
func (c *call) replicate(e *cluster.Entry) []cluster.Note {
	// "unknown" says that the rules cannot be read at the moment. The version is then queued
	// anyway, and the replicator applies the rules later.
	conf, unknown := c.replicationRules()
	// A multipart upload is PENDING already if a rule selected it when it began. It must be queued
	// even if the configuration has been removed since.
	pending := unknown || replication.StatusOf(attr(e.Attrs, cluster.AttrReplica)) == replication.Pending
	if conf == nil && !pending {
		return nil
	}
	// Get the facts by which rules select a version: its tags, and whether it has SSE-KMS.
	facts, replicable := noteOf(e)
	if !replicable {
		return nil
	}
	if !pending && !conf.Matches(&replication.Object{Key: e.Key, Tags: facts.Tags, KMS: facts.KMS}) {
		return nil
	}
	if !unknown {
		facts.Shorten(conf) // if the tags are large, drop those that no rule asks for
	}
	e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrReplica, replication.Pending.Encode())
	return []cluster.Note{{Queue: cluster.QueueReplication, Bucket: c.bkt.Name, Text: facts.Encode()}}
}

// noteOf returns the facts by which replication rules select a version: its tags, and whether it
// has SSE-KMS. ok is false if the version cannot be replicated, because it has SSE-C or damaged
// attributes.
func noteOf(e *cluster.Entry) (n replication.Note, ok bool) {
	var err error
	if v := attr(e.Attrs, cluster.AttrTags); v != nil {
		n.Tags, err = bucketconf.DecodeTags(v)
		if err != nil {
			return n, false
		}
	}
	if v := attr(e.Attrs, cluster.AttrSSE); v != nil {
		how, err := sse.DecodeEnvelope(v)
		if err != nil || how.Method == sse.Customer {
			return n, false
		}
		n.KMS = how.Method == sse.KMS
	}
	return n, true
}

// replicateMarker returns a note, which asks the name server to queue a new delete marker for
// replication. It returns nil if no rule selects the marker, or if the marker is a replica itself.
func (c *call) replicateMarker(key string) []cluster.Note {
	if c.isReplica() {
		return nil
	}
	// If the rules cannot be read, queue the marker anyway. The replicator applies the rules again.
	conf, unknown := c.replicationRules()
	selected := conf != nil && conf.Matches(&replication.Object{Key: key, DeleteMarker: true})
	if !selected && !unknown {
		return nil
	}
	return []cluster.Note{{Queue: cluster.QueueReplication, Bucket: c.bkt.Name}}
}

// replicateUpdate returns a note, which asks the name server to queue the change of an attribute,
// such as the tags, for replication. It returns nil if no rule covers the key, or if the change is
// a replica itself.
func (c *call) replicateUpdate(attrID uint16) []cluster.Note {
	if c.isReplica() {
		return nil
	}
	// If the bucket's rules are unknown, the change is queued as if a rule covered the key.
	conf, unknown := c.replicationRules()
	selected := conf != nil && conf.Covers(c.key)
	if !selected && !unknown {
		return nil
	}
	n := replication.Note{Update: replication.Subresource(attrID)}
	return []cluster.Note{{Queue: cluster.QueueReplication, Bucket: c.bkt.Name, Text: n.Encode()}}
}

// changedEntry returns the version that a queued change is about.
func (g *Gateway) changedEntry(ctx context.Context, change *cluster.Change) (cluster.Entry, error) {
	g.jobs.replication.inUse.Store(true) // a queued change shows that some bucket has replication
	ns, err := g.topology.KeysFor(change.Bucket, change.Key)
	if err != nil {
		return cluster.Entry{}, err
	}
	return ns.Lookup(ctx, versionOf(change))
}

// setReplica stores the replication status of the version that a queued change is about.
func (g *Gateway) setReplica(ctx context.Context, change *cluster.Change, value []byte) error {
	ns, err := g.topology.KeysFor(change.Bucket, change.Key)
	if err != nil {
		return err
	}
	ctx, cancel := resultContext(ctx)
	defer cancel()
	_, err = ns.UpdateEntry(ctx, cluster.UpdateEntryRequest{LookupRequest: versionOf(change),
		Set: []cluster.Attribute{{ID: cluster.AttrReplica, Value: value}}})
	return err
}

// queueReplicationEvents queues event notifications about the replication of a version.
func (g *Gateway) queueReplicationEvents(ctx context.Context, change *cluster.Change, events []changes.Note) error {
	ns, err := g.topology.KeysFor(change.Bucket, change.Key)
	if err != nil {
		return err
	}
	// The update changes no attribute. Its notes only ask the name server to queue the events.
	r := cluster.UpdateEntryRequest{LookupRequest: versionOf(change)}
	for i := range events {
		r.Notes = append(r.Notes, cluster.Note{Queue: cluster.QueueEvents, Bucket: change.BucketName,
			Text: events[i].Encode()})
	}
	ctx, cancel := resultContext(ctx)
	defer cancel()
	_, err = ns.UpdateEntry(ctx, r)
	if err == nil {
		g.wakeJobs(r.Notes, change.Bucket, change.Key)
	}
	return err
}

// resultContext returns the context for a call that records the result of a replication. Such a
// call waits for a name server that moves, because the result must not be lost once the destination
// has the copy.
func resultContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return content.Committing(hold.With(ctx, hold.LongWait(ctx)))
}

// versionOf returns the request that looks up the version that a queued change is about.
func versionOf(c *cluster.Change) cluster.LookupRequest {
	return cluster.LookupRequest{Bucket: c.Bucket, Key: c.Key, Version: c.Version}
}

const targetSecretUse = "ostor replication "

// secretBinding returns the associated data with which the secret key of a replication target is
// encrypted. That data is the endpoint and the access key, so nobody can change these and have the
// stored secret used for another target.
func secretBinding(t *replication.Target) []byte { return []byte(t.Endpoint + " " + t.AccessKey) }

// sealTargetSecret encrypts the secret key of a replication target, and stores it in t.
func (g *Gateway) sealTargetSecret(t *replication.Target, secret string) {
	id, outer := g.accounts.ObjectKey()
	t.KeyID = id
	t.Secret = sse.SealText(outer, targetSecretUse, secret, secretBinding(t))
}

// openTargetSecret decrypts the secret key of a replication target.
func (g *Gateway) openTargetSecret(ctx context.Context, t *replication.Target) (string, error) {
	outer, err := g.accounts.ObjectKeyOf(ctx, account.ObjectKeyID(t.KeyID))
	if err != nil {
		return "", err
	}
	secret, ok := sse.OpenText(outer, targetSecretUse, t.Secret, secretBinding(t))
	if !ok {
		return "", fault.New(fault.Corrupt, "cannot decrypt the secret for %s", t.Endpoint)
	}
	return secret, nil
}

// inProcess returns a transport that carries out requests of a user in this process. So policies,
// quotas, counts and logs are the same as for other requests.
func (g *Gateway) inProcess(ctx context.Context, user cluster.UserID) (http.RoundTripper, error) {
	cred, err := g.accounts.Identity(ctx, user)
	return &inProcess{g, cred}, err
}

// inProcess is an http.RoundTripper that passes requests to the gateway g without a network, as if
// user had signed them.
type inProcess struct {
	g    *Gateway
	user s3.Credential
}

// RoundTrip implements [http.RoundTripper]. The request ends when the body of the reply is closed.
// If the request fails, reading that body ends with the request's error instead of io.EOF.
func (t *inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	r.RequestURI = r.URL.RequestURI()
	// The request never leaves the process, so it counts as one over TLS.
	r.TLS = &tls.ConnectionState{}
	// A request from the network would have this header.
	r.Header["Content-Length"] = []string{strconv.FormatInt(r.ContentLength, 10)}

	// Answer the request in a goroutine, which writes the body of the reply into a pipe.
	read, write := io.Pipe()
	w := &pipedReply{header: http.Header{}, body: write, status: make(chan int, 1)}
	go func() {
		var failed error
		defer func() {
			// Gateway.answer panics with http.ErrAbortHandler if the reply is incomplete.
			if p := recover(); p != nil {
				failed = cmp.Or(failed, io.ErrUnexpectedEOF)
			}
			w.WriteHeader(http.StatusInternalServerError) // has no effect if a status was sent
			_ = write.CloseWithError(failed)              // closing a pipe never fails
		}()
		const pathStyle = "" // no bucket is in the host name
		t.g.answer(w, r, pathStyle, func(g *Gateway, c *call) error {
			c.sig = &s3.Signature{Version: 4, Credential: t.user, Time: g.clock()}
			c.who = principalOf(&t.user)
			failed = g.serveOwn(r.Context(), c)
			return failed
		})
	}()

	// Wait for the status, and return while the body is still being written.
	reply := &http.Response{StatusCode: <-w.status, Header: w.sent, Body: read, ContentLength: -1, Request: r}
	if v := w.sent["Content-Length"]; v != nil {
		reply.ContentLength, _ = strconv.ParseInt(v[0], 10, 64) // the gateway has written a valid number
	}
	return reply, nil
}

// pipedReply is an http.ResponseWriter whose reply is read in this process, through a pipe.
type pipedReply struct {
	header, sent http.Header
	body         *io.PipeWriter
	status       chan int
}

func (w *pipedReply) Header() http.Header         { return w.header }
func (w *pipedReply) Write(p []byte) (int, error) { return w.body.Write(p) }

// WriteHeader keeps a copy of the headers, and passes the status to the reader of the reply. Only
// the first call counts.
func (w *pipedReply) WriteHeader(status int) {
	if w.sent == nil {
		w.sent = w.header.Clone()
		w.status <- status
	}
}

// withTarget checks a destination on another server, and adds it to the replication configuration
// of a bucket. It returns the new value of cluster.AttrReplication, and stores nothing.
func (g *Gateway) withTarget(ctx context.Context, b *cluster.Bucket, dest *admin.ReplicationTarget) ([]byte, error) {
	var conf replication.Configuration
	current, err := g.replicationOf(ctx, b)
	if err != nil {
		return nil, err
	}
	if current != nil {
		conf = *current
	}

	// Check that the destination can be reached with its keys, and has versioning.
	t, err := newTarget(dest.Endpoint, dest.AccessKey, dest.SecretKey)
	if err == nil {
		err = g.probeTarget(ctx, t, dest.SecretKey, dest.Bucket)
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "%s", errorFor(err).Message)
	}

	g.sealTargetSecret(t, dest.SecretKey)
	conf.Targets = maps.Clone(conf.Targets) // other requests read the cached map
	if conf.Targets == nil {
		conf.Targets = map[string]replication.Target{}
	}
	conf.Targets[dest.Bucket] = *t
	return conf.Encode()
}

// replicateOld queues existing versions that have no replicas yet. It handles one page of the
// bucket's listing, which begins after the given key. Gateways copy the queued versions within a
// minute.
func (g *Gateway) replicateOld(ctx context.Context, b *cluster.Bucket, after string) (
	p admin.ReplicationPage, err error) {
	conf, err := g.replicationOf(ctx, b)
	if err != nil {
		return p, err
	}
	if conf == nil || len(conf.Rules) == 0 {
		return p, fault.New(fault.Invalid, "bucket %s has no replication", b.Name)
	}
	page, err := listing.Versions(ctx, g.topology,
		cluster.ListVersionsRequest{Bucket: b.ID, KeyMarker: after, Limit: listing.MaxItems})
	if err != nil {
		return p, err
	}

	// Go through the page key by key. The versions of one key stand next to each other.
	for rest := page.Entries; len(rest) > 0; {
		key := rest[0].Key
		n := slices.IndexFunc(rest, func(e *cluster.Entry) bool { return e.Key != key })
		if n < 0 {
			n = len(rest)
		}
		versions := rest[:n]
		rest = rest[n:]
		if len(rest) == 0 && page.More { // the last key of the page may have more versions
			versions, err = g.versionsOf(ctx, b.ID, key)
			if err != nil {
				return p, err
			}
			p.Next = key
		}
		if len(versions) == 0 { // all versions of the key were deleted since it was listed
			continue
		}
		p.Objects += len(versions)
		copied, err := g.replicateKey(ctx, b, conf, versions)
		p.Copied += copied
		if err != nil {
			return p, err
		}
	}
	return p, nil
}

// maxHistory bounds the number of versions that versionsOf returns, and so how many existing
// versions of one key replicateOld queues. Older versions are left out.
const maxHistory = 10_000

// versionsOf returns up to maxHistory versions of a key, the newest first.
func (g *Gateway) versionsOf(ctx context.Context, bucket cluster.BucketID, key string) (
	all []*cluster.Entry, err error) {
	for e, err := range g.eachVersion(ctx, bucket, key) {
		if err != nil {
			return nil, err
		}
		all = append(all, e)
		if len(all) == maxHistory {
			break
		}
	}
	return all, nil
}

// eachVersion lists the versions of a key, the newest first.
func (g *Gateway) eachVersion(
	ctx context.Context, bucket cluster.BucketID, key string,
) iter.Seq2[*cluster.Entry, error] {
	return func(yield func(*cluster.Entry, error) bool) {
		// List with the key as a prefix. Its own versions come first, so stop at any other key.
		r := cluster.ListVersionsRequest{Bucket: bucket, Prefix: key, Limit: listing.MaxItems}
		for {
			page, err := listing.Versions(ctx, g.topology, r)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, e := range page.Entries {
				if e.Key != key || !yield(e, nil) {
					return
				}
				r.KeyMarker = key
				r.VersionMarker = e.Version
			}
			if !page.More {
				return
			}
		}
	}
}

// replicateKey queues the versions of one key for replication, the oldest first, and returns how
// many it has queued. The parameter "versions" is sorted with the newest first. If a version may
// have a replica already, replicating an older version would hide that replica. So the older
// versions are left out, unless their replication has failed.
func (g *Gateway) replicateKey(
	ctx context.Context, b *cluster.Bucket, conf *replication.Configuration, versions []*cluster.Entry,
) (copied int, err error) {
	if !conf.Covers(versions[0].Key) {
		return 0, nil
	}
	// versions[:candidates] are the versions that are newer than all versions that have a
	// replication status.
	candidates := len(versions)
	hasStatus := func(e *cluster.Entry) bool { return attr(e.Attrs, cluster.AttrReplica) != nil }
	if newest := slices.IndexFunc(versions, hasStatus); newest >= 0 {
		// Always include the current version, because its change may have been dropped from the
		// queue.
		candidates = max(newest, 1)
	}
	// Leave out the oldest candidates while they are delete markers. Such a marker would hide no
	// replica, or was replicated already.
	for candidates > 0 && versions[candidates-1].DeleteMarker {
		candidates--
	}

	for i, e := range slices.Backward(versions) {
		wanted := i < candidates || cluster.CopyFailed(e.Attrs)
		if !wanted || isReplicated(e) {
			continue
		}
		result, err := g.replicateEntry(ctx, b, conf, e.Key, e.Version)
		if err != nil {
			return copied, err
		}
		if result == copyQueued {
			copied++
		}
	}
	return copied, nil
}

// copyResult says what replicateEntry has done with a version.
type copyResult uint8

const (
	copyNeedless copyResult = iota // the version has all its replicas, is a replica, or was deleted
	copyUnwanted                   // no replication rule selects the version
	copyQueued                     // the version is queued for replication
)

// replicateEntry queues an existing version for replication, if it needs that.
func (g *Gateway) replicateEntry(
	ctx context.Context, b *cluster.Bucket, conf *replication.Configuration, key string, version cluster.VersionID,
) (copyResult, error) {
	ns, err := g.topology.KeysFor(b.ID, key)
	if err != nil {
		return copyNeedless, err
	}
	r := cluster.UpdateEntryRequest{Bucket: b.ID, Key: key, Version: version}
	e, err := ns.Lookup(ctx, r.LookupRequest) // the rules may ask for tags, which listings lack
	if err != nil || isReplicated(&e) {
		return copyNeedless, unlessDeleted(err)
	}
	facts, replicable := noteOf(&e)
	if !replicable {
		return copyUnwanted, nil
	}
	// A PENDING version is queued even if no rule selects it, because only the replicator ends that
	// status.
	pending := cluster.CopyPending(e.Attrs)
	o := replication.Object{Key: e.Key, Tags: facts.Tags, KMS: facts.KMS, DeleteMarker: e.DeleteMarker}
	if !pending && !conf.Matches(&o) {
		return copyUnwanted, nil
	}

	// Queue the version with the facts that the replicator needs, and set it to PENDING.
	facts.Shorten(conf)
	facts.Old = true // the version may be older than its rule
	facts.Retry = pending || cluster.CopyFailed(e.Attrs)
	// Do not write the status of a version that is PENDING already. A change that was queued
	// earlier may set it to COMPLETED at any time.
	if !pending && !e.DeleteMarker {
		// Again returns the status PENDING, with the replicas that the old status lists.
		r.Set = []cluster.Attribute{
			{ID: cluster.AttrReplica, Value: replication.Again(attr(e.Attrs, cluster.AttrReplica))}}
	}
	r.Notes = []cluster.Note{{Queue: cluster.QueueReplication, Bucket: b.Name, Text: facts.Encode()}}
	_, err = ns.UpdateEntry(ctx, r)
	if err != nil {
		return copyNeedless, unlessDeleted(err)
	}
	return copyQueued, nil
}

// unlessDeleted returns err, or nil if err says that the version was deleted since it was listed.
func unlessDeleted(err error) error {
	if fault.KindOf(err) == fault.NotFound {
		return nil
	}
	return err
}

// isReplicated reports whether a version has all of its replicas, or is a replica itself.
func isReplicated(e *cluster.Entry) bool {
	status := replication.StatusOf(attr(e.Attrs, cluster.AttrReplica))
	return status == replication.Completed || status == replication.Replica
}

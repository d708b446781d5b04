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

// replicationJob copies versions to other buckets. It reads the changes that name servers keep for
// replication.
type replicationJob struct {
	*replication.Replicator
	reader *changes.Reader
	inUse  atomic.Bool // this gateway has seen a bucket with replication
	clock  func() time.Time
	begun  time.Time
}

func (j *replicationJob) init(g *Gateway, localTargets func() bool) {
	if localTargets == nil {
		localTargets = func() bool { return false }
	}
	j.clock, j.begun = g.clock, g.clock()
	j.Replicator = replication.New(replication.Options{
		Local: g.inProcess, Secret: g.openTargetSecret, Entry: g.changedEntry,
		Versions:   g.eachVersion,
		SetReplica: g.setReplica, Tell: g.tellOfReplica, LocalTargets: localTargets, Clock: g.clock, Logger: g.log,
		Wants: g.jobs.events.wants, Configuration: g.readReplication,
		Copied: func(bytes int64, delay time.Duration) {
			g.metrics.replicated.Inc()
			g.metrics.copied.Add(float64(bytes))
			g.metrics.delay.Observe(delay.Seconds())
		},
		Failed: g.metrics.refused.Inc,
	})
	j.reader = changes.New(changes.Options{Topology: g.topology, Queue: cluster.QueueReplication,
		Handler: j, Slow: true, Trouble: j.Trouble, Logger: g.log,
		Bucket: g.freshBucket}) // an old record may lack the rule for a new object
}

// searchTime is how long a gateway searches for changes that others have left behind, although it
// knows of no replication: after its start, and every hour.
const searchTime = 10 * time.Minute

// Active implements [changes.Deliverer]. Without replication it is mostly false, so that clusters
// stay idle.
func (j *replicationJob) Active() bool {
	return j.inUse.Load() || j.clock().Sub(j.begun)%time.Hour < searchTime
}

// replicationOf returns the configuration of a bucket, nil if it has none or a damaged one. It
// returns an error if a configuration that is not in the record cannot be read.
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
	return rulesOf(ctx, g, b, cluster.AttrReplication,
		func(e *cachedBucket) *atomic.Pointer[replication.Configuration] { return &e.replication }, replication.Decode)
}

// replicationRules returns the configuration for a write, nil if there is none. unknown says that
// it cannot be read at the moment. Then the write must get a note: the replicator applies the rules
// again, and drops a change that no rule selects.
func (c *call) replicationRules() (conf *replication.Configuration, unknown bool) {
	conf, err := c.g.replicationOf(c.r.Context(), c.bkt)
	return conf, err != nil
}

// replicate gives a new version its replication status. If the version has destinations, it returns
// the note for the name server.
func (c *call) replicate(e *cluster.Entry) []cluster.Note {
	conf, unknown := c.replicationRules()
	// An upload can have begun before the configuration was removed.
	pending := unknown || replication.StatusOf(attr(e.Attrs, cluster.AttrReplica)) == replication.Pending
	if conf == nil && !pending {
		return nil
	}
	n, ok := noteOf(e)
	if !ok || !pending && !conf.Matches(&replication.Object{Key: e.Key, Tags: n.Tags, KMS: n.KMS}) {
		return nil
	}
	if !unknown {
		n.Shorten(conf)
	}
	e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrReplica, replication.Pending.Encode())
	return []cluster.Note{{Queue: cluster.QueueReplication, Bucket: c.bkt.Name, Text: n.Encode()}}
}

// noteOf returns what rules ask about a version. It returns false if only a customer can read it.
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

// replicateMarker returns the note for a new delete marker, nil if it has no destination.
func (c *call) replicateMarker(key string) []cluster.Note {
	if c.isReplica() {
		return nil
	}
	conf, unknown := c.replicationRules()
	selected := conf != nil && conf.Matches(&replication.Object{Key: key, DeleteMarker: true})
	if !selected && !unknown {
		return nil
	}
	return []cluster.Note{{Queue: cluster.QueueReplication, Bucket: c.bkt.Name}}
}

// replicateUpdate returns the note for a changed attribute of a version, nil if it has no copies.
func (c *call) replicateUpdate(id uint16) []cluster.Note {
	if c.isReplica() {
		return nil
	}
	conf, unknown := c.replicationRules()
	selected := conf != nil && conf.Covers(c.key)
	if !selected && !unknown {
		return nil
	}
	n := replication.Note{Update: replication.Subresource(id)}
	return []cluster.Note{{Queue: cluster.QueueReplication, Bucket: c.bkt.Name, Text: n.Encode()}}
}

func (g *Gateway) changedEntry(ctx context.Context, change *cluster.Change) (cluster.Entry, error) {
	g.jobs.replication.inUse.Store(true)
	ns, err := g.topology.KeysFor(change.Bucket, change.Key)
	if err != nil {
		return cluster.Entry{}, err
	}
	return ns.Lookup(ctx, versionOf(change))
}

func (g *Gateway) setReplica(ctx context.Context, change *cluster.Change, value []byte) error {
	ns, err := g.topology.KeysFor(change.Bucket, change.Key)
	if err != nil {
		return err
	}
	ctx, cancel := recording(ctx)
	defer cancel()
	_, err = ns.UpdateEntry(ctx, cluster.UpdateEntryRequest{LookupRequest: versionOf(change),
		Set: []cluster.Attribute{{ID: cluster.AttrReplica, Value: value}}})
	return err
}

// tellOfReplica makes events of a version that is being replicated.
func (g *Gateway) tellOfReplica(ctx context.Context, change *cluster.Change, events []changes.Note) error {
	ns, err := g.topology.KeysFor(change.Bucket, change.Key)
	if err != nil {
		return err
	}
	r := cluster.UpdateEntryRequest{LookupRequest: versionOf(change)}
	for i := range events {
		r.Notes = append(r.Notes, cluster.Note{Queue: cluster.QueueEvents, Bucket: change.BucketName,
			Text: events[i].Encode()})
	}
	ctx, cancel := recording(ctx)
	defer cancel()
	_, err = ns.UpdateEntry(ctx, r)
	if err == nil {
		g.report(r.Notes, change.Bucket, change.Key)
	}
	return err
}

// recording returns the context for a call that records a copy. It waits for a name server that
// moves, because the destination has the copy already.
func recording(ctx context.Context) (context.Context, context.CancelFunc) {
	return content.Committing(hold.With(ctx, hold.LongWait(ctx)))
}

func versionOf(c *cluster.Change) cluster.LookupRequest {
	return cluster.LookupRequest{Bucket: c.Bucket, Key: c.Key, Version: c.Version}
}

const targetSecretUse = "ostor replication "

// boundTarget returns what the secret of a target is valid for. So nobody can send it elsewhere.
func boundTarget(t *replication.Target) []byte { return []byte(t.Endpoint + " " + t.AccessKey) }

func (g *Gateway) sealTargetSecret(t *replication.Target, secret string) {
	id, outer := g.accounts.ObjectKey()
	t.KeyID, t.Secret = id, sse.SealText(outer, targetSecretUse, secret, boundTarget(t))
}

func (g *Gateway) openTargetSecret(ctx context.Context, t *replication.Target) (string, error) {
	outer, err := g.accounts.ObjectKeyOf(ctx, account.ObjectKeyID(t.KeyID))
	if err != nil {
		return "", err
	}
	secret, ok := sse.OpenText(outer, targetSecretUse, t.Secret, boundTarget(t))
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

type inProcess struct {
	g    *Gateway
	user s3.Credential
}

// RoundTrip implements [http.RoundTripper]. The request ends when the body of the reply is closed.
// If it fails, the body ends with the cause in place of io.EOF.
func (t *inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	r.RequestURI, r.TLS = r.URL.RequestURI(), &tls.ConnectionState{}              // it is as safe as with TLS
	r.Header["Content-Length"] = []string{strconv.FormatInt(r.ContentLength, 10)} // as net/http does
	read, write := io.Pipe()
	w := &pipedReply{header: http.Header{}, body: write, status: make(chan int, 1)}
	go func() {
		var failed error
		defer func() {
			if p := recover(); p != nil { // http.ErrAbortHandler: the reply is not complete
				failed = cmp.Or(failed, io.ErrUnexpectedEOF)
			}
			w.WriteHeader(http.StatusInternalServerError) // unless there was another status
			_ = write.CloseWithError(failed)              // always nil
		}()
		t.g.answer(w, r, "", func(g *Gateway, c *call) error {
			c.sig = &s3.Signature{Version: 4, Credential: t.user, Time: g.clock()}
			c.who = principalOf(&t.user)
			failed = g.serveOwn(r.Context(), c)
			return failed
		})
	}()
	reply := &http.Response{StatusCode: <-w.status, Header: w.sent, Body: read, ContentLength: -1, Request: r}
	if v := w.sent["Content-Length"]; v != nil {
		reply.ContentLength, _ = strconv.ParseInt(v[0], 10, 64) // the gateway has written it
	}
	return reply, nil
}

// pipedReply is the writer of a reply that somebody reads in this process.
type pipedReply struct {
	header, sent http.Header
	body         *io.PipeWriter
	status       chan int
}

func (w *pipedReply) Header() http.Header         { return w.header }
func (w *pipedReply) Write(p []byte) (int, error) { return w.body.Write(p) }

func (w *pipedReply) WriteHeader(status int) {
	if w.sent == nil {
		w.sent = w.header.Clone()
		w.status <- status
	}
}

// withTarget returns the new value of cluster.AttrReplication for a bucket with a destination on
// another server.
func (g *Gateway) withTarget(ctx context.Context, b *cluster.Bucket, n *admin.ReplicationTarget) ([]byte, error) {
	var conf replication.Configuration
	now, err := g.replicationOf(ctx, b)
	if err != nil {
		return nil, err
	}
	if now != nil {
		conf = *now
	}
	t, err := newTarget(n.Endpoint, n.AccessKey, n.SecretKey)
	if err == nil {
		err = g.probeTarget(ctx, t, n.SecretKey, n.Bucket)
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "%s", errorFor(err).Message)
	}
	g.sealTargetSecret(t, n.SecretKey)
	conf.Targets = maps.Clone(conf.Targets)
	if conf.Targets == nil { // others use the present ones
		conf.Targets = map[string]replication.Target{}
	}
	conf.Targets[n.Bucket] = *t
	return conf.Encode()
}

// replicateOld lets the versions of a page of keys be copied that have no copies yet. The keys come
// after a given one. Gateways copy them within a minute.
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
	for all := page.Entries; len(all) > 0; {
		key := all[0].Key
		n := slices.IndexFunc(all, func(e *cluster.Entry) bool { return e.Key != key })
		if n < 0 {
			n = len(all)
		}
		versions := all[:n]
		all = all[n:]
		if len(all) == 0 && page.More {
			versions, err = g.versionsOf(ctx, b.ID, key)
			if err != nil {
				return p, err
			}
			p.Next = key
		}
		if len(versions) == 0 { // they were deleted meanwhile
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

// maxHistory is how many versions of a key are copied later. Older ones are left out.
const maxHistory = 10_000

// versionsOf returns the versions of a key, the newest first.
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

// replicateKey makes a change for each version of a key, the oldest first. When one of them may
// have a copy already, it leaves out older ones that have not failed: their copies would hide it.
func (g *Gateway) replicateKey(
	ctx context.Context, b *cluster.Bucket, conf *replication.Configuration, versions []*cluster.Entry,
) (copied int, err error) {
	if !conf.Covers(versions[0].Key) {
		return 0, nil
	}
	untouched := len(versions)
	touched := func(e *cluster.Entry) bool { return attr(e.Attrs, cluster.AttrReplica) != nil }
	if newest := slices.IndexFunc(versions, touched); newest >= 0 {
		untouched = max(newest, 1) // the change of the current one may have been dropped
	}
	for untouched > 0 && versions[untouched-1].DeleteMarker { // it would hide nothing, or was sent already
		untouched--
	}
	for i, e := range slices.Backward(versions) {
		if isReplicated(e) || i >= untouched && !cluster.CopyFailed(e.Attrs) {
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
	copyNeedless copyResult = iota // it has its copies, is one, or was deleted
	copyUnwanted                   // no rule copies it
	copyQueued
)

// replicateEntry makes a change that copies an existing version.
func (g *Gateway) replicateEntry(
	ctx context.Context, b *cluster.Bucket, conf *replication.Configuration, key string, version cluster.VersionID,
) (copyResult, error) {
	ns, err := g.topology.KeysFor(b.ID, key)
	if err != nil {
		return copyNeedless, err
	}
	r := cluster.UpdateEntryRequest{Bucket: b.ID, Key: key, Version: version}
	e, err := ns.Lookup(ctx, r.LookupRequest) // listings have no tags
	if err != nil || isReplicated(&e) {
		return copyNeedless, unlessDeleted(err)
	}
	n, ok := noteOf(&e)
	pending := cluster.CopyPending(e.Attrs) // without a rule, its change ends this status
	o := replication.Object{Key: e.Key, Tags: n.Tags, KMS: n.KMS, DeleteMarker: e.DeleteMarker}
	if !ok || !pending && !conf.Matches(&o) {
		return copyUnwanted, nil
	}
	n.Shorten(conf)
	n.Old = true
	n.Retry = pending || cluster.CopyFailed(e.Attrs)
	if !pending && !e.DeleteMarker { // an earlier change may complete it at any time
		r.Set = []cluster.Attribute{
			{ID: cluster.AttrReplica, Value: replication.Again(attr(e.Attrs, cluster.AttrReplica))}}
	}
	r.Notes = []cluster.Note{{Queue: cluster.QueueReplication, Bucket: b.Name, Text: n.Encode()}}
	_, err = ns.UpdateEntry(ctx, r)
	if err != nil {
		return copyNeedless, unlessDeleted(err)
	}
	return copyQueued, nil
}

// unlessDeleted returns nil for the error about a version that was deleted since it was listed.
func unlessDeleted(err error) error {
	if fault.KindOf(err) == fault.NotFound {
		return nil
	}
	return err
}

// isReplicated reports whether a version has all of its copies, or is one.
func isReplicated(e *cluster.Entry) bool {
	status := replication.StatusOf(attr(e.Attrs, cluster.AttrReplica))
	return status == replication.Completed || status == replication.Replica
}

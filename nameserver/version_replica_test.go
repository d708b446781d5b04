package nameserver

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/cluster/replicaorder"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// replicaSite is a name server whose key "k" receives replicas from other buckets. Tests give each
// version a name, which is stored as its ETag. The empty name stands for a delete marker.
type replicaSite struct {
	*lifecycleSite
	t *testing.T
}

func newReplicaSite(t *testing.T) replicaSite {
	return replicaSite{newLifecycleSite(t, cluster.VersioningEnabled), t}
}

// replicaAt returns the entry that a gateway creates for a replica of the key "k". name becomes its
// ETag, and the empty name makes it a delete marker. p is the position of the original in the order
// of all versions.
func replicaAt(name string, written time.Time, p replicaorder.Position) cluster.Entry {
	// The attribute has a format byte, the status REPLICA, and the bucket and version of the
	// original.
	status := "\x01\x04" + `{"":"far/` + p.Version.String() + `"}`
	return cluster.Entry{Key: "k", ETag: name, DeleteMarker: name == "", Modified: written, Attrs: []cluster.Attribute{
		{ID: cluster.AttrReplica, Value: []byte(status)},
		{ID: cluster.AttrOrder, Value: replicaorder.Record{Position: p}.Encode()}}}
}

// replica returns a replica of version n of another bucket. The original was written at the present
// time plus delay, which may be negative.
func (r replicaSite) replica(name string, n uint64, delay time.Duration) cluster.Entry {
	written := r.clock.Now().Add(delay)
	const sourceBucket = 9
	return replicaAt(name, written,
		replicaorder.Position{Time: written, Source: sourceBucket,
			Version: cluster.VersionID{Generation: 1, Sequence: n}})
}

func (r replicaSite) request(e cluster.Entry) cluster.CreateEntryRequest {
	return cluster.CreateEntryRequest{Bucket: r.bucket.ID, Versioning: r.bucket.Versioning, Entry: e}
}

func (r replicaSite) create(e cluster.Entry) cluster.Entry {
	r.t.Helper()
	e, err := r.s.CreateEntry(r.t.Context(), r.request(e))
	must.Succeed(r.t, err)
	return e
}

// write adds a version of the key "k" as a local client does, and returns it. name becomes its
// ETag, and the empty name makes it a delete marker. The clock of the client's gateway is ahead by
// skew.
func (r replicaSite) write(name string, skew time.Duration, notes ...cluster.Note) cluster.Entry {
	r.t.Helper()
	at := cluster.LookupRequest{Bucket: r.bucket.ID, Key: "k"}
	written := r.clock.Now().Add(skew)
	var err error
	if name == "" {
		_, err = r.s.DeleteEntry(r.t.Context(), cluster.DeleteEntryRequest{LookupRequest: at,
			Versioning: r.bucket.Versioning, Modified: written, Notes: notes})
	} else {
		q := r.request(cluster.Entry{Key: "k", ETag: name, Modified: written})
		q.Notes = notes
		_, err = r.s.CreateEntry(r.t.Context(), q)
	}
	must.Succeed(r.t, err)
	e, err := r.s.Lookup(r.t.Context(), at)
	must.Succeed(r.t, err)
	return e
}

// names returns the names that the test gave to the key's versions, newest first.
func (r replicaSite) names() (names []string) {
	for _, e := range r.list(r.t) {
		names = append(names, e.ETag)
	}
	return names
}

// wantVersions fails the test unless the key has exactly the versions with these names, newest
// first.
func (r replicaSite) wantVersions(want ...string) {
	r.t.Helper()
	if got := r.names(); !slices.Equal(got, want) {
		r.t.Errorf("the key has the versions %q, want %q", got, want)
	}
}

// byClientID returns a lookup of e by the version id that S3 clients see.
func (r replicaSite) byClientID(e cluster.Entry) cluster.LookupRequest {
	v, err := cluster.ParseVersionID(e.ClientID())
	must.Succeed(r.t, err)
	return cluster.LookupRequest{Bucket: r.bucket.ID, Key: "k", Version: v}
}

func (r replicaSite) removeVersion(e cluster.Entry) {
	r.t.Helper()
	d, err := r.s.DeleteEntry(r.t.Context(), cluster.DeleteEntryRequest{LookupRequest: r.byClientID(e),
		Versioning: r.bucket.Versioning})
	if err != nil || !d.Found {
		r.t.Fatalf("got %+v, %v", d, err)
	}
}

// TestRepeatedReplicas sends the same replica three times, with each kind of content. The name
// server must answer with the first copy, and free the bytes of the later ones.
func TestRepeatedReplicas(t *testing.T) {
	t.Parallel()
	const objectServer, rightClock = 1, 0
	type send func(r replicaSite, e cluster.Entry, content func() cluster.Link) (cluster.Entry, error)
	part := func(l cluster.Link) cluster.Part { return cluster.Part{Number: 1, Size: 1, ETag: "p", Content: l} }
	for name, send := range map[string]send{
		"whole": func(r replicaSite, e cluster.Entry, content func() cluster.Link) (cluster.Entry, error) {
			e.Content = content()
			return r.s.CreateEntry(ctxb, r.request(e))
		},
		"embedded": func(r replicaSite, e cluster.Entry, _ func() cluster.Link) (cluster.Entry, error) {
			return r.s.CreateEmbedded(ctxb, r.request(e), []byte("x"))
		},
		"parts": func(r replicaSite, e cluster.Entry, content func() cluster.Link) (cluster.Entry, error) {
			return r.s.CreateFromParts(ctxb, r.request(e), []cluster.Part{part(content())})
		},
		"upload": func(r replicaSite, e cluster.Entry, content func() cluster.Link) (cluster.Entry, error) {
			u := cluster.Upload{ID: cluster.NewUploadID(), Key: "k", Template: cluster.Entry{Attrs: e.Attrs}}
			must.Succeed(t, r.s.CreateUpload(ctxb, r.bucket.ID, u))
			must.Succeed(t, r.s.PutPart(ctxb, r.bucket.ID, "k", u.ID, part(content())))
			return r.s.CompleteUpload(ctxb, cluster.CompleteUploadRequest{Bucket: r.bucket.ID, Key: "k", ID: u.ID,
				Versioning: r.bucket.Versioning, Modified: e.Modified, ETag: e.ETag,
				Parts: []cluster.CompletePart{{Number: 1, ETag: "p"}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplicaSite(t)
			var links []cluster.Link
			// content stores a new object of one byte, under a guard, as a gateway does.
			content := func() cluster.Link {
				l := r.links.Make(objectServer)
				guard := cluster.Guard{Bucket: r.bucket.ID, Key: "k", Content: l, Timeout: time.Hour}
				must.Succeed(t, r.s.Guard(ctxb, guard))
				links = append(links, l)
				return l
			}
			e := r.replica("old", 1, 0)
			e.Size = 1
			first, err := send(r, e, content)
			must.Succeed(t, err)
			// The first repeat finds the replica as the current version. The second finds it behind
			// a local write.
			for _, current := range []bool{true, false} {
				again, err := send(r, e, content)
				if err != nil || again.Version != first.Version || again.Latest != current {
					t.Errorf("got %+v, %v for a repeat of %s", again, err, first.Version)
				}
				r.write("new", rightClock)
			}
			r.wantVersions("new", "new", "old")

			// After a garbage collection, only the bytes of the first copy are left.
			must.Succeed(t, r.s.Check(ctxb))
			must.Succeed(t, r.s.CollectNow(ctxb))
			for i, l := range links {
				if r.links.Has(l) != (i == 0) {
					t.Errorf("the bytes of copy %d are kept: %t", i, r.links.Has(l))
				}
			}
		})
	}
}

// TestLateReplicaInALargeTree stores a replica that is older than the current version, while pages
// of the tree are not cached. The store then runs the transaction several times, and no run may see
// what an earlier one has changed in the request's entry.
func TestLateReplicaInALargeTree(t *testing.T) {
	t.Parallel()
	const rightClock = 0
	r := newReplicaSite(t)
	// Restart with a cache that is too small for the tree.
	must.Succeed(t, r.s.Close(ctxb))
	r.opts.CacheBytes = 256 << 10
	r.reopen(t)
	r.write("new", rightClock)
	var others []string
	// In the tree, these keys separate the bucket's usage counters from the replica's key.
	for i := range 2000 {
		// Each key has about 1000 bytes, and sorts before the replica's key "k".
		key := fmt.Sprintf("a%01000d", i)
		r.create(cluster.Entry{Key: key, ETag: "other", Modified: r.clock.Now()})
		others = append(others, key)
	}
	must.Succeed(t, r.s.store.Checkpoint(ctxb))
	// Fill the cache with pages that the replica does not need.
	for _, key := range slices.Repeat(others[500:1500], 3) {
		_, err := r.s.Lookup(ctxb, cluster.LookupRequest{Bucket: r.bucket.ID, Key: key})
		must.Succeed(t, err)
	}

	// A rerun of the transaction shows that it had to wait for a page.
	before := r.s.store.Stats().Reruns
	late := r.create(r.replica("late", 1, -time.Minute))
	if r.s.store.Stats().Reruns == before {
		t.Error("all pages were in memory")
	}
	got, err := r.s.Lookup(ctxb, r.byClientID(late))
	if err != nil || got.ETag != "late" {
		t.Errorf("got %+v, %v by the id %s", got, err, late.ClientID())
	}
}

// TestRepeatsThatRace sends three replicas eight times each, all at once. Each must be stored once,
// and the newest must be current.
func TestRepeatsThatRace(t *testing.T) {
	t.Parallel()
	r := newReplicaSite(t)
	const deleteMarker = ""
	var all sync.WaitGroup
	for range 8 {
		replicas := []cluster.Entry{
			r.replica("a", 1, 0), r.replica(deleteMarker, 2, time.Second), r.replica("c", 3, 2*time.Second),
		}
		for _, e := range replicas {
			all.Go(func() {
				if _, err := r.s.CreateEntry(ctxb, r.request(e)); err != nil {
					t.Error(err)
				}
			})
		}
	}
	all.Wait()
	if got := r.names(); len(got) != 3 || got[0] != "c" {
		t.Errorf("the key has the versions %q", got)
	}
}

// TestLateReplicas checks that a replica which is older than the current version is stored as a
// noncurrent version.
func TestLateReplicas(t *testing.T) {
	t.Parallel()
	const rightClock = 0
	r := newReplicaSite(t)
	const deleteMarker = "" // the other versions are named by their ETags
	newest := r.write("new", rightClock)
	b := r.create(r.replica("b", 2, -time.Minute))
	marker := r.create(r.replica(deleteMarker, 1, -time.Hour))
	r.wantVersions("new", "b", deleteMarker)
	// A late replica is stored under an internal id of generation 0. Clients must get an ordinary
	// id, and find the replica by it.
	for _, e := range []cluster.Entry{b, marker} {
		got, err := r.s.Lookup(ctxb, r.byClientID(e))
		if err != nil || got.Version != e.Version || e.Latest || r.byClientID(e).Version.Generation == 0 {
			t.Errorf("got %+v, %v for %+v", got, err, e)
		}
	}

	// A late replica becomes current when the newer version is deleted. An earlier replica from the
	// same millisecond must then not displace it.
	r.removeVersion(newest)
	r.create(r.replica("a", 1, -time.Minute))
	r.wantVersions("b", "a", deleteMarker)

	// If a deleted replica is sent again, it comes back, but not in front of a newer version.
	r.write("newer", rightClock)
	r.removeVersion(b)
	r.create(r.replica("b", 2, -time.Minute))
	r.wantVersions("newer", "b", "a", deleteMarker)
}

// TestReplicasWithSuspendedVersioning sends a replica again after a client's write has replaced it
// as the null version. The replica must not replace that newer write.
func TestReplicasWithSuspendedVersioning(t *testing.T) {
	t.Parallel()
	const rightClock = 0
	r := newReplicaSite(t)
	r.bucket.Versioning = cluster.VersioningSuspended
	r.create(r.replica("old", 1, 0))
	r.write("new", rightClock)
	r.wantVersions("new")

	// The replica comes back as a noncurrent version. The versions are listed newest first.
	r.create(r.replica("old", 1, 0))
	r.wantVersions("new", "old")
}

// TestReplicasAndWrongClocks checks the order of a key's versions when the clock of a writer is
// ahead. wantVersions lists them by name, newest first.
func TestReplicasAndWrongClocks(t *testing.T) {
	t.Parallel()
	r := newReplicaSite(t)
	const (
		deleteMarker = "" // the name that stands for a delete marker
		rightClock   = 0  // the writer's clock is not ahead

		firstOriginal, secondOriginal = 1, 2 // versions in the bucket that the replicas come from
	)

	// A replica arrives from a store whose clock is ten minutes ahead. Two local writes follow.
	// They count as newer, although their times are earlier.
	first := r.create(r.replica("ahead", firstOriginal, 10*time.Minute))
	r.write(deleteMarker, rightClock)
	r.write("mine", rightClock)

	// Delete the replica, so that it is not dropped as a repeat, and send it again. It must go
	// behind the local writes.
	r.removeVersion(first)
	r.create(r.replica("ahead", firstOriginal, 10*time.Minute))
	r.wantVersions("mine", deleteMarker, "ahead")

	// A time that is years ahead is not believed. So the next replica becomes current.
	r.write("future", 1000*day)
	r.create(r.replica("next", secondOriginal, rightClock))
	r.wantVersions("next", "future", "mine", deleteMarker, "ahead")
}

// TestReplicasOfOldGateways stores an outdated replica as a gateway before 0.6.0 does: without its
// position in the order of versions, so that it becomes current. The sender then repeats the newest
// version, and that must become current again.
func TestReplicasOfOldGateways(t *testing.T) {
	t.Parallel()
	r := newReplicaSite(t)
	r.create(r.replica("new", 2, 0))
	old := r.replica("old", 1, -time.Second)
	old.Attrs = cluster.SetAttribute(old.Attrs, cluster.AttrOrder, nil)
	r.create(old)

	// Both are sent again. "new" gets a second copy in front, and the repeat of "old" is dropped.
	r.create(r.replica("new", 2, 0))
	r.create(r.replica("old", 1, -time.Second))
	r.wantVersions("new", "old", "new")
}

// TestReplicaBehindExpiry sends a replica whose original was written just before a lifecycle rule
// expired the previous version here. The replica must become current, in front of the rule's delete
// marker.
func TestReplicaBehindExpiry(t *testing.T) {
	t.Parallel()
	const allKeys = ""
	r := newReplicaSite(t)
	r.setRules(t, rule(allKeys, lifecycle.Rule{Expiration: &lifecycle.Expiration{Days: ptr(1)}}))
	const deleteMarker = ""
	old := r.replica("old", 1, 0)
	r.create(old)
	r.clock.Advance(3 * day)
	r.pass(t) // applies the lifecycle rule

	// A repeat of the expired version does not undo the expiry.
	r.create(old)
	r.wantVersions(deleteMarker, "old")

	r.create(r.replica("new", 2, -time.Minute))
	r.wantVersions("new", deleteMarker, "old")
}

// TestLateReplicaDoesNotExpireEarly stores a late replica, which goes behind a noncurrent version
// that is 100 days old. The replica must not count as having been noncurrent for 100 days, or it
// would expire at once.
func TestLateReplicaDoesNotExpireEarly(t *testing.T) {
	t.Parallel()
	const allKeys, rightClock = "", 0
	r := newReplicaSite(t)
	r.setRules(t, rule(allKeys, lifecycle.Rule{NoncurrentExpiration: &lifecycle.NoncurrentExpiration{Days: ptr(10)}}))
	r.write("first", -100*day)
	r.write("new", rightClock)
	// The replica is version 1 of another bucket, and its original was written 50 days ago.
	r.create(r.replica("late", 1, -50*day))

	// The rule keeps noncurrent versions for 10 days. It must leave both after 9 days, and remove
	// both after 12.
	r.clock.Advance(9 * day)
	r.pass(t)
	r.wantVersions("new", "first", "late")
	r.clock.Advance(3 * day)
	r.pass(t)
	r.wantVersions("new")
}

// TestOutdatedUpdates checks that a replicated change of an attribute is ignored if the attribute
// was changed here at a later time. A longer compliance retention applies in any case.
func TestOutdatedUpdates(t *testing.T) {
	t.Parallel()
	r := newReplicaSite(t)
	r.create(r.replica("a", 1, 0))
	now := r.clock.Now()
	retention := func(compliance bool, days time.Duration) string {
		return string(cluster.Retention{Compliance: compliance, Until: now.Add(days * day)}.Encode())
	}
	// in the field delay, this value means that a client of this store makes the change
	const local = 0
	on := string(cluster.EncodeLegalHold(true))
	off := string(cluster.EncodeLegalHold(false))
	for i, step := range []struct {
		id      uint16
		value   string
		delay   time.Duration // when the other store made the change, relative to now
		applies bool
	}{
		{cluster.AttrTags, "mine", local, true},
		{cluster.AttrTags, "earlier", -time.Second, false},
		{cluster.AttrACL, "another attribute", -time.Second, true},
		{cluster.AttrTags, "ahead", time.Minute, true},
		{cluster.AttrTags, "mine again", local, true},
		// "mine again" counts as later than "ahead", so a repeat of "ahead" is outdated.
		{cluster.AttrTags, "ahead", time.Minute, false},
		// A time that is 100 days ahead is not believed, and blocks no later change.
		{cluster.AttrTags, "far off", 100 * day, true},
		{cluster.AttrTags, "after that", time.Second, true},
		{cluster.AttrLegalHold, on, local, true},
		{cluster.AttrLegalHold, off, -time.Second, false},
		// Two retentions in governance mode, then three in compliance mode.
		{cluster.AttrRetention, retention(false, 5), local, true},
		{cluster.AttrRetention, retention(false, 9), -time.Second, false},
		{cluster.AttrRetention, retention(true, 5), local, true},
		{cluster.AttrRetention, retention(true, 2), -time.Second, false},
		{cluster.AttrRetention, retention(true, 9), -time.Second, true},
	} {
		set := []cluster.Attribute{{ID: step.id, Value: []byte(step.value)}}
		if step.delay != local {
			set = append(set, replicaorder.Stamp{Time: now.Add(step.delay)}.Attribute(step.id))
		}
		at := cluster.LookupRequest{Bucket: r.bucket.ID, Key: "k", Bypass: true}
		_, err := r.s.UpdateEntry(ctxb, cluster.UpdateEntryRequest{LookupRequest: at, Set: set})
		must.Succeed(t, err)
		e, err := r.s.Lookup(ctxb, at)
		must.Succeed(t, err)
		if got := string(cluster.GetAttribute(e.Attrs, step.id)); (got == step.value) != step.applies {
			t.Errorf("after step %d with %q, the version has %q", i, step.value, got)
		}
	}
}

// TestReplicasConverge lets three buckets with different clocks write one key. It delivers their
// versions to each other in any order, and often more than once. In the end each bucket must have
// every version once, and all must agree on the current one.
func TestReplicasConverge(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range longtest.Size(t, 6, 20) {
		replicateAtRandom(t, rng)
	}
}

// replicateAtRandom lets three buckets write 20 versions of one key, and send each other replicas
// in random order and with repeats. Then all must have 20 versions, and the same current one.
func replicateAtRandom(t *testing.T, rng *rand.Rand) {
	type message struct {
		to      replicaSite
		replica cluster.Entry
	}
	var sites []replicaSite
	for i := range 3 {
		r := newReplicaSite(t)
		r.bucket.ID += cluster.BucketID(i)
		sites = append(sites, r)
	}
	var sent []message
	const writes = 20
	for n := 0; n < writes; {
		// Two steps in three deliver a replica, perhaps not for the first time. The others write a
		// version.
		if len(sent) > 0 && rng.IntN(3) > 0 {
			m := sent[rng.IntN(len(sent))]
			m.to.create(m.replica)
			continue
		}
		n++
		from := sites[rng.IntN(len(sites))]
		name := fmt.Sprint(n)
		if rng.IntN(4) == 0 {
			name = "" // a delete marker
		}
		// The clocks differ by only a few milliseconds, so that many versions have equal times.
		skew := time.Duration(rng.IntN(8)) * time.Millisecond
		e := from.write(name, skew, cluster.Note{Queue: cluster.QueueReplication, Bucket: "box"})
		replica := replicaAt(name, e.Modified, replicaorder.PositionOf(from.bucket.ID, &e))
		for _, to := range sites {
			if to != from {
				sent = append(sent, message{to, replica})
			}
		}
	}

	// Deliver everything once more, so that no replica is missing.
	for _, i := range rng.Perm(len(sent)) {
		sent[i].to.create(sent[i].replica)
	}
	current := func(r replicaSite) replicaorder.Position { return replicaorder.PositionOf(r.bucket.ID, &r.list(t)[0]) }
	for _, r := range sites {
		if len(r.names()) != writes || current(r) != current(sites[0]) {
			t.Fatalf("one bucket has %q with the current version %v, and another %q with %v", r.names(), current(r),
				sites[0].names(), current(sites[0]))
		}
	}
}

package s3

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway"
	"ostor/gateway/changes"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testgateway"
)

// newTwoWaySites returns two clusters that replicate the bucket "box" to each other, including
// modifications of replicas. Their changes stay queued until the test calls deliver.
func newTwoWaySites(t *testing.T) (a, b *replicatingSite) {
	const managed = false
	a = startReplicatingSite(t, managed)
	b = startReplicatingSite(t, managed)
	for _, s := range []*replicatingSite{a, b} {
		s.want(200, "", ask{method: "PUT", target: "/box", header: []string{"X-Amz-Bucket-Object-Lock-Enabled: true"}})
	}
	for s, other := range map[*replicatingSite]*replicatingSite{a: b, b: a} {
		// The first request stores the destination's endpoint and keys. The second request keeps
		// them, and replaces only the rule.
		s.replicate("box", "box", other)
		s.want(200, "", ask{method: "PUT", target: "/box?replication", body: replicaRule("box",
			"<SourceSelectionCriteria><ReplicaModifications><Status>Enabled</Status></ReplicaModifications>"+
				"<SseKmsEncryptedObjects><Status>Enabled</Status></SseKmsEncryptedObjects></SourceSelectionCriteria>",
			"<EncryptionConfiguration><ReplicaKmsKeyID>s3</ReplicaKmsKeyID></EncryptionConfiguration>")})
		// Keep the gateway from replicating by itself.
		testgateway.CloseReaders(s.current.Load())
	}
	return a, b
}

// deliver starts a new gateway, and lets it try once to replicate the queued changes of /box/k. It
// returns when the attempt has ended. Later changes stay queued until the next call.
func (s *replicatingSite) deliver() {
	s.t.Helper()
	s.restart()
	ns, err := s.topology.NameServerOfBucket("box")
	must.Succeed(s.t, err)
	b, err := ns.GetBucket(s.t.Context(), "box")
	must.Succeed(s.t, err)
	const replicationReader = 1
	s.current.Load().Changes()[replicationReader].Add(b.ID, "k")
	// Closing the gateway's reader of changes makes it replicate the key that was just added, and
	// waits until that is done.
	testgateway.CloseReaders(s.current.Load())
}

// deliverUnheard replicates the queued changes of /box/k to the given destination site, as deliver
// does. The destination stores them, but its replies are lost.
func (s *replicatingSite) deliverUnheard(to *replicatingSite) {
	to.losesReplies.Store(true)
	s.deliver()
	to.losesReplies.Store(false)
}

// write stores a new version of /box/k.
func (s *replicatingSite) write(body string, header ...string) {
	s.t.Helper()
	s.want(200, "", ask{method: "PUT", target: "/box/k", body: body, header: append(header, md5Header(body))})
}

// shows checks that the current version of /box/k contains body, and that the bucket has this many
// versions, including delete markers. An empty body means that the current version must be a delete
// marker.
func (s *site) shows(body string, versions int) {
	s.t.Helper()
	got := s.do(ask{method: "GET", target: "/box/k"})
	if got.header.Get("X-Amz-Delete-Marker") == "true" {
		got.body = ""
	}
	all := s.want(200, "", ask{method: "GET", target: "/box?versions"}).body
	if n := strings.Count(all, "<VersionId>"); got.body != body || n != versions {
		s.t.Errorf("got %.20q in %d versions, want %.20q in %d", got.body, n, body, versions)
	}
}

// replicatedWrites has a function for each kind of version. Each function writes /box/k, and
// returns the content that the key then shows.
var replicatedWrites = map[string]func(s *replicatingSite, body string) string{
	"small": func(s *replicatingSite, body string) string {
		s.write(body)
		return body
	},
	"large": func(s *replicatingSite, body string) string {
		body = strings.Repeat(body, 100_000)
		s.write(body)
		return body
	},
	"parts": func(s *replicatingSite, body string) string {
		s.putInParts("/box/k", body)
		return body
	},
	"random ETag": func(s *replicatingSite, body string) string {
		s.putInParts("/box/k", body, "X-Amz-Server-Side-Encryption: aws:kms")
		return body
	},
	"delete marker": func(s *replicatingSite, _ string) string {
		s.want(204, "", ask{method: "DELETE", target: "/box/k"})
		return ""
	},
}

// TestRepeatedReplicaHidesNothing stores a replica at the destination, but loses the reply. Before
// the sender retries, a client overwrites the key at the destination, whose clock is behind the
// sender's. The retried replica must not hide the client's version.
func TestRepeatedReplicaHidesNothing(t *testing.T) {
	t.Parallel()
	for name, write := range replicatedWrites {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := newTwoWaySites(t)
			a.clock = func() time.Time { return time.Now().Add(5 * time.Minute) }
			a.deliver() // This restarts the gateway, so that it uses a.clock.
			old := write(a, "old")
			for range 2 {
				a.deliverUnheard(b)
				b.shows(old, 1)
			}
			b.write("new")
			a.deliver()
			b.deliver()
			a.shows("new", 2)
			b.shows("new", 2)
			if got := b.want(200, "", ask{method: "GET", target: "/box?uploads"}); got.between("UploadId") != "" {
				t.Errorf("an upload was left behind: %s", got.body)
			}
		})
	}
}

// nextMillisecond waits a little, so that the next change has a later time than the previous one.
// Replication orders the changes of two clusters by their time in milliseconds, and breaks ties
// arbitrarily.
func nextMillisecond() { time.Sleep(5 * time.Millisecond) }

// TestWritesOnBothSides writes a key in two clusters that replicate to each other, each time before
// the other's version has arrived. Both must end up with all versions, and with the later one as
// the current version.
func TestWritesOnBothSides(t *testing.T) {
	t.Parallel()
	for name, write := range replicatedWrites {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := newTwoWaySites(t)
			// Site a makes the earlier write, of the kind under test. Each call of shows checks the
			// current content and the number of versions.
			write(a, "earlier")
			nextMillisecond()
			b.write("later")
			a.deliver()
			b.deliver()
			a.shows("later", 2)
			b.shows("later", 2)

			// Then site a makes the later write.
			b.write("earlier")
			nextMillisecond()
			want := write(a, "later")
			a.deliver()
			b.deliver()
			a.shows(want, 4)
			b.shows(want, 4)
		})
	}
}

// TestLateReplicaIsAVersion stores a replica that is older than the destination's current version,
// and so never becomes current. Clients must be able to read, change and delete it like any
// version.
func TestLateReplicaIsAVersion(t *testing.T) {
	t.Parallel()
	a, b := newTwoWaySites(t)
	a.clock = func() time.Time { return time.Now().Add(-time.Minute) }
	a.deliver() // This restarts the gateway, so that it uses a.clock.
	a.write("late")
	b.write("new")
	a.deliver()

	// The replica is the oldest version, and so the last in the listing.
	all := b.want(200, "", ask{method: "GET", target: "/box?versions"}).body
	id := answer{body: all[strings.LastIndex(all, "<VersionId>"):]}.between("VersionId")
	got := b.want(200, "", ask{method: "GET", target: "/box/k?versionId=" + id})
	if got.body != "late" || got.header.Get("X-Amz-Replication-Status") != "REPLICA" {
		t.Errorf("got %q with the headers %v", got.body, got.header)
	}

	// A change of the original's tags reaches the replica, and the other way round.
	a.want(200, "", ask{method: "PUT", target: "/box/k?tagging", body: tagXML("a", "there")})
	a.deliver()
	b.hasTag("&versionId="+id, "there")
	b.want(200, "", ask{method: "PUT", target: "/box/k?tagging&versionId=" + id, body: tagXML("a", "back")})
	b.deliver()
	all = a.want(200, "", ask{method: "GET", target: "/box?versions"}).body
	a.hasTag("&versionId="+answer{body: all[strings.LastIndex(all, "<VersionId>"):]}.between("VersionId"), "back")

	b.want(204, "", ask{method: "DELETE", target: "/box/k?versionId=" + id})
	b.shows("new", 1)
}

// hasTag checks that the first tag of /box/k has the value want. query is empty, or selects a
// version with "&versionId=".
func (s *site) hasTag(query, want string) {
	s.t.Helper()
	if got := s.want(200, "", ask{method: "GET", target: "/box/k?tagging" + query}).between("Value"); got != want {
		s.t.Errorf("the tag is %q, want %q", got, want)
	}
}

// replicatedChanges has the subresources whose changes are replicated. Each function returns the
// document for the nth change.
var replicatedChanges = map[string]func(n int) string{
	"tagging": func(n int) string { return tagXML("a", fmt.Sprint(n)) },
	"legal-hold": func(n int) string {
		return "<LegalHold><Status>" + []string{"ON", "OFF"}[n%2] + "</Status></LegalHold>"
	},
	"retention": func(n int) string {
		until := time.Now().UTC().AddDate(0, 0, 1+n)
		return "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>" + until.Format(time.RFC3339) +
			"</RetainUntilDate></Retention>"
	},
}

// TestChangesOnBothSides checks that both sites keep the newest tags, legal hold or retention of a
// version: when an older change is retried, and when two changes cross each other.
func TestChangesOnBothSides(t *testing.T) {
	t.Parallel()
	for subresource, document := range replicatedChanges {
		t.Run(subresource, func(t *testing.T) {
			t.Parallel()
			a, b := newTwoWaySites(t)
			target := "/box/k?" + subresource
			get := func(s *replicatingSite) string { return s.want(200, "", ask{method: "GET", target: target}).body }
			// set makes the nth change at a site, and returns the document that the site then
			// shows.
			set := func(s *replicatingSite, n int) string {
				body := document(n)
				s.want(200, "", ask{method: "PUT", target: target, body: body, header: []string{md5Header(body)}})
				return get(s)
			}
			// agree replicates in both directions, and checks that both sites then show want.
			agree := func(want string) {
				t.Helper()
				a.deliver()
				b.deliver()
				if get(a) != want || get(b) != want {
					t.Errorf("got %s and %s, want %s", get(a), get(b), want)
				}
			}
			a.write("x")
			a.deliver()

			// The reply to a's change is lost. Its retry must not undo b's later change.
			set(a, 0)
			a.deliverUnheard(b)
			agree(set(b, 1))

			// Each site makes a change before it hears of the other site's change. The later change
			// wins.
			set(a, 2)
			nextMillisecond()
			agree(set(b, 3))
		})
	}
}

// TestRepeatKeepsNewerTags retries the replica of a tagged upload after a client has changed the
// tags at the destination. The newer tags must stay.
func TestRepeatKeepsNewerTags(t *testing.T) {
	t.Parallel()
	a, b := newTwoWaySites(t)
	a.putInParts("/box/k", "x", "X-Amz-Tagging: a=old&b=old")
	a.deliverUnheard(b)
	b.want(200, "", ask{method: "PUT", target: "/box/k?tagging", body: tagXML("a", "new")})
	a.deliver()
	b.deliver()
	a.hasTag("", "new")
	b.hasTag("", "new")
}

// TestChangeWaitsForItsCopy changes the tags or the lock of a version that has been replicated. The
// sender does not know that the replica has arrived, because the reply was lost. When the sender
// repeats the upload, the destination ignores it. So the sender must also send the change in a
// separate request.
func TestChangeWaitsForItsCopy(t *testing.T) {
	t.Parallel()
	for subresource, document := range replicatedChanges {
		t.Run(subresource, func(t *testing.T) {
			t.Parallel()
			a, b := newTwoWaySites(t)
			a.write("x")
			a.deliverUnheard(b)

			// Change the version. The replies to the next attempt are lost too, and only the third
			// attempt gets them.
			target := "/box/k?" + subresource
			body := document(0)
			a.want(200, "", ask{method: "PUT", target: target, body: body, header: []string{md5Header(body)}})
			a.deliverUnheard(b)
			a.deliver()

			a.wait("/box/k", "COMPLETED")
			b.shows("x", 1)
			want := a.want(200, "", ask{method: "GET", target: target}).body
			if got := b.do(ask{method: "GET", target: target}).body; got != want {
				t.Errorf("the copy has %s, want %s", got, want)
			}
		})
	}
}

// TestRetryFindsEarlierCopy retries a version with the replication status FAILED. An earlier
// attempt has stored a replica, but its reply was lost. The retry must not store a second replica,
// and must give the first one the tags that were set meanwhile.
func TestRetryFindsEarlierCopy(t *testing.T) {
	t.Parallel()
	a, b := newTwoWaySites(t)
	a.managed = true // From its next restart on, the gateway has the management API.
	a.write("x")
	a.deliverUnheard(b)

	// The destination refuses the second attempt, so the version becomes FAILED.
	b.want(204, "", ask{method: "PUT", target: "/box?policy", body: `{"Statement":[` +
		`{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::box/*"}]}`})
	a.want(200, "", ask{method: "PUT", target: "/box/k?tagging", body: tagXML("a", "new")})
	a.deliver()
	a.wait("/box/k", "FAILED")
	b.want(204, "", ask{method: "DELETE", target: "/box?policy"})
	manage[struct{}](a.site, 200, "POST", "/buckets/box/failed-copies/retry", "")
	a.deliver()
	a.wait("/box/k", "COMPLETED")
	b.shows("x", 1)
	b.hasTag("", "new")
}

// TestEventsOfReplicas checks that each replica produces one event, even if it is sent twice, and
// that the event has the version id that clients see. A delete marker that hides nothing produces
// no event.
func TestEventsOfReplicas(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	heard := make(heardEvents, 100)
	s.events = heard
	s.versionedBucket("box")
	s.notify("box")
	s.restart()
	// send sends the replica of another store's version n, and returns the version id that it gets.
	send := func(status int, method string, n int) string {
		return s.want(status, "", ask{method: method, target: "/box/k", header: replicaOf(n)}).
			header.Get("X-Amz-Version-Id")
	}

	// Version 2 arrives after version 3. The delete marker 1 is older than both, so it hides
	// nothing. The delete marker 4 is the newest version.
	var want []string
	// Send each replica twice. Both rounds get the same version ids, so want has the events of one
	// round.
	for range 2 {
		want = []string{changes.ObjectPut + send(200, "PUT", 3), changes.ObjectPut + send(200, "PUT", 2)}
		send(204, "DELETE", 1)
		want = append(want, changes.ObjectHidden+send(204, "DELETE", 4))
	}
	testgateway.CloseReaders(s.current.Load()) // This waits until the events are delivered.
	var got []string
	for len(heard) > 0 {
		e := <-heard
		got = append(got, e.Event+e.Version.String())
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// replicaOf returns the headers that mark a request as a replica, as releases before 0.6.0 send
// them. n, from 0 to 9, gives the original its version id and its time: a higher n is newer.
func replicaOf(n int) []string {
	return []string{fmt.Sprintf("%s: 2020-01-02T03:04:0%dZ", s3.ReplicaHeader, n),
		fmt.Sprintf("%s: far/%016x%016x", s3.ReplicaOfHeader, 1, n)}
}

// TestForgedReplicas sends the headers of replicas by hand. A forged replica must not block a real
// replica or a client's write, and the headers must have no effect without the right to replicate.
func TestForgedReplicas(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box?versioning", body: versioningXML("Enabled")})
	// Bob may only replicate, and carol may only write.
	s.want(204, "", ask{method: "PUT", target: "/box?policy", body: fmt.Sprintf(`{"Statement":[
		{"Effect":"Allow","Principal":{"AWS":"%s"},"Action":"s3:ReplicateObject","Resource":"arn:aws:s3:::box/*"},
		{"Effect":"Allow","Principal":{"AWS":"%s"},"Action":["s3:PutObject","s3:PutObjectTagging"],
			"Resource":"arn:aws:s3:::box/*"}]}`, s.bob.ID, s.carol.ID)})
	// put stores /box/k, and returns the version id. The argument sender only says who signs the
	// request.
	put := func(sender ask, body string, header ...string) string {
		t.Helper()
		sender.method = "PUT"
		sender.target = "/box/k"
		sender.body = body
		sender.header = header
		return s.want(200, "", sender).header.Get("X-Amz-Version-Id")
	}
	alice := ask{}
	bob := ask{who: &s.bob}
	carol := ask{who: &s.carol}

	// Bob forges a replica before the real one arrives, and later tries to learn the real replica's
	// version id.
	put(bob, "fake", replicaOf(1)...)
	genuine := put(alice, "real", replicaOf(1)...)
	s.shows("real", 2)
	if put(bob, "real", replicaOf(1)...) == genuine {
		t.Error("bob has got the version of another writer")
	}
	// A replica with the same headers but other content is not taken for a repetition.
	put(alice, "diff", replicaOf(1)...)
	s.shows("diff", 4)

	// A replica that claims a position far in the future among the key's versions must not keep a
	// client's write from becoming current. A position has the time in milliseconds, the id of the
	// bucket, and the id of the version.
	const future = ": 99999999999999 ffffffffffffffff 00000000000000010000000000000001"
	put(bob, "future", append(replicaOf(2), s3.ReplicaPositionHeader+future)...)
	put(alice, "mine")
	s.shows("mine", 6)

	// Invalid headers are refused, and bob has no right to replicate deletions.
	for _, name := range []string{s3.ReplicaPositionHeader, s3.ReplicaStampHeader} {
		s.want(400, "InvalidArgument", ask{method: "PUT", target: "/box/k", who: &s.bob,
			header: append(replicaOf(3), name+": soon")})
	}
	s.want(403, "AccessDenied", ask{method: "DELETE", target: "/box/k", who: &s.bob, header: replicaOf(3)})

	// Carol may not mark a request as a replica. Without that mark, which is the first header from
	// replicaOf, the other headers of replicas are ignored.
	s.want(403, "AccessDenied", ask{method: "PUT", target: "/box/k", who: &s.carol, header: replicaOf(3)})
	put(carol, "plain", replicaOf(1)[1], s3.ReplicaPositionHeader+": 0 1 00000000000000010000000000000001")
	got := s.want(200, "", ask{method: "GET", target: "/box/k", who: &s.carol})
	if got.body != "plain" || got.header.Get("X-Amz-Replication-Status") != "" {
		t.Errorf("got %q with the headers %v", got.body, got.header)
	}
}

// markerless is a topology whose name servers refuse to create a delete marker with CreateEntry, as
// those of release 0.5.0 do.
type markerless struct{ cluster.Topology }

func (t markerless) KeysFor(b cluster.BucketID, key string) (cluster.Keys, error) {
	keys, err := t.Topology.KeysFor(b, key)
	return markerlessKeys{keys}, err
}

type markerlessKeys struct{ cluster.Keys }

// CreateEntry refuses a delete marker, as a name server of release 0.5.0 does. It passes all other
// entries on.
func (k markerlessKeys) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	if r.Entry.DeleteMarker {
		return cluster.Entry{}, fault.Invalid
	}
	return k.Keys.CreateEntry(ctx, r)
}

// TestMarkerAtOldNameServer sends the replica of a delete marker to a gateway whose name servers
// are of an older release, as during a rolling upgrade. The delete marker must still be stored.
func TestMarkerAtOldNameServer(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	s.versionedBucket("box")
	s.write("x")
	gw, err := testgateway.New(markerless{s.topology}, gateway.Options{Accounts: s.accounts})
	must.Succeed(t, err)
	// Replace the site's gateway, and stop the background work of the old one.
	testgateway.CloseReaders(s.current.Swap(gw))
	s.want(204, "", ask{method: "DELETE", target: "/box/k", header: replicaOf(1)})
	s.shows("", 2)
}

// isCommit reports whether a request stores or changes a replica. A request that only begins a
// multipart upload does not count.
func isCommit(r *http.Request) bool {
	return r.Header.Get(s3.ReplicaHeader) != "" && !r.URL.Query().Has("uploads")
}

// serveUnheard executes a request, and then aborts the connection instead of sending the reply.
func serveUnheard(h http.Handler, r *http.Request) {
	h.ServeHTTP(httptest.NewRecorder(), r)
	panic(http.ErrAbortHandler)
}

package s3

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/gateway"
	"ostor/gateway/admin"
	"ostor/gateway/changes"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testgateway"
)

// replicatingSite is a site whose gateway can be restarted, be unreachable, or lose its replies.
type replicatingSite struct {
	*site
	current      atomic.Pointer[gateway.Gateway] // the current gateway
	unreachable  atomic.Bool                     // the server aborts every connection
	losesReplies atomic.Bool                     // the server stores replicas, but its replies are lost

	// These fields take effect at the next restart.
	events  changes.Handler  // nil means the gateway's own handler
	clock   func() time.Time // nil means the real clock
	managed bool             // the gateway has the management API, which is slow to set up
}

// newReplicatingSite starts a site whose gateway has the management API.
func newReplicatingSite(t *testing.T) *replicatingSite { return startReplicatingSite(t, true) }

// startReplicatingSite starts a site with an HTTP server that outlives restarts of the gateway, and
// that injects the site's faults. managed says whether the gateway has the management API.
func startReplicatingSite(t *testing.T, managed bool) *replicatingSite {
	s := &replicatingSite{site: newSiteWithoutGateway(t, serversOfSite(2, 1)), managed: managed}
	s.restart()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.unreachable.Load() {
			panic(http.ErrAbortHandler)
		}
		if s.losesReplies.Load() && isCommit(r) {
			// serveUnheard aborts this handler, so it does not return.
			serveUnheard(s.current.Load(), r)
		}
		s.current.Load().ServeHTTP(w, r)
	}))
	cleanup.Register(t, func() {
		testgateway.CloseReaders(s.current.Load())
		server.Close()
	})
	s.gateway = &testgateway.Server{URL: server.URL}
	return s
}

// restart replaces the gateway with a new one, which has none of the old one's state in memory.
func (s *replicatingSite) restart() {
	o := gateway.Options{Accounts: s.accounts, KMS: s.kms, LocalTargets: func() bool { return true },
		Events: s.events, Clock: s.clock}
	if s.managed {
		o.Manage = &admin.Options{Volume: s.cluster.Volume.ID, Accounts: s.accounts, Settings: settings{s.cluster.FS}}
	}
	gw, err := testgateway.New(s.topology, o)
	must.Succeed(s.t, err)
	if old := s.current.Swap(gw); old != nil {
		testgateway.CloseReaders(old)
	}
}

func (s *replicatingSite) versionedBucket(name string) {
	s.t.Helper()
	s.bucket(name)
	s.want(200, "", ask{method: "PUT", target: "/" + name + "?versioning", body: versioningXML("Enabled")})
}

// replicate gives a bucket a rule that replicates all its objects to the bucket named target. The
// argument "to" is the site of that bucket, or nil if it is in the same cluster.
func (s *replicatingSite) replicate(bucket, target string, to *replicatingSite) {
	s.t.Helper()
	var h []string
	if to != nil {
		key := to.alice.Keys[0]
		h = []string{"X-Amz-Geo-Endpoint: " + to.gateway.URL, "X-Amz-Geo-Access-Key: " + key.AccessKey,
			"X-Amz-Geo-Access-Secret: " + key.Secret}
	}
	s.want(200, "", ask{method: "PUT", target: "/" + bucket + "?replication", header: h, body: replicationXML(target)})
}

// replicationXML returns a configuration that replicates all objects and delete markers to the
// bucket target.
func replicationXML(target string) string {
	return "<ReplicationConfiguration><Role>arn:aws:iam::1:role/s3-replication-role</Role><Rule><ID>all</ID>" +
		"<Priority>1</Priority><Filter><Prefix></Prefix></Filter><Status>Enabled</Status><Destination><Bucket>" +
		"arn:aws:s3:::" + target + "</Bucket></Destination><DeleteMarkerReplication><Status>Enabled</Status>" +
		"</DeleteMarkerReplication></Rule></ReplicationConfiguration>"
}

// soon polls for up to a minute, for example until a replica has arrived.
var soon = harness.Within(time.Minute).Every(20 * time.Millisecond)

// wait polls an object with HEAD until it has the given replication status, and returns that reply.
func (s *replicatingSite) wait(path, status string) (a answer) {
	s.t.Helper()
	soon.For(s.t, path, func() error {
		a = s.do(ask{method: "HEAD", target: path})
		if got := a.header.Get("X-Amz-Replication-Status"); got != status {
			return fmt.Errorf("got %d with status %q, want %s", a.status, got, status)
		}
		return nil
	})
	return a
}

// versions returns the ETags of all versions of a key, the newest first. If the current version is
// a delete marker, the list begins with "".
func (s *replicatingSite) versions(bucket, key string) (etags []string) {
	s.t.Helper()
	out, err := s.aws().ListObjectVersions(s.t.Context(), &s3.ListObjectVersionsInput{Bucket: &bucket, Prefix: &key})
	must.Succeed(s.t, err)
	for _, m := range out.DeleteMarkers {
		if *m.IsLatest {
			etags = append(etags, "")
		}
	}
	for _, v := range out.Versions {
		etags = append(etags, *v.ETag)
	}
	return etags
}

// TestReplication has two clusters that replicate a bucket to each other, and one bucket that is
// replicated in its own cluster.
func TestReplication(t *testing.T) {
	t.Parallel()
	a := newReplicatingSite(t)
	b := newReplicatingSite(t)
	for _, s := range []*replicatingSite{a, b} {
		s.versionedBucket("photos")
	}
	a.versionedBucket("near")
	a.versionedBucket("copies")
	a.replicate("photos", "photos", b)
	b.replicate("photos", "photos", a)
	a.replicate("near", "copies", nil)

	// The configuration must not reveal the destination's keys.
	doc := a.want(200, "", ask{method: "GET", target: "/photos?replication"})
	destinationKey := b.alice.Keys[0]
	showsKey := strings.Contains(doc.body, destinationKey.AccessKey) ||
		strings.Contains(doc.body, destinationKey.Secret)
	if showsKey || strings.Contains(doc.body, "Targets") || doc.between("ID") != "all" {
		t.Errorf("the configuration is %s", doc.body)
	}

	// In each direction, objects of several sizes arrive with their bytes and headers.
	const replica = "X-Amz-Replication-Status"
	described := []string{"Content-Type: text/plain", "Cache-Control: no-cache", "X-Amz-Meta-Who: me",
		"X-Amz-Tagging: a=b%20c&d="}
	for _, tc := range []struct {
		from, to               *replicatingSite
		source, target, object string
	}{
		{a, b, "photos", "photos", "dir/a b+ü"},
		{b, a, "photos", "photos", "back"},
		{a, a, "near", "copies", "k"},
	} {
		for _, size := range []int{0, 5, 300_000} {
			key := fmt.Sprint(tc.object, size)
			path := "/" + url.PathEscape(key)
			body := strings.Repeat("x", size)
			tc.from.want(200, "", ask{method: "PUT", target: "/" + tc.source + path, body: body, header: described})
			sent := tc.from.wait("/"+tc.source+path, "COMPLETED")
			got := tc.to.want(200, "", ask{method: "GET", target: "/" + tc.target + path})
			for _, h := range []string{"Etag", "Content-Type", "Cache-Control", "X-Amz-Meta-Who",
				"X-Amz-Tagging-Count", "Last-Modified"} {
				if got.header.Get(h) != sent.header.Get(h) || got.header.Get(h) == "" {
					t.Errorf("%s of %s is %q, want %q", h, key, got.header.Get(h), sent.header.Get(h))
				}
			}
			if got.body != body || got.header.Get(replica) != "REPLICA" {
				t.Errorf("the replica of %s has %d bytes and the headers %v", key, len(got.body), got.header)
			}
		}
	}

	// A replica in the same cluster has the same ACL as its original.
	a.want(200, "", ask{method: "PUT", target: "/near?ownershipControls", header: []string{md5Header(ownedByWriter)},
		body: ownedByWriter})
	a.want(200, "", ask{method: "PUT", target: "/copies?ownershipControls", header: []string{md5Header(ownedByWriter)},
		body: ownedByWriter})
	for _, id := range []string{a.bob.ID.String(), a.carol.ID.String()} {
		a.want(200, "", ask{method: "PUT", target: "/near/acl", body: "x",
			header: []string{"X-Amz-Grant-Read: id=" + id, "X-Amz-Grant-Full-Control: id=" + a.alice.ID.String()}})
		a.wait("/near/acl", "COMPLETED")
		got := a.want(200, "", ask{method: "GET", target: "/copies/acl?acl"}).body
		if want := a.want(200, "", ask{method: "GET", target: "/near/acl?acl"}).body; got != want {
			t.Errorf("the ACL is %s, want %s", got, want)
		}
	}
	a.want(200, "", ask{method: "PUT", target: "/near/acl?acl", header: []string{"X-Amz-Acl: authenticated-read"}})
	soon.Until(t, "the new ACL at the replica", func() bool {
		return a.do(ask{method: "GET", target: "/copies/acl", who: &a.bob}).status == 200
	})

	// Later changes of tags, legal hold and retention reach the replica too.
	locked := ask{method: "PUT", target: "/vault", header: []string{"X-Amz-Bucket-Object-Lock-Enabled: true"}}
	a.want(200, "", locked)
	b.want(200, "", locked)
	a.replicate("vault", "vault", b)
	until := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	a.want(200, "", ask{method: "PUT", target: "/vault/k", body: "x", header: []string{md5Header("x"),
		"X-Amz-Tagging: a=b", "X-Amz-Object-Lock-Mode: GOVERNANCE", "X-Amz-Object-Lock-Retain-Until-Date: " + until}})
	a.wait("/vault/k", "COMPLETED")
	a.want(200, "", ask{method: "PUT", target: "/vault/k?tagging", body: tagXML("a", "new")})
	a.want(200, "", ask{method: "PUT", target: "/vault/k?legal-hold",
		body: "<LegalHold><Status>ON</Status></LegalHold>"})
	a.want(200, "", ask{method: "PUT", target: "/vault/k?retention", body: "<Retention/>",
		header: []string{"X-Amz-Bypass-Governance-Retention: true"}})
	soon.For(t, "the changes at the replica", func() error {
		got := b.want(200, "", ask{method: "GET", target: "/vault/k"}).header
		tags := b.want(200, "", ask{method: "GET", target: "/vault/k?tagging"})
		if tags.between("Value") == "new" && got.Get("X-Amz-Object-Lock-Legal-Hold") == "ON" &&
			got.Get("X-Amz-Object-Lock-Mode") == "" {
			return nil
		}
		return fmt.Errorf("it has the tags %s and the headers %v", tags.body, got)
	})

	// A multipart object keeps its parts, and therefore its ETag.
	client := a.aws()
	bucket := aws.String("photos")
	key := aws.String("parts")
	upload, err := client.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{Bucket: bucket, Key: key})
	must.Succeed(t, err)
	var parts []types.CompletedPart
	for n, size := range map[int32]int{2: 5 << 20, 5: 100} {
		p, err := client.UploadPart(t.Context(), &s3.UploadPartInput{Bucket: bucket, Key: key,
			UploadId: upload.UploadId, PartNumber: &n, Body: strings.NewReader(strings.Repeat("p", size))})
		must.Succeed(t, err)
		parts = append(parts, types.CompletedPart{PartNumber: &n, ETag: p.ETag})
	}
	slices.SortFunc(parts, func(p, q types.CompletedPart) int { return int(*p.PartNumber - *q.PartNumber) })
	_, err = client.CompleteMultipartUpload(t.Context(), &s3.CompleteMultipartUploadInput{Bucket: bucket, Key: key,
		UploadId: upload.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}})
	must.Succeed(t, err)
	sent := a.wait("/photos/parts", "COMPLETED")
	got := b.wait("/photos/parts", "REPLICA")
	if sent.header.Get("Etag") != got.header.Get("Etag") || !strings.HasSuffix(got.header.Get("Etag"), `-2"`) {
		t.Errorf("the ETag is %s, want %s", got.header.Get("Etag"), sent.header.Get("Etag"))
	}
	body := b.want(200, "", ask{method: "GET", target: "/photos/parts"}).body
	if sha256.Sum256([]byte(body)) != sha256.Sum256([]byte(strings.Repeat("p", 5<<20+100))) {
		t.Error("the replica has other bytes")
	}

	// A destination that was unreachable gets all versions later and in order, even after the
	// source's gateway has restarted.
	b.unreachable.Store(true)
	for _, text := range []string{"1", "2"} {
		a.want(200, "", ask{method: "PUT", target: "/photos/late", body: text})
	}
	a.want(204, "", ask{method: "DELETE", target: "/photos/late"})
	a.restart()
	b.unreachable.Store(false)
	// The new gateway replicates the key only when the key changes again.
	if n := len(b.versions("photos", "late")); n != 0 {
		t.Errorf("the destination has %d versions already", n)
	}
	a.want(200, "", ask{method: "PUT", target: "/photos/late", body: "3"})
	a.wait("/photos/late", "COMPLETED")
	a.want(204, "", ask{method: "DELETE", target: "/photos/late"})
	// The list has the newest version first. The empty ETag stands for the delete marker that is
	// current.
	want := []string{"", etagOf("3"), etagOf("2"), etagOf("1")}
	if !soon.Reached(func() bool { return slices.Equal(b.versions("photos", "late"), want) }) {
		t.Fatalf("got %q, want %q", b.versions("photos", "late"), want)
	}

	// "back5" came from b as a replica, and must not have been replicated again.
	if n := len(a.versions("photos", "back5")); n != 1 {
		t.Errorf("a replica came back: it has %d versions", n)
	}

	// Objects that are older than the replication rule are replicated only on request. An
	// administrator sets the destination's server and keys, which must be valid.
	a.versionedBucket("old")
	b.versionedBucket("new")
	a.want(200, "", ask{method: "PUT", target: "/old/k", body: "first"})
	a.want(200, "", ask{method: "PUT", target: "/old/k", body: "current", header: []string{"X-Amz-Tagging: a=b"}})
	a.want(200, "", ask{method: "PUT", target: "/old/gone", body: "x"})
	a.want(204, "", ask{method: "DELETE", target: "/old/gone"})
	manage[problem](a.site, 400, "POST", "/buckets/old/replicate", "")
	to := admin.ReplicationTarget{Bucket: "new", Endpoint: b.gateway.URL, AccessKey: b.alice.Keys[0].AccessKey,
		SecretKey: "wrong"}
	// set sends the replication target "to", and expects the given status.
	set := func(status int) {
		t.Helper()
		text, err := json.Marshal(to)
		must.Succeed(t, err)
		manage[problem](a.site, status, "PUT", "/buckets/old/replication-target", string(text))
	}
	set(400)
	to.SecretKey = b.alice.Keys[0].Secret
	set(204)
	a.want(404, "ReplicationConfigurationNotFoundError", ask{method: "GET", target: "/old?replication"})
	a.replicate("old", "new", nil)
	// The second request queues only one version again, the current version of "k", because the
	// change of that version could have been dropped from the queue.
	for _, want := range []admin.ReplicationPage{{Objects: 4, Copied: 4}, {Objects: 4, Copied: 1}} {
		if got, _ := manage[admin.ReplicationPage](a.site, 200, "POST", "/buckets/old/replicate", ""); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	// Change the object, so that a gateway starts to replicate at once.
	a.want(200, "", ask{method: "PUT", target: "/old/k?tagging", body: tagXML("a", "c")})
	a.wait("/old/k", "COMPLETED")
	if got := b.versions("new", "k"); !slices.Equal(got, []string{etagOf("current"), etagOf("first")}) {
		t.Errorf("the new bucket has %q", got)
	}
	if got, _ := manage[admin.ReplicationPage](a.site, 200, "POST", "/buckets/old/replicate", ""); got.Copied != 0 {
		t.Errorf("got %+v after everything was copied", got)
	}

	// Only a user with the right to replicate can mark an object as a replica.
	a.want(204, "", ask{method: "PUT", target: "/photos?policy", body: `{"Version":"2012-10-17","Statement":[` +
		`{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::photos/*"}]}`})
	a.want(200, "", ask{method: "PUT", target: "/photos/bobs", who: &a.bob})
	a.want(403, "AccessDenied", ask{method: "PUT", target: "/photos/bobs", who: &a.bob,
		header: []string{"X-Ostor-Replica: true"}})
}

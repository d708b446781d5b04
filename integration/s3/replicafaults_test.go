package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// putInParts stores an object with a multipart upload that has one part.
func (s *replicatingSite) putInParts(path, body string, header ...string) {
	s.t.Helper()
	id := s.want(200, "", ask{method: "POST", target: path + "?uploads", header: header}).between("UploadId")
	part := s.want(200, "", ask{method: "PUT", target: path + "?partNumber=1&uploadId=" + id, body: body,
		header: []string{md5Header(body)}})
	s.want(200, "", ask{method: "POST", target: path + "?uploadId=" + id, body: "<CompleteMultipartUpload><Part>" +
		"<PartNumber>1</PartNumber><ETag>" + part.header.Get("Etag") + "</ETag></Part></CompleteMultipartUpload>"})
}

// TestEncryptedReplicas replicates encrypted objects within a cluster, and to another cluster that
// requires a Content-MD5 for each body.
func TestEncryptedReplicas(t *testing.T) {
	t.Parallel()
	a := newReplicatingSite(t)
	b := newReplicatingSite(t)
	// strict stands in front of the other cluster, and checks that each body has a digest.
	strict := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength != 0 && r.Header.Get("Content-Md5") == "" {
			t.Errorf("%s %s has no digest", r.Method, r.URL)
		}
		b.current.Load().ServeHTTP(w, r)
	}))
	defer strict.Close()
	const method, keyID = "X-Amz-Server-Side-Encryption", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"
	// The bucket "near" replicates within its cluster, and the bucket "far" to the other cluster.
	for from, to := range map[string]*replicatingSite{"near": a, "far": b} {
		a.versionedBucket(from)
		to.versionedBucket("copies")
		var geo []string // the headers that name a remote destination and its keys
		if to == b {
			key := b.alice.Keys[0]
			geo = []string{"X-Amz-Geo-Endpoint: " + strict.URL, "X-Amz-Geo-Access-Key: " + key.AccessKey,
				"X-Amz-Geo-Access-Secret: " + key.Secret}
		}
		a.want(200, "", ask{method: "PUT", target: "/" + from + "?replication", header: geo, body: replicaRule("copies",
			"<SourceSelectionCriteria><SseKmsEncryptedObjects><Status>Enabled</Status></SseKmsEncryptedObjects>"+
				"</SourceSelectionCriteria>",
			"<EncryptionConfiguration><ReplicaKmsKeyID>s3</ReplicaKmsKeyID></EncryptionConfiguration>")})
		for i, how := range []string{"AES256", "aws:kms"} {
			whole := fmt.Sprint("/whole", i)
			parts := fmt.Sprint("/parts", i)
			// The multipart object is so large that the replicator reads it twice: to compute its
			// digest, and to send it.
			bodies := map[string]string{whole: "secret", parts: strings.Repeat("secret", 200_000)}
			a.want(200, "", ask{method: "PUT", target: "/" + from + whole, body: bodies[whole],
				header: []string{method + ": " + how}})
			a.putInParts("/"+from+parts, bodies[parts], method+": "+how)
			for path, body := range bodies {
				a.wait("/"+from+path, "COMPLETED")
				got := to.want(200, "", ask{method: "GET", target: "/copies" + path})
				hasKeyID := got.header.Get(keyID) != ""
				rightEncryption := got.header.Get(method) == how && hasKeyID == (how == "aws:kms")
				if got.body != body || !rightEncryption {
					t.Errorf("%s%s: the copy has %d bytes and the headers %v", from, path, len(got.body), got.header)
				}
			}
		}
		if got := to.want(200, "", ask{method: "GET", target: "/copies?uploads"}); got.between("UploadId") != "" {
			t.Errorf("an upload was left behind: %s", got.body)
		}
	}
}

// TestReplicaWithLargeTags replicates an object whose tags are too large to be stored with the
// change in the name server's queue. The replica must still get them.
func TestReplicaWithLargeTags(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	s.versionedBucket("box")
	s.versionedBucket("copies")
	s.replicate("box", "copies", nil)
	tags := url.Values{}
	for i := range 10 {
		tags.Set(fmt.Sprint("a b+", i), strings.Repeat("ü", 220))
	}
	s.want(200, "", ask{method: "PUT", target: "/box/k", header: []string{"X-Amz-Tagging: " + tags.Encode()}})
	s.wait("/box/k", "COMPLETED")
	want := s.want(200, "", ask{method: "GET", target: "/box/k?tagging"}).body
	if got := s.want(200, "", ask{method: "GET", target: "/copies/k?tagging"}).body; got != want {
		t.Errorf("the copy has the tags %s", got)
	}
}

// TestRetryFailedCopies lets a destination refuse versions, and then retries them through the
// management API. The retention of one version expires before the retry.
func TestRetryFailedCopies(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	for _, name := range []string{"/box", "/copies"} {
		s.want(200, "", ask{method: "PUT", target: name, header: []string{"X-Amz-Bucket-Object-Lock-Enabled: true"}})
	}
	s.replicate("box", "copies", nil)

	// The destination's policy refuses the replicas of two versions.
	s.want(204, "", ask{method: "PUT", target: "/copies?policy", body: `{"Version":"2012-10-17","Statement":[` +
		`{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::copies/*"}]}`})
	var until time.Time
	// Store a version with a short retention. On a busy machine the date may pass before the
	// request arrives, so retry with longer retentions.
	for wait, status := time.Second, 0; status != 200 && wait < time.Minute; wait *= 2 {
		until = time.Now().Add(wait).UTC().Truncate(time.Millisecond)
		status = s.do(ask{method: "PUT", target: "/box/locked", body: "x", header: []string{md5Header("x"),
			"X-Amz-Object-Lock-Mode: COMPLIANCE", "X-Amz-Object-Lock-Legal-Hold: ON",
			"X-Amz-Object-Lock-Retain-Until-Date: " + until.Format(time.RFC3339Nano)}}).status
	}
	locked := s.wait("/box/locked", "FAILED")
	old := s.want(200, "", ask{method: "PUT", target: "/box/k", body: "old"}).header.Get("X-Amz-Version-Id")
	s.wait("/box/k", "FAILED")

	// Delete the destination's policy, so that a newer version is replicated. The two failed
	// versions stay FAILED.
	s.want(204, "", ask{method: "DELETE", target: "/copies?policy"})
	s.want(200, "", ask{method: "PUT", target: "/box/k", body: "new"})
	s.wait("/box/k", "COMPLETED")

	// The management API lists the two failed versions. It refuses an invalid value of the query
	// parameter "after".
	const failed = "/buckets/box/failed-copies"
	manage[problem](s.site, 400, "GET", failed+"?after=k", "")
	page, _ := manage[admin.FailedCopyPage](s.site, 200, "GET", failed, "")
	// The search has looked at all three versions of the bucket.
	if len(page.Copies) != 2 || page.Searched != 3 || page.Next != "" {
		t.Fatalf("got %+v", page)
	}
	// The list is sorted by key, so the old version of "k" comes first. The field Lacking names the
	// destinations that do not have the version.
	c := page.Copies[0]
	isOldVersion := c.Key == "k" && c.VersionID == old && !c.Current
	if !isOldVersion || c.Status != "FAILED" || !slices.Equal(c.Lacking, []string{"copies"}) {
		t.Errorf("got %+v", c)
	}

	// Retry both, after the retention has expired. The gateway's reader of changes must run for
	// that, as it does in a real server.
	s.eventually("the retention does not pass", func() bool { return time.Now().After(until) })
	const replicationReader = 1
	s.current.Load().Changes()[replicationReader].Start()
	if got, _ := manage[admin.RetryPage](s.site, 200, "POST", failed+"/retry", ""); got.Retried != 2 {
		t.Errorf("got %+v", got)
	}

	// The old version must arrive without becoming current. The locked version must arrive with its
	// expired retention.
	s.wait("/box/k?versionId="+old, "COMPLETED")
	if got := s.versions("copies", "k"); !slices.Equal(got, []string{etagOf("new"), etagOf("old")}) {
		t.Errorf("the destination has %q", got)
	}
	s.wait("/box/locked", "COMPLETED")
	got := s.wait("/copies/locked", "REPLICA")
	for _, name := range []string{"Mode", "Retain-Until-Date", "Legal-Hold"} {
		name = "X-Amz-Object-Lock-" + name
		if got.header.Get(name) != locked.header.Get(name) {
			t.Errorf("%s is %q, want %q", name, got.header.Get(name), locked.header.Get(name))
		}
	}
	if page, _ := manage[admin.FailedCopyPage](s.site, 200, "GET", failed+"?pending=true", ""); len(page.Copies) != 0 {
		t.Errorf("got %+v after the retry", page)
	}
}

// TestFailedCopiesInPages lists more FAILED versions than fit on a page. Most of them belong to one
// key.
func TestFailedCopiesInPages(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	s.versionedBucket("box")
	records, err := s.topology.NameServerOfBucket("box")
	must.Succeed(t, err)
	b, err := records.GetBucket(t.Context(), "box")
	must.Succeed(t, err)

	// Create the versions directly at the name servers. The attribute is the stored form of the
	// status FAILED: a format byte, the status, and the destination that lacks a replica.
	for key, n := range map[string]int{"a": 2, "b": 1001, "c": 1} {
		ns, err := s.topology.KeysFor(b.ID, key)
		must.Succeed(t, err)
		for range n {
			_, err := ns.CreateEntry(t.Context(), cluster.CreateEntryRequest{Bucket: b.ID, Versioning: b.Versioning,
				Entry: cluster.Entry{Key: key, Modified: time.Now(), Attrs: []cluster.Attribute{
					{ID: cluster.AttrReplica, Value: []byte("\x01\x03" + `{"/copies":""}`)}}}})
			must.Succeed(t, err)
		}
	}

	// The first page ends before the key "b". The second has 1,000 of its versions, and the third
	// the rest.
	var sizes []int
	seen := map[string]bool{}
	for after := ""; len(sizes) == 0 || after != ""; {
		page, _ := manage[admin.FailedCopyPage](s.site, 200, "GET", "/buckets/box/failed-copies?after="+after, "")
		for _, c := range page.Copies {
			seen[c.Key+c.VersionID] = true
		}
		sizes = append(sizes, len(page.Copies))
		after = page.Next
	}
	if len(seen) != 1004 || !slices.Equal(sizes, []int{2, 1000, 2}) {
		t.Errorf("got %d versions in pages of %v", len(seen), sizes)
	}
}

package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"ostor/gateway/intent"
	"ostor/gateway/internal/content"
	"ostor/gateway/internal/listing"
	"ostor/internal/base/fair"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
)

// TestObjectRoundTrip stores and reads objects of several sizes, and then deletes the object and
// its bucket. The object servers must be empty afterwards.
func TestObjectRoundTrip(t *testing.T) {
	t.Parallel()
	const nameServers = 3
	s := newSite(t, nameServers)
	s.want(404, "NoSuchBucket", ask{method: "GET", target: "/box/a"})
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/a"})
	for _, size := range []int{0, 1, 4096, content.SmallBytes, content.SmallBytes + 1, 1 << 20} {
		body := strings.Repeat("x", size)
		put := s.want(200, "", ask{
			method: "PUT", target: "/box/dir/a", body: body,
			header: []string{"Content-Type: text/plain", "X-Amz-Meta-Color: blue"},
		})
		got := s.want(200, "", ask{method: "GET", target: "/box/dir/a"})
		if got.body != body {
			t.Errorf("size %d: got %d bytes back", size, len(got.body))
		}
		for name, want := range map[string]string{
			"Etag": put.header.Get("ETag"), "Content-Type": "text/plain", "X-Amz-Meta-Color": "blue",
			"Content-Length": fmt.Sprint(size), "Accept-Ranges": "bytes",
		} {
			if got.header.Get(name) != want {
				t.Errorf("size %d: %s is %q, want %q", size, name, got.header.Get(name), want)
			}
		}
		head := s.want(200, "", ask{method: "HEAD", target: "/box/dir/a"})
		if head.header.Get("Content-Length") != fmt.Sprint(size) || head.body != "" {
			t.Errorf(
				"size %d: HEAD says %q and sends %d bytes", size, head.header.Get("Content-Length"), len(head.body))
		}
		// A request id has 32 digits, begins with the gateway's id, and differs for each request.
		id := got.header.Get("X-Amz-Request-Id")
		putID := put.header.Get("X-Amz-Request-Id")
		if len(id) != 32 || !strings.HasPrefix(id, "8000000000000001") || id == putID {
			t.Errorf("request id %q after %q", id, putID)
		}
	}

	// Deleting an object succeeds even if it is already gone.
	s.want(204, "", ask{method: "DELETE", target: "/box/dir/a"})
	s.want(204, "", ask{method: "DELETE", target: "/box/dir/a"})
	s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/dir/a"})
	s.want(204, "", ask{method: "DELETE", target: "/box"})
	s.want(404, "NoSuchBucket", ask{method: "GET", target: "/box?list-type=2"})
	if n := len(s.cluster.bytes); n != 0 {
		t.Errorf("%d objects are left", n)
	}
}

// TestEverySubresource sends every method to every sub-resource. A combination without an operation
// is MethodNotAllowed, and an operation without a handler is NotImplemented. The gateway never
// treats such a request as if it had no sub-resource.
func TestEverySubresource(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "x"})
	methods := []string{"GET", "HEAD", "PUT", "POST", "DELETE"}
	for level, path := range []string{"/", "/box", "/box/key"} {
		for name, byMethod := range routes.levels[level].subresources {
			for _, method := range methods {
				want := 405
				if route := byMethod[methodIndex(method)]; route != nil {
					want = 501
					if route.op.handle != nil {
						continue // The operation is implemented, so other tests cover it.
					}
				}
				if got := s.do(ask{method: method, target: path + "?" + name}); got.status != want {
					t.Errorf("%s %s?%s: got %d %s, want %d", method, path, name, got.status, got.code(), want)
				}
			}
		}
	}

	// A sub-resource of buckets is refused on an object, and a sub-resource of objects on a bucket.
	s.want(405, "MethodNotAllowed", ask{method: "PUT", target: "/box/key?policy", body: "{}"})
	s.want(405, "MethodNotAllowed", ask{method: "DELETE", target: "/box?uploadId=1"})

	// A query with two sub-resources, an invalid escape or a repeated parameter is refused too.
	s.want(400, "InvalidArgument", ask{method: "GET", target: "/box?acl&policy"})
	s.want(400, "InvalidURI", ask{method: "GET", target: "/box?prefix=%zz"})
	s.want(400, "InvalidArgument", ask{method: "GET", target: "/box?prefix=a&prefix=b"})

	// None of the refused requests has changed the object.
	if got := s.want(200, "", ask{method: "GET", target: "/box/key"}); got.body != "x" {
		t.Errorf("the object is now %q", got.body)
	}

	// A PUT with an unsupported header or storage class is refused, and stores nothing.
	for _, h := range []string{"X-Amz-Write-Offset-Bytes: 1", "X-Amz-Acl: aws-exec-read"} {
		s.want(501, "NotImplemented", ask{method: "PUT", target: "/box/other", body: "x", header: []string{h}})
	}
	s.want(400, "InvalidStorageClass", ask{
		method: "PUT", target: "/box/other", body: "x", header: []string{"X-Amz-Storage-Class: GLACIER"},
	})
	s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/other"})
}

// TestOwnersOnly checks that other accounts and anonymous clients can do nothing with a private
// bucket or its objects.
func TestOwnersOnly(t *testing.T) {
	t.Parallel()
	const nameServers = 2
	s := newSite(t, nameServers)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "x"})
	s.want(200, "", ask{method: "PUT", target: "/bobs", key: bob})
	for _, who := range []string{bob, nobody} {
		for _, a := range []ask{
			{method: "GET", target: "/box"}, {method: "HEAD", target: "/box"}, {method: "GET", target: "/box?location"},
			{method: "GET", target: "/box?uploads"}, {method: "DELETE", target: "/box"},
			{method: "GET", target: "/box/key"}, {method: "HEAD", target: "/box/key"},
			{method: "PUT", target: "/box/key", body: "y"}, {method: "DELETE", target: "/box/key"},
			{method: "POST", target: "/box/key?uploads"}, {method: "POST", target: "/box?delete", body: "<Delete/>"},
			{method: "GET", target: "/box/key?acl"},
			{method: "PUT", target: "/box/key?partNumber=1&uploadId=00", body: "y"},
		} {
			a.key = who
			code := "AccessDenied"
			if a.method == "HEAD" {
				code = "" // The reply to a HEAD has no body, and so no error code.
			}
			s.want(403, code, a)
		}
	}

	// Bob cannot copy the object or take the bucket's name, and anonymous clients list no buckets.
	s.want(403, "AccessDenied", ask{
		method: "PUT", target: "/bobs/copy", key: bob, header: []string{"X-Amz-Copy-Source: /box/key"},
	})
	s.want(403, "AccessDenied", ask{method: "GET", target: "/", key: nobody})
	s.want(409, "BucketAlreadyExists", ask{method: "PUT", target: "/box", key: bob})
	// As in Amazon's region us-east-1, an owner may create their own bucket again.
	s.want(200, "", ask{method: "PUT", target: "/box"})

	// Even the owner is refused if the request expects the bucket to have another owner.
	s.want(403, "AccessDenied", ask{
		method: "GET", target: "/box/key", header: []string{"X-Amz-Expected-Bucket-Owner: 1"},
	})

	// The object is unchanged, and bob's list of buckets has only his own.
	if got := s.want(200, "", ask{method: "GET", target: "/box/key"}); got.body != "x" {
		t.Errorf("the object is now %q", got.body)
	}
	got := s.want(200, "", ask{method: "GET", target: "/", key: bob})
	if strings.Contains(got.body, "box") || !strings.Contains(got.body, "<Name>bobs</Name>") {
		t.Errorf("bob sees %s", got.body)
	}
}

// TestVirtualHosts checks requests that name their bucket in the host name.
func TestVirtualHosts(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/", host: "my.box.s3.example.com"})

	// The case and the port of the host do not matter. The whole path is the key, even if it begins
	// with the bucket's name. A path-style request must find the object under that key.
	s.want(200, "", ask{method: "PUT", target: "/my.box//key", body: "x", host: "MY.BOX.S3.example.com:9000"})
	if got := s.want(200, "", ask{method: "GET", target: "/my.box/my.box//key"}); got.body != "x" {
		t.Errorf("got %q", got.body)
	}
	buckets := s.want(200, "", ask{method: "GET", target: "/", host: "s3.example.com"})
	if !strings.Contains(buckets.body, "ListAllMyBucketsResult") {
		t.Errorf("the bare domain shows %s", buckets.body)
	}
	// The bucket comes from the Host header, which the signature covers. X-Forwarded-Host must not
	// send the request to another bucket.
	s.want(404, "NoSuchKey", ask{
		method: "GET", target: "/key", host: "my.box.s3.example.com",
		header: []string{"X-Forwarded-Host: other.s3.example.com"},
	})
}

// TestReplacedWhileRead replaces an object between the lookup of its name and the read of its
// content. A GET and a copy must look the name up again, and use the new object.
func TestReplacedWhileRead(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "old"})
	var reads atomic.Int32
	s.cluster.onRead = func(cluster.Link) error {
		if reads.Add(1) == 1 { // The object is replaced between the lookup and the read.
			s.want(200, "", ask{method: "PUT", target: "/box/key", body: "newer"})
		}
		return nil
	}
	got := s.want(200, "", ask{method: "GET", target: "/box/key"})
	if got.body != "newer" || got.header.Get("Content-Length") != "5" {
		t.Errorf("got %q", got.body)
	}

	// Reset the counter, so that the source of the copy is replaced in the same way.
	reads.Store(0)
	copied := s.want(200, "", ask{
		method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: box/key"},
	})
	if !strings.Contains(copied.body, "CopyObjectResult") {
		t.Errorf("got %s", copied.body)
	}
	s.cluster.onRead = nil

	// Remove all content, so that the second lookup leads to the same missing bytes as the first.
	// The content is lost then. The error must not be NoSuchKey, and must not ask the client to try
	// again.
	clear(s.cluster.bytes)
	s.want(410, "ContentLost", ask{method: "GET", target: "/box/key"})
	s.want(410, "ContentLost", ask{method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: box/key"}})
}

// TestAlwaysReplacedIsNotLost replaces an object between each lookup and the following read. The
// gateway must give up with an error that lets the client retry, and must not report lost content.
func TestAlwaysReplacedIsNotLost(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "old"})
	s.cluster.onRead = func(cluster.Link) error {
		s.want(200, "", ask{method: "PUT", target: "/box/key", body: "newer"})
		return nil
	}
	s.want(503, "ServiceUnavailable", ask{method: "GET", target: "/box/key"})
	s.want(503, "ServiceUnavailable",
		ask{method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: box/key"}})
}

// TestPartsReplacedWhileRead replaces a multipart object twice, each time between the lookup and
// the read. The GET must succeed in its third attempt.
func TestPartsReplacedWhileRead(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "abc"})

	// Turn the object into a multipart object with one part.
	names := s.cluster.names[0]
	bucket := s.cluster.buckets["box"].ID
	e := names.entries[bucket]["key"]
	storedContent := e.Content
	e.Content = cluster.Link{}
	e.PartCount = 1
	names.entries[bucket]["key"] = e

	// Each lookup of the parts creates a new version. The first two lookups return content that the
	// object server does not have.
	const replacements = 2
	lookups := 0
	names.parts = func() []cluster.Part {
		p := cluster.Part{
			Number: 1, Size: 3, Content: cluster.Link{Server: storedContent.Server, Object: cluster.NewObjectID()},
		}
		lookups++
		if lookups > replacements {
			p.Content = storedContent
		}
		e.Version.Sequence++
		names.entries[bucket]["key"] = e
		return []cluster.Part{p}
	}
	if got := s.want(200, "", ask{method: "GET", target: "/box/key"}); got.body != "abc" {
		t.Errorf("got %q", got.body)
	}
}

// TestDamageIsNeverSent lets the read of an object fail with corruption, an unavailable server and
// a panic. The client must get an error of the server, which names no file.
func TestDamageIsNeverSent(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "body"})
	s.cluster.onRead = func(cluster.Link) error { return &fault.Corruption{File: "pool-00.0", What: "block"} }
	got := s.want(500, "InternalError", ask{method: "GET", target: "/box/key"})
	if strings.Contains(got.body, "pool-00") {
		t.Errorf("a client is told where: %s", got.body)
	}
	// When the source of a copy cannot be read, the error must not blame the client for an
	// incomplete body.
	s.want(500, "InternalError", ask{
		method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: box/key"},
	})
	s.cluster.onRead = func(cluster.Link) error { return fault.Unavailable }
	s.want(503, "ServiceUnavailable", ask{
		method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: box/key"},
	})
	s.cluster.onRead = func(cluster.Link) error { panic("a bug") }
	s.want(500, "InternalError", ask{method: "GET", target: "/box/key"})
	if n := valueOf(t, s.gateway.metrics.panics); n != 1 {
		t.Errorf("%v panics counted", n)
	}
}

// TestBucketMadeAnew lets another gateway delete a bucket and create it again, while the first
// gateway has the old record in its cache. The next request must use the new bucket.
func TestBucketMadeAnew(t *testing.T) {
	t.Parallel()
	const nameServers = 2
	s := newSite(t, nameServers)

	// Connect a second gateway to the cluster of the first.
	other := newSite(t, nameServers)
	other.cluster = s.cluster
	const embedNothing = -1
	other.useCluster(s.cluster, embedNothing)
	other.gateway.intents = intent.New(s.cluster, nil)

	// The first gateway caches the bucket's record. It must notice that the second deletes the
	// bucket, and later that the bucket exists again.
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/old", body: "x"})
	other.want(204, "", ask{method: "DELETE", target: "/box/old"})
	other.want(204, "", ask{method: "DELETE", target: "/box"})
	s.want(404, "NoSuchBucket", ask{method: "PUT", target: "/box/new", body: "x"})
	other.want(200, "", ask{method: "PUT", target: "/box"})
	for i, a := range []ask{
		{method: "PUT", target: "/box/new", body: "x"}, {method: "GET", target: "/box/new"},
		{method: "GET", target: "/box"}, {method: "DELETE", target: "/box/new"},
	} {
		if i > 0 {
			// Before each further request, put the record of a deleted bucket with the same name
			// into the gateway's cache.
			const deletedID = 999
			b := s.cluster.buckets["box"]
			b.ID = deletedID
			s.cluster.sealed[deletedID] = true
			s.gateway.buckets.put(&b, s.gateway.clock())
		}
		if got := s.do(a); got.status > 204 {
			t.Errorf("%s %s: got %d %s", a.method, a.target, got.status, got.body)
		}
	}
}

// TestFailedWritesLeaveNothing lets small and large PUTs fail in many ways. No name, content or
// guard may remain.
func TestFailedWritesLeaveNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	large := strings.Repeat("y", content.SmallBytes+1)
	for _, body := range []string{"x", large} {
		// Send wrong checksums, and then conditions that do not hold.
		s.want(400, "BadDigest", ask{
			method: "PUT", target: "/box/key", body: body, header: []string{"Content-MD5: 1B2M2Y8AsgTpgAmY7PhCfg=="},
		})
		s.want(400, "BadDigest", ask{
			method: "PUT", target: "/box/key", body: body, header: []string{"X-Amz-Checksum-Crc32: AAAAAA=="},
		})
		s.want(200, "", ask{method: "PUT", target: "/box/other"})
		s.want(412, "PreconditionFailed", ask{
			method: "PUT", target: "/box/other", body: body, header: []string{"If-None-Match: *"},
		})
		s.want(404, "NoSuchKey", ask{
			method: "PUT", target: "/box/key", body: body, header: []string{"If-Match: \"abc\""},
		})

		// Let the name server fail, first in CreateEntry and then in Guard.
		for _, kind := range []fault.Kind{fault.NoSpace, fault.Unavailable, fault.GuardGone, fault.Stale} {
			status := 503
			code := "ServiceUnavailable"
			if kind == fault.NoSpace {
				status = 507
				code = "InsufficientStorage"
			}
			s.cluster.onCreate = func() error { return kind }
			got := s.want(status, code, ask{method: "PUT", target: "/box/key", body: body})
			if status == 503 && got.header.Get("Retry-After") == "" {
				t.Errorf("%v: no Retry-After", kind)
			}
			s.cluster.onCreate = nil
			s.cluster.onGuard = func() error { return kind }
			s.want(status, code, ask{method: "PUT", target: "/box/key", body: body})
			s.cluster.onGuard = nil
		}
		s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/key"})
		if len(s.cluster.bytes) != 0 || len(s.cluster.guards) != 0 {
			t.Errorf("%d objects and %d guards are left", len(s.cluster.bytes), len(s.cluster.guards))
		}
	}

	// Make one object server unavailable. All writes must go to the other one. That also works for
	// large bodies, because the unavailable server has read none of their bytes.
	s.cluster.refuse[cluster.NewServiceID(cluster.TypeObject, 0)] = true
	stored := 0
	for _, body := range slices.Repeat([]string{"x", "x", large, large}, 2) {
		if s.do(ask{method: "PUT", target: "/box/key", body: body}).status == 200 {
			stored++
		}
	}
	if stored != 8 {
		t.Errorf("%d of 8 writes found another object server", stored)
	}
}

// TestFullStorageLogsLittle checks that the log stays small while the file system is full, although
// every write fails then and clients repeat their writes.
func TestFullStorageLogsLittle(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	var log bytes.Buffer
	s.gateway.log = slog.New(slog.NewTextHandler(&log, nil))
	now := time.Now()
	s.gateway.clock = func() time.Time { return now }
	s.cluster.onGuard = func() error { return fault.NoSpace }

	// The writes fail half an interval of the warning apart, so every second one adds a warning.
	// want is the total number of warnings so far.
	for _, want := range []int{1, 1, 2, 2} {
		s.want(507, "InsufficientStorage", ask{method: "PUT", target: "/box/key", body: "x"})
		if got := strings.Count(log.String(), "request failed"); got != want {
			t.Errorf("%d warnings, want %d", got, want)
		}
		now = now.Add(fullWarningEvery / 2)
	}
}

// TestShed checks that an overloaded gateway answers SlowDown with Retry-After, and counts the
// refused request.
func TestShed(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	const maxRunning, maxBytes = 0, 1 << 30 // The queue lets no request run.
	s.gateway.admission.queue = fair.New(maxRunning, maxBytes)
	if got := s.want(503, "SlowDown", ask{method: "GET", target: "/"}); got.header.Get("Retry-After") == "" {
		t.Error("no Retry-After")
	}
	if n := valueOf(t, s.gateway.metrics.shed); n != 1 {
		t.Errorf("%v requests counted as refused", n)
	}
}

// TestShedLogsLittle checks that an overloaded gateway logs only one warning for several refused
// requests. Overload refuses many requests, but is neither damage nor a bug.
func TestShedLogsLittle(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	var log bytes.Buffer
	s.gateway.log = slog.New(slog.NewTextHandler(&log, nil))
	now := time.Now()
	s.gateway.clock = func() time.Time { return now }
	const maxRunning, maxBytes = 0, 1 << 30 // The queue lets no request run.
	s.gateway.admission.queue = fair.New(maxRunning, maxBytes)
	for range 3 {
		s.want(503, "SlowDown", ask{method: "GET", target: "/"})
	}
	if got := log.String(); strings.Count(got, "request failed") != 1 || !strings.Contains(got, "level=WARN") {
		t.Errorf("want one warning, got:\n%s", got)
	}
}

// TestBusyServerBlamesNoClient checks that the SlowDown which a busy name server causes says that
// the server is busy, and not that the client has exceeded a limit.
func TestBusyServerBlamesNoClient(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.cluster.onGuard = func() error { return fault.Busy }
	got := s.want(503, "SlowDown", ask{method: "PUT", target: "/box/key", body: "x"})
	if !strings.Contains(got.body, "The server is busy") {
		t.Errorf("got %s", got.body)
	}
}

// TestListMerge spreads random keys over several name servers, and lists them with various
// prefixes, delimiters and page sizes. The merged pages must equal the result of plainList.
func TestListMerge(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	for round := range 30 {
		nameServers := 1 + round%4
		s := newSite(t, nameServers)
		id := cluster.BucketID(7)

		// Make up keys from few characters, so that many of them share a prefix.
		keys := map[string]bool{}
		for range 60 {
			parts := make([]string, 1+rng.IntN(3))
			for i := range parts {
				parts[i] = string("abz-/"[rng.IntN(5)]) + string("01"[rng.IntN(2)])
			}
			keys[strings.Join(parts, "/")] = true
		}

		// Store each key directly in the name server that is responsible for it.
		for k := range keys {
			ns, _ := s.cluster.KeysFor(id, k)
			n := ns.(*fakeNames)
			if n.entries[id] == nil {
				n.entries[id] = map[string]cluster.Entry{}
			}
			n.entries[id][k] = cluster.Entry{Key: k}
		}

		for _, prefix := range []string{"", "a", "a0/", "-"} {
			for _, delimiter := range []string{"", "/", "0/"} {
				want := plainList(keys, prefix, delimiter)
				for limit := 1; limit < 12; limit += 1 + rng.IntN(3) {
					r := cluster.ListRequest{Bucket: id, Prefix: prefix, Delimiter: delimiter, Limit: limit}
					got, err := listAllPages(t, s.cluster, r)
					if err != nil {
						t.Fatalf("seed %d round %d: %v", seed, round, err)
					}
					if !slices.Equal(got, want) {
						t.Fatalf(
							"seed %d round %d, prefix %q delimiter %q limit %d:\n got %q\nwant %q", seed, round, prefix,
							delimiter, limit, got, want)
					}
				}
			}
		}
	}
}

// listAllPages returns the keys and common prefixes of all pages of a listing. It returns an error
// if a page is too long, or if a page before the last is not full.
func listAllPages(t *testing.T, c *fakeCluster, r cluster.ListRequest) ([]string, error) {
	var all []string
	for {
		page, err := listing.Objects(t.Context(), c, r, listing.Endless)
		if err != nil {
			return nil, err
		}
		var names []string
		for _, e := range page.Entries {
			names = append(names, e.Key)
		}
		names = append(names, page.Prefixes...)
		slices.Sort(names)

		tooShort := page.More && len(names) < r.Limit
		if tooShort || len(names) > r.Limit {
			return nil, fmt.Errorf("a page of %d names for a limit of %d, more %v", len(names), r.Limit, page.More)
		}
		all = append(all, names...)
		if !page.More {
			return all, nil
		}
		r.After = page.Last
	}
}

// plainList returns the sorted keys and common prefixes that a listing of keys must show.
func plainList(keys map[string]bool, prefix, delimiter string) []string {
	set := map[string]bool{}
	for k := range keys {
		rest, ok := strings.CutPrefix(k, prefix)
		if !ok {
			continue
		}
		if i := strings.Index(rest, delimiter); delimiter != "" && i >= 0 {
			k = prefix + rest[:i+len(delimiter)]
		}
		set[k] = true
	}
	var out []string
	for k := range set {
		out = append(out, k)
	}
	slices.Sort(out)
	return out
}

// TestErrorTable checks that each kind of fault from NotFound to MethodNotAllowed has an S3 error,
// also when the fault is wrapped.
func TestErrorTable(t *testing.T) {
	t.Parallel()
	for k := fault.NotFound; k <= fault.MethodNotAllowed; k++ {
		if _, ok := errorOfKind[k]; !ok {
			t.Errorf("fault.%v has no S3 error", k)
		}
		wrapped := fmt.Errorf("outer: %w", fault.Wrap(k, errors.New("cause"), "inner"))
		if got := errorFor(wrapped); got != errorOfKind[k] {
			t.Errorf("%v: got %v, want %v", k, got, errorOfKind[k])
		}
	}
	if got := errorFor(errors.New("unknown")); got.Status != http.StatusInternalServerError {
		t.Errorf("an error without a kind: got %v", got)
	}
}

// valueOf returns the current value of a Prometheus counter.
func valueOf(t *testing.T, c prometheus.Counter) float64 {
	t.Helper()
	var m dto.Metric
	if err := c.Write(&m); err != nil {
		t.Fatal(err)
	}
	return m.GetCounter().GetValue()
}

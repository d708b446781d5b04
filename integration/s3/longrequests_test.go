package s3

import (
	"bufio"
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"ostor/gateway"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// shortTimeoutAgent is the header of the client with the shortest timeout. The gateway keeps a long
// request alive by sending white space, and begins with that soonest for this client. So the tests
// need to wait the least.
const shortTimeoutAgent = "User-Agent: aws-sdk-cpp/1.11"

// stalled is a topology whose writes block until the test closes the channel in its field open.
type stalled struct {
	cluster.Topology
	open chan struct{}
	err  error // what the writes return once open is closed; nil lets them run
}

// wait blocks until the test closes s.open, and returns s.err. It gives up when ctx ends.
func (s *stalled) wait(ctx context.Context) error {
	select {
	case <-s.open:
		return s.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *stalled) KeysFor(b cluster.BucketID, key string) (cluster.Keys, error) {
	keys, err := s.Topology.KeysFor(b, key)
	return stalledKeys{keys, s}, err
}

func (s *stalled) ObjectServer(id cluster.ServiceID) (cluster.ObjectServer, error) {
	o, err := s.Topology.ObjectServer(id)
	return stalledObjects{o, s}, err
}

type stalledObjects struct {
	cluster.ObjectServer
	s *stalled
}

// CreateObject waits while the test stalls the writes, and then passes the call on.
func (o stalledObjects) CreateObject(ctx context.Context, id cluster.ObjectID, size int64, body io.Reader) (
	cluster.ObjectInfo, error) {
	if err := o.s.wait(ctx); err != nil {
		return cluster.ObjectInfo{}, err
	}
	return o.ObjectServer.CreateObject(ctx, id, size, body)
}

type stalledKeys struct {
	cluster.Keys
	s *stalled
}

// CreateEntry waits while the test stalls the name server, and then passes the call on.
func (k stalledKeys) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	if err := k.s.wait(ctx); err != nil {
		return cluster.Entry{}, err
	}
	return k.Keys.CreateEntry(ctx, r)
}

// CompleteUpload waits while the test stalls the name server, and then passes the call on.
func (k stalledKeys) CompleteUpload(ctx context.Context, r cluster.CompleteUploadRequest) (cluster.Entry, error) {
	if err := k.s.wait(ctx); err != nil {
		return cluster.Entry{}, err
	}
	return k.Keys.CompleteUpload(ctx, r)
}

// DeleteEntry waits while the test stalls the name server, and then passes the call on.
func (k stalledKeys) DeleteEntry(ctx context.Context, r cluster.DeleteEntryRequest) (cluster.Deleted, error) {
	if err := k.s.wait(ctx); err != nil {
		return cluster.Deleted{}, err
	}
	return k.Keys.DeleteEntry(ctx, r)
}

// longRequest is a request whose writes to the servers are blocked. The gateway has already begun
// the reply, to keep the client from timing out.
type longRequest struct {
	t       testing.TB
	header  http.Header
	body    io.ReadCloser
	text    *bufio.Reader
	stalled *stalled
	release func()        // lets the writes go on
	hungUp  chan struct{} // closed when the gateway has seen the client leave
	ended   chan struct{} // closed when the gateway is done with the request
}

// beginLong sends a request through a gateway whose writes are stalled. It returns when the client
// has the status, the XML declaration, and white space after it.
func (s *site) beginLong(a ask) *longRequest {
	s.t.Helper()
	l := &longRequest{t: s.t, stalled: &stalled{Topology: s.topology, open: make(chan struct{})},
		hungUp: make(chan struct{}), ended: make(chan struct{})}
	l.release = sync.OnceFunc(func() { close(l.stalled.open) })

	// Put a server in front of the gateway, to learn when the client leaves and when the request
	// ends.
	slow := s.with(gateway.Options{Topology: l.stalled})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer close(l.ended)
		context.AfterFunc(r.Context(), func() { close(l.hungUp) })
		slow.gateway.ServeHTTP(w, r)
	}))
	s.t.Cleanup(front.Close)
	s.t.Cleanup(l.release)
	slow.gateway.URL = front.URL

	req := slow.signed(a)
	// The signer needed the host in the URL, but the request line must have only the path.
	req.URL.Opaque = strings.TrimPrefix(req.URL.Opaque, "//"+req.URL.Host)
	resp, err := transport.RoundTrip(req) //nolint:bodyclose // Cleanup closes it
	must.Succeed(s.t, err)
	s.t.Cleanup(func() { _ = resp.Body.Close() })
	l.header = resp.Header
	l.body = resp.Body
	l.text = bufio.NewReader(resp.Body)
	start, _ := l.text.Peek(len(xml.Header) + 1)
	if resp.StatusCode != http.StatusOK || string(start) != xml.Header+" " {
		s.t.Fatalf("%s %s begins with %d %q, want 200, the declaration and a space", a.method, a.target,
			resp.StatusCode, start)
	}
	return l
}

// finish unblocks the writes, and returns the whole reply. If err is not nil, the writes fail with
// it.
func (l *longRequest) finish(err error) answer {
	l.t.Helper()
	l.stalled.err = err
	l.release()
	body, err := io.ReadAll(l.text)
	if err != nil {
		return answer{http.StatusOK, l.header, "cut off: " + err.Error()}
	}
	if n := strings.Count(string(body), "<?xml"); n != 1 {
		l.t.Errorf("the reply has %d declarations: %s", n, body)
	}
	return answer{http.StatusOK, l.header, string(body)}
}

var longContent = strings.Repeat("long", 100_000)

// newLongSite returns a site with the versioned bucket "box", whose large objects have an
// expiration date. The bucket has the objects "plain" and "source". The latter is encrypted, so a
// copy of it must write the bytes again.
func newLongSite(t *testing.T) *site {
	s := newSite(t, 1, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box?versioning", body: versioningXML("Enabled")})
	s.want(200, "", ask{method: "PUT", target: "/box?lifecycle", body: "<LifecycleConfiguration><Rule><ID>large</ID>" +
		"<Status>Enabled</Status><Filter><ObjectSizeGreaterThan>1000</ObjectSizeGreaterThan></Filter>" +
		"<Expiration><Date>2100-01-01T00:00:00Z</Date></Expiration></Rule></LifecycleConfiguration>"})
	s = s.with(gateway.Options{}) // a new gateway has no stale record of the bucket in its cache
	s.want(200, "", ask{method: "PUT", target: "/box/plain", body: longContent})
	s.want(200, "", ask{method: "PUT", target: "/box/source", body: longContent, header: []string{encrypted}})
	return s
}

const encrypted = "X-Amz-Server-Side-Encryption: AES256"

// longCopy returns a request that copies the encrypted object box/source to key, from the client
// with the shortest timeout.
func longCopy(key string, header ...string) ask {
	return ask{method: "PUT", target: "/box/" + key,
		header: append(header, shortTimeoutAgent, encrypted, "X-Amz-Copy-Source: /box/source")}
}

// onLongSites runs each case as a subtest on its own site from newLongSite. The cases run at the
// same time, because each of them mostly waits.
func onLongSites(t *testing.T, cases map[string]func(t *testing.T, s *site)) {
	var all sync.WaitGroup
	for name, run := range cases {
		all.Go(func() {
			t.Run(name, func(t *testing.T) { run(t, newLongSite(t)) })
		})
	}
	all.Wait()
}

// wantWritten checks that the object with this key contains longContent. got is the reply to the
// request that has written it. That reply must have the same version id, expiration and encryption
// as a GetObject shows.
func (s *site) wantWritten(got answer, key string) {
	s.t.Helper()
	stored := s.want(200, "", ask{method: "GET", target: "/box/" + key})
	if got.code() != "" || got.between("ETag") == "" || stored.body != longContent {
		s.t.Fatalf("the object has %d bytes after the reply %s", len(stored.body), got.body)
	}
	for _, name := range []string{"X-Amz-Version-Id", "X-Amz-Expiration", "X-Amz-Server-Side-Encryption"} {
		if want := stored.header.Get(name); want == "" || got.header.Get(name) != want {
			s.t.Errorf("the reply has %s: %q, and the object %q", name, got.header.Get(name), want)
		}
	}
}

// TestLongRequests checks that a slow request sends keep-alive white space, and that its reply
// still has all its headers.
func TestLongRequests(t *testing.T) {
	t.Parallel()
	onLongSites(t, map[string]func(*testing.T, *site){
		"CopyObject": func(t *testing.T, s *site) {
			source := s.want(200, "", ask{method: "HEAD", target: "/box/source"}).header.Get("X-Amz-Version-Id")
			got := s.beginLong(longCopy("copy")).finish(nil)
			s.wantWritten(got, "copy")
			if named := got.header.Get("X-Amz-Copy-Source-Version-Id"); named != source {
				t.Errorf("the reply names the source %q, want %q", named, source)
			}
		},
		"CopyObject that shares blocks": func(t *testing.T, s *site) {
			got := s.beginLong(ask{method: "PUT", target: "/box/copy",
				header: []string{shortTimeoutAgent, "X-Amz-Copy-Source: /box/plain"}}).finish(nil)
			version := got.header.Get("X-Amz-Version-Id")
			if s.want(200, "", ask{method: "GET", target: "/box/copy?versionId=" + version}).body != longContent {
				t.Errorf("the version %q is not the copy", version)
			}
		},
		"UploadPartCopy and CompleteMultipartUpload": func(_ *testing.T, s *site) {
			id := s.want(200, "", ask{method: "POST", target: "/box/parts?uploads", header: []string{encrypted}}).
				between("UploadId")
			part := s.beginLong(ask{method: "PUT", target: "/box/parts?partNumber=1&uploadId=" + id,
				header: []string{shortTimeoutAgent, "X-Amz-Copy-Source: /box/source"}}).finish(nil)
			got := s.beginLong(ask{method: "POST", target: "/box/parts?uploadId=" + id,
				header: []string{shortTimeoutAgent},
				body: "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + part.between("ETag") +
					"</ETag></Part></CompleteMultipartUpload>"}).finish(nil)
			s.wantWritten(got, "parts")
		},
		"DeleteObjects": func(t *testing.T, s *site) {
			const body = "<Delete><Object><Key>plain</Key></Object></Delete>"
			got := s.beginLong(ask{method: "POST", target: "/box?delete", body: body,
				header: []string{shortTimeoutAgent, md5Header(body)}}).finish(nil)
			if got.between("DeleteMarker") != "true" {
				t.Errorf("got %s, want a delete marker", got.body)
			}
			s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/plain"})
		},
	})
}

// TestLateErrors fails long requests after the status 200 was sent. No client may mistake such a
// request for a success.
func TestLateErrors(t *testing.T) {
	t.Parallel()
	full := fault.New(fault.NoSpace, "the disk is full")
	other := ask{method: "PUT", target: "/box/copy", body: "other"}
	wantCode := func(t *testing.T, got answer, code string) {
		t.Helper()
		if got.code() != code {
			t.Errorf("got %s, want the error %s", got.body, code)
		}
	}
	onLongSites(t, map[string]func(*testing.T, *site){
		"a full disk": func(t *testing.T, s *site) {
			wantCode(t, s.beginLong(longCopy("copy")).finish(full), "InsufficientStorage")
			s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/copy"})
		},
		"a client that would miss the error": func(t *testing.T, s *site) {
			// The client library object_store ignores most errors that follow a status 200.
			got := s.beginLong(longCopy("copy", "X-Amz-User-Agent: object_store/0.12")).finish(full)
			if !strings.HasPrefix(got.body, "cut off") {
				t.Errorf("got %s, want the connection to break", got.body)
			}
		},
		"a condition": func(t *testing.T, s *site) {
			l := s.beginLong(longCopy("copy", "If-None-Match: *"))
			s.want(200, "", other)
			wantCode(t, l.finish(nil), "PreconditionFailed")
		},
		"a wrong version id": func(t *testing.T, s *site) {
			// The headers of the copy's reply have already announced a version id, which the
			// concurrent write makes wrong. The gateway must answer SlowDown, so that the client
			// sends the request again.
			l := s.beginLong(longCopy("copy"))
			s.want(200, "", other)
			wantCode(t, l.finish(nil), "SlowDown")
		},
		"an early error": func(_ *testing.T, s *site) {
			// An error that is known before the reply begins has its usual status.
			s.want(412, "PreconditionFailed", longCopy("copy", "X-Amz-Copy-Source-If-Match: other"))
		},
	})
}

// TestCopyOutlivesItsClient checks that a long copy completes if its client disconnects after the
// status 200, but does not overwrite a later write.
func TestCopyOutlivesItsClient(t *testing.T) {
	t.Parallel()
	// leave starts a copy and disconnects. While the copy is blocked, it sends the request in its
	// argument "meanwhile". When the gateway is done with the copy, leave returns what box/copy
	// contains.
	leave := func(s *site, meanwhile ask) string {
		l := s.beginLong(longCopy("copy"))
		must.Succeed(s.t, l.body.Close())
		s.do(meanwhile)
		<-l.hungUp
		l.release()
		<-l.ended
		return s.want(200, "", ask{method: "GET", target: "/box/copy"}).body
	}
	onLongSites(t, map[string]func(*testing.T, *site){
		"a move": func(t *testing.T, s *site) {
			if got := leave(s, ask{method: "DELETE", target: "/box/source"}); got != longContent {
				t.Errorf("the copy has %d bytes, want %d", len(got), len(longContent))
			}
		},
		"a later write": func(t *testing.T, s *site) {
			if got := leave(s, ask{method: "PUT", target: "/box/copy", body: "later"}); got != "later" {
				t.Errorf("the key has %d bytes, want those of the later write", len(got))
			}
		},
	})
}

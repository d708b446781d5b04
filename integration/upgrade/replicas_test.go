//go:build linux

package upgrade

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/testhttp"
)

// TestReplicasOfReleases lets each release and today's programs replicate a bucket to each other.
// Then it replays the replication requests, newest first, and checks that they create no new
// versions. Today's store must recognise the requests that the release sent. The release's store,
// once upgraded, must recognise the replicas that it stored before the upgrade.
func TestReplicasOfReleases(t *testing.T) {
	eachRelease(t, "0.2.0", func(s *store) {
		other := newStore(s.T, unreleased)
		old := startReplicating(s)
		now := startReplicating(other)
		toOld := now.replicateTo(old)
		toNow := old.replicateTo(now)

		// The release writes three versions and a delete marker. Today's store writes one version,
		// and changes its tags.
		old.put("key", "first")
		old.delete("key")
		old.put("key", "second")
		old.await(200, "HEAD key", "COMPLETED")
		now.wantContent("key", "second")
		now.put("key", "third")
		now.put("key?tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>sent</Value></Tag></TagSet></Tagging>")
		old.await(200, "GET key?tagging", "sent")
		now.await(200, "HEAD key", "COMPLETED")
		old.put("key", "last")
		old.await(200, "HEAD key", "COMPLETED")

		const sentByRelease, sentByToday = 4, 1
		toNow.repeat(s.T, sentByRelease)
		now.hasVersions("last", sentByRelease+sentByToday)

		// Upgrade the release's store, and replay what it received before.
		s.host.stop(s, syscall.SIGKILL)
		s.useToday()
		s.host.start(s)
		toOld.repeat(s.T, sentByToday)
		old.hasVersions("last", sentByRelease+sentByToday)
	})
}

// TestLateReplicasAfterGoingBack checks a downgrade. Today's programs store replicas that arrive
// after a newer version of their key. They also change the tags of such a version, which stores a
// stamp that orders these changes. Each release to which a store can be downgraded must find no
// damage, and must read and delete these versions.
func TestLateReplicasAfterGoingBack(t *testing.T) {
	eachRelease(t, "0.4.0", func(s *store) {
		s.useToday()
		c := startReplicating(s)
		// This header makes a write a replica of a version from 2020, which is older than "new".
		const old = "X-Ostor-Replica: 2020-01-02T03:04:05Z"
		c.put("key", "new")
		late := "key?versionId=" + c.put("key", "late", old).version()
		marker := "key?versionId=" + c.delete("key", old).version()
		c.put(late+"&tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>kept</Value></Tag></TagSet></Tagging>")
		s.host.stop(s, syscall.SIGKILL)

		s.useRelease()
		s.fsck()
		s.host.start(s)
		c.hasVersions("new", 3)
		c.wantContent(late, "late")
		c.await(200, "GET "+late+"&tagging", "kept")
		c.delete(late)
		c.delete(marker)
		c.hasVersions("new", 1)
	})
}

// startReplicating starts a new store that may replicate to local addresses, and returns a client
// for a versioned bucket in it.
func startReplicating(s *store) client {
	s.host = &serve{}
	s.host.create(s)
	s.rig.Run("ostor-ctl", "put-settings", s.mount(), "ostor.local_replication.enabled=1")
	s.host.start(s)
	return s.client("replicas").manager().versioned()
}

// hasVersions checks that the object "key" has the given content, and that the bucket has n
// versions, including delete markers.
func (c client) hasVersions(current string, n int) {
	c.Helper()
	c.wantContent("key", current)
	if list := c.do(200, "GET ?versions", ""); len(list.elements("VersionId")) != n {
		c.Errorf("want %d versions, got %s", n, list.body)
	}
}

// link is an HTTP proxy through which one store replicates to another. It remembers the requests
// that create replicas, so that a test can replay them.
type link struct {
	mu       sync.Mutex
	requests []*http.Request
}

// replicateTo makes the client's bucket replicate to the bucket of another client. The requests
// pass through a new proxy, which it returns.
func (c client) replicateTo(to client) *link {
	l := &link{}
	// Leave the Host header as it is, because the signature covers it.
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme = "http"
		r.Out.URL.Host = strings.TrimPrefix(to.store.url(), "http://")
	}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Remember new versions and delete markers. Other requests, such as changes of tags, have a
		// query.
		if r.Header.Get("X-Ostor-Replica") != "" && r.URL.RawQuery == "" {
			l.remember(c.T, r)
		}
		proxy.ServeHTTP(w, r)
	}))
	c.Cleanup(server.Close)
	c.put("?replication", "<ReplicationConfiguration><Role>arn:aws:iam::1:role/copy</Role><Rule><ID>all</ID>"+
		"<Status>Enabled</Status><Priority>1</Priority><Filter/><DeleteMarkerReplication><Status>Enabled</Status>"+
		"</DeleteMarkerReplication><Destination><Bucket>arn:aws:s3:::"+to.bucket+"</Bucket></Destination></Rule>"+
		"</ReplicationConfiguration>", "X-Amz-Geo-Endpoint: "+server.URL, "X-Amz-Geo-Access-Key: "+to.user.accessKey,
		"X-Amz-Geo-Access-Secret: "+to.user.secretKey)
	return l
}

// remember keeps a copy of a request, with its signature, for a later replay. The body of r can
// still be read afterwards.
func (l *link) remember(t *testing.T, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		t.Error(err)
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	again, err := http.NewRequest(r.Method, "http://"+r.Host+r.RequestURI, bytes.NewReader(body))
	if err != nil {
		t.Error(err)
		return
	}
	again.Header = r.Header.Clone()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests = append(l.requests, again)
}

// repeat sends the remembered requests again, newest first. There must be at least n of them.
func (l *link) repeat(t *testing.T, n int) {
	t.Helper()
	l.mu.Lock()
	requests := slices.Clone(l.requests)
	l.mu.Unlock()
	if len(requests) < n {
		t.Fatalf("the link has carried %d replicas, want %d", len(requests), n)
	}
	for _, r := range slices.Backward(requests) {
		reply, err := harness.Exchange(testhttp.Transport, r)
		if err != nil || reply.Status >= 300 {
			t.Fatalf("%s %s: got %d %s, %v", r.Method, r.URL, reply.Status, reply.Body, err)
		}
	}
}

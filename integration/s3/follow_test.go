package s3

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/must"
	"ostor/migrate"
)

// reporter is a site that streams events as MinIO does. It sends only the events that the test
// passes to report, so that the test can lose events as MinIO sometimes does.
type reporter struct {
	*site
	listings atomic.Int64 // counts requests that list the versions of a whole bucket

	mu      sync.Mutex
	streams map[chan string]bool
}

// newReporter starts a site behind a reporter, and returns the reporter with the URL at which it
// serves.
func newReporter(t *testing.T) (r *reporter, url string) {
	t.Helper()
	r = &reporter{site: newSite(t, 1, 1), streams: map[chan string]bool{}}
	server := httptest.NewServer(r)
	cleanup.Register(t, server.Close)
	return r, server.URL
}

// ServeHTTP answers a request for events with a stream of what report sends. It passes all other
// requests to the gateway.
func (r *reporter) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	v := q.URL.Query()
	// Count the listings of a whole bucket, which the tests check.
	if v.Has("versions") && !v.Has("prefix") {
		r.listings.Add(1)
	}
	if !v.Has("events") {
		r.gateway.ServeHTTP(w, q)
		return
	}

	// The migration must ask for two kinds of events, and for keep-alive messages.
	if len(v["events"]) != 2 || v.Get("ping") == "" {
		r.t.Errorf("a request for %v", v)
	}
	stream := make(chan string, 100)
	r.mu.Lock()
	r.streams[stream] = true
	r.mu.Unlock()
	w.Header().Set("Content-Type", "text/event-stream")
	// An empty record, which is MinIO's keep-alive message, shows the client that the stream is
	// open.
	_, _ = fmt.Fprintln(w, `{"Records":null}`)
	_ = http.NewResponseController(w).Flush()
	for {
		select {
		case text, ok := <-stream:
			if !ok {
				return
			}
			_, _ = fmt.Fprintln(w, text)
			_ = http.NewResponseController(w).Flush()
		case <-q.Context().Done():
			return
		}
	}
}

// report sends an event to all open streams.
func (r *reporter) report(what, bucket, key, version string) {
	name, err := json.Marshal(key)
	must.Succeed(r.t, err)
	r.mu.Lock()
	defer r.mu.Unlock()
	for s := range r.streams {
		s <- fmt.Sprintf(`{"Records":[{"eventVersion":"2.0","eventSource":"minio:s3","eventName":"s3:%s","s3":`+
			`{"bucket":{"name":%q},"object":{"key":%s,"versionId":%q,"sequencer":"18"}}}]}`, what, bucket, name,
			version)
	}
}

// hangUp closes all event streams.
func (r *reporter) hangUp() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for s := range r.streams {
		close(s)
		delete(r.streams, s)
	}
}

// TestMigrateListens follows a source that reports its changes as events. The target must get each
// reported change without another listing. A change without an event must arrive after the next
// reconnection, or in the last pass.
func TestMigrateListens(t *testing.T) {
	t.Parallel()
	from, url := newReporter(t)
	to := newSite(t, 1, 1)
	do := func(status int, method, target, body string, header ...string) answer {
		t.Helper()
		return from.want(status, "", ask{method: method, target: target, body: body, who: &from.root, header: header})
	}
	do(200, "PUT", "/plain", "")
	do(200, "PUT", "/box", "", "X-Amz-Bucket-Object-Lock-Enabled: true")
	for i := range 20 {
		do(200, "PUT", fmt.Sprint("/plain/a", i), "old")
	}
	do(200, "PUT", "/box/k", "old")

	// Start to follow the source, and wait for the first pass, which copies everything.
	notes := make(chan string, 100)
	passes := make(chan migrate.Pass, 100)
	ended := make(chan error, 1)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	m := &migrate.Migration{From: from.store(url), To: to.store(""),
		Found: func(f migrate.Finding) { t.Errorf("found: %s", f) }}
	go func() {
		ended <- m.Follow(ctx, migrate.Following{Every: time.Second, Behind: func(migrate.Behind) {},
			Note: func(text string) { notes <- text }, Synced: func(p migrate.Pass) { passes <- p }})
	}()
	<-passes
	// awaitCopy waits until the buckets have the same contents on both sites.
	awaitCopy := func(buckets ...string) {
		t.Helper()
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for end := time.Now().Add(time.Minute); ; <-tick.C {
			differs := func(b string) bool { return !slices.Equal(to.everything(b), from.everything(b)) }
			if !slices.ContainsFunc(buckets, differs) {
				return
			}
			if time.Now().After(end) {
				to.same(from.site, buckets...)
				t.Fatal("the copy came too late")
			}
		}
	}

	// Each step changes the source, and reports the change as an event. The change must reach the
	// target without a listing of a whole bucket.
	listingsBefore := from.listings.Load()
	const oddKey = "a+b c/ü%41"
	id := "" // the version that the step "a version" creates
	for _, step := range []struct {
		name   string
		change func()
	}{
		{"new and changed objects", func() {
			do(200, "PUT", "/plain/a%2Bb%20c/%C3%BC%2541", "new")
			from.report("ObjectCreated:Put", "plain", oddKey, "")
			// The key a1 is a prefix of the keys a10 to a19. An event for a1 must not affect them.
			do(200, "PUT", "/plain/a1", "changed")
			from.report("ObjectCreated:Put", "plain", "a1", "")
		}},
		{"a deleted object", func() {
			do(204, "DELETE", "/plain/a1", "")
			from.report("ObjectRemoved:Delete", "plain", "a1", "")
		}},
		{"a version", func() {
			id = do(200, "PUT", "/box/k", "new").header.Get("X-Amz-Version-Id")
			from.report("ObjectCreated:Put", "box", "k", id)
		}},
		{"tags and locks", func() {
			do(200, "PUT", "/box/k?tagging&versionId="+id,
				"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>")
			from.report("ObjectCreated:PutTagging", "box", "k", id)
			do(200, "PUT", "/box/k?legal-hold&versionId="+id, "<LegalHold><Status>ON</Status></LegalHold>")
			from.report("ObjectCreated:PutLegalHold", "box", "k", id)
			do(200, "PUT", "/box/k?retention&versionId="+id, "<Retention><Mode>GOVERNANCE</Mode>"+
				"<RetainUntilDate>2100-01-01T00:00:00Z</RetainUntilDate></Retention>")
			from.report("ObjectCreated:PutRetention", "box", "k", id)
		}},
		{"no tags and locks", func() {
			do(204, "DELETE", "/box/k?tagging&versionId="+id, "")
			from.report("ObjectCreated:DeleteTagging", "box", "k", id)
			do(200, "PUT", "/box/k?legal-hold&versionId="+id, "<LegalHold><Status>OFF</Status></LegalHold>")
			from.report("ObjectCreated:PutLegalHold", "box", "k", id)
			do(200, "PUT", "/box/k?retention&versionId="+id, "<Retention></Retention>",
				"X-Amz-Bypass-Governance-Retention: true")
			from.report("ObjectCreated:PutRetention", "box", "k", id)
		}},
		{"a delete marker", func() {
			from.report("ObjectRemoved:DeleteMarkerCreated", "box", "k",
				do(204, "DELETE", "/box/k", "").header.Get("X-Amz-Version-Id"))
		}},
		{"a deleted version", func() {
			do(204, "DELETE", "/box/k?versionId="+id, "")
			from.report("ObjectRemoved:Delete", "box", "k", id)
		}},
		{"a new bucket", func() {
			do(200, "PUT", "/later", "")
			do(200, "PUT", "/later/k", "x")
			from.report("ObjectCreated:Put", "later", "k", "")
			for end := time.Now().Add(time.Minute); !slices.Equal(to.buckets(), from.buckets()); {
				if time.Now().After(end) {
					t.Fatal("the target does not have the new bucket")
				}
			}
			awaitCopy("later")
		}},
	} {
		t.Log(step.name)
		step.change()
		awaitCopy("plain", "box")
	}
	if n := from.listings.Load() - listingsBefore; n > 0 {
		t.Errorf("%d pages of listings were read for reported changes", n)
	}

	// This change gets no event, so only the listing after the lost connection can find it.
	do(200, "PUT", "/plain/lost", "x")
	from.hangUp()
	if text := <-notes; !strings.Contains(text, "all keys are listed when it is back") {
		t.Errorf("after a lost connection: %s", text)
	}
	awaitCopy("plain")
	<-passes

	// The following changes get no events. The last pass, which runs when the migration is stopped,
	// must find them.
	do(200, "PUT", "/plain/last", "x")
	do(204, "DELETE", "/plain/lost", "")
	do(204, "PUT", "/later?tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>")
	stop()
	must.Succeed(t, <-ended)
	to.same(from.site, "plain", "box", "later")
	to.want(200, "", ask{method: "GET", target: "/later?tagging", who: &to.root})
	if p := <-passes; !p.Last || p.Copied != 1 || p.Deleted != 1 || p.Failed > 0 {
		t.Errorf("the last pass is %+v", p)
	}
}

// buckets returns the names of the buckets of the site's system account.
func (s *site) buckets() (names []string) {
	s.t.Helper()
	list := s.want(200, "", ask{method: "GET", target: "/", who: &s.root}).body
	for _, part := range strings.Split(list, "<Name>")[1:] {
		name, _, _ := strings.Cut(part, "<")
		names = append(names, name)
	}
	return names
}

package gateway

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/mux"

	"ostor/gateway/internal/pages"
	"ostor/gateway/internal/readiness"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// browserAccept is the Accept header with which a browser asks for a page.
const browserAccept = "Accept: text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"

// TestWelcomePage checks the page that a browser gets for the root of the endpoint. The page must
// say how to connect, and must have security headers, no script and no names of buckets.
func TestWelcomePage(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/private-box"})
	page := s.want(200, "", ask{
		method: "GET", target: "/", key: nobody, host: "s3.example.com:9000", header: []string{browserAccept},
	})
	for _, part := range []string{"http://s3.example.com:9000 s3 ls", "us-east-1", "docs/reference/s3.md"} {
		if !strings.Contains(page.body, part) {
			t.Errorf("the page does not have %q", part)
		}
	}
	if strings.Contains(page.body, "private-box") || strings.Contains(page.body, "<script") {
		t.Errorf("the page shows too much: %s", page.body)
	}
	for name, want := range map[string]string{
		"Content-Type": "text/html; charset=utf-8", "X-Content-Type-Options": "nosniff",
		"Content-Security-Policy": pages.Policy[0], "Vary": "Accept, Authorization",
	} {
		if got := page.header.Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}

	// S3 clients and requests for buckets do not get the welcome page.
	s.want(403, "AccessDenied", ask{method: "GET", target: "/", key: nobody})
	s.want(403, "AccessDenied", ask{method: "GET", target: "/", key: nobody, header: []string{"Accept: */*"}})
	s.want(403, "AccessDenied", ask{
		method: "GET", target: "/?max-buckets=1", key: nobody, header: []string{browserAccept},
	})
	s.want(403, "AccessDenied", ask{
		method: "GET", target: "/", key: nobody, host: "private-box.s3.example.com", header: []string{browserAccept},
	})
	buckets := s.want(200, "", ask{method: "GET", target: "/", header: []string{browserAccept}})
	if !strings.Contains(buckets.body, "<Name>private-box</Name>") {
		t.Errorf("a signed ListBuckets got %s", buckets.body)
	}
}

// TestWelcomePageEscapes checks that a Host header cannot put markup into the welcome page, which
// shows the host name.
func TestWelcomePageEscapes(t *testing.T) {
	t.Parallel()
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Host = `"><script>alert(1)</script>`
	w := httptest.NewRecorder()
	newSite(t, 1).gateway.serveWelcome(w, r)
	if strings.Contains(w.Body.String(), "<script") {
		t.Errorf("the page has a script: %s", w.Body)
	}
}

// TestHealth checks the health checks: when the gateway is ready, and that frequent checks cause
// only one call to a name server each second.
func TestHealth(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	// These are the requests with which load balancers ask whether a gateway is ready.
	checks := []ask{
		{method: "GET", target: "/-/ready", key: nobody}, {method: "HEAD", target: "/", key: nobody},
		{method: "OPTIONS", target: "/", key: nobody},
	}
	servers := &countedServers{Topology: s.cluster}
	var lost atomic.Bool
	s.gateway.readiness = readiness.New(readiness.Options{Topology: servers, MountLost: lost.Load})
	begin := time.Now()
	for range 20 {
		for _, a := range checks {
			s.want(200, "", a)
		}
	}
	// Allow one call to a name server for each second that has passed, and three more as a margin.
	if n := servers.names.Load(); n < 1 || float64(n) > 3+time.Since(begin).Seconds() {
		t.Errorf("60 health checks asked name servers %d times, want once a second", n)
	}

	// The checks also work under the gateway's domain. A misspelled path is taken for the bucket
	// "-".
	s.want(200, "", ask{method: "GET", target: "/-/healthy", key: nobody})
	s.want(200, "", ask{method: "GET", target: "/-/ready", key: nobody, host: "s3.example.com"})
	s.want(400, "InvalidBucketName", ask{method: "GET", target: "/-/health"})

	// At the host name of a bucket, the paths of the health checks are ordinary keys.
	for _, key := range []string{"/-/ready", "/-/healthy"} {
		s.want(404, "NoSuchKey", ask{method: "GET", target: key, host: s.bucketHost("box")})
	}

	// A gateway that has lost its mount is not ready.
	lost.Store(true)
	s.want(503, "", checks[0])
	lost.Store(false)
	s.want(200, "", checks[0])

	// The gateway is ready if at least one name server and one object server answer. It stays
	// healthy in any case.
	for _, tc := range []struct {
		servers *countedServers
		ready   int // the status of /-/ready
	}{
		{&countedServers{Topology: s.cluster, silentNames: 1}, 200},
		{&countedServers{Topology: s.cluster, silentNames: 1000}, 503},
		{&countedServers{Topology: s.cluster, noObjects: true}, 503},
	} {
		// A new checker has no cached result.
		s.gateway.readiness = readiness.New(readiness.Options{Topology: tc.servers})
		s.want(tc.ready, "", checks[0])
		s.want(200, "", ask{method: "GET", target: "/-/healthy", key: nobody})
	}
}

// countedServers is a cluster.Topology that counts how often it is asked for a name server, and
// that can simulate unavailable servers.
type countedServers struct {
	cluster.Topology
	names       atomic.Int64 // counts the calls of NameServerOfBucket
	silentNames int64        // how many of the first calls get a name server that does not answer
	noObjects   bool         // no object server is available
}

// NameServerOfBucket counts the call. The first c.silentNames calls get a name server that does not
// answer.
func (c *countedServers) NameServerOfBucket(name string) (cluster.NameServer, error) {
	n, err := c.Topology.NameServerOfBucket(name)
	if c.names.Add(1) <= c.silentNames {
		return silentNames{n}, nil
	}
	return n, err
}

func (c *countedServers) PlaceObject(class uint8, seed uint64) (cluster.ServiceID, error) {
	if c.noObjects {
		return 0, fault.Unavailable
	}
	return c.Topology.PlaceObject(class, seed)
}

// silentNames is a name server that does not answer.
type silentNames struct{ cluster.NameServer }

func (silentNames) GetBucket(ctx context.Context, _ string) (cluster.Bucket, error) {
	<-ctx.Done()
	return cluster.Bucket{}, ctx.Err()
}

// bucketHost creates a bucket and returns its virtual host.
func (s *site) bucketHost(name string) string {
	s.t.Helper()
	s.want(200, "", ask{method: "PUT", target: "/" + name})
	return name + ".s3.example.com"
}

// BenchmarkRouting compares the gateway's routing table with the same routes in gorilla/mux. Each
// iteration routes either one GetObject, or one request of each operation. The time of the table
// includes the parsing of path and query, which mux would leave to the handlers.
func BenchmarkRouting(b *testing.B) {
	router := mux.NewRouter().SkipClean(true).UseEncodedPath()
	var all []*http.Request
	var getObject *http.Request
	// mux takes the first route that matches. So add the specific routes first: those with a
	// sub-resource, and those that a header or parameter selects.
	for _, withSubresource := range []bool{true, false} {
		for _, withSelector := range []bool{true, false} {
			for i := range operations {
				op := &operations[i]
				inThisPass := strings.Contains(op.request, "?") == withSubresource && (op.given != "") == withSelector
				hasS3Path := op.request != http.MethodOptions && !strings.Contains(op.request, controlPrefix)
				if !inThisPass || !hasS3Path {
					continue
				}

				// Add the operation's route to mux, and build a request that matches it. op.given
				// names the header, or after "?" the parameter, that selects the operation.
				method, target, _ := strings.Cut(op.request, " ")
				path, name, _ := strings.Cut(target, "?")
				template := map[string]string{
					"/": "/", "/bucket": "/{bucket}", "/bucket/key": "/{bucket}/{key:.+}",
				}[path]
				route := router.Methods(method).Path(template)
				r := httptest.NewRequest(method, target, nil)
				if name != "" {
					route.Queries(name, "{"+name+"}")
				}
				if parameter, ok := strings.CutPrefix(op.given, "?"); ok {
					route.Queries(parameter, "{"+parameter+"}")
					r.URL.RawQuery += "&" + parameter + "=2"
				} else if op.given != "" {
					route.Headers(op.given, "")
					r.Header.Set(op.given, "x")
				}
				route.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
				all = append(all, r)
				if op.name == "GetObject" {
					getObject = r
				}
			}
		}
	}

	// table and inMux each route one request, and report whether they have found a route.
	table := func(r *http.Request) bool {
		const pathStyle = "" // No bucket is in the host name.
		a, err := addressOf(r, pathStyle)
		if err != nil {
			return false
		}
		q, err := parseQuery(r.URL.RawQuery)
		if err != nil {
			return false
		}
		_, err = routes.find(r, a, q)
		return err == nil
	}
	inMux := func(r *http.Request) bool {
		var match mux.RouteMatch
		return router.Match(r, &match)
	}
	for name, route := range map[string]func(*http.Request) bool{"table": table, "mux": inMux} {
		for what, requests := range map[string][]*http.Request{"GetObject": {getObject}, "all": all} {
			b.Run(name+"/"+what, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					for _, r := range requests {
						if !route(r) {
							b.Fatalf("%s %s has no route", r.Method, r.URL)
						}
					}
				}
			})
		}
	}
}

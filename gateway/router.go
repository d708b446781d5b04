package gateway

import (
	"net/http"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"ostor/gateway/internal/conn"
	"ostor/gateway/internal/pages"
)

// ownPrefix begins the paths that belong to the gateway and not to S3. No bucket can have the name
// "-", so no S3 request in path style has such a path.
const ownPrefix = "/-/"

// newRouter returns the routes of the endpoint, except for hosts such as bucket.DOMAIN. Keys may
// have any name there, so ServeHTTP passes all their requests to S3 or to the bucket's website. The
// first route that matches is taken:
//
//	/-/healthy           200 while the process answers
//	/-/ready             200 while the gateway can serve requests, otherwise 503
//	/-/admin/...         the management API
//	HEAD /, OPTIONS /    the same as /-/ready, for load balancers of Ceph and HAProxy
//	GET / of a browser   a page that explains this endpoint
//	everything else      S3, path style
//
// The router neither cleans nor decodes paths, because keys are opaque bytes. Every S3 request
// passes these matchers, so they are functions. From templates for hosts and paths, mux would make
// regular expressions. Those are slower, and distinguish upper and lower case in host names.
func (g *Gateway) newRouter() *mux.Router {
	r := mux.NewRouter().SkipClean(true).UseEncodedPath()

	own := r.MatcherFunc(isOwnPath).Subrouter()
	own.HandleFunc("/-/healthy", serveHealthy)
	own.HandleFunc("/-/ready", g.serveReady)
	own.PathPrefix("/-/admin/").HandlerFunc(g.serveManagement)

	root := r.MatcherFunc(isUnsignedRoot).Subrouter()
	root.Methods(http.MethodHead).HandlerFunc(g.serveReady)
	root.Methods(http.MethodOptions).MatcherFunc(hasNoOrigin).HandlerFunc(g.serveReady)
	root.Methods(http.MethodGet).MatcherFunc(isBrowser).HandlerFunc(g.serveWelcome)

	r.NewRoute().HandlerFunc(g.servePathStyle)
	return r
}

// ServeHTTP answers one request.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.ContentLength != 0 {
		// net/http reads the rest of the body before the next request, also when no handler wants
		// it. S3 requests get more time in serveS3. Writers without a connection return an error.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(conn.RefusalTimeout))
	}
	front := g.settings.front() // once: the domains may change at any time
	front.Restore(r)
	bucket, website := front.hostedBucket(r.Host)
	if website {
		g.serveWebsite(w, r, bucket)
		return
	}
	if bucket != "" {
		g.serveS3(w, r, bucket)
		return
	}
	// Match is called directly, because the ServeHTTP of mux copies the request twice to carry
	// variables that no route here has.
	var match mux.RouteMatch
	if !g.router.Match(r, &match) {
		http.NotFound(w, r)
		return
	}
	match.Handler.ServeHTTP(w, r)
}

func (g *Gateway) serveWelcome(w http.ResponseWriter, r *http.Request) { pages.Welcome(w, r, g.region) }

func (g *Gateway) servePathStyle(w http.ResponseWriter, r *http.Request) { g.serveS3(w, r, "") }

func isOwnPath(r *http.Request, _ *mux.RouteMatch) bool {
	return strings.HasPrefix(r.URL.Path, ownPrefix)
}

// isUnsignedRoot reports whether a request is for "/" without any credentials or parameters.
func isUnsignedRoot(r *http.Request, _ *mux.RouteMatch) bool {
	return r.URL.Path == "/" && r.URL.RawQuery == "" && r.Header["Authorization"] == nil
}

// hasNoOrigin tells the check of a load balancer from the preflight request of a browser.
func hasNoOrigin(r *http.Request, _ *mux.RouteMatch) bool { return r.Header["Origin"] == nil }

// isBrowser reports whether the client prefers HTML. S3 clients do not: they get the XML error of
// an anonymous ListBuckets.
func isBrowser(r *http.Request, _ *mux.RouteMatch) bool { return pages.Wanted(r.Header["Accept"]) }

package gateway

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"ostor/gateway/admin"
	"ostor/gateway/internal/conn"
	"ostor/gateway/internal/pages"
	"ostor/gateway/s3"
	"ostor/gateway/sigv2"
	"ostor/gateway/sigv4"
	"ostor/internal/iam/minioapi"
)

// The first step of a request finds out what it asks for: the service (S3, a website, a health
// check or the management API), the bucket and key, the query, and the operation.

// ServeHTTP answers one request.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.ContentLength != 0 {
		// Set a short deadline, because net/http reads the rest of the body before the next
		// request, even if no handler wants it. S3 requests get more time in serveS3. The call
		// fails only for a writer without a connection.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(conn.RefusalTimeout))
	}
	front := g.settings.front() // read it only once, because the domains may change at any time
	front.Restore(r)
	bucket, website := front.hostedBucket(r.Host)

	// If the host name names a bucket or a website, ignore the gateway's own paths, because every
	// path can then be a key.
	if website {
		g.serveWebsite(w, r, bucket)
		return
	}
	if bucket != "" {
		g.serveS3(w, r, bucket)
		return
	}
	if isMinIOHealth(r) {
		g.serveMinIOHealth(w, r)
		return
	}
	// Call Match directly. The ServeHTTP of mux would copy the request twice, to carry variables
	// that no route here has.
	var match mux.RouteMatch
	if !g.router.Match(r, &match) {
		http.NotFound(w, r)
		return
	}
	match.Handler.ServeHTTP(w, r)
}

// Restore makes a request that came through a trusted proxy look as if its client had sent it
// directly (see proxies.Trusted).
func (f *Front) Restore(r *http.Request) { f.proxies.Restore(r) }

// hostedBucket returns the bucket that a Host header names, or "", and whether the request is for a
// website.
func (f *Front) hostedBucket(host string) (bucket string, website bool) {
	if len(f.domains) == 0 {
		return "", false
	}
	host = hostName(host)
	for _, d := range f.domains { // the longest domain comes first
		if host == d.name {
			return "", d.website
		}
		// Match BUCKET.DOMAIN. b still ends with the dot.
		if b, ok := strings.CutSuffix(host, d.name); ok && len(b) > 1 && b[len(b)-1] == '.' {
			return b[:len(b)-1], d.website
		}
	}
	// Any other host name may be a customer's own domain for a website. But exclude
	// LABEL.IP-ADDRESS, because clients of S3 Control put the account id in front of the endpoint,
	// even if that is an IP address.
	_, parent, hasParent := strings.Cut(host, ".")
	if f.customerDomains && hasParent && !isAddress(host) && !isAddress(parent) {
		return host, true // the bucket has the name of the customer's domain
	}
	return "", false
}

// ownPrefix begins the paths that belong to the gateway and not to S3. No bucket can have the name
// "-", so no S3 request in path style has such a path.
const ownPrefix = "/-/"

// newRouter returns the routes of the endpoint. They do not apply to hosts such as bucket.DOMAIN,
// where every path can be a key, so ServeHTTP passes those requests to S3 or to the bucket's
// website. The first route that matches is taken:
//
//	/-/healthy           200 while the process answers
//	/-/ready             200 while the gateway can serve requests, otherwise 503
//	/-/admin/...         the management API
//	HEAD /, OPTIONS /    the same as /-/ready, for load balancers of Ceph and HAProxy
//	GET / of a browser   a page that explains this endpoint
//	/minio/... of mc     MinIO's admin API: see minioapi.Claims
//	everything else      S3, path style
//
// The router neither cleans nor decodes paths, because keys are opaque bytes. The matchers are
// functions and not templates, because every S3 request passes them. mux would turn templates into
// regular expressions, which are slower, and which distinguish upper and lower case in host names.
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

func (g *Gateway) serveWelcome(w http.ResponseWriter, r *http.Request) { pages.Welcome(w, r, g.region) }

// servePathStyle answers a request without a bucket in its host name. It is for S3, unless it
// belongs to MinIO's admin API.
func (g *Gateway) servePathStyle(w http.ResponseWriter, r *http.Request) {
	const pathStyle = "" // no bucket is in the host name
	if minioapi.Claims(r) {
		g.answer(w, r, pathStyle, (*Gateway).serveMinIOAdmin)
		return
	}
	g.serveS3(w, r, pathStyle)
}

// isOwnPath reports whether a path belongs to the gateway itself and not to S3, as /-/ready does.
func isOwnPath(r *http.Request, _ *mux.RouteMatch) bool {
	return strings.HasPrefix(r.URL.Path, ownPrefix)
}

// isUnsignedRoot reports whether a request is for "/" without any credentials or parameters.
func isUnsignedRoot(r *http.Request, _ *mux.RouteMatch) bool {
	return r.URL.Path == "/" && r.URL.RawQuery == "" && r.Header["Authorization"] == nil
}

// hasNoOrigin distinguishes the health check of a load balancer from the preflight request of a
// browser, which has an Origin.
func hasNoOrigin(r *http.Request, _ *mux.RouteMatch) bool { return r.Header["Origin"] == nil }

// isBrowser reports whether the client prefers HTML. S3 clients do not: they get the XML error of
// an anonymous ListBuckets.
func isBrowser(r *http.Request, _ *mux.RouteMatch) bool { return pages.Wanted(r.Header["Accept"]) }

// routeState is what a request asks for. Authentication may still change it: a form has the key in
// a field, and a presigned URL or a form of IAM may select another operation.
type routeState struct {
	address
	query query
	op    *operation // nil until findOperation has found it
}

// findOperation sets the bucket, the key, the query and the operation of the request, from its
// request line and its headers.
func (c *call) findOperation() (err error) {
	if isControl(c.r) {
		return c.findControl()
	}
	c.address, err = addressOf(c.r, c.hosted)
	if err != nil {
		return err
	}
	if c.r.Method == http.MethodOptions {
		c.op = routes.options
		return nil
	}
	c.query, err = queryOf(c.r)
	if err != nil {
		return err
	}
	if c.query.hasLegacy() {
		c.op, err = findLegacy(c.address, c.query, c.r.URL.RawQuery)
		return err
	}
	c.op, err = routes.find(c.r, c.address, c.query)
	return err
}

// hasLegacy reports whether a parameter selects a resource of the older management API.
func (q query) hasLegacy() bool {
	return slices.ContainsFunc(q, func(p param) bool { return admin.IsLegacy(p.name) })
}

// isControl reports whether a request is for S3 Control.
func isControl(r *http.Request) bool {
	return strings.HasPrefix(r.URL.Path, controlPrefix) && r.Header["X-Amz-Account-Id"] != nil
}

// manages reports whether an operation belongs to the management API.
func (o *operation) manages() bool { return o == management || o == legacyManagement }

// isWebsite reports whether the request is for a website. o may be nil.
func (o *operation) isWebsite() bool { return o != nil && o.auth == neverSigned }

// address is the bucket and the key in a request's URL. A key is opaque bytes: it is never cleaned,
// joined or used as a file name.
type address struct {
	bucket string // "" for the service itself
	key    string // "" for the service or a bucket
	// hosted is the bucket in the Host header (virtual-host style), or "" in path style. Signature
	// version 2 needs it, because that version signs the bucket.
	hosted string
	// control is set for a request to S3 Control. bucket is then the bucket in its ARN, or "".
	control *controlRequest
}

// addressOf splits the path of a request. hosted is the bucket in its Host header, "" for none.
//
// It takes the path as the client escaped it, so that "a//b", "../x" and "%2F" stay unchanged. The
// bucket ends at the first slash. Everything after it is the key, with one level of %XX removed.
func addressOf(r *http.Request, hosted string) (address, error) {
	a := address{hosted: hosted}
	// net/http sets RawPath only if the client's escapes differ from the usual ones. Otherwise the
	// decoded Path splits in the same way.
	path := r.URL.Path
	escaped := false
	if r.URL.RawPath != "" {
		path = r.URL.RawPath
		escaped = true
	}
	rest, ok := strings.CutPrefix(path, "/")
	if !ok {
		return a, s3.ErrInvalidURI
	}
	if hosted != "" {
		a.bucket = hosted
		a.key = rest
	} else {
		a.bucket, a.key, _ = strings.Cut(rest, "/")
		if a.bucket == "" && a.key != "" {
			return a, s3.ErrInvalidBucketName
		}
	}
	if escaped {
		var err error
		a.key, err = url.PathUnescape(a.key)
		if err != nil {
			return a, s3.ErrInvalidURI
		}
		if hosted == "" {
			a.bucket, err = url.PathUnescape(a.bucket)
			if err != nil {
				return a, s3.ErrInvalidURI
			}
		}
	}
	return a, nil
}

// routingTable finds the operation of a request. It is made from the rows of operations.
//
// gorilla/mux selects the service (newRouter) and could also select the operation. This table does
// that instead, for two reasons:
//
//   - BenchmarkRouting finds the route of a GetObject in 30 ns, and in 30 µs with mux, because mux
//     tries about a hundred routes with regular expressions one after the other. Everything else
//     that the gateway does for a GetObject takes 10 to 25 µs.
//   - S3 refuses two sub-resources in one request, and a sub-resource of buckets on an object or
//     the reverse. With mux, each such error would need a route of its own.
type routingTable struct {
	levels  [3]level // indexed by serviceLevel, bucketLevel and objectLevel
	control byMethod // the operations of S3 Control on the tags of a bucket
	options *operation
	numbers int // how many values of operation.number are in use

	bareNames map[string]bool // the names of all sub-resources, as bareName returns them
}

// These are the indexes of routingTable.levels.
const (
	serviceLevel = iota
	bucketLevel
	objectLevel
)

// level has the operations on the service, on buckets or on objects.
type level struct {
	plain        byMethod             // the operations without a sub-resource
	subresources map[string]*byMethod // by the name of the query parameter
}

// byMethod has an operation for each method, nil where the method is not allowed.
type byMethod [5]*choice

// choice is an operation, and the variants that replace it when a certain header or parameter is
// given.
type choice struct {
	op       *operation
	variants []*operation
}

// These are the values of operation.number for requests that the metrics do not count by the name
// of an operation.
const (
	numberNone           = 0 // for a request refused before its operation was known
	numberNotImplemented = 1
	firstNumber          = 2
)

var routes = newRoutingTable(operations)

// methodIndex returns the index of an HTTP method in a byMethod, or -1 for any other method.
func methodIndex(method string) int {
	switch method {
	case http.MethodGet:
		return 0
	case http.MethodHead:
		return 1
	case http.MethodPut:
		return 2
	case http.MethodPost:
		return 3
	case http.MethodDelete:
		return 4
	}
	return -1
}

// newRoutingTable makes the table from the rows of operations, and numbers them. A row that is
// malformed or given twice is a mistake in the source, so it panics at the start of the program.
func newRoutingTable(rows []operation) *routingTable {
	t := &routingTable{numbers: firstNumber, bareNames: map[string]bool{}}
	for i := range t.levels {
		t.levels[i].subresources = make(map[string]*byMethod)
	}

	// These operations have no row. Both management APIs count as one.
	management.number = t.numbers
	legacyManagement.number = t.numbers
	websiteRequest.number = t.numbers + 1
	iamRequest.number = t.numbers + 2
	minioAdmin.number = t.numbers + 3
	t.numbers += 4

	// Number each row, and put it into the table.
	for i := range rows {
		op := &rows[i]
		op.number = numberNotImplemented
		if op.handle != nil {
			op.number = t.numbers
			t.numbers++
		}
		if op.request == http.MethodOptions {
			t.options = op
			continue
		}
		// The plain operation must come first, and then its variants, each only once. op.given
		// names the header or parameter that selects a variant, and is empty for the plain
		// operation.
		cell := t.choiceOf(op.request)
		sameVariant := func(v *operation) bool { return v.given == op.given }
		switch {
		case op.given == "" && *cell == nil:
			*cell = &choice{op: op}
		case op.given != "" && *cell != nil && !slices.ContainsFunc((*cell).variants, sameVariant):
			(*cell).variants = append((*cell).variants, op)
		default:
			panic(fmt.Sprintf("gateway: %s: another operation has the request %q", op.name, op.request))
		}
	}
	return t
}

// choiceOf returns a pointer to the table's entry for a request such as "GET /bucket?acl", so that
// the caller can fill that entry. It adds the sub-resource to the table if that is new.
func (t *routingTable) choiceOf(request string) **choice {
	method, target, _ := strings.Cut(request, " ")
	path, subresource, _ := strings.Cut(target, "?")
	levelIndex := -1
	m := methodIndex(method)
	switch path {
	case "/":
		levelIndex = serviceLevel
	case "/bucket":
		levelIndex = bucketLevel
	case "/bucket/key":
		levelIndex = objectLevel
	case controlTags + "arn":
		return &t.control[m]
	}
	if levelIndex < 0 || m < 0 {
		panic(fmt.Sprintf("gateway: %q is no request", request))
	}
	if subresource == "" {
		return &t.levels[levelIndex].plain[m]
	}
	ops := t.levels[levelIndex].subresources[subresource]
	if ops == nil {
		ops = new(byMethod)
		t.levels[levelIndex].subresources[subresource] = ops
		t.bareNames[bareName(subresource)] = true
	}
	return &ops[m]
}

// find returns the operation that method, address, query and headers select.
func (t *routingTable) find(r *http.Request, a address, q query) (*operation, error) {
	l := &t.levels[objectLevel]
	switch {
	// a.control is set for a request of S3 Control.
	case a.control != nil && a.bucket == "":
		return otherControl, nil
	case a.control != nil:
		return t.control.find(r, q)
	case a.bucket == "" && r.Method == http.MethodGet && q.has("Action"):
		// Route this like "POST /", the operation of the Security Token Service. That service also
		// accepts its fields in the query of a GET, as GDAL sends them.
		return t.levels[serviceLevel].plain[methodIndex(http.MethodPost)].op, nil
	case a.bucket == "":
		l = &t.levels[serviceLevel]
	case a.key == "":
		l = &t.levels[bucketLevel]
	}
	ops, err := t.subresource(l, q)
	if err != nil {
		return nil, err
	}
	return ops.find(r, q)
}

// find returns the operation of the request's method, or its variant.
func (ops *byMethod) find(r *http.Request, q query) (*operation, error) {
	m := methodIndex(r.Method)
	if m < 0 || ops[m] == nil {
		return nil, s3.ErrMethodNotAllowed
	}
	c := ops[m]
	for _, v := range c.variants {
		if v.isGiven(r.Header, q) {
			return v, nil
		}
	}
	return c.op, nil
}

// isGiven reports whether the request has the header or parameter that selects a variant.
func (o *operation) isGiven(h http.Header, q query) bool {
	if name, ok := strings.CutPrefix(o.given, "?"); ok {
		return q.has(name)
	}
	return h[o.given] != nil
}

// subresource returns the operations on the one sub-resource that the query names, or the
// operations without a sub-resource.
//
// A sub-resource of another level, such as one of buckets on an object, is refused. If it counted
// as an ordinary option, PUT /bucket/key?policy would write an object. A parameter that is no
// sub-resource at all is an option of an operation, or means nothing to S3: see checkParameter.
func (t *routingTable) subresource(l *level, q query) (*byMethod, error) {
	ops := &l.plain
	found := ""
	for i := range q {
		name := q[i].name
		if sub := l.subresources[name]; sub != nil {
			if found != "" {
				return nil, invalidArgument("Conflicting query string parameters: " + found + ", " + name)
			}
			ops = sub
			found = name
			continue
		}
		for other := range t.levels {
			if t.levels[other].subresources[name] != nil {
				return nil, s3.ErrMethodNotAllowed
			}
		}
	}
	return ops, nil
}

// query has the parameters of a request in the order of the URL. Each name is unique. If a
// parameter could be given twice, the signature, a policy and the operation could each use a
// different value.
type query []param

type param struct{ name, value string }

const maxParams = s3.MaxFields

// parseQuery splits and unescapes a raw query. It refuses duplicate parameters and malformed
// escapes. A semicolon separates nothing: it is the same as %3B.
func parseQuery(raw string) (query, error) {
	const skipRepeats = false
	return splitQuery(raw, skipRepeats)
}

// queryOf parses the query of an S3 request. In a read without a signature, the first value of a
// repeated parameter counts, as at Amazon. Links to public objects often get a parameter twice when
// they are passed on.
func queryOf(r *http.Request) (query, error) {
	q, err := parseQuery(r.URL.RawQuery)
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if err == nil || !reads {
		return q, err
	}
	// The query may have failed because of a repeated parameter. Tolerate that only without a
	// signature.
	if signed := r.Header["Authorization"] != nil || sigv4.InQuery(r) || sigv2.InQuery(r); signed {
		return q, err
	}
	const skipRepeats = true
	return splitQuery(r.URL.RawQuery, skipRepeats)
}

// splitQuery splits and unescapes a raw query. A repeated parameter is an error, unless skipRepeats
// is set. Then its first value counts.
func splitQuery(raw string, skipRepeats bool) (query, error) {
	if raw == "" {
		return nil, nil
	}
	q := make(query, 0, strings.Count(raw, "&")+1)
	for part := range strings.SplitSeq(raw, "&") {
		if part == "" {
			continue
		}
		if len(q) == maxParams {
			return nil, s3.ErrInvalidURI
		}
		name, value, _ := strings.Cut(part, "=")
		name, err := url.QueryUnescape(name)
		if err != nil {
			return nil, s3.ErrInvalidURI
		}
		value, err = url.QueryUnescape(value)
		if err != nil {
			return nil, s3.ErrInvalidURI
		}
		switch {
		case !q.has(name):
			q = append(q, param{name, value})
		case name == eventsParam: // this parameter may be repeated, so join its values
			q[slices.IndexFunc(q, func(p param) bool { return p.name == name })].value += "," + value
		case !skipRepeats:
			return nil, invalidArgument("Query parameter " + strconv.Quote(name) + " is given more than once.")
		}
	}
	return q, nil
}

// has reports whether a parameter is given, with or without a value.
func (q query) has(name string) bool {
	_, ok := q.Lookup(name)
	return ok
}

// get returns the value of a parameter, "" when it is not given.
func (q query) get(name string) string {
	v, _ := q.Lookup(name)
	return v
}

// Lookup returns the value of a parameter, and whether it is given.
func (q query) Lookup(name string) (string, bool) {
	for i := range q {
		if q[i].name == name {
			return q[i].value, true
		}
	}
	return "", false
}

// count returns the value of a max-* parameter, but not more than limit. It returns def when the
// parameter is missing or empty. Like S3, it refuses everything but a number in [0, 2^31-1].
func (q query) count(name string, def, limit int) (int, error) {
	v := q.get(name)
	if v == "" {
		return def, nil
	}
	const bits = 31 // the number must fit into an int32
	n, err := strconv.ParseUint(v, 10, bits)
	if err != nil {
		return 0, badArgument(name, v, "Argument "+name+" must be an integer between 0 and 2147483647")
	}
	return min(int(n), limit), nil
}

// encodingURL reports whether encoding-type is "url".
func (q query) encodingURL() (bool, error) {
	switch strings.ToLower(q.get("encoding-type")) {
	case "":
		return false, nil
	case "url":
		return true, nil
	}
	return false, badArgument("encoding-type", q.get("encoding-type"), "Invalid Encoding Method specified in Request")
}

// Names returns the names of all parameters. Package admin uses them to find misspelt ones.
func (q query) Names() (names []string) {
	for name := range q.all {
		names = append(names, name)
	}
	return names
}

// all yields the names and values in their order.
func (q query) all(yield func(name, value string) bool) {
	for _, p := range q {
		if !yield(p.name, p.value) {
			return
		}
	}
}

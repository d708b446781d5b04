package gateway

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// maxCORSXML is S3's limit on the size of a CORS configuration, in bytes.
const maxCORSXML = 64 << 10

// maxRequestHeaders bounds the number of headers that a preflight request may ask about. No browser
// sends so many. Each header is compared with all allowed ones, and anonymous callers could send
// thousands.
const maxRequestHeaders = 128

// defaultCORS is the CORS configuration of buckets that have none, unless Options.DefaultCORS
// switches it off. It allows web pages of all origins, without the credentials of the browser.
// Without a signature, a page gets only what everybody gets: see sentByPage. The configuration has
// no MaxAge, because with one a browser would keep the answer after a bucket has got stricter
// rules.
var defaultCORS = &s3.CORSConfiguration{Rules: []s3.CORSRule{{
	Origins: []string{"*"}, Methods: []string{"GET", "PUT", "HEAD", "POST", "DELETE"}, Headers: []string{"*"},
	Expose: []string{
		"ETag", "Accept-Ranges", "Content-Range", "x-amz-request-id", "x-amz-version-id", "x-amz-delete-marker",
		"Date", "Retry-After", "x-amz-bucket-region", // SDKs take their clock, rate and region from these
		"*", // all other headers, such as x-amz-meta-*; only old browsers need the names above
	},
}}}

// noBucket stands for the bucket of a request that names no bucket, or one that does not exist. The
// default CORS configuration applies to noBucket, so that a web page can list buckets, create one,
// and get temporary keys.
var noBucket = new(cluster.Bucket)

// corsOf returns the CORS configuration that applies to a bucket. If the bucket has no
// configuration of its own, the result is defaultCORS, or nil if Options.DefaultCORS has switched
// the default off.
func (g *Gateway) corsOf(b *cluster.Bucket) (*s3.CORSConfiguration, error) {
	v := attr(b.Attrs, cluster.AttrCORS)
	switch {
	case v != nil:
		return decodeOnce(g, b, func(e *cachedBucket) *atomic.Pointer[s3.CORSConfiguration] { return &e.cors },
			func(*cluster.Bucket) (*s3.CORSConfiguration, error) { return bucketconf.DecodeCORS(v) })
	case !g.settings.defaultCORS():
		return nil, nil
	}
	return defaultCORS, nil
}

// preflight answers OPTIONS, with which a browser asks whether a web page may send a request. A
// preflight request is always anonymous, and the answer says nothing about the object.
func (g *Gateway) preflight(c *call) error {
	origin := c.header("Origin")
	method := c.header("Access-Control-Request-Method")
	if origin == "" {
		return s3.ErrBadRequest.With("Insufficient information. Origin request header needed.")
	}
	switch method {
	case "GET", "PUT", "HEAD", "POST", "DELETE":
	default:
		return s3.ErrBadRequest.With("Invalid Access-Control-Request-Method: " + strconv.Quote(method))
	}
	var headers []string
	for _, v := range c.r.Header["Access-Control-Request-Headers"] {
		for h := range strings.SplitSeq(v, ",") {
			h = strings.ToLower(strings.TrimSpace(h))
			if h != "" {
				headers = append(headers, h)
			}
		}
	}

	// Find a rule of the bucket that allows the origin, the method and the headers.
	b, err := c.bucketOfPreflight(method, headers)
	if err != nil {
		return err
	}
	conf, err := g.corsOf(b)
	if err != nil {
		return err
	}
	if conf == nil {
		return s3.ErrCORSNotEnabled
	}
	if len(headers) > maxRequestHeaders {
		return s3.ErrCORSNotAllowed
	}
	rule, pattern := conf.Match(origin, method, headers)
	if rule == nil {
		return s3.ErrCORSNotAllowed
	}
	c.allowOrigin(rule, pattern, origin)
	c.standardHeaders()
	if len(headers) > 0 {
		c.set("Access-Control-Allow-Headers", strings.Join(headers, ", "))
	}
	return c.replyEmpty(http.StatusOK)
}

// bucketOfPreflight returns the bucket whose rules answer a preflight request.
func (c *call) bucketOfPreflight(method string, headers []string) (*cluster.Bucket, error) {
	if c.bucket == "" {
		// The older management API has the path "/" too, and may be open without a signature. Web
		// pages must not reach it.
		params, err := queryOf(c.r)
		getOrPost := method == http.MethodGet || method == http.MethodPost
		if err != nil || !getOrPost || params.hasLegacy() {
			return nil, s3.ErrCORSNotEnabled
		}
		return noBucket, nil
	}
	b, err := c.lookupForPage(c.r.Context())
	if b != noBucket {
		return b, err
	}
	// The bucket does not exist. Answer with the default CORS rules, so that a web page can create
	// it. The exception is a preflight request for a plain read: no browser sends one, and other
	// clients get the error, as at Amazon.
	reads := method == http.MethodGet || method == http.MethodHead
	plainRead := reads && len(headers) == 0
	if plainRead || !c.g.settings.defaultCORS() {
		return nil, err
	}
	return noBucket, nil
}

// lookupForPage returns the bucket whose CORS rules apply to the request. If the bucket does not
// exist, it returns noBucket together with the error.
func (c *call) lookupForPage(ctx context.Context) (*cluster.Bucket, error) {
	if err := s3.CheckExistingBucketName(c.bucket); err != nil {
		return noBucket, err
	}
	b, err := c.g.bucket(ctx, c.bucket)
	if fault.KindOf(err) == fault.NoBucket {
		return noBucket, lookupError(c.bucket, err)
	}
	return b, err
}

// corsResult is what the CORS step has decided about the headers of a reply.
type corsResult uint8

const (
	corsPending corsResult = iota // no CORS rules of a bucket have been applied yet
	corsSettled                   // the reply has a CORS rule's headers, or needs none
	corsVaries                    // the reply has no CORS headers, but would have them for some origins
)

// addVary sets the header Vary if a reply without CORS headers would have them for another origin.
// HTTP caches need to know that.
func (r corsResult) addVary(h http.Header) {
	if r == corsVaries {
		h["Vary"] = varyOrigin
	}
}

// crossOrigin sets headers that let web pages of another origin read the reply, when the CORS
// configuration of the bucket allows it. Errors get them too.
func (c *call) crossOrigin() error {
	if c.bkt != nil {
		return c.crossOriginOf(c.bkt)
	}
	// The operation needs no bucket record, so no earlier step has looked one up.
	if c.op.record == noRecord && c.awaitsCORS() {
		b, _ := c.lookupForPage(c.optionalContext()) // ignore the error: the operation works without the bucket
		return c.crossOriginOf(b)
	}
	return nil
}

// awaitsCORS reports whether a web page has sent a request of S3 or STS, and the CORS headers of
// the reply are not decided yet.
func (c *call) awaitsCORS() bool {
	if c.op != nil && c.op.noCORS {
		return false
	}
	return c.cors == corsPending && c.header("Origin") != "" && c.r.Method != http.MethodOptions
}

// crossOriginOfRefusal sets the CORS headers for a request that has failed before its bucket was
// found. An uploader in a browser must be able to read that its URL has expired, so that it can ask
// for a new one.
//
// The sender is unknown, so the request may cost only what a preflight request costs, and waits in
// the fair queue like one. A gateway that is busy or failing uses only its cache, which the
// preflight request has usually filled.
func (c *call) crossOriginOfRefusal(e *s3.Error) {
	if c.bkt != nil || !c.awaitsCORS() {
		return
	}
	var b *cluster.Bucket
	switch {
	case e.Code == s3.ErrNoSuchBucket.Code || e.Code == s3.ErrInvalidBucketName.Code ||
		s3.CheckExistingBucketName(c.bucket) != nil:
		// There is no such bucket, so the default CORS configuration applies.
		b = noBucket
	case e.Status >= http.StatusInternalServerError && e.Status != http.StatusNotImplemented:
		// The server is busy or failing, so use only the cache.
	case c.enter() == nil: // wait in the fair queue, unless the request has done so
		b, _ = c.lookupForPage(c.optionalContext()) // ignore the error, because the client must get e
	}
	if b == nil { // fall back to the cached record, even if it has expired
		if known := c.g.buckets.find(c.bucket); known != nil {
			b = known.b
		}
	}
	_ = c.crossOriginOf(b) // ignore the error, because the client must get e
}

// crossOriginOf sets the CORS headers of the reply by the rules of b. It does nothing if b is nil.
func (c *call) crossOriginOf(b *cluster.Bucket) error {
	if b == nil {
		return nil
	}
	c.cors = corsSettled
	if origin := c.header("Origin"); origin != "" {
		conf, err := c.g.corsOf(b)
		if err != nil || conf == nil {
			return err
		}
		// A web page that skips the preflight request may send Access-Control-Request-Method with
		// the request itself.
		method := cmp.Or(c.header("Access-Control-Request-Method"), c.r.Method)
		if rule, pattern := conf.Match(origin, method, nil); rule != nil {
			c.allowOrigin(rule, pattern, origin)
			c.standardHeaders()
			return nil
		}
	}
	// The reply has no CORS headers. Tell caches that another origin could get some.
	if c.mayBeCachedForPages(b) {
		c.cors = corsVaries
		c.cors.addVary(c.w.Header())
	}
	return nil
}

// mayBeCachedForPages reports whether the reply needs the header Vary: a cache could store it, for
// example for an <img>, and later give it to a script that needs CORS headers.
//
// Under the default configuration, a request that is signed in a header gets no Vary, because it
// cannot come from an <img>. That saves about 5 % of a small read: Vary would be the ninth header
// of most reads, and make Go's map of headers grow.
func (c *call) mayBeCachedForPages(b *cluster.Bucket) bool {
	if c.r.Method != http.MethodGet && c.r.Method != http.MethodHead {
		return false
	}
	if attr(b.Attrs, cluster.AttrCORS) != nil {
		return true
	}
	return c.g.settings.defaultCORS() && !strings.HasPrefix(c.header("Authorization"), "AWS")
}

// varyOrigin is a value of the header Vary. All replies share it, which saves an allocation.
var varyOrigin = []string{"Origin"}

// hideFromPages removes the header with which crossOrigin has let web pages read the reply.
func (c *call) hideFromPages() {
	c.headers.always = slices.DeleteFunc(c.headers.always, func(h replyHeader) bool { return h.name == allowedOrigin })
	delete(c.w.Header(), allowedOrigin)
}

const allowedOrigin = "Access-Control-Allow-Origin"

// allowOrigin adds the CORS headers of a rule to the reply, even if the reply becomes an error.
// pattern is the entry in the rule's allowed origins that has matched the request's origin. If
// pattern is "*", the page may not use the credentials of the browser.
func (c *call) allowOrigin(rule *s3.CORSRule, pattern, origin string) {
	add := func(name, value string) {
		c.headers.always = append(c.headers.always, replyHeader{name, value})
	}
	if pattern == "*" {
		add(allowedOrigin, "*")
	} else {
		add(allowedOrigin, origin)
		add("Access-Control-Allow-Credentials", "true")
	}
	add("Access-Control-Allow-Methods", strings.Join(rule.Methods, ", "))
	if len(rule.Expose) > 0 {
		add("Access-Control-Expose-Headers", strings.Join(rule.Expose, ", "))
	}
	if rule.MaxAge != nil {
		add("Access-Control-Max-Age", strconv.FormatInt(*rule.MaxAge, 10))
	}
	add("Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method")
}

// putBucketCORS answers PutBucketCors.
func (g *Gateway) putBucketCORS(c *call) error {
	var conf s3.CORSConfiguration
	if err := c.readDocument(maxCORSXML, &conf); err != nil {
		return err
	}
	if err := conf.Check(); err != nil {
		return err
	}
	return g.setBucketAttr(c, cluster.AttrCORS, bucketconf.EncodeCORS(&conf), http.StatusOK)
}

// getBucketCORS answers GetBucketCors with the stored configuration. It never shows the default.
func (g *Gateway) getBucketCORS(c *call) error {
	v := attr(c.bkt.Attrs, cluster.AttrCORS)
	if v == nil {
		return s3.ErrNoSuchCORSConfiguration
	}
	conf, err := bucketconf.DecodeCORS(v)
	if err != nil {
		return err
	}
	return c.replyXML(conf.Write)
}

// deleteBucketCORS answers DeleteBucketCors.
func (g *Gateway) deleteBucketCORS(c *call) error {
	return g.setBucketAttr(c, cluster.AttrCORS, nil, http.StatusNoContent)
}

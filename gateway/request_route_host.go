package gateway

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/s3"
	"ostor/gateway/sigv2"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Many SDKs put the bucket into the host name. If that name is not below any of the gateway's
// domains, the gateway takes the first part of the key for the bucket. This file refuses requests
// that clearly show this mistake, before they act on the wrong bucket. If another request fails and
// may have made the same mistake, its error gets a hint.
//
// A host name alone proves nothing: backup.example.com may be the endpoint of somebody who has a
// bucket "backup". Their requests in path style must work. Only the caller's own buckets count as
// evidence, so that no reply depends on the buckets of others.

const pathStyleHint = "The bucket seems to be in the host name, but this server does not know that domain. " +
	"Set the client to path style (forcePathStyle, use_path_style). If it uses path style already, or cannot, " +
	"the administrator must add the endpoint's host name to the setting \"domain\"."

var errBucketInHost = s3.ErrInvalidRequest.With(pathStyleHint)

// checkHost refuses a request that clearly has its bucket in a host name that the gateway does not
// know. It looks only at requests without a key, which would be taken for requests about a bucket
// or the account.
func (c *call) checkHost() error {
	if c.hosted != "" || c.key != "" {
		return nil
	}
	names := c.hostBuckets()
	if len(names) == 0 {
		return nil
	}
	// The parameter x-id may say that the client means an object.
	if c.namesObjectOperation() {
		return errBucketInHost
	}
	if c.who.anonymous || slices.Contains(names, c.bucket) { // some clients name the bucket in host and path
		return nil
	}

	// Only a listing or a write can do harm, and only if the host name begins with a bucket of the
	// caller.
	hasListParameter := c.query.has("list-type") || c.query.has("encoding-type")
	listsObjects := c.bucket == "" && hasListParameter
	if !listsObjects && !c.writes() {
		return nil
	}
	b, err := c.firstOwnBucket(names)
	if b == nil {
		return err
	}
	if listsObjects { // the client would take the list of buckets for an empty bucket
		return errBucketInHost
	}
	return c.checkBucketWrite(b)
}

// checkBucketWrite refuses a request that would change a bucket, if it may be meant for an object
// instead. That object would be in b, the bucket in the host name, and have the name in the path as
// its key.
func (c *call) checkBucketWrite(b *cluster.Bucket) error {
	switch {
	case c.op.name == "CreateBucket":
		if c.describesObject() {
			return errBucketInHost
		}
		return nil
	case c.op.name != "DeleteBucket" && !c.query.has("acl") && !c.query.has("tagging"):
		return nil // this bucket operation cannot be mistaken for an object operation
	}

	// Refuse the request if b has an object whose key is the name in the path. Look only if the
	// caller may list that key, because the refusal would reveal that the key exists.
	settings, err := c.g.settingsOf(b)
	if err != nil {
		return err
	}
	d, err := c.decide(&target{bucket: b, settings: settings, listed: c.bucket}, listKeys)
	if err != nil || d.Effect != access.Allowed {
		return err
	}
	ns, err := c.g.topology.KeysFor(b.ID, c.bucket)
	if err != nil {
		return err
	}
	_, err = ns.Lookup(c.r.Context(), cluster.LookupRequest{Bucket: b.ID, Key: c.bucket})
	switch {
	case err == nil:
		return errBucketInHost
	case fault.KindOf(err) == fault.NotFound:
		return nil
	}
	return err
}

// describesObject reports whether a PUT has a header that SDKs send with an empty object, but not
// with a new bucket.
func (c *call) describesObject() bool {
	for name := range c.r.Header {
		if strings.HasPrefix(name, "X-Amz-Meta-") || name == "X-Amz-Copy-Source" || name == "X-Amz-Trailer" {
			return true
		}
	}
	// A request with a body needs no check: it is a real CreateBucket, or fails anyway. The headers
	// below prove little, because some SDKs send a Content-Type with every request. So they count
	// only if the host name seems to begin with the name of a bucket.
	if c.r.ContentLength != 0 || bucketBeforeServer(c.r.Host) == "" {
		return false
	}
	return slices.ContainsFunc([]string{"Content-Type", "Content-Md5", "X-Amz-Sdk-Checksum-Algorithm"},
		func(name string) bool { return c.header(name) != "" })
}

// namesObjectOperation reports whether the parameter x-id, in which SDKs name their operation,
// names an operation on an object.
func (c *call) namesObjectOperation() bool {
	id := c.query.get("x-id")
	return id != "" && slices.ContainsFunc(operations, func(op operation) bool {
		return op.name == id && strings.Contains(op.request, "/bucket/key")
	})
}

// hintAtHost returns the message of e. It appends pathStyleHint if a bucket in the host name may
// have caused the error.
func (c *call) hintAtHost(e *s3.Error) string {
	// A request with a key in a bucket of the caller gets no hint, because its path has named a
	// real bucket.
	inOwnBucket := c.key != "" && c.bkt != nil && c.bkt.Owner == c.who.user
	refused := e.Status >= http.StatusBadRequest && e.Status < http.StatusInternalServerError
	if !refused || inOwnBucket || e == errBucketInHost {
		return e.Message
	}
	// Give the hint only if the host name begins with a possible name of a bucket, the path does
	// not repeat that name, and the request was probably meant for that bucket.
	names := c.hostBuckets()
	if len(names) == 0 || slices.Contains(names, c.bucket) || !c.mayBeHosted(e, names) {
		return e.Message
	}
	return strings.TrimSuffix(e.Message, ".") + ". " + pathStyleHint
}

// mayBeHosted reports whether a failed request was probably meant for a bucket in its host name.
// names are the candidates from hostBuckets.
func (c *call) mayBeHosted(e *s3.Error, names []string) bool {
	switch {
	case c.op == nil: // routing has failed, but may succeed with the bucket from the host name
		a, err := addressOf(c.r, names[0])
		if err == nil {
			_, err = routes.find(c.r, a, c.query)
		}
		return err == nil && e.Is(s3.ErrMethodNotAllowed)
	case c.sig != nil:
		b, _ := c.firstOwnBucket(names) // ignore the error, because the client must get e
		return b != nil
	case c.who.anonymous, sigv2.InHeader(c.r), sigv2.InQuery(c.r):
		// The request has no verified caller whose buckets could be checked, so judge by the form
		// of the host name. Requests with signature version 2 get here too: that signature covers
		// the bucket in the host name, so it fails if the gateway does not know the domain.
		return bucketBeforeServer(c.r.Host) != ""
	}
	return false
}

// maxHostLabels limits how many prefixes of a request's host name are tried as names of buckets.
const maxHostLabels = 4

// hostBuckets returns the beginnings of an unknown host name that could be names of buckets, such
// as "aaa" and "aaa.bbb" for aaa.bbb.com. It returns nil for a known host, and for requests of
// other APIs than S3.
func (c *call) hostBuckets() (names []string) {
	if c.op.isOfOtherAPI() || c.control != nil || c.hosted != "" {
		return nil
	}
	host := hostName(c.r.Host)
	if isAddress(host) || c.g.settings.front().isEndpoint(host) {
		return nil
	}
	for i := range len(host) {
		if host[i] == '.' && len(names) < maxHostLabels && s3.CheckMinIOBucketName(host[:i]) == nil {
			names = append(names, host[:i])
		}
	}
	return names
}

// isOfOtherAPI reports whether the operation belongs to a website, a management API, STS or IAM. o
// may be nil.
func (o *operation) isOfOtherAPI() bool {
	if o == nil {
		return false
	}
	return o.manages() || o.isWebsite() || o == minioAdmin || o.auth == signedSTS
}

// isEndpoint reports whether the operator has named a host as an endpoint.
func (f *Front) isEndpoint(host string) bool {
	if slices.ContainsFunc(f.domains, func(d domain) bool { return d.name == host }) {
		return true
	}
	u, err := url.Parse(f.URL)
	return err == nil && hostName(u.Host) == host
}

// bucketBeforeServer returns BUCKET if a host has the form BUCKET.s3.DOMAIN or BUCKET.localhost,
// which are usual for a bucket in a host name. Otherwise it returns "".
func bucketBeforeServer(host string) string {
	if bucket, _, ok := strings.Cut(host, ".s3."); ok {
		return bucket
	}
	bucket, rest, found := strings.Cut(host, ".localhost")
	endsThere := rest == "" || rest[0] == ':' // only a port may follow
	if found && endsThere {
		return bucket
	}
	return ""
}

// firstOwnBucket returns the first of the buckets that belongs to the caller's account, or nil.
func (c *call) firstOwnBucket(names []string) (*cluster.Bucket, error) {
	for _, name := range names {
		switch b, err := c.g.bucket(c.r.Context(), name); {
		case fault.KindOf(err) == fault.NoBucket:
		case err != nil:
			return nil, err
		case b.Owner == c.who.user:
			return b, nil
		}
	}
	return nil, nil
}

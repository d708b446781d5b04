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

// Many SDKs put the bucket into the host name. If that name is below none of its domains, the
// gateway takes the first part of the key for the bucket. This file refuses requests that show
// this mistake, before they act on the wrong bucket, and explains the errors of the others.
//
// A host name alone proves nothing: backup.example.com may be the endpoint of somebody who has a
// bucket "backup". Their requests in path style must work. Only the caller's own buckets count, so
// that no reply depends on the buckets of others.

const pathStyleHint = "The bucket seems to be in the host name, but this server does not know that domain. " +
	"Set the client to path style (forcePathStyle, use_path_style). If it uses path style already, or cannot, " +
	"the administrator must add the endpoint's host name to the setting \"domain\"."

var errBucketInHost = s3.ErrInvalidRequest.With(pathStyleHint)

// checkHost refuses a request whose bucket is in an unknown host name.
func (c *call) checkHost() error {
	if c.hosted != "" || c.key != "" {
		return nil
	}
	names := c.hostBuckets()
	if len(names) == 0 {
		return nil
	}
	if c.namesObjectOperation() {
		return errBucketInHost
	}
	if c.who.anonymous || slices.Contains(names, c.bucket) { // some clients name the bucket in both places
		return nil
	}
	listsObjects := c.bucket == "" && (c.query.has("list-type") || c.query.has("encoding-type"))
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

// checkBucketWrite refuses a change of a bucket that may be meant for an object of that name in b.
func (c *call) checkBucketWrite(b *cluster.Bucket) error {
	switch {
	case c.op.name == "CreateBucket":
		if c.describesObject() {
			return errBucketInHost
		}
		return nil
	case c.op.name != "DeleteBucket" && !c.query.has("acl") && !c.query.has("tagging"):
		return nil // objects have no such request
	}
	settings, err := c.g.settingsOf(b)
	if err != nil {
		return err
	}
	d, err := c.decide(&target{bucket: b, settings: settings, listed: c.bucket}, listKeys)
	if err != nil || d.Effect != access.Allowed { // the reply would tell whether the key exists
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
	// A body is a CreateBucketConfiguration, or an error. Some SDKs give every request a type.
	if c.r.ContentLength != 0 || bucketBeforeServer(c.r.Host) == "" {
		return false
	}
	return slices.ContainsFunc([]string{"Content-Type", "Content-Md5", "X-Amz-Sdk-Checksum-Algorithm"},
		func(name string) bool { return c.header(name) != "" })
}

// namesObjectOperation reports whether x-id names an operation on an object.
func (c *call) namesObjectOperation() bool {
	id := c.query.get("x-id")
	return id != "" && slices.ContainsFunc(operations, func(op operation) bool {
		return op.name == id && strings.Contains(op.request, "/bucket/key")
	})
}

// hintAtHost returns the message of e, with pathStyleHint if a bucket in the host name explains it.
func (c *call) hintAtHost(e *s3.Error) string {
	inOwnBucket := c.key != "" && c.bkt != nil && c.bkt.Owner == c.who.user
	refused := e.Status >= http.StatusBadRequest && e.Status < http.StatusInternalServerError
	if !refused || inOwnBucket || e == errBucketInHost {
		return e.Message
	}
	names := c.hostBuckets()
	if len(names) == 0 || slices.Contains(names, c.bucket) || !c.mayBeHosted(e, names) {
		return e.Message
	}
	return strings.TrimSuffix(e.Message, ".") + ". " + pathStyleHint
}

// mayBeHosted reports whether a failed request is likely to be meant for one of the named buckets.
func (c *call) mayBeHosted(e *s3.Error, names []string) bool {
	switch {
	case c.op == nil: // the operation may exist one level lower
		a, err := addressOf(c.r, names[0])
		if err == nil {
			_, err = routes.find(c.r, a, c.query)
		}
		return err == nil && e.Is(s3.ErrMethodNotAllowed)
	case c.sig != nil:
		b, _ := c.firstOwnBucket(names) // the first error matters more
		return b != nil
	case c.who.anonymous, sigv2.InHeader(c.r), sigv2.InQuery(c.r): // version 2 signs the bucket of the host
		return bucketBeforeServer(c.r.Host) != ""
	}
	return false
}

// maxHostLabels limits the buckets that one request looks for.
const maxHostLabels = 4

// hostBuckets returns the names of buckets with which an unknown host name of an S3 request begins.
func (c *call) hostBuckets() (names []string) {
	other := c.op != nil && (c.op.manages() || c.op.isWebsite() || c.op == minioAdmin || c.op.auth == signedSTS)
	if other || c.hosted != "" || c.control != nil {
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

// isEndpoint reports whether the operator has named a host as an endpoint.
func (f *Front) isEndpoint(host string) bool {
	if slices.ContainsFunc(f.domains, func(d domain) bool { return d.name == host }) {
		return true
	}
	u, err := url.Parse(f.URL)
	return err == nil && hostName(u.Host) == host
}

// bucketBeforeServer returns BUCKET of the hosts BUCKET.s3.DOMAIN and BUCKET.localhost, where the
// rest is a usual name of a server. Otherwise it returns "".
func bucketBeforeServer(host string) string {
	if bucket, _, ok := strings.Cut(host, ".s3."); ok {
		return bucket
	}
	if bucket, port, ok := strings.Cut(host, ".localhost"); ok && (port == "" || port[0] == ':') {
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

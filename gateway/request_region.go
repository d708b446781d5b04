package gateway

import (
	"cmp"
	"errors"
	"regexp"

	"ostor/gateway/s3"
	"ostor/gateway/sigv4"
)

// A cluster has one location, so a region is only a name. Without Options.Region every name is
// accepted, and a bucket keeps the region that it was created with. With Options.Region, signatures
// must name that region, all buckets are in it, and the replies from which clients learn the region
// say so.

// defaultRegion is the region that replies name when neither the gateway nor the bucket has one.
const defaultRegion = sigv4.DefaultRegion

// regions has the rules about regions, and verifies signatures by them.
type regions struct {
	region    string // the gateway's region; never empty
	anyRegion bool
	verifier  *sigv4.Verifier
	lenient   *sigv4.Verifier // accepts every region
}

// newRegions returns the rules for a gateway that accepts only the given region, or any region if
// only is "".
func newRegions(only string) regions {
	lenient := sigv4.New(sigv4.Options{AnyRegion: true})
	if only == "" {
		return regions{region: defaultRegion, anyRegion: true, verifier: lenient, lenient: lenient}
	}
	return regions{region: only, verifier: sigv4.New(sigv4.Options{Region: only}), lenient: lenient}
}

// acceptsRegion reports whether a document may name this region. An empty name is always accepted.
func (r *regions) acceptsRegion(name string) bool {
	return r.anyRegion || name == "" || name == r.region
}

// regionName matches the names that SDKs can sign with: they are labels of host names.
var regionName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9-]{0,62}$`)

// newLocation returns the region for a new bucket with this LocationConstraint. A value that is no
// region name, such as Ceph's ":placement", is replaced by the gateway's region. Otherwise clients
// would later take that value for a region.
func (r *regions) newLocation(constraint string) (string, error) {
	switch {
	case !r.acceptsRegion(constraint):
		return "", s3.ErrInvalidLocationConstraint.With("The specified location constraint is not valid. The region " +
			"of this server is " + r.region + ".")
	case regionName.MatchString(constraint):
		return constraint, nil
	}
	return r.region, nil
}

// locationOf returns the region that clients see for a bucket with this stored location. If the
// gateway has a fixed region, it returns that region, because the bucket may be older than the
// setting. Clients would otherwise sign with the wrong region.
func (r *regions) locationOf(stored string) string {
	if r.anyRegion {
		return cmp.Or(stored, r.region)
	}
	return r.region
}

// regionOf is like locationOf, for the replies that name a region and not a LocationConstraint. It
// translates EU, the old constraint for eu-west-1.
func (r *regions) regionOf(stored string) string {
	if r.anyRegion && stored == "EU" {
		return "eu-west-1"
	}
	return r.locationOf(stored)
}

// showRegion puts the region of the bucket into the reply.
func (c *call) showRegion() {
	stored := ""
	if c.bkt != nil {
		stored = c.bkt.Location
	}
	c.set("x-amz-bucket-region", c.g.regionOf(stored))
}

// refusalShowsRegion reports whether the error reply e should name the bucket's region. SDKs learn
// the region from the refusal of a HeadBucket or a listing without a signature, or of a request
// that is signed for the wrong region.
func (c *call) refusalShowsRegion(e *s3.Error) bool {
	if isScopeError(e) {
		return true
	}
	if c.op == nil || errors.Is(e, s3.ErrNoSuchBucket) {
		return false
	}
	return c.op.name == "HeadBucket" || c.op.name == "ListObjects" || c.op.name == "ListObjectsV2"
}

// isScopeError reports whether e is the error for a signature of another region.
func isScopeError(e *s3.Error) bool {
	return errors.Is(e, s3.ErrAuthorizationHeaderMalformed) || errors.Is(e, s3.ErrAuthorizationQueryParameters)
}

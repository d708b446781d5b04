package gateway

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/internal/content"
	"ostor/gateway/s3"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// service is the sender of requests that the gateway sends itself, to write the access logs and
// inventories of a bucket. It is a service in the sense of Amazon's policies, not a server of the
// cluster.
type service struct {
	name   string          // the service's name in policies, such as access.LogDelivery
	source *cluster.Bucket // the bucket whose log or inventory the service writes
	grants acl.ACL         // the additional grants in the ACL of each log object
}

// conditionValue returns the value of a condition key about the sender.
func (s *service) conditionValue(key string) []string {
	switch key {
	case "aws:sourcearn":
		return []string{"arn:aws:s3:::" + s.source.Name}
	case "aws:sourceaccount":
		return []string{s.source.Owner.String()}
	case "aws:principalisawsservice":
		return []string{"true"}
	case "aws:principalservicename", "aws:principalservicenameslist":
		return []string{s.name}
	}
	return nil
}

// newObject returns the owner and the encoded ACL of an object that the service writes. Log objects
// belong to logDeliveryUser unless ACLs are disabled. Inventories belong to the owner of the
// bucket.
func (s *service) newObject(c *call) (owner cluster.UserID, value []byte, err error) {
	if c.settings.Ownership == access.BucketOwnerEnforced || s.name != access.LogDelivery {
		return c.bkt.Owner, nil, nil
	}
	if err := c.checkNewACL(c.settings, s.grants); err != nil {
		return 0, nil, err
	}
	// Both the bucket's owner and the log service get full control.
	grants := append(acl.Private(uint64(c.bkt.Owner)), acl.Private(uint64(logDeliveryUser))...)
	return logDeliveryUser, append(grants, s.grants...).Encode(), nil
}

// putAs stores an object in the name of s, the writer of access logs or inventories. It calls the
// steps of a PutObject directly, without a connection or a signature. It makes up an HTTP request,
// because policy conditions, quotas, encryption, events and logs all read one.
func (g *Gateway) putAs(ctx context.Context, s *service, bucket, key string, h http.Header, body []byte) error {
	const noURL = "" // the URL is set below, so that the key is not parsed
	r, err := http.NewRequestWithContext(ctx, http.MethodPut, noURL, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.URL = &url.URL{Path: "/" + bucket + "/" + key}
	r.RequestURI = r.URL.RequestURI()
	r.Header = h

	// If the handler panics, answer recovers, and err keeps this value.
	err = fault.New(fault.Internal, "the request panicked")
	const pathStyle = "" // no bucket is in the host name
	g.answer(noReply{}, r, pathStyle, func(g *Gateway, c *call) error {
		c.who.service = s
		err = g.serveOwn(ctx, c)
		return err
	})
	if errors.Is(err, s3.ErrAccessDenied) {
		return fmt.Errorf("the policy of bucket %s must allow s3:PutObject on %q to the service %s: %w",
			bucket, key, s.name, err)
	}
	return err
}

// serveOwn answers a request that the gateway sends itself. The caller must have set c.who, and
// also c.sig unless the sender is a service.
//
// job is the context of the background job that sends the request. If that context says how long
// calls wait for an unreachable server, the request waits as long. Otherwise the job will retry a
// failed request, so the request waits only at its commit, to learn whether its change was made.
func (g *Gateway) serveOwn(job context.Context, c *call) error {
	if r := hold.Of(job); r != nil {
		c.req = *c.r.WithContext(hold.With(c.r.Context(), r))
	} else {
		c.req = *c.r.WithContext(content.HoldOnlyCommits(c.r.Context(), hold.Settling(job)))
	}
	if err := c.findOperation(); err != nil {
		return err
	}
	return g.serveSigned(c)
}

// noReply is the http.ResponseWriter for a request whose reply nobody reads.
type noReply http.Header

func (w noReply) Header() http.Header       { return http.Header(w) }
func (noReply) Write(p []byte) (int, error) { return len(p), nil }
func (noReply) WriteHeader(int)             {}

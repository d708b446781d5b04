package gateway

import (
	"errors"
	"slices"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// explained is what the gateway can tell about a failed request, beyond the client's error.
type explained struct {
	action, resource string // such as s3:GetObject and arn:aws:s3:::photos/a.jpg; "" if none
	reason           string // one or two sentences for the operator; "" if the error says it all
	// private says that reason tells of another account's rules, or of facts that only an operator
	// may know.
	private bool
	// accessKey is the key that the request named, also with a wrong signature; "" if none. A key
	// that ostor does not know may be a secret, so only its beginning and its length are given.
	accessKey string
	user      cluster.UserID // the user of that key if it is known, even if the signature was wrong
	account   cluster.UserID // of user
	userName  string         // of user, for people
	keys      int            // how many keys of a DeleteObjects were refused; the rest is about the first
}

// explanation tells why a request failed. It calls no server.
func (c *call) explanation() explained {
	x := explained{user: c.who.self(), account: c.who.user, userName: c.who.name}
	if c.sig != nil {
		x.accessKey = c.sig.Credential.AccessKey
	}
	if c.op != nil && c.op.needs.Name != "" {
		t := c.target()
		x.action, x.resource = c.op.needs.NameFor(t.versioned), "arn:aws:s3:::"+c.bucket
		if c.key != "" {
			x.resource += "/" + c.key
		}
	}
	return x
}

// wasRefused reports whether a DeleteObjects has refused some of its keys.
func (c *call) wasRefused() bool {
	return slices.ContainsFunc(c.deleted, func(d s3.DeletedObject) bool {
		return d.Err != nil && errors.Is(d.Err, s3.ErrAccessDenied)
	})
}

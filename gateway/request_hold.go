package gateway

import (
	"context"
	"net/http"
	"path"

	"ostor/discovery"
	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
)

// Whenever a client's request calls a server, it may be held: it waits for a service that moves or
// pauses (package held). This file has the parts that depend on the operation: how much memory a
// held request keeps, and which calls do not wait.

// These constants estimate the memory that a request keeps while it is held.
const (
	headerBytes = 128      // the memory for each header of the request
	rowBytes    = 400      // the memory for each item of a listing, with a key of usual length
	stackBytes  = 16 << 10 // the memory for each goroutine that calls a server
)

// keepMemory records memory that the request is about to use. That memory counts against a limit
// only while the request is held, or has just woken. A running request need not reserve it, because
// the number of running requests bounds it.
func (c *call) keepMemory(bytes int64) error { return c.slowWhenBusy(c.admission.held.Keep(bytes)) }

// keepPage calls keepMemory for a page of a listing with this number of items.
func (c *call) keepPage(items int) error { return c.keepMemory(int64(items) * rowBytes) }

// optionalContext returns the context for a call that the request can do without. Such a call does
// not wait for a service that moves or pauses.
func (c *call) optionalContext() context.Context { return c.admission.held.Without(c.r.Context()) }

// chooseWaits decides, before authentication, how the request behaves while a service is
// unreachable. A request for the state of the cluster never waits, because it must show a fault at
// once. An operation that must not accept a revoked access key waits for the name server, and does
// not fall back on a stale cached key.
func (c *call) chooseWaits() {
	switch ctx := c.r.Context(); {
	case c.op == management && c.r.URL.Path == admin.Prefix+"/cluster",
		c.op == minioAdmin && path.Base(c.r.URL.Path) == "info":
		c.req = *c.r.WithContext(hold.Without(ctx))
	case c.needsFreshKey():
		c.req = *c.r.WithContext(account.WithoutStale(ctx))
	}
}

// needsFreshKey reports whether the operation must not rely on a stale cached access key, which may
// have been revoked meanwhile (controlplane.RequireFresh). For the forms of STS and IAM,
// authenticateSTS decides that.
func (c *call) needsFreshKey() bool {
	switch {
	case c.op.manages(), c.op == minioAdmin, c.op.name == "PutObjectAcl":
		return true
	// All other requests for objects also work with a cached access key, and so do forms and
	// deletions.
	case c.key != "", c.op.auth == signedForm, c.op.auth == signedSTS, c.op.class == classDelete,
		c.op.name == "DeleteBucket":
		return false
	}
	// Of the remaining requests, all except GET and HEAD create or change a bucket.
	return c.r.Method != http.MethodGet && c.r.Method != http.MethodHead
}

// connectivityOf returns a function that reports whether the mount is stalled, and whether this
// host is cut off. It reports neither if the topology has no connectivity monitor.
func connectivityOf(t cluster.Topology) func() (stalled, cutOff bool) {
	monitor, ok := t.(interface{ Connectivity() discovery.Connectivity })
	return func() (stalled, cutOff bool) {
		if !ok {
			return false, false
		}
		state := monitor.Connectivity()
		return state == discovery.Stalled, state == discovery.CutOff
	}
}

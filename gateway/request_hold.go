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

// Every call of a client's request may wait for a service that moves or pauses (package held). This
// file has what depends on the operation: the memory that it keeps meanwhile, and the exceptions.

// Memory of a request that needs no reservation.
const (
	headerBytes = 128      // of each header
	rowBytes    = 400      // of an item of a listing, with a usual key
	stackBytes  = 16 << 10 // of a goroutine in a call
)

// keepMemory counts memory that needs no reservation, because the number of running requests bounds
// it. It matters when the request is held, or has woken.
func (c *call) keepMemory(bytes int64) error { return c.slowWhenBusy(c.admission.held.Keep(bytes)) }

// keepPage is keepMemory for a listing of so many items.
func (c *call) keepPage(items int) error { return c.keepMemory(int64(items) * rowBytes) }

// optional returns the context for a call that the request can do without.
func (c *call) optional() context.Context { return c.admission.held.Without(c.r.Context()) }

// chooseWaits decides before the authentication what is worth a wait.
func (c *call) chooseWaits() {
	switch ctx := c.r.Context(); {
	case c.op == management && c.r.URL.Path == admin.Prefix+"/cluster",
		c.op == minioAdmin && path.Base(c.r.URL.Path) == "info": // these must show a fault at once
		c.req = *c.r.WithContext(hold.Without(ctx))
	case c.needsFreshKey():
		c.req = *c.r.WithContext(account.WithoutStale(ctx))
	}
}

// needsFreshKey reports whether the operation refuses a key that may have been revoked
// (controlplane.RequireFresh). authenticateSTS decides that for its forms.
func (c *call) needsFreshKey() bool {
	switch {
	case c.op.manages(), c.op == minioAdmin, c.op.name == "PutObjectAcl":
		return true
	case c.key != "", c.op.auth == signedForm, c.op.auth == signedSTS, c.op.class == classDelete,
		c.op.name == "DeleteBucket":
		return false
	}
	return c.r.Method != http.MethodGet && c.r.Method != http.MethodHead // it changes a bucket
}

// connectivityOf returns held.Options.Connectivity.
func connectivityOf(t cluster.Topology) func() (stalled, cutOff bool) {
	monitor, ok := t.(interface{ Connectivity() discovery.Connectivity })
	return func() (stalled, cutOff bool) {
		if !ok {
			return false, false
		}
		o := monitor.Connectivity()
		return o == discovery.Stalled, o == discovery.CutOff
	}
}

package gateway

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"sync/atomic"

	"ostor/gateway/internal/bulky"
	"ostor/gateway/internal/conn"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/internal/held"
	"ostor/gateway/proxies"
	"ostor/gateway/s3"
	"ostor/internal/base/fair"
)

// This step decides when a request runs: it waits in the fair queue, first for its address and
// then for its user.

// admission decides when a request runs.
type admission struct {
	queue    *fair.Queue
	held     *held.Room    // requests that wait for a service
	inFlight atomic.Int64  // requests that have had a turn in queue
	forms    conn.Forms    // forms whose sender is not known yet
	bulky    bulky.Limiter // of very large documents
}

// admissionState is what admission has given to one request. leave gives all of it back.
type admissionState struct {
	permit    fair.Permit  // in the fair queue
	held      held.Request // lets the calls of a client's request wait for a service
	entered   bool         // the request counts in admission.inFlight
	endBulky  func()       // ends the turn in admission.bulky; nil without one
	leaveSeat func()       // gives the seat of a watcher back; nil without one
}

// enter waits for the turn of the request. All that is known is which address it comes from. So a
// stranger only delays others at the same address. It returns s3.ErrSlowDown when too many requests
// wait. A request that has entered already does not wait again.
func (c *call) enter() error {
	if c.admission.entered {
		return nil
	}
	client := c.client()
	c.admission.held.From(client, int64(headerBytes*len(c.r.Header)+len(c.r.RequestURI)))
	if err := c.enterQueue(fair.Sender{Client: client}, fair.Reads); err != nil {
		return err
	}
	c.g.admission.inFlight.Add(1)
	c.g.metrics.inFlight.Inc()
	c.admission.entered = true
	return nil
}

// enterAsUser waits again, now for the turn of the user who sent the request.
func (c *call) enterAsUser() error {
	kind := fair.Reads
	if c.op.class == classPut || c.op.class == classDelete && c.key != "" { // DeleteObjects needs the processor
		kind = fair.Writes
	}
	s := c.sender()
	c.admission.held.For(s.Number())
	c.req = *c.r.WithContext(fair.WithUser(c.r.Context(), s.Number())) // for the name servers
	if err := c.enterQueue(s, kind); err != nil {
		return err
	}
	return c.reserveRecord()
}

func (c *call) enterQueue(s fair.Sender, k fair.Kind) error {
	return c.slowWhenBusy(c.admission.permit.Enter(c.r.Context(), c.g.admission.queue, s, k))
}

// sender says whose request it is. Anonymous requests count for the owner of the bucket, but not
// together with the owner's requests.
func (c *call) sender() fair.Sender {
	s := fair.Sender{User: uint64(c.who.user), IAMUser: uint64(c.who.iamUser), Client: c.client()}
	if c.bkt != nil {
		s.Bucket = uint64(c.bkt.ID)
		if s.User == 0 {
			s.Public = uint64(c.bkt.Owner)
		}
	}
	return s
}

func (c *call) client() netip.Addr { return fair.ClientOf(proxies.AddrOf(c.r.RemoteAddr)) }

// Memory that a request needs beside its own share.
const (
	streamBytes = 256 << 10 // a large object on its way, seen with hundreds of slow clients
	parsed      = 2         // a document and what is read from it take so many times its size
)

// reserveMemory counts memory that the request needs. It returns s3.ErrSlowDown when there is not
// enough for this user.
func (c *call) reserveMemory(bytes int64) error {
	if bytes > 0 && c.admission.held.IsAside() {
		return c.slowWhenBusy(c.admission.held.Await(bytes))
	}
	return c.slowWhenBusy(c.admission.permit.Reserve(bytes))
}

// admitDocument makes room for a document of this size. A bulky one first waits until no other
// request of the same tenant has one.
func (c *call) admitDocument(size int64) error {
	if size > bulky.Bytes && c.admission.endBulky == nil {
		if err := c.acquireBulky(); err != nil {
			return c.slowWhenBusy(err)
		}
	}
	return c.reserveMemory(parsed * size)
}

func (c *call) acquireBulky() (err error) {
	c.admission.permit.Pause()
	defer c.admission.permit.Resume()
	sender := c.sender()
	c.admission.endBulky, err = c.g.admission.bulky.Acquire(c.r.Context(), sender.Number())
	c.body.Excuse()
	return err
}

// takeSeat admits a request that watches events or other requests. It keeps its seat until leave.
// The returned context ends when the server shuts down.
func (c *call) takeSeat() (context.Context, error) {
	ctx, leave, err := c.g.watchers.Take(c.r.Context(), c.who.user, c.sig != nil && c.sig.Credential.System)
	if err != nil {
		return nil, c.limits.refuse(err)
	}
	c.admission.leaveSeat = leave
	return ctx, nil
}

// isWatcher reports whether the request watches events or other requests. Such a request does not
// count as slow, and ostor trace does not show it.
func (c *call) isWatcher() bool {
	return c.admission.leaveSeat != nil || c.op == management && controlplane.AsksForRequests(c.r)
}

func (c *call) slowWhenBusy(err error) error {
	if errors.Is(err, fair.ErrBusy) {
		c.g.metrics.shed.Inc()
		return s3.ErrSlowDown
	}
	return err
}

// leave gives back all that admission has given to the request.
func (c *call) leave() {
	const unavailable = http.StatusServiceUnavailable
	c.admission.held.Finish(c.w.status == unavailable || c.result.status == unavailable, c.clientLeft())
	c.admission.permit.Leave()
	if c.admission.endBulky != nil {
		c.admission.endBulky()
		c.admission.endBulky = nil
	}
	if c.admission.leaveSeat != nil {
		c.admission.leaveSeat()
	}
	if c.admission.entered {
		c.admission.entered = false
		c.g.admission.inFlight.Add(-1)
		c.g.metrics.inFlight.Dec()
	}
}

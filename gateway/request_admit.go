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

// This step decides when a request runs. The request waits twice in the fair queue: first under the
// address of its client, and after authentication under its user.

// admission has the queues and limits that decide when the requests of a gateway run.
type admission struct {
	queue    *fair.Queue
	held     *held.Room    // requests that wait for a service
	inFlight atomic.Int64  // counts the requests that have entered the queue and not left yet
	forms    conn.Forms    // the HTML and STS forms whose sender is not known yet
	bulky    bulky.Limiter // lets each tenant send one very large document at a time
}

// admissionState is what admission has given to one request. leave gives all of it back.
type admissionState struct {
	permit   fair.Permit  // the request's permit of the fair queue
	held     held.Request // lets the calls of a client's request wait for a service
	entered  bool         // the request counts in admission.inFlight
	endBulky func()       // lets the tenant send its next bulky document; nil without one
	// The function leaveSeat takes the request out of Gateway.watchers, which limits the requests
	// that stream events or traces. It is nil for all other requests.
	leaveSeat func()
}

// enter waits in the fair queue before authentication. Only the client's address is known then, so
// a stranger delays only others at the same address. It returns s3.ErrSlowDown when too many
// requests wait. A request that has entered already does not wait again.
func (c *call) enter() error {
	if c.admission.entered {
		return nil
	}
	client := c.client()
	// This memory counts against a limit if the request is held.
	headerMemory := int64(headerBytes*len(c.r.Header) + len(c.r.RequestURI))
	c.admission.held.From(client, headerMemory)
	// The kind of the request is not considered yet, so every request waits as a read.
	if err := c.enterQueue(fair.Sender{Client: client}, fair.Reads); err != nil {
		return err
	}
	c.g.admission.inFlight.Add(1)
	c.g.metrics.inFlight.Inc()
	c.admission.entered = true
	return nil
}

// enterAsUser waits in the fair queue again after authentication, under the user who has sent the
// request.
func (c *call) enterAsUser() error {
	// Writes mostly wait for the disk, so the queue runs more of them at once. DeleteObjects counts
	// as a read, because it is heavy on the CPU. It is the deletion without a key in its URL.
	kind := fair.Reads
	deletesOne := c.op.class == classDelete && c.key != ""
	if c.op.class == classPut || deletesOne {
		kind = fair.Writes
	}
	sender := c.sender()
	c.admission.held.For(sender.Number())
	// Put the tenant into the context. Calls pass it on, so that name servers can be fair too.
	c.req = *c.r.WithContext(fair.WithUser(c.r.Context(), sender.Number()))
	if err := c.enterQueue(sender, kind); err != nil {
		return err
	}
	return c.reserveRecord()
}

// enterQueue waits for the request's turn in the fair queue. It returns s3.ErrSlowDown if the queue
// is too busy.
func (c *call) enterQueue(s fair.Sender, k fair.Kind) error {
	return c.slowWhenBusy(c.admission.permit.Enter(c.r.Context(), c.g.admission.queue, s, k))
}

// sender returns for whom the fair queue counts the request. Anonymous requests count for the owner
// of the bucket, but apart from the owner's own requests.
func (c *call) sender() fair.Sender {
	s := fair.Sender{User: uint64(c.who.user), IAMUser: uint64(c.who.iamUser), Client: c.client()}
	if c.bkt != nil {
		s.Bucket = uint64(c.bkt.ID)
		if s.User == 0 { // the request is anonymous
			s.Public = uint64(c.bkt.Owner)
		}
	}
	return s
}

// client returns the address under which the fair queue counts the client.
func (c *call) client() netip.Addr { return fair.ClientOf(proxies.AddrOf(c.r.RemoteAddr)) }

// These constants estimate the memory that large requests must reserve.
const (
	// streamBytes is the memory for streaming a large object, as measured with hundreds of slow
	// clients.
	streamBytes = 256 << 10
	// documentCopies is the memory of a document and its decoded form, as a multiple of the
	// document's size.
	documentCopies = 2
)

// reserveMemory reserves memory for the request in the fair queue. It returns s3.ErrSlowDown when
// there is not enough for this user.
func (c *call) reserveMemory(bytes int64) error {
	// A request that is held, or has just woken, waits for memory within the bound for held
	// requests.
	if bytes > 0 && c.admission.held.IsAside() {
		return c.slowWhenBusy(c.admission.held.Await(bytes))
	}
	return c.slowWhenBusy(c.admission.permit.Reserve(bytes))
}

// admitDocument reserves the memory for a document of this size. A request with a very large
// document first waits until no other request of the same tenant has one.
func (c *call) admitDocument(size int64) error {
	if size > bulky.Bytes && c.admission.endBulky == nil {
		if err := c.acquireBulky(); err != nil {
			return c.slowWhenBusy(err)
		}
	}
	return c.reserveMemory(documentCopies * size)
}

// acquireBulky waits until no other request of the tenant has a very large document. Other requests
// run meanwhile, and the wait does not count against the client's deadline.
func (c *call) acquireBulky() (err error) {
	c.admission.permit.Pause()
	defer c.admission.permit.Resume()
	sender := c.sender()
	c.admission.endBulky, err = c.g.admission.bulky.Acquire(c.r.Context(), sender.Number())
	c.body.Excuse() // restart the deadline for the body
	return err
}

// admitWatcher admits a watcher: a request that streams events or traces other requests. A gateway
// allows only a limited number of them, and this one counts until call.leave runs. The returned
// context ends when the server shuts down.
func (c *call) admitWatcher() (context.Context, error) {
	isOperator := c.sig != nil && c.sig.Credential.System
	ctx, leave, err := c.g.watchers.Take(c.r.Context(), c.who.user, isOperator)
	if err != nil {
		return nil, c.limits.refuse(err)
	}
	c.admission.leaveSeat = leave
	return ctx, nil
}

// isWatcher reports whether the request is a stream of events, or a trace of other requests. Such a
// request does not count as slow, and ostor trace does not show it.
func (c *call) isWatcher() bool {
	if c.admission.leaveSeat != nil {
		return true
	}
	return c.op == management && controlplane.AsksForRequests(c.r)
}

// slowWhenBusy turns fair.ErrBusy into s3.ErrSlowDown, and counts that refusal in the metrics.
// Other errors stay as they are.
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
	got503 := c.w.status == unavailable || c.result.status == unavailable
	c.admission.held.Finish(got503, c.clientLeft())
	c.admission.permit.Leave()
	if c.admission.endBulky != nil {
		c.admission.endBulky()
		c.admission.endBulky = nil
	}
	// A watcher, which streams events or traces, stops counting against the limit of watchers.
	if c.admission.leaveSeat != nil {
		c.admission.leaveSeat()
	}
	if c.admission.entered {
		c.admission.entered = false
		c.g.admission.inFlight.Add(-1)
		c.g.metrics.inFlight.Dec()
	}
}

package discovery

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc/wire"
)

// heldCall is a call of a request that can be held (package hold), with all its tries.
type heldCall struct {
	ctx     context.Context
	request hold.Request
	gate    *gate
	index   int // in the gate
	since   time.Time
	retry   worker.Backoff
	failed  bool // a try has failed
	upload  bool // any server of the storage class will do
	settles bool // it asks for the outcome of a try without an answer
	// triesFirst lets the first try pass a shut gate, because it may succeed where others fail.
	triesFirst bool
}

// heldRequest returns the request of ctx if its calls wait, otherwise nil.
func heldRequest(ctx context.Context) hold.Request {
	if r := hold.Of(ctx); r != nil && ctx.Value(onceKey{}) == nil {
		return r
	}
	return nil
}

// begin begins a call. The caller must call end.
func (g *gate) begin(ctx context.Context, r hold.Request) heldCall {
	return heldCall{ctx: ctx, request: r, gate: g, index: g.enter(r), since: time.Now(),
		retry: worker.Backoff{First: firstBackoff, Max: maxBackoff}}
}

func (h *heldCall) end() { h.gate.leave(h.index) }

// repeat calls try until it returns false, and then returns nil. Otherwise it returns why the
// request waits no longer.
func (h *heldCall) repeat(try func() (again bool)) error {
	for {
		if err := h.await(); err != nil {
			return err
		}
		if !try() {
			return nil
		}
		h.failed = true
	}
}

// await waits until the next try is worth it.
func (h *heldCall) await() error {
	g := h.gate
	if !h.failed && (h.triesFirst || !g.isShut.Load()) {
		return nil
	}
	if _, err := h.timeLeft(); err != nil {
		return err
	}
	opened, trial, ok := g.lieDown(h.index)
	if !ok {
		return h.refusal("too many requests wait")
	}
	defer g.getUp(h.index)
	if h.failed {
		if err := h.sleep(time.After(h.retry.Next()), nil, nil); err != nil {
			return err
		}
	}
	if !g.isShut.Load() || h.upload && g.t.hasAlternative(g.service) {
		return nil
	}
	return h.sleep(nil, opened, trial)
}

// sleep waits for one of the channels, or returns why the call waits no longer.
func (h *heldCall) sleep(timer <-chan time.Time, opened, trial <-chan struct{}) error {
	for woken := false; ; {
		left, err := h.timeLeft()
		if err != nil || woken {
			return err
		}
		select {
		case <-timer:
			woken = true
		case <-opened:
			woken = true
		case <-trial:
			woken = true
		case <-time.After(left): // a stall may have moved the limit
		case <-h.request.Gone():
			return h.refusal("nobody waits for it")
		case <-h.gate.t.ctx.Done():
			return h.refusal("this process stops")
		case <-h.ctx.Done():
			return fault.Wrap(fault.Unavailable, context.Cause(h.ctx), "service %s does not answer", h.gate.service)
		}
	}
}

// timeLeft returns how much longer the call may wait, or why it may not.
func (h *heldCall) timeLeft() (time.Duration, error) {
	t := h.gate.t
	if t.noteConnectivity() == CutOff {
		return 0, h.refusal("this host is cut off from the mount or the network")
	}
	limit := h.request.Limit()
	waited := h.request.Waited(h.since)
	if h.settles {
		limit = hold.SettleLimit(h.request)
	}
	if stalled := t.stalled.Load(); stalled != 0 && t.age()-stalled <= int64(waited) {
		limit *= hold.StallFactor
	}
	if h.gate.hasLeft() {
		limit = min(limit, t.opts.RetryFor)
	}
	if waited >= limit {
		return 0, h.refusal(fmt.Sprintf("the request has waited for %v", waited.Round(time.Second)))
	}
	return limit - waited, nil
}

func (h *heldCall) refusal(why string) error {
	return fault.New(fault.Unavailable, "service %s does not answer, and %s", h.gate.service, why)
}

// gaveUp returns the error of a call that waits no longer. last is the error of its last try, nil
// if there was none.
func gaveUp(why, last error) error {
	if last == nil {
		return notSent{why}
	}
	return fault.Wrap(fault.Unavailable, last, "%v", why)
}

// route is the way to a name server, or to the primary of its records.
type route interface {
	// send tries a call once. again says that it got no answer, and that another try is safe.
	send(ctx context.Context, op uint16, request, reply []byte) (_ []byte, again bool, _ error)
}

// heldCaller sends the calls of one held call.
type heldCaller struct {
	*heldCall
	to route
}

// Call implements wire.Caller.
func (c heldCaller) Call(_ context.Context, op uint16, request, reply []byte) ([]byte, error) {
	return c.call(c.to, op, request, reply)
}

// call sends a request until it is answered, or until its outcome is unknown.
func (h *heldCall) call(to route, op uint16, request, reply []byte) ([]byte, error) {
	var err error
	if why := h.repeat(func() (again bool) {
		reply, again, err = to.send(h.ctx, op, request, reply)
		return again
	}); why != nil {
		return reply[:0], gaveUp(why, err)
	}
	return reply, err
}

// callOnce is call that also finds out an unknown outcome. So a change happens exactly once.
func (h *heldCall) callOnce(to route, books *ticketBooks, op uint16, request, reply []byte) ([]byte, error) {
	if !wire.Ticketed(op) || h.gate.t.age() < books.unusedUntil.Load() {
		return h.call(to, op, request, reply)
	}
	ticket := books.take()
	defer func() { books.giveBack(ticket) }()
	for {
		ticket.Number++
		var err error
		ticketedOp, ticketed := wire.WithTicket(op, request, ticket)
		reply, err = h.call(to, ticketedOp, ticketed, reply)
		if wire.RefusesTicket(op, err) {
			refusal := fault.KindOf(err)
			reply, err = h.call(to, op, request, reply)
			if err == nil && refusal != fault.NoSpace {
				books.unusedUntil.Store(h.gate.t.age() + int64(withoutTickets))
			}
			return reply, err
		}
		if !isUnknown(err) {
			return reply, err
		}
		receipt, why := settle(*h, to, op, ticket)
		switch {
		case why != nil:
			return reply, gaveUp(why, err)
		case receipt.Executed:
			return reply, wire.Executed{Receipt: receipt}
		}
		h.failed = true
	}
}

// isUnknown reports whether the call that returned err may have been executed or not.
func isUnknown(err error) bool {
	return fault.KindOf(err) == fault.Unavailable && !NotExecuted(err) && !fault.IsNewer(err)
}

// settle returns the receipt of a try without an answer. It has a copy of the call, so that the
// usual ones need no allocation.
func settle(h heldCall, to route, op uint16, t cluster.Ticket) (cluster.Receipt, error) {
	h.failed = true
	h.settles = true
	receipt, err := wire.Settle(h.ctx, heldCaller{&h, to}, op, t)
	for fault.KindOf(err) == fault.NoSpace { // the try waits for room. Each call pauses first
		receipt, err = wire.Settle(h.ctx, heldCaller{&h, to}, op, t)
	}
	// This is by the time of day, because the other clock stands still while a machine sleeps.
	if err == nil && !receipt.Executed && time.Since(h.since.Round(0)) > cluster.ReceiptsLast/2 {
		err = h.refusal("it may have forgotten the change")
	}
	return receipt, err
}

// withoutTickets is how long a name server that knows no tickets gets none.
const withoutTickets = 5 * time.Second

// ticketBooks are the books of the tickets for one destination. There are as many as changes have
// run at the same time.
type ticketBooks struct {
	unusedUntil atomic.Int64 // see Topology.age

	mu   sync.Mutex
	free []cluster.Ticket // the last one of each book
}

func (b *ticketBooks) take() cluster.Ticket {
	b.mu.Lock()
	defer b.mu.Unlock()
	last := len(b.free) - 1
	if last < 0 {
		return cluster.Ticket{Book: cluster.RandomID()}
	}
	t := b.free[last]
	b.free = b.free[:last]
	return t
}

func (b *ticketBooks) giveBack(t cluster.Ticket) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free = append(b.free, t)
}

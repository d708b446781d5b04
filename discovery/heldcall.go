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
	index   int       // the position of this call in gate.calls
	since   time.Time // when the call began
	retry   worker.Backoff
	failed  bool // a try has failed
	upload  bool // the call is an upload, which any server of the storage class can take
	settles bool // the call asks for the outcome of an earlier try that got no answer

	// triesFirst lets the first try pass even if the gate is shut. It is for calls that may succeed
	// while other calls fail.
	triesFirst bool
}

// heldRequest returns the request of ctx if its calls may wait for a service. It returns nil if ctx
// has no request, or comes from [WithoutRetries], which sets onceKey.
func heldRequest(ctx context.Context) hold.Request {
	if r := hold.Of(ctx); r != nil && ctx.Value(onceKey{}) == nil {
		return r
	}
	return nil
}

// begin registers a call at the gate. The caller must call end afterwards.
func (g *gate) begin(ctx context.Context, r hold.Request) heldCall {
	return heldCall{ctx: ctx, request: r, gate: g, index: g.enter(r), since: time.Now(),
		retry: worker.Backoff{First: firstBackoff, Max: maxBackoff}}
}

func (h *heldCall) end() { h.gate.leave(h.index) }

// repeat calls try until try returns false, and then returns nil. If the request must stop waiting
// before that, repeat returns the reason.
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

// await waits until the next try has a chance to succeed. It returns an error if the request must
// not wait any longer.
func (h *heldCall) await() error {
	g := h.gate
	// Until a try has failed, the call waits only if the gate is shut. With triesFirst, the first
	// try never waits.
	if !h.failed && (h.triesFirst || !g.isShut.Load()) {
		return nil
	}
	if _, err := h.timeLeft(); err != nil {
		return err
	}
	// Register the call at the gate. The channel "opened" wakes it when the gate opens, and the
	// channel "trial" when it may test whether the service answers again.
	opened, trial, ok := g.beginSleep(h.index)
	if !ok {
		return h.refusal("too many requests wait")
	}
	defer g.endSleep(h.index)

	// After a failure, back off even if the gate is open. Only the timer ends this sleep.
	if h.failed {
		if err := h.sleep(time.After(h.retry.Next()), nil, nil); err != nil {
			return err
		}
	}
	if !g.isShut.Load() {
		return nil
	}
	// An upload does not wait at a shut gate if another object server can take it.
	if h.upload && g.t.hasAlternative(g.service) {
		return nil
	}
	// Sleep without a timer, until the gate opens or lets this call through as a trial.
	return h.sleep(nil, opened, trial)
}

// sleep waits until one of the channels is ready. Any of them may be nil. If the call must stop
// waiting, sleep returns the reason, even if a channel has woken it.
func (h *heldCall) sleep(timer <-chan time.Time, opened, trial <-chan struct{}) error {
	// After a channel has woken the call, the loop runs once more, only to check the time limit.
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
		case <-time.After(left):
			// Check the limit again, because a stall may have extended it.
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
	// A call that asks for the outcome of an unanswered try has a limit of its own.
	if h.settles {
		limit = hold.SettleLimit(h.request)
	}
	// A request may wait longer if the mount has stalled during its wait, because no other gateway
	// would have done better. lastStall is a value of Topology.age, or 0 for never.
	lastStall := t.stalled.Load()
	stalledWhileWaiting := lastStall != 0 && t.age()-lastStall <= int64(waited)
	if stalledWhileWaiting {
		limit *= hold.StallFactor
	}
	// A service that was removed from the volume will not come back, so the wait for it is short.
	if h.gate.hasLeft() {
		limit = min(limit, t.opts.RetryFor)
	}
	if waited >= limit {
		return 0, h.refusal(fmt.Sprintf("the request has waited for %v", waited.Round(time.Second)))
	}
	return limit - waited, nil
}

// refusal returns the error with which a call stops waiting for its service. why is the reason, and
// completes the message.
func (h *heldCall) refusal(why string) error {
	return fault.New(fault.Unavailable, "service %s does not answer, and %s", h.gate.service, why)
}

// gaveUp returns the error for a call that has stopped waiting. why is the reason. The parameter
// "last" is the error of the call's last try, or nil if it was never sent.
func gaveUp(why, last error) error {
	if last == nil {
		return notSent{why}
	}
	return fault.Wrap(fault.Unavailable, last, "%v", why)
}

// route sends calls to a name server, or to whichever of two partners is the primary for the
// records that they keep.
type route interface {
	// send tries a call once. again reports that the call got no answer, and that another try is
	// safe.
	send(ctx context.Context, op uint16, request, reply []byte) (_ []byte, again bool, _ error)
}

// heldCaller is a wire.Caller whose calls wait and retry as part of one heldCall.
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

// callOnce is like call, but a change happens exactly once. It sends the change with a ticket. If a
// try gets no answer, callOnce asks for the ticket's receipt, and tries again only if the change
// was not executed.
func (h *heldCall) callOnce(to route, books *ticketBooks, op uint16, request, reply []byte) ([]byte, error) {
	// Send the call without a ticket if the operation takes none, or if the server has recently
	// shown that it does not support tickets.
	if !wire.Ticketed(op) || h.gate.t.age() < books.unusedUntil.Load() {
		return h.call(to, op, request, reply)
	}
	// Tickets come in numbered series, called books, each of which serves one call at a time. Take
	// the last ticket of a free book. Each try gets the next number.
	ticket := books.take()
	defer func() { books.giveBack(ticket) }()
	for {
		ticket.Number++
		var err error
		ticketedOp, ticketed := wire.WithTicket(op, request, ticket)
		reply, err = h.call(to, ticketedOp, ticketed, reply)
		if wire.RefusesTicket(op, err) {
			// Send the change without a ticket. If that works, and the first refusal was not for
			// lack of space, the server does not support tickets.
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

		// The try got no answer, so ask for its receipt. wire.Executed is no failure: the wire
		// client turns the receipt into the call's usual result.
		receipt, why := settle(*h, to, op, ticket)
		switch {
		case why != nil:
			return reply, gaveUp(why, err)
		case receipt.Executed:
			return reply, wire.Executed{Receipt: receipt}
		}
		// The change was not executed. Try again. h.failed makes the next try pause first.
		h.failed = true
	}
}

// isUnknown reports whether err leaves it open whether the call was executed.
func isUnknown(err error) bool {
	return fault.KindOf(err) == fault.Unavailable && !NotExecuted(err) && !fault.IsNewer(err)
}

// settle asks for the receipt of a try that got no answer. It takes the heldCall by value, so that
// ordinary calls need not allocate their heldCall on the heap.
func settle(h heldCall, to route, op uint16, t cluster.Ticket) (cluster.Receipt, error) {
	h.failed = true
	h.settles = true
	receipt, err := wire.Settle(h.ctx, heldCaller{&h, to}, op, t)
	// fault.NoSpace means that the earlier try of the change still waits for free space on the
	// server, so ask for the receipt again. The loop does not spin, because h.failed makes each
	// call back off first.
	for fault.KindOf(err) == fault.NoSpace {
		receipt, err = wire.Settle(h.ctx, heldCaller{&h, to}, op, t)
	}
	// Receipts expire, so after a long time "not executed" proves nothing. Round(0) selects the
	// wall clock, because the monotonic clock stops while a machine is suspended.
	if err == nil && !receipt.Executed && time.Since(h.since.Round(0)) > cluster.ReceiptsLast/2 {
		err = h.refusal("it may have forgotten the change")
	}
	return receipt, err
}

// After a name server has shown that it does not support tickets, calls to it carry none for this
// long.
const withoutTickets = 5 * time.Second

// ticketBooks is a pool of ticket books (see cluster.Ticket) for one destination. A book serves one
// call at a time, so the pool grows to the highest number of concurrent changes.
type ticketBooks struct {
	// Calls carry no tickets until this time, which is a value of Topology.age.
	unusedUntil atomic.Int64

	mu sync.Mutex
	// The field "free" has the ticket books that no call is using. Each book is represented by its
	// last ticket.
	free []cluster.Ticket
}

// take removes a book from the pool, or starts a new one, and returns the book's last ticket. The
// caller must increase the number before it uses the ticket.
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

// giveBack returns a book to the pool. t is the last ticket that was used from it.
func (b *ticketBooks) giveBack(t cluster.Ticket) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free = append(b.free, t)
}

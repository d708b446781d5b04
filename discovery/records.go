package discovery

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc/wire"
)

// Two name servers have the records of buckets and of the service bucket: the assigned server and
// its partner (package nameserver/replica). One of them, the primary, answers the requests for
// them.

const (
	// If a read of records has no answer after this time, it is also sent to the other of the two
	// name servers that keep them.
	askSecondAfter = 300 * time.Millisecond
	// While one of the two name servers is silent, and the other says that it is not the primary,
	// the other is asked again after this time.
	askAgainAfter = 100 * time.Millisecond
	// changeOver is how long calls wait for a new primary, counted from the first call without an
	// answer.
	changeOver = 10 * time.Second
)

// Partners returns two name servers. next keeps a copy of the records of id, and id keeps a copy of
// the records of previous. ok is false if id has no records, or if no other name server has any.
func (v Volume) Partners(id cluster.ServiceID) (next, previous cluster.ServiceID, ok bool) {
	return partnersIn(v.recordServers(), id)
}

// partnersIn returns the servers after and before id in the sorted list all, which counts as a
// ring. ok is false if the list lacks id, or has no other server.
func partnersIn(all []cluster.ServiceID, id cluster.ServiceID) (next, previous cluster.ServiceID, ok bool) {
	at, found := slices.BinarySearch(all, id)
	n := len(all)
	if !found || n < 2 {
		return 0, 0, false
	}
	return all[(at+1)%n], all[(at+n-1)%n], true
}

// replicatedName is a name server with a partner. Calls about its records go to the primary, all
// others to the name server itself. Two values are equal if they lead to the same servers.
type replicatedName struct {
	wire.Records
	itself
}

// The type itself makes replicatedName embed its name server one level deeper than wire.Records. So
// where both have a method, the method of wire.Records is called.
type itself struct{ cluster.NameServer }

var _ cluster.NameServer = replicatedName{}

// withPartnersLocked returns a copy of the slice "names", which has the name servers of v.Names in
// the same order. In the copy, each server that has a partner is wrapped, so that calls about its
// records go to the primary. t.mu must be held.
func (t *Topology) withPartnersLocked(v Volume, names []cluster.NameServer) []cluster.NameServer {
	all := slices.Clone(names)
	records := v.recordServers()
	for i, id := range v.Names {
		next, _, ok := partnersIn(records, id)
		if !ok {
			continue
		}
		at, _ := slices.BinarySearch(v.Names, next)
		// Leave the server unwrapped if its partner cannot store copies of records, because such a
		// partner never becomes the primary.
		if _, ok := names[at].(cluster.Replicator); !ok {
			continue
		}
		if t.primaries[id] == nil {
			t.primaries[id] = newPrimary(t, id)
		}
		to := primaryCaller{
			home:     id,
			assigned: t.callerLocked(id),
			partner:  wire.CopyOf(id, t.callerLocked(next)),
			primary:  t.primaries[id],
			local:    t.localNames[id] != nil && t.localNames[next] != nil,
		}
		all[i] = replicatedName{wire.Records{To: to}, itself{names[i]}}
	}
	return all
}

// callerLocked returns a wire.Caller for a name server in this or another process. t.mu must be
// held.
func (t *Topology) callerLocked(id cluster.ServiceID) wire.Caller {
	if s, ok := t.localNames[id]; ok {
		return localName{s}
	}
	return t.names[id]
}

// primary is the last known primary of the records of one name server.
type primary struct {
	// isPartner says that the partner gave the last answer, and not the assigned server.
	isPartner atomic.Bool
	// failing is the time of the first call that neither server has answered as the primary, in
	// nanoseconds since 1970. It is 0 while one of them answers.
	failing atomic.Int64

	gate  gate // the calls of held requests wait here
	books ticketBooks
}

// newPrimary returns the state for the calls about the records that are assigned to the name server
// home.
func newPrimary(t *Topology, home cluster.ServiceID) *primary {
	p := new(primary)
	p.gate.t = t
	p.gate.service = home
	p.gate.to = p
	return p
}

// probe implements destination. It always asks for a trial, because only a real call shows whether
// one of the two servers is the primary.
func (*primary) probe() (trial bool) { return true }

// primaryCaller sends calls about the records of one name server to their primary, which is either
// that server or its partner.
type primaryCaller struct {
	home     cluster.ServiceID // the name server to which the records are assigned
	assigned wire.Caller       // calls the name server to which the records are assigned
	partner  wire.Caller       // calls the partner, which has a copy of the records
	primary  *primary
	local    bool // both servers are in this process, so neither can move
}

// answer is the result of a call to one of the two name servers that keep the same records.
type answer struct {
	reply       []byte
	err         error
	fromPartner bool
}

// final reports whether the caller should get this answer. If not, the other server should be
// asked, because it may be the primary. idempotent says whether the call may be executed twice.
func (a *answer) final(idempotent bool) bool {
	switch fault.KindOf(a.err) {
	case fault.Elsewhere:
		return false
	case fault.Unavailable, fault.Stale:
		// A server that has lost its service can return either of these kinds. Such an error is
		// final only for a change that may have been executed.
		return !idempotent && !NotExecuted(a.err)
	}
	return true
}

// Call implements wire.Caller. It waits while the primary changes.
func (c primaryCaller) Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error) {
	if held := heldRequest(ctx); held != nil && !c.local {
		// The call waits at the gate of the pair. It must not wait for one server, because the
		// other may take over.
		h := c.primary.gate.begin(WithoutRetries(ctx), held)
		defer h.end()
		// Try a read even if the gate is shut. While changes wait there for a primary, the server
		// that is not the primary may still answer reads.
		h.triesFirst = wire.Idempotent(op, request)
		return h.callOnce(c, &c.primary.books, op, request, reply)
	}

	// A call that cannot be held retries until changeOver has passed since the first failure.
	retry := worker.Backoff{First: firstBackoff, Max: maxBackoff}
	for {
		reply, again, err := c.send(ctx, op, request, reply)
		// primary.failing has the time of the first failure, in Unix nanoseconds.
		if !again || !sleep(ctx, retry.Next(), time.Unix(0, c.primary.failing.Load()).Add(changeOver)) {
			return reply, err
		}
	}
}

// send implements route. It tries the call on one or both servers, and opens or shuts the gate
// according to the result.
func (c primaryCaller) send(ctx context.Context, op uint16, request, reply []byte) (_ []byte, again bool, _ error) {
	idempotent := wire.Idempotent(op, request)
	var a answer
	if idempotent {
		// Clone the request, because the slower server may still be reading it after send has
		// returned.
		a = c.askBoth(ctx, op, slices.Clone(request))
	} else {
		a = c.askInTurn(ctx, op, request)
	}
	// An answer is final unless the other server may be the primary, and should be asked.
	if a.final(idempotent) {
		// Remember the server that has really answered, so that the next call asks it first.
		if fault.KindOf(a.err) != fault.Unavailable {
			c.primary.failing.Store(0)
			c.primary.isPartner.Store(a.fromPartner)
			c.primary.gate.open()
		}
		return append(reply[:0], a.reply...), false, a.err
	}

	// Neither server has answered as the primary. Record since when that is so, and make held calls
	// wait. The call may be tried again, unless the error says that a newer ostor is needed.
	c.primary.failing.CompareAndSwap(0, time.Now().UnixNano())
	if ctx.Err() == nil {
		c.primary.gate.shut()
	}
	if errors.Is(a.err, fault.Elsewhere) {
		a.err = notSent{fault.Wrap(fault.Unavailable, a.err, "no name server answers for the records of %s", c.home)}
	}
	return reply[:0], !fault.IsNewer(a.err), a.err
}

// ask sends a call to one of the two servers.
func (c primaryCaller) ask(ctx context.Context, partner bool, op uint16, request []byte) answer {
	to := c.assigned
	if partner {
		to = c.partner
	}
	reply, err := to.Call(ctx, op, request, nil)
	return answer{reply, err, partner}
}

// askInTurn asks the server that answered last, and then the other one if the first did not execute
// the call.
func (c primaryCaller) askInTurn(ctx context.Context, op uint16, request []byte) answer {
	const idempotent = false
	partnerFirst := c.primary.isPartner.Load()
	if a := c.ask(ctx, partnerFirst, op, request); a.final(idempotent) {
		return a
	}
	return c.ask(ctx, !partnerFirst, op, request)
}

// askBoth is like askInTurn, for idempotent calls. It also asks the second server if the first one
// does not answer soon, because a frozen server returns no error. While one server is silent,
// askBoth keeps asking the other one, which will soon become the primary.
func (c primaryCaller) askBoth(ctx context.Context, op uint16, request []byte) answer {
	const idempotent = true
	// Begin with the server that has given the last answer: the partner, or the assigned server.
	partnerFirst := c.primary.isPartner.Load()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, 2) // at most one call to each server runs at a time
	running := 0
	begin := func(partner bool) {
		running++
		go func() { answers <- c.ask(ctx, partner, op, request) }() // ends at the latest when ctx is cancelled
	}

	begin(partnerFirst)
	// partnerNext is true if the partner is asked when the timer fires, and false if the assigned
	// server is asked then.
	partnerNext := !partnerFirst
	timer := time.NewTimer(askSecondAfter)
	defer timer.Stop()
	for askedBoth := false; ; {
		select {
		case <-timer.C:
			askedBoth = true
			begin(partnerNext)
		case a := <-answers:
			running--
			bothFailed := askedBoth && running == 0
			// An answer is final unless the other server may be the primary, and should be asked.
			if a.final(idempotent) || bothFailed {
				return a
			}
			// If the second server was not asked yet, ask it at once.
			timer.Stop()
			if !askedBoth {
				askedBoth = true
				begin(partnerNext)
			}
			// This server is not the primary, but becomes it if the other one stays silent. So ask
			// it again soon.
			if fault.KindOf(a.err) == fault.Elsewhere {
				partnerNext = a.fromPartner
				timer.Reset(askAgainAfter)
			}
		}
	}
}

// Replicate sends a message of a name server to its partner, whose id is to.
func (t *Topology) Replicate(ctx context.Context, to cluster.ServiceID, m cluster.ReplicaMessage) (
	cluster.ReplicaReply, error) {
	v := t.view.Load()
	if at, found := slices.BinarySearch(v.volume.Names, to); found {
		if r, ok := v.names[at].(cluster.Replicator); ok {
			return r.Replicate(ctx, m)
		}
	}
	return cluster.ReplicaReply{}, fault.New(fault.NotSupported,
		"name server %s stores no copies of the records of others", to)
}

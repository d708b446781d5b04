package discovery

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
)

// While calls wait at a gate for a service, the gate probes the service every quickProbe. After
// quickFor, which is long enough for a handover, the gate slows down to slowProbe.
const (
	quickProbe = 50 * time.Millisecond
	slowProbe  = 250 * time.Millisecond
	quickFor   = 3 * time.Second
)

// destination is the receiver for which calls wait while it does not answer. It is either one
// server, or the pair of name servers that keep the same records.
type destination interface {
	// probe starts to check whether the destination is back, and does not wait for the result. A
	// successful check opens the gate. probe reports whether one of the waiting calls should also
	// be sent as a trial.
	probe() (trial bool)
}

// gate is where the calls of held requests wait for a destination that does not answer. The calls
// sleep, and one goroutine probes the destination for all of them. So many waiting calls cost
// nothing but memory.
type gate struct {
	t       *Topology
	service cluster.ServiceID
	to      destination

	// isShut says that the destination does not answer. New calls wait, and the calls that are
	// already in flight count as held too.
	isShut atomic.Bool

	mu       sync.Mutex
	calls    []gateCall // the calls that are in flight or asleep
	free     []int      // the indexes of the unused elements of calls
	sleepers int        // the number of calls that sleep
	probing  bool       // the goroutine of probeForSleepers runs
	// The channel "opened" is closed to wake all sleeping calls. The field is then nil until the
	// next call goes to sleep.
	opened chan struct{}
	trial  chan struct{} // wakes one sleeping call, which then tries the destination
}

// gateCall is a call of a request that can be held.
type gateCall struct {
	request hold.Request
	held    bool // request.Begin has succeeded, and request.End was not called yet
}

// enter registers a call of the request r at the gate. It returns the call's index in g.calls, by
// which the other methods know the call. If the gate is shut, the request counts as held at once.
func (g *gate) enter(r hold.Request) (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if last := len(g.free) - 1; last >= 0 {
		n = g.free[last]
		g.free = g.free[:last]
	} else {
		n = len(g.calls)
		g.calls = append(g.calls, gateCall{})
	}
	g.calls[n].request = r
	if g.isShut.Load() {
		g.holdLocked(n)
	}
	return n
}

// leave removes the call g.calls[n] from the gate. If the call was marked as held, leave tells the
// call's request that this wait has ended.
func (g *gate) leave(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.releaseLocked(n)
	g.calls[n].request = nil
	g.free = append(g.free, n)
}

// holdLocked marks the request of call n as held, unless it is held already. It returns false if
// the request must not wait.
func (g *gate) holdLocked(n int) bool {
	c := &g.calls[n]
	c.held = c.held || c.request.Begin(uint64(g.service))
	return c.held
}

// releaseLocked undoes holdLocked: the request of call n stops counting as held.
func (g *gate) releaseLocked(n int) {
	if c := &g.calls[n]; c.held {
		c.held = false
		c.request.End(uint64(g.service))
	}
}

// shut is called when the destination has not answered. It marks all calls as held, so that the
// gateway stops counting their requests as running. Otherwise calls to a frozen server would use up
// the gateway's capacity until they time out.
func (g *gate) shut() {
	if g.isShut.Load() {
		return
	}
	g.mu.Lock()
	g.isShut.Store(true)
	g.holdAllLocked()
	// g.free lists the unused elements of g.calls.
	hasCalls := len(g.calls) > len(g.free)
	g.mu.Unlock()
	if hasCalls {
		// Probe at once. If the call has failed for a reason of its own, the gate then opens again
		// quickly, and the other calls are hardly delayed.
		g.to.probe()
	}
}

// holdAllLocked marks the requests of all calls at the gate as held.
func (g *gate) holdAllLocked() {
	for n := range g.calls {
		if g.calls[n].request != nil {
			g.holdLocked(n)
		}
	}
}

// holdCalls marks the calls at all gates as held. It is called while the mount hangs: servers then
// still answer pings, so no gate shuts, but they may not answer calls. The caller must call
// releaseTransfers when its operation on the mount has returned.
func (t *Topology) holdCalls() {
	var gates []*gate
	t.mu.Lock()
	for _, r := range t.names {
		gates = append(gates, &r.gate)
	}
	for _, r := range t.objects {
		gates = append(gates, &r.gate)
	}
	for _, p := range t.primaries {
		gates = append(gates, &p.gate)
	}
	t.mu.Unlock()
	for _, g := range gates {
		g.mu.Lock()
		g.holdAllLocked()
		g.mu.Unlock()
	}
}

// releaseTransfers ends the held state of the calls to object servers whose gates are open. It is
// called when the mount answers again. Other calls count as held until they end, but the transfer
// of an object can take too long for that.
func (t *Topology) releaseTransfers() {
	for _, s := range t.view.Load().objects {
		if r, ok := s.(*remoteObject); ok {
			r.gate.mu.Lock()
			if !r.gate.isShut.Load() {
				r.gate.releaseAllLocked()
			}
			r.gate.mu.Unlock()
		}
	}
}

// releaseAllLocked ends the held state of all calls at the gate.
func (g *gate) releaseAllLocked() {
	for n := range g.calls {
		g.releaseLocked(n)
	}
}

// open is called when the destination has answered, and wakes the sleeping calls.
//
// Calls to name servers count as held until they end, so that thousands of woken calls do not crowd
// out other requests. Calls to object servers are released at once, because a transfer can take
// very long.
func (g *gate) open() {
	if !g.isShut.Load() {
		return
	}
	transfers := g.carriesTransfers()
	if transfers {
		// Uploads that wait for other object servers can go to this one. They are woken after g.mu
		// is unlocked.
		defer g.t.wakeUploads()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isShut.Store(false)
	if transfers {
		g.releaseAllLocked()
	}
	g.wakeLocked()
}

// wake wakes all sleeping calls, so that each checks whether it should go on waiting.
func (g *gate) wake() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.wakeLocked()
}

// wakeLocked wakes all calls that sleep at the gate.
func (g *gate) wakeLocked() {
	if g.opened != nil {
		close(g.opened)
		g.opened = nil
	}
}

// beginSleep marks the request of call n as held, and registers the call as a sleeper until it
// calls endSleep. It returns the channels that wake the call. ok is false if the call must not
// wait.
func (g *gate) beginSleep(n int) (opened, trial <-chan struct{}, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.holdLocked(n) {
		return nil, nil, false
	}
	if g.opened == nil {
		g.opened = make(chan struct{})
	}
	if g.trial == nil {
		g.trial = make(chan struct{})
	}
	g.sleepers++
	if !g.probing {
		g.probing = true
		// The goroutine ends when no call sleeps any more, or with Topology.Close.
		go g.probeForSleepers()
	}
	return g.opened, g.trial, true
}

// endSleep ends the sleep of call n. If the call goes to an object server and the gate is open,
// endSleep also ends the call's held state. The gate may have opened before the call began to
// sleep, and then nobody else would do that.
func (g *gate) endSleep(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sleepers--
	if g.carriesTransfers() && !g.isShut.Load() {
		g.releaseLocked(n)
	}
}

// carriesTransfers reports whether the gate is that of an object server, whose calls can be long
// transfers.
func (g *gate) carriesTransfers() bool { return g.service.Type() == cluster.TypeObject }

// probeForSleepers probes the destination for as long as calls sleep. It also wakes the sleepers
// when their time limit may have become shorter: this host is cut off, a stall has ended, or the
// service has left the volume.
func (g *gate) probeForSleepers() {
	begin := time.Now()
	before := Connected
	serviceHasLeft := false
	for g.keepProbing() {
		connectivity := g.t.noteConnectivity()
		stallEnded := before == Stalled && connectivity != Stalled
		if connectivity == CutOff || stallEnded {
			g.wake()
		}
		if !serviceHasLeft && g.hasLeft() {
			serviceHasLeft = true
			g.wake()
		}
		before = connectivity

		// If probe asks for a trial, wake one sleeping call. That call is then sent, and shows
		// whether the destination is back.
		if g.to.probe() {
			select {
			case g.trial <- struct{}{}:
			default:
			}
		}
		next := quickProbe
		if time.Since(begin) > quickFor {
			next = slowProbe
		}
		_ = pause.For(g.t.ctx, next)
	}
}

// hasLeft reports whether the service was removed from the volume. Nobody will start such a service
// again.
func (g *gate) hasLeft() bool {
	v := g.t.view.Load()
	return v.objects[g.service] == nil && !slices.Contains(v.volume.Names, g.service)
}

// keepProbing reports whether probeForSleepers must go on. It records the answer in g.probing, so
// that the next sleeper starts a new goroutine if this one ends.
func (g *gate) keepProbing() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.probing = g.sleepers > 0 && g.t.ctx.Err() == nil
	return g.probing
}

// When the mount has not been read for stallPolls poll intervals, either the mount has stalled or
// this process was paused.
const stallPolls = 10

// noteConnectivity returns the connectivity. If the mount has stalled or this process was paused,
// it also records the time in t.stalled, which lets held calls wait longer.
func (t *Topology) noteConnectivity() Connectivity {
	c := t.Connectivity()
	if c == Stalled || t.MountSilence() > stallPolls*t.opts.PollEvery {
		t.stalled.Store(t.age())
	}
	return c
}

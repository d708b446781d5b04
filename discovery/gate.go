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

// Pauses between two probes of a service for which calls wait. A handover ends within quickFor.
const (
	quickProbe = 50 * time.Millisecond
	slowProbe  = 250 * time.Millisecond
	quickFor   = 3 * time.Second
)

// destination is what the calls behind a gate go to: a server, or the two that keep some records.
type destination interface {
	// probe starts to look whether the destination is back, which opens the gate. It reports
	// whether one of the waiting calls should try, too.
	probe() (trial bool)
}

// gate is where the calls of held requests wait for a destination. They sleep, and one goroutine
// probes for all of them. So their number costs nothing but memory.
type gate struct {
	t       *Topology
	service cluster.ServiceID
	to      destination

	// isShut says that the destination does not answer. New calls wait, and those that are under
	// way count as held, too.
	isShut atomic.Bool

	mu       sync.Mutex
	calls    []gateCall    // that are under way or sleep
	free     []int         // indexes of calls without a request
	sleepers int           // calls that sleep
	probing  bool          // the goroutine runs
	opened   chan struct{} // closed when the sleepers should look again; nil = there are none
	trial    chan struct{} // wakes one sleeper
}

// gateCall is a call of a request that can be held.
type gateCall struct {
	request hold.Request
	held    bool // between its Begin and End
}

// enter adds a call, and returns its index for the other methods.
func (g *gate) enter(r hold.Request) (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if last := len(g.free) - 1; last >= 0 {
		n, g.free = g.free[last], g.free[:last]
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

func (g *gate) leave(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.releaseLocked(n)
	g.calls[n].request = nil
	g.free = append(g.free, n)
}

// holdLocked reports whether a call may wait.
func (g *gate) holdLocked(n int) bool {
	c := &g.calls[n]
	c.held = c.held || c.request.Begin(uint64(g.service))
	return c.held
}

func (g *gate) releaseLocked(n int) {
	if c := &g.calls[n]; c.held {
		c.held = false
		c.request.End(uint64(g.service))
	}
}

// shut is called when the destination has not answered. All calls give up their places at the
// gateway. Otherwise those to a frozen server would keep them until they time out.
func (g *gate) shut() {
	if g.isShut.Load() {
		return
	}
	g.mu.Lock()
	g.isShut.Store(true)
	g.holdAllLocked()
	hasCalls := len(g.calls) > len(g.free)
	g.mu.Unlock()
	if hasCalls { // so that a call that fails for a reason of its own hardly delays the others
		g.to.probe()
	}
}

func (g *gate) holdAllLocked() {
	for n := range g.calls {
		if g.calls[n].request != nil {
			g.holdLocked(n)
		}
	}
}

// holdCalls is called while the mount hangs. Servers answer pings then, but perhaps no calls. The
// caller must call releaseTransfers when its operation on the mount has returned.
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

// releaseTransfers is called when the mount answers again, for the reason that open gives.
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

func (g *gate) releaseAllLocked() {
	for n := range g.calls {
		g.releaseLocked(n)
	}
}

// open is called when the destination has answered. Calls of name servers count as held until they
// end, so that thousands of them do not crowd others out. Transfers can take too long for that.
func (g *gate) open() {
	if !g.isShut.Load() {
		return
	}
	transfers := g.carriesTransfers()
	if transfers {
		defer g.t.wakeUploads() // without mu
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isShut.Store(false)
	if transfers {
		g.releaseAllLocked()
	}
	g.wakeLocked()
}

// wake lets all sleepers look again.
func (g *gate) wake() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.wakeLocked()
}

func (g *gate) wakeLocked() {
	if g.opened != nil {
		close(g.opened)
		g.opened = nil
	}
}

// lieDown makes a call a sleeper until it calls getUp. It returns false if the call must not wait.
func (g *gate) lieDown(n int) (opened, trial <-chan struct{}, ok bool) {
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
		go g.probeForSleepers() // ends with the last sleeper, or with Close
	}
	return g.opened, g.trial, true
}

// getUp ends the sleep of a call. The gate may have opened before the call lay down, so that
// nobody else would release a transfer.
func (g *gate) getUp(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sleepers--
	if g.carriesTransfers() && !g.isShut.Load() {
		g.releaseLocked(n)
	}
}

func (g *gate) carriesTransfers() bool { return g.service.Type() == cluster.TypeObject }

// probeForSleepers probes the destination, and wakes the sleepers when the connectivity changes.
func (g *gate) probeForSleepers() {
	begin := time.Now()
	before := Connected
	left := false
	for g.keepProbing() {
		now := g.t.noteConnectivity()
		if now == CutOff || before == Stalled && now != Stalled {
			g.wake()
		}
		if !left && g.hasLeft() {
			left = true
			g.wake()
		}
		before = now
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

// hasLeft reports whether the volume has the service no more. Then nobody starts it again.
func (g *gate) hasLeft() bool {
	v := g.t.view.Load()
	return v.objects[g.service] == nil && !slices.Contains(v.volume.Names, g.service)
}

func (g *gate) keepProbing() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.probing = g.sleepers > 0 && g.t.ctx.Err() == nil
	return g.probing
}

// stallPolls is how many polls must have been missed for a stall, or for a pause of this process.
const stallPolls = 10

// noteConnectivity returns the connectivity, and remembers the last stall or pause.
func (t *Topology) noteConnectivity() Connectivity {
	o := t.Connectivity()
	if o == Stalled || t.MountSilence() > stallPolls*t.opts.PollEvery {
		t.stalled.Store(t.age())
	}
	return o
}

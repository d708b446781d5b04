package main

// Each class of faults is one bit, so that a set of classes is a number.
const (
	faultFreeze = 1 << iota
	faultSlow
	faultStuck
	faultCrash
	faultKill
	faultStop
	faultPing
	faultMount
	faultHeartbeats
	faultPower
	faultCache
	faultPause
	faultRestore
	faultsEndBit
	allFaults = faultsEndBit - 1
)

var faultNames = []string{
	"freeze", "slow-io", "stuck-io", "crash", "kill", "clean-stop", "ping-cut", "mount-cut", "stale-heartbeats",
	"storage-power", "stale-cache", "pause", "replaced-directory",
}

// mayFail reports whether faults of a class are possible now.
func (w *World) mayFail(class int) bool { return w.faults&class != 0 && w.now < faultsEnd }

// every calls the function fault at random intervals until the time faultsEnd, if the run allows
// faults of this class. The mean interval is the argument mean, in ms, divided by the run's
// intensity.
func (w *World) every(class int, mean int64, fault func()) {
	var again func()
	again = func() {
		if w.now >= faultsEnd {
			return
		}
		if w.mayFail(class) {
			fault()
		}
		w.after(1+w.random(int64(float64(2*mean)/w.intensity)), again)
	}
	w.after(w.random(2*mean), again)
}

// faultTime returns a random duration of at most longest ms for a fault. Half of the time, it is at
// most a sixth of that. The fault does not last beyond faultsEnd, the time after which no faults
// happen.
func (w *World) faultTime(longest int64) int64 {
	if w.chance(0.5) {
		longest /= 6
	}
	return min(1+w.random(longest), faultsEnd-w.now+1)
}

// scheduleFaults schedules all faults that can hit the host, each with its mean interval. N is the
// unit of time for leases.
func (h *Host) scheduleFaults() {
	w := h.w
	w.every(faultFreeze, 25*N, h.freeze)
	w.every(faultCrash, 60*N, h.crash)
	w.every(faultKill, 40*N, func() {
		if p := h.anyProcess(); p != nil {
			p.exit("killed")
		}
	})
	w.every(faultStop, 40*N, func() {
		if p := h.anyProcess(); p != nil {
			p.run(p.stop)
		}
	})
	// Make the pings to a random host fail for a while.
	w.every(faultPing, 20*N, func() { h.noPing[w.random(hostCount)] = w.now + w.faultTime(30*N) })
	w.every(faultMount, 50*N, h.loseMount)
	w.every(faultHeartbeats, 15*N, func() {
		// Let this host see the heartbeats of a random host late, or on time again.
		other := w.random(hostCount)
		h.lag[other] = w.random(10 * N)
		if w.chance(0.5) {
			h.lag[other] = 0
		}
	})
	// A backup is a fault too, because it fills the host's cache with content that will become
	// stale.
	w.every(faultCache, 15*N, h.backup)
	w.every(faultPause, 90*N, h.pause)
	w.every(faultPause, 150*N, h.sleep)
	if w.rules.shortLeases {
		w.every(faultMount, 80*N, h.evict)
	}
}

// anyProcess returns the process of a random service, or nil when the host has none.
func (h *Host) anyProcess() *Process { return h.processes[h.w.random(int64(len(h.w.services)))] }

// freeze stops one process or the whole host for a while.
func (h *Host) freeze() {
	w := h.w
	d := w.faultTime(30 * N)
	if p := h.anyProcess(); p != nil && w.chance(0.4) {
		p.frozenUntil = max(p.frozenUntil, w.now+d)
		w.logf("%s frozen for %d ms", p.name(), d)
		return
	}
	if w.rules.clockStops && w.now >= h.frozenUntil {
		// In this mutant the host's clock stands still during the freeze, and so falls behind.
		// h.stolen counts the milliseconds that the clock has missed.
		w.after(d, func() { h.stolen += int64(float64(d) * h.clockRate) })
	}
	h.frozenUntil = max(h.frozenUntil, w.now+d)
	w.logf("host%d frozen for %d ms", h.id, d)
}

// crash kills all processes of the host, and empties its cache. The host boots again after a while.
func (h *Host) crash() {
	w := h.w
	if !h.up {
		return
	}
	w.logf("host%d crashes (boot %d)", h.id, h.boot)
	h.up = false
	h.boot++
	for i, p := range h.processes {
		if p != nil {
			p.alive = false
			h.processes[i] = nil
		}
	}
	h.forget() // empties the page cache
	w.after(w.faultTime(20*N), func() {
		h.up = true
		h.frozenUntil = 0
		w.logf("host%d is back (boot %d)", h.id, h.boot)
		h.agent(h.boot)
	})
}

// loseMount cuts the host off from the mount for a while. Half of the time it also cuts it off from
// all other hosts.
func (h *Host) loseMount() {
	w := h.w
	h.noMount = w.now + w.faultTime(25*N)
	if w.chance(0.5) {
		for i, other := range w.hosts {
			other.noPing[h.id] = h.noMount
			h.noPing[i] = h.noMount
		}
	}
	w.logf("host%d loses the mount until %.3fs", h.id, float64(h.noMount)/1000)
}

package main

import "fmt"

// Process is one process of a service, and the generation that it tries to own.
type Process struct {
	w          *World
	host       *Host
	boot       int // the host's boot number when the process started
	service    *Service
	generation int64

	alive, serving, stopping bool
	frozenUntil              int64
	inFlight                 int // how many I/O operations have not returned yet

	// The state of the lease. The times are on the host's clock.
	claimed     *Claim // nil until the claim exists
	silentSince int64  // when the old owner became silent
	waitSince   int64
	deadline    int64  // the process must not reply after this time
	lapseAt     int64  // when the lease lapses; later than deadline only for a short lease
	proof       string // why the wait for the old owner has ended: none, release, exit, boot or timeout
	shortReads  int    // how often recovery has seen less of the old log than its owner had announced as durable

	// The state of renewals, and of the faults that they must survive.
	renewing     bool
	blocked      []func() // steps that wait for a renewal
	unblocked    int      // steps that a renewal has woken, and that have not run yet
	detached     bool     // the directory was replaced, so the files that the process has open are not on the mount
	cachedUntil  int64    // the true time until which listings come from a cache
	cachedHigher bool     // the cached listing has a higher claim
	slept        bool     // the host has slept since the last renewal began
	evictedUntil int64    // the true time until which the host is evicted without knowing it

	// The data of the service.
	manifest *Manifest
	state    [keyCount]entry // the value of each key, with all durable log records applied
	changed  [keyCount]bool  // which keys have changed since the last checkpoint
	root     *Root           // the newest durable root
	ownRoot  bool            // the field "root" is in the tree file that this process writes

	// The redo log.
	queue      []request
	committing bool
	durableLSN int64
	nextLSN    int64
	tail       int64 // the log records up to this LSN may be overwritten

	// The free space.
	freeBlocks, freePages []Address
	pins                  map[Address]int  // the number of readers of each block
	freeLater             map[Address]bool // the blocks to free when their last reader has finished
	checkpointing         bool
	moving                [keyCount]bool
}

// entry is the value that the service stores for a key.
type entry struct {
	version int64
	block   Address // the address "nowhere" if the key is deleted
	has     bool    // the key was written or deleted at least once
}

// request is a log record that waits for its commit, with the function to call when it is durable.
type request struct {
	record *Record
	done   func()
}

func (p *Process) name() string {
	return fmt.Sprintf("svc%d gen%d host%d", p.service.id, p.generation, p.host.id)
}

// valid reports whether the process may still reply.
func (p *Process) valid() bool { return p.host.clock() < p.deadline }

// run calls the function do in the process, unless the process is dead. While the process is
// frozen, the calls wait, and then run in random order.
func (p *Process) run(do func()) {
	if !p.alive {
		return
	}
	if t := max(p.frozenUntil, p.host.frozenUntil); p.w.now < t {
		p.w.after(t-p.w.now+p.w.random(60), func() { p.run(do) })
		return
	}
	do()
}

// after calls the function do in the process, once d ms have passed on the host's clock.
func (p *Process) after(d int64, do func()) {
	p.w.after(p.host.trueTime(d), func() { p.run(do) })
}

// io issues an I/O operation, and has two callbacks. The callback land runs when the operation
// reaches the storage, even if the process is dead by then. Its argument torn is true if only a
// part arrives. The other callback, returned, runs in the process when the operation has succeeded.
func (p *Process) io(land func(torn bool), returned func()) {
	p.ioByName(func(torn bool) {
		if !p.detached {
			land(torn)
		}
	}, returned)
}

// ioByName is like io for an operation that goes by a path instead of an open file. It takes effect
// even after the directory was replaced.
func (p *Process) ioByName(land func(torn bool), returned func()) {
	o := &operationIO{p: p, boot: p.host.boot, land: land, returned: returned, waiting: true}
	p.inFlight++
	latency := p.w.latency()
	if p.w.now < faultsEnd && p.w.now+latency > faultsEnd+N {
		// Shorten a slow operation so that it returns soon after the end of all faults, and the
		// service can recover.
		latency = faultsEnd + 1 + p.w.random(N) - p.w.now
	}
	p.w.after(latency, o.arrive)
}

// latency returns a random duration for an I/O operation, in ms. Most take 1 to 14 ms. While faults
// are possible, a few take up to about 2N, 6N or 40N, and the longer ones are rarer.
func (w *World) latency() int64 {
	// Dividing by the intensity of the run's faults makes slow operations more likely in intense
	// runs.
	x := w.rand.Float64() / w.intensity
	switch {
	case x < 0.0002 && w.mayFail(faultStuck):
		return w.random(40 * N)
	case x < 0.0012 && w.mayFail(faultSlow):
		return w.random(6 * N)
	case x < 0.006 && w.mayFail(faultSlow):
		return 100 + w.random(2*N)
	}
	return 1 + w.random(14)
}

// operationIO is an I/O operation on its way to the storage and back.
type operationIO struct {
	p        *Process
	boot     int // the host's boot number when the operation was issued
	land     func(torn bool)
	returned func()
	waiting  bool // the process has no answer yet
}

// arrive is called when the operation should reach the storage. It lets the operation land and
// answers the process, unless a fault of the host loses or delays it.
func (o *operationIO) arrive() {
	p := o.p
	w := o.p.w
	h := o.p.host
	torn := false
	switch {
	case h.boot != o.boot:
		// The host has crashed since it issued the operation. Half of such operations are lost, a
		// quarter are torn, and the rest still land.
		x := w.rand.Float64()
		if x < 0.5 {
			return
		}
		torn = x < 0.75
	case w.now < h.frozenUntil && w.chance(0.5):
		// The client of the mount is frozen with its host, and sends the operation later.
		w.after(h.frozenUntil-w.now+1+w.random(20), o.arrive)
		return
	case h.mountAway():
		o.hang()
		return
	}
	// For the statistics, count an operation that lands after a newer owner has taken over.
	if owner := p.service.owner; owner != nil && owner.generation > p.generation {
		w.count[countLateIO]++
	}
	o.land(torn)
	if !o.waiting {
		// The process has already got an error for this operation, so it gets no second answer.
		return
	}
	const failed = false
	if w.faults&faultSlow != 0 && w.chance(0.001) && w.now < faultsEnd {
		// The operation has landed, but its answer is slow.
		w.after(w.random(3*N), func() { o.answer(failed) })
		return
	}
	o.answer(failed)
}

// hang delays an operation until the mount is back. Sometimes the process gets an error before
// that, and the operation then lands later or never.
func (o *operationIO) hang() {
	w := o.p.w
	back := o.p.host.noMount - w.now // the time until the mount is back
	// With some probability the waiting process gets an error. In half of these cases the operation
	// never lands, and otherwise it lands even later.
	if o.waiting && w.chance(0.15) {
		const failed = true
		w.after(w.random(3*N)+1, func() { o.answer(failed) })
		o.waiting = false
		if w.chance(0.5) {
			return
		}
		back += w.random(8 * N)
	}
	w.after(back+1+w.random(20), o.arrive)
}

// answer returns the result of the operation to the process. After a failure the process exits, and
// does not retry.
func (o *operationIO) answer(failed bool) {
	p := o.p
	p.run(func() {
		p.inFlight--
		if failed {
			p.exit("I/O error")
			return
		}
		o.returned()
	})
}

// exit ends the process. The agent of the host notices that a little later, and records the exit in
// a new file on the mount, as soon as it can reach the mount.
func (p *Process) exit(why string) {
	if !p.alive {
		return
	}
	p.alive = false
	p.w.logf("%s exits: %s (%d I/Os in flight)", p.name(), why, p.inFlight)
	h := p.host
	s := p.service
	w := p.w
	if h.processes[s.id] == p {
		h.processes[s.id] = nil
	}
	// A process that has never created its claim has no exit to record.
	if p.claimed == nil {
		return
	}

	boot := h.boot
	// recordExit tries again until the agent runs and can reach the mount.
	var recordExit func()
	recordExit = func() {
		switch {
		case h.boot != boot: // the agent has crashed with its host
		case w.now < h.frozenUntil:
			w.after(h.frozenUntil-w.now, recordExit)
		case h.mountAway():
			// h.noMount is the time until which the mount is unreachable. Try again 5 ms after
			// that.
			w.after(h.noMount-w.now+5, recordExit)
		default:
			s.exits[p.generation] = p.claimed
		}
	}
	w.after(5+w.random(300), recordExit)
}

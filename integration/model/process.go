package main

import "fmt"

// Process is one process of a service, and the generation that it tries to own.
type Process struct {
	w          *World
	host       *Host
	boot       int // of the host, when the process started
	service    *Service
	generation int64

	alive, serving, stopping bool
	frozenUntil              int64
	inFlight                 int // I/O operations

	// Ownership. Times come from the host's clock.
	claimed     *Claim // nil until the claim exists
	silentSince int64  // when the old owner became silent
	waitSince   int64
	deadline    int64  // no replies after it
	lapseAt     int64  // later than deadline only for a short lease
	proof       string // why the process could stop waiting early
	shortReads  int    // how often the old log was shorter than its high-water mark

	// Lapses.
	renewing     bool
	blocked      []func() // steps that wait for a renewal
	unblocked    int      // steps that a renewal has woken, and that have not run yet
	detached     bool     // its open files have been replaced by others
	cachedUntil  int64    // true time until which listings come from a cache
	cachedHigher bool     // the cached listing has a higher claim
	slept        bool     // its host has slept since its last renewal began
	evictedUntil int64    // true time until which its host is evicted, and does not know it

	// State.
	manifest *Manifest
	state    [keyCount]entry // up to durableLSN
	changed  [keyCount]bool  // since the last checkpoint
	root     *Root           // newest durable one
	ownRoot  bool            // root is in the own tree

	// Log.
	queue      []request
	committing bool
	durableLSN int64
	nextLSN    int64
	tail       int64 // older log records are no longer needed

	// Space.
	freeBlocks, freePages []Address
	pins                  map[Address]int  // readers of a block
	freeLater             map[Address]bool // blocks to free after their last reader
	checkpointing         bool
	moving                [keyCount]bool
}

// entry is the value that the service stores for a key.
type entry struct {
	version int64
	block   Address // nowhere = deleted
	has     bool
}

// request is a log record, and the client that waits for it.
type request struct {
	record *Record
	done   func()
}

func (p *Process) name() string {
	return fmt.Sprintf("svc%d gen%d host%d", p.service.id, p.generation, p.host.id)
}

// valid reports whether the process may still reply.
func (p *Process) valid() bool { return p.host.clock() < p.deadline }

// run calls do in the process, unless it is dead. A frozen process calls it later, in any order.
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

// after calls do in the process after d ms of the host's clock.
func (p *Process) after(d int64, do func()) {
	p.w.after(p.host.trueTime(d), func() { p.run(do) })
}

// io issues an I/O operation. It calls land when the operation reaches the storage, even if the
// process is dead by then. torn means that only a part arrives. It calls returned in the process
// when the operation has succeeded.
func (p *Process) io(land func(torn bool), returned func()) {
	p.ioByName(func(torn bool) {
		if !p.detached {
			land(torn)
		}
	}, returned)
}

// ioByName is io for an operation that uses no open file, and so finds a replaced directory.
func (p *Process) ioByName(land func(torn bool), returned func()) {
	o := &operationIO{p: p, boot: p.host.boot, land: land, returned: returned, waiting: true}
	p.inFlight++
	latency := p.w.latency()
	if p.w.now < faultsEnd && p.w.now+latency > faultsEnd+N { // faults end for live processes
		latency = faultsEnd + 1 + p.w.random(N) - p.w.now
	}
	p.w.after(latency, o.arrive)
}

// latency returns the duration of an I/O operation. Slow ones are rare.
func (w *World) latency() int64 {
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

type operationIO struct {
	p        *Process
	boot     int // of the host, when the operation was issued
	land     func(torn bool)
	returned func()
	waiting  bool // the process has no answer yet
}

// arrive is called when the operation should reach the storage.
func (o *operationIO) arrive() {
	p := o.p
	w := o.p.w
	h := o.p.host
	torn := false
	switch {
	case h.boot != o.boot: // the kernel that issued it is gone: the operation is lost, torn, or still lands
		x := w.rand.Float64()
		if x < 0.5 {
			return
		}
		torn = x < 0.75
	case w.now < h.frozenUntil && w.chance(0.5): // the client of the mount is frozen too, and sends the operation later
		w.after(h.frozenUntil-w.now+1+w.random(20), o.arrive)
		return
	case h.mountAway():
		o.hang()
		return
	}
	if owner := p.service.owner; owner != nil && owner.generation > p.generation {
		w.count[countLateIO]++
	}
	o.land(torn)
	if !o.waiting {
		return
	}
	if w.faults&faultSlow != 0 && w.chance(0.001) && w.now < faultsEnd { // the answer also takes time
		w.after(w.random(3*N), func() { o.answer(false) })
		return
	}
	o.answer(false)
}

// hang waits for the mount. The process may get an error. Then the operation lands later or never.
func (o *operationIO) hang() {
	w := o.p.w
	back := o.p.host.noMount - w.now
	if o.waiting && w.chance(0.15) {
		w.after(w.random(3*N)+1, func() { o.answer(true) })
		o.waiting = false
		if w.chance(0.5) {
			return
		}
		back += w.random(8 * N)
	}
	w.after(back+1+w.random(20), o.arrive)
}

// answer returns the result to the process. After a failed write or fsync the process ends without
// another try.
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

// exit ends the process. The agent of the host sees that, and records it on the mount under a new
// name.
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
	if p.claimed == nil {
		return
	}
	boot := h.boot
	var note func()
	note = func() {
		switch {
		case h.boot != boot:
		case w.now < h.frozenUntil:
			w.after(h.frozenUntil-w.now, note)
		case h.mountAway():
			w.after(h.noMount-w.now+5, note)
		default:
			s.exits[p.generation] = p.claimed
		}
	}
	w.after(5+w.random(300), note)
}

package sim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/fstest/stalefs"
)

// host is a machine. It has a clock, a local directory, a mount, and at most one process of each
// service.
type host struct {
	w     *world
	id    uint64
	rate  float64       // the speed of the host's clock; 1 = exact
	base  time.Duration // what the host's clock shows at the start of the run
	local *memfs.FS

	endsAtDeadline bool // the host runs release 0.3.0, whose leases end at their deadline
	short          bool // the host takes short leases

	cache stalefs.Cache // the page cache of the host's mount

	mu       sync.Mutex // guards the following fields
	up       bool
	boot     uint64
	frozen   time.Time     // when the host's freeze ends
	cut      time.Time     // when the host gets its mount back
	isolated time.Time     // when the host can be reached over the network again
	slow     time.Time     // when the host's I/O stops being slow
	stolen   time.Duration // how much time the clock has missed; only for the mutant clockStops
	procs    map[*service]*process
	evicted  time.Time              // when the host's eviction from the mount ends; see evict
	wakes    time.Time              // when the host's last suspension ends
	slept    time.Duration          // the total time of the host's suspensions
	gateway  *process               // the process of the host's gateway
	seen     map[*service]time.Time // when each service last showed signs of life on another host
}

// dir returns the directory on the mount in which the host registers its boots.
func (h *host) dir() string { return fmt.Sprintf("control/hosts/%016x", h.id) }

// registerBoot records a new boot of the host on the mount, as lease.RegisterBoot does with the
// kernel's boot id.
func (h *host) registerBoot() {
	h.mu.Lock()
	h.boot++
	boot := h.boot
	h.mu.Unlock()
	s := h.w.storage
	s.mu.Lock()
	defer s.mu.Unlock()
	f, err := s.fs.Create(fmt.Sprintf("%s/boot-%d.id-%d", h.dir(), boot, boot))
	if err == nil {
		err = f.Close()
	}
	if err == nil {
		err = s.fs.SyncDir(h.dir())
	}
	if err != nil {
		panic(err)
	}
	// A host boots with an empty page cache.
	h.cache.Clear()
}

// Now returns the CLOCK_BOOTTIME of the host.
func (h *host) Now() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.base + time.Duration(float64(time.Since(h.w.start))*h.rate) - h.stolen
}

// mountCut returns for how much longer the host has no mount. It is not positive while the mount
// works.
func (h *host) mountCut() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Until(h.cut)
}

// slowUntil returns the time until which the host's I/O is slow.
func (h *host) slowUntil() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.slow
}

// frozenFor returns for how much longer the host is frozen. It is not positive while the host runs.
func (h *host) frozenFor() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Until(h.frozen)
}

// answers reports whether the host answers a ping.
func (h *host) answers() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	// h.frozen and h.isolated are the times at which the host's freeze and its isolation end.
	return h.up && !now.Before(h.frozen) && !now.Before(h.isolated)
}

// freeze stops all processes of the host for d, unless the host is frozen for longer already.
func (h *host) freeze(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	until := time.Now().Add(d)
	if !until.After(h.frozen) {
		return
	}
	// With this mutant, the host's clock stands still during a freeze. So it misses the time that
	// this call adds to the freeze.
	if h.w.is(clockStops) {
		h.stolen += time.Duration(float64(d-max(time.Until(h.frozen), 0)) * h.rate)
	}
	h.frozen = until
}

// crash kills all processes of the host. The host boots again after d.
func (h *host) crash(d time.Duration) {
	h.mu.Lock()
	if !h.up {
		h.mu.Unlock()
		return
	}
	h.up = false
	procs := make([]*process, 0, len(h.procs))
	for _, s := range h.w.svcs {
		if p := h.procs[s]; p != nil {
			procs = append(procs, p)
		}
	}
	if h.gateway != nil {
		procs = append(procs, h.gateway)
	}
	h.mu.Unlock()
	h.w.logf("host %d crashes", h.id)
	for _, p := range procs {
		p.kill("its host crashed")
	}

	// Stay down for d, and then boot. A boot ends any freeze or suspension.
	time.Sleep(d)
	h.registerBoot()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.up = true
	h.frozen = time.Time{}
	h.wakes = time.Time{}
	h.w.logf("host %d is back, boot %d", h.id, h.boot)
}

// agent plays the host's agent for one service: it starts the service here when its owner is gone,
// or seems to be.
func (h *host) agent(ctx context.Context, s *service) {
	w := h.w
	// With these hints, two hosts claim a service at about the same time.
	claimsRace := w.hint == hintCuts || w.hint == hintClaims
	for w.sleep(3*unit/10 + w.duration(unit/2)) {
		// The agent can do nothing while its host is frozen or has lost the mount.
		if h.frozenFor() > 0 || h.mountCut() > 0 {
			continue
		}
		// There is nothing to do if the host is down, or runs a process of the service already.
		h.mu.Lock()
		busy := h.procs[s] != nil
		up := h.up
		h.mu.Unlock()
		if busy || !up {
			continue
		}

		// Take the service over if it has had no live process on another host for 4N.
		others := s.living()
		aliveElsewhere := slices.ContainsFunc(others, func(p *process) bool {
			return p.h != h && p.h.answers() && !p.isFrozen()
		})
		h.mu.Lock()
		// h.seen has the last time at which the service was alive elsewhere, or else the time of
		// the first look.
		if aliveElsewhere || h.seen[s].IsZero() {
			h.seen[s] = time.Now()
		}
		silent := time.Since(h.seen[s])
		h.mu.Unlock()
		wantsService := silent > 4*unit

		// Start at once if the service has never run, has ended on this host, or was released.
		last := s.last()
		isKnownToBeFree := last == nil || last.h == h || last.released.Load()
		if len(others) == 0 && isKnownToBeFree {
			wantsService = true
		}

		// Now and then, take a live owner for dead, and try to take its service over.
		suspicionChance := 0.004 * w.faultRate
		if w.hint == hintFreezes || w.hint == hintShort {
			suspicionChance = 0.03
		}
		if claimsRace {
			// If another host has just suspected the owner, claim the service too. Then raise no
			// new suspicion for 14N, so that the winner can finish its wait for the owner's lease.
			suspicionChance = 0
			switch since := time.Since(time.Unix(0, s.suspected.Load())); {
			case since < 7*unit/10:
				wantsService = true
				silent = max(silent, 4*unit)
			case since > 14*unit:
				suspicionChance = 0.2
			}
		}
		// With a false suspicion, the agent acts as if the owner had been silent for 4N.
		if !wantsService && w.faulty() && w.chance(suspicionChance) {
			wantsService = true
			silent = max(silent, 4*unit)
			s.suspected.Store(time.Now().UnixNano())
			// Sometimes the suspected owner really freezes, just as the new claim is written.
			if w.hint != hintClaims && w.chance(0.4) {
				for _, p := range others {
					if p.h != h {
						p.freeze(min(6*unit+w.duration(10*unit), time.Until(w.end())))
					}
				}
			}
		}

		if !wantsService {
			continue
		}
		// Hesitate at random, so that the hosts do not always claim at the same time.
		if claimsRace || w.chance(0.5) {
			h.start(ctx, s, silent)
		}
	}
}

// last returns the ended process with the newest generation.
func (s *service) last() *process {
	s.mu.Lock()
	defer s.mu.Unlock()
	var last *process
	for g, p := range s.ended {
		if last == nil || g > last.gen.Load() {
			last = p
		}
	}
	return last
}

// readAll reads every file below a directory, as a backup does. The cache of the host keeps this
// content forever, even when other hosts change the files.
func (h *host) readAll(dir string) {
	s := h.w.storage
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.mountCut() > 0 || h.frozenFor() > 0 {
		return
	}
	h.readBelow(dir)
}

// readBelow reads every file below dir into the host's cache. The caller holds the lock of the
// storage.
func (h *host) readBelow(dir string) {
	s := h.w.storage
	names, err := s.fs.List(dir)
	if err != nil {
		return
	}
	for _, name := range names {
		name = dir + "/" + name
		f, err := s.fs.OpenRead(name)
		if err != nil {
			// The name may be a directory.
			h.readBelow(name)
			continue
		}
		if size, err := f.Size(); err == nil {
			_, _ = h.cache.ReadAt(s.ids[name], f, make([]byte, size), 0)
		}
		_ = f.Close()
	}
}

// start starts a process of the service on this host, unless the host has one or is down. silent is
// how long the former owner has been silent.
func (h *host) start(ctx context.Context, s *service, silent time.Duration) {
	p := &process{w: h.w, h: h, s: s, silent: silent, dead: make(chan struct{}), stopping: make(chan struct{}),
		writerLock: make(chan struct{}, 1)}
	p.fs = &procFS{p: p, pending: make(map[string]int)}
	p.ctx, p.cancel = context.WithCancel(ctx)
	h.mu.Lock()
	if h.procs[s] != nil || !h.up {
		h.mu.Unlock()
		p.cancel()
		return
	}
	p.boot = h.boot
	h.procs[s] = p
	h.mu.Unlock()
	s.mu.Lock()
	s.procs = append(s.procs, p)
	s.mu.Unlock()
	h.w.spawn(p.live)
}

// pauseAll freezes all hosts, or stalls the mount on all of them, so that nobody takes over. The
// length of the pause varies: it can be shorter than the interval between renewals, about as long
// as a lease or a successor's wait, or much longer.
func (w *world) pauseAll() {
	// Choose a range between two neighbouring limits, and a length within it.
	limits := [...]time.Duration{0, 2 * unit, 6 * unit, 9 * unit, 12 * unit, 50 * unit}
	i := w.below(len(limits) - 1)
	stall := w.chance(0.5)
	d := min(limits[i]+w.duration(limits[i+1]-limits[i]), time.Until(w.end()))
	w.logf("all hosts pause for %v (only their mounts: %t)", d, stall)
	for _, h := range w.hosts {
		if !stall {
			h.freeze(d)
			continue
		}
		h.mu.Lock()
		h.cut = time.Now().Add(d)
		h.mu.Unlock()
	}
}

// inject starts the goroutines that cause random faults until the end of the faulty time.
func (w *world) inject() {
	// every calls f at random intervals. Their mean is shorter in runs with a high rate of faults.
	every := func(mean time.Duration, f func()) {
		w.spawn(func() {
			for w.sleep(time.Duration(float64(w.below(int(2*mean))+1) / w.faultRate)) {
				if !w.faulty() {
					return
				}
				f()
			}
		})
	}
	for _, h := range w.hosts {
		// some returns the host's process of a random service, or nil.
		some := func() *process {
			h.mu.Lock()
			defer h.mu.Unlock()
			return h.procs[w.svcs[w.below(len(w.svcs))]]
		}
		// Freeze the whole host, or one process. Here and below, w.fault returns a random duration
		// for a fault.
		every(25*unit, func() {
			d := w.fault(30 * unit)
			if p := some(); p != nil && w.chance(0.4) {
				p.freeze(d)
				w.logf("%v is frozen for %v", p, d)
				return
			}
			w.logf("host %d is frozen for %v", h.id, d)
			h.freeze(d)
		})
		every(60*unit, func() { h.crash(w.fault(20 * unit)) })

		// Some hints add faults of their own, or make a fault more frequent.
		if w.hint == hintReboots {
			every(12*unit, func() { h.crash(w.fault(unit / 2)) })
		}
		if w.hint == hintShort {
			every(60*unit, func() { h.evict(w.fault(40 * unit)) })
			every(40*unit, func() { h.suspend(unit + w.duration(7*unit)) })
		}
		if w.hint == hintKills {
			every(8*unit, func() {
				if p := some(); p != nil {
					p.kill("kill -9")
				}
			})
		}
		if w.hint == hintReleases {
			every(8*unit, func() {
				if p := some(); p != nil {
					p.askToStop()
				}
			})
		}

		// In every run, services and gateways are killed, and services are stopped cleanly.
		every(40*unit, func() {
			if p := some(); p != nil {
				p.kill("kill -9")
			}
		})
		every(40*unit, func() {
			h.mu.Lock()
			p := h.gateway
			h.mu.Unlock()
			if p != nil {
				p.kill("kill -9")
			}
		})
		every(30*unit, func() {
			if p := some(); p != nil {
				p.askToStop()
			}
		})
		every(20*unit, func() { // the host loses the network, but keeps the mount
			d := w.fault(20 * unit)
			h.mu.Lock()
			h.isolated = time.Now().Add(d)
			h.mu.Unlock()
		})
		every(50*unit, func() { // lose the mount, with or without the rest of the network
			d := w.fault(25 * unit)
			all := w.chance(0.5)
			w.logf("host %d loses the mount for %v", h.id, d)
			h.mu.Lock()
			h.cut = time.Now().Add(d)
			if all {
				h.isolated = h.cut
			}
			h.mu.Unlock()
		})
		// A backup program reads all files, and so fills the host's cache with content that will go
		// stale.
		every(15*unit, func() { h.readAll("services") })
		every(30*unit, func() { // the host's I/O is slow
			d := w.fault(6 * unit)
			h.mu.Lock()
			h.slow = time.Now().Add(d)
			h.mu.Unlock()
		})
	}

	// The remaining faults concern the whole world. All hosts pause about every 25N, whatever
	// w.faultRate is.
	if w.pauses {
		every(time.Duration(w.faultRate*float64(25*unit)), w.pauseAll)
	}
	if w.hint == hintSleeps {
		w.spawn(w.sleeper)
	}
	if w.site != nil {
		// In a cluster, the name servers move slots.
		mean := 20 * unit
		if w.hint == hintMoves {
			mean = 2 * unit
		}
		every(mean, func() { w.moveSome(context.Background()) })
		// The mount hangs on all hosts, and comes back to one host after the other.
		every(80*unit, func() {
			d := w.fault(35 * unit)
			w.logf("the mount stands still for %v", d)
			for _, h := range w.hosts {
				until := time.Now().Add(d - w.duration(d/4+1))
				h.mu.Lock()
				h.cut = until
				h.mu.Unlock()
			}
		})
	}
	if w.hint == hintWrites {
		every(8*unit, func() {
			w.n.cuts.Add(1)
			w.storage.powerCut(uint64(w.below(1 << 30)))
		})
	}
	// The disk fills up. In half of the cases it accepts writes, and drops them at the sync.
	every(60*unit, func() {
		d := w.fault(5 * unit)
		drops := w.chance(0.5)
		w.logf("the storage is full for %v, and says so at the sync: %t", d, drops)
		w.n.full.Add(1)
		w.storage.mu.Lock()
		defer w.storage.mu.Unlock()
		w.storage.full = time.Now().Add(d)
		w.storage.drops = drops
	})
	every(30*unit, func() {
		w.logf("the storage loses power")
		w.n.cuts.Add(1)
		w.storage.powerCut(uint64(w.below(1 << 30)))
	})
}

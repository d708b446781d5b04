package sim

import (
	"runtime"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/fsbackend/store"
	"ostor/internal/fault"
)

// These are the mutants for runs of single services. Each breaks one rule.
const (
	ackWithoutCheck     = "a:no deadline check after durability"
	noWait              = "b:no wait"
	waitFromSuspicion   = "c:wait from suspicion, not from the durable claim"
	sharedFiles         = "d:shared files"
	reuseWithoutCheck   = "e:recycling, reuse and unlink without the check"
	deadlineFromEnd     = "f:deadline from the end of the renewal"
	inheritTimeout      = "g:inherit after a timeout"
	noLookUp            = "h:renewal without a look-up"
	clockDrift          = "i:clock rates differ by 25 %"
	inheritBoot         = "j:inherit after a later boot"
	clockStops          = "k:the clock stands still while frozen"
	releaseWithoutDrain = "l:release without draining the I/O"
	serveBeforeManifest = "m:serve before the manifest is durable"
	lapseWithoutLookUp  = "P1:a renewal after a lapse without a look-up"
	lapseWithoutWait    = "P2:replies go on during a lapse"
	inheritExit         = "F1:inherit after a seen exit"
	bootDiffers         = "F2:a boot that differs is proof"
	proofOfLastOnly     = "F3:proof asked for the last claim only"
	sealWithoutSync     = "F4:seal without fsync"
	lookAtNextOnly      = "F6:a renewal looks at g+1 only"
	noSecondLook        = "o:blocks of objects are read through the cache only"
	syncOnlyAgain       = "p:records that a full storage has refused are synced again, but not written again"
	trustCache          = "n:another host's files are read through the cache"
)

// clock is the clock that the lease of a process reads. Mutants make it lie to certain callers.
type clock struct{ p *process }

// Now returns the time on the process's host, except where a mutant lies to one function of package
// lease.
func (c clock) Now() time.Duration {
	p := c.p
	now := p.h.Now()
	// caller(2) is the function that has called Now.
	switch p.w.mutant {
	case noWait:
		// This mutant makes the lease believe at once that it has waited long enough for the former
		// owners.
		if caller(2) == "lease.(*Lease).waitForFormerOwners" {
			now += 1000 * unit
		}
	case waitFromSuspicion:
		// This mutant backdates the claim to when the former owner fell silent, which shortens the
		// wait.
		if caller(2) == "lease.(*Lease).createClaim" {
			now -= p.silent
		}
	case shortWaitForLongLease:
		now = p.hurryShortWait(now, caller(2))
	}
	return now
}

// caller returns the name of the function that is skip frames up the stack, with its package.
func caller(skip int) string {
	pc := make([]uintptr, 1)
	runtime.Callers(skip+1, pc)
	f, _ := runtime.CallersFrames(pc).Next()
	return f.Function[strings.LastIndexByte(f.Function, '/')+1:]
}

// owner wraps the lease that the store gets, so that mutants can change its answers.
type owner struct {
	*lease.Lease
	p *process
}

var _ store.Owner = owner{}

// stillOwner returns nil if the process may act as the owner. It is lease.Lease.Check, except that
// some mutants let an owner go on for too long.
func (o owner) stillOwner() error {
	// This mutant counts a validity of 8N from the end of the last renewal, and not from its start.
	if o.p.w.is(deadlineFromEnd) && o.p.renewed.Load() {
		if o.p.h.Now() < time.Duration(o.p.renewedAt.Load())+8*unit {
			return nil
		}
		return fault.New(fault.Stale, "the deadline has passed")
	}
	if o.p.w.is(lapseWithoutWait) && o.Lapsed() {
		return nil
	}
	if o.repliesTooLong() {
		return nil
	}
	return o.Lease.Check()
}

// waits reports whether stillOwner would block until the next renewal of the lease.
func (o owner) waits() bool {
	w := o.p.w
	if o.repliesTooLong() || !o.Waits() {
		return false
	}
	// These two mutants answer without the lease's own check, and so never wait for it.
	usesOwnDeadline := w.is(deadlineFromEnd) && o.p.renewed.Load()
	return !w.is(lapseWithoutWait) && !usesOwnDeadline
}

// Check is stillOwner, except where a mutant skips the check. The store calls Check in Store.usable
// before it replies, and in other functions before it destroys something.
func (o owner) Check() error {
	switch o.p.w.mutant {
	case lostGenerationServed:
		// caller(2) is the function that has called Check.
		if o.p.names != nil && strings.HasSuffix(caller(2), "(*Store).usable") && o.p.serving.Load() {
			return nil
		}
	case ackWithoutCheck, reuseWithoutCheck:
		beforeReply := strings.HasSuffix(caller(2), "(*Store).usable")
		skipsCheck := beforeReply
		if o.p.w.is(reuseWithoutCheck) {
			skipsCheck = !beforeReply
		}
		if skipsCheck && o.p.serving.Load() {
			return nil
		}
	}
	return o.stillOwner()
}

// Inherits returns the generation whose files this owner goes on writing. Rule 5 of package lease
// allows that only after a release on the same host. Mutants inherit in further cases.
func (o owner) Inherits() (uint64, bool) {
	if prior, ok := o.Lease.Inherits(); ok {
		return prior, true
	}

	// Find the newest generation that has a manifest, and the process that has run it.
	p := o.p
	newest := uint64(0)
	for g := p.gen.Load() - 1; g > 0 && newest == 0; g-- {
		if _, err := store.ReadManifest(p.fs, p.s.dir, g); err == nil {
			newest = g
		}
	}
	p.s.mu.Lock()
	prior := p.s.ended[newest]
	p.s.mu.Unlock()

	// The death of the process "prior" is proven if it was the previous owner, ran on this host,
	// and ended without a release. This owner must also have acquired its lease without a wait.
	isPrevious := newest == p.gen.Load()-1
	diedHere := prior != nil && prior.h == p.h && !prior.released.Load()
	deathIsProven := isPrevious && diedHere && !p.waited
	// Each mutant inherits in one forbidden case: always, after a wait for the former owner, after
	// a reboot of the host, or after an exit of the process without a reboot.
	switch p.w.mutant {
	case sharedFiles:
		return newest, newest > 0
	case inheritTimeout:
		return newest, isPrevious && p.waited
	case inheritBoot:
		p.h.mu.Lock()
		defer p.h.mu.Unlock()
		return newest, deathIsProven && prior.boot < p.boot
	case inheritExit:
		return newest, deathIsProven && prior.boot == p.boot
	}
	return 0, false
}

// mutateNames lets mutants change the listing of a directory before the lease sees it. It also
// records when the lease was last renewed.
func (p *process) mutateNames(dir string, names []string) []string {
	// Once a process has its lease, each listing of the claims counts as a renewal.
	isRenewal := strings.HasSuffix(dir, "/"+fsbackend.GenDir) && p.acquired.Load()
	if isRenewal {
		p.renewedAt.Store(int64(p.h.Now()))
		p.renewed.Store(true)
	}
	switch p.w.mutant {
	case noLookUp, lookAtNextOnly, lapseWithoutLookUp:
		if !isRenewal {
			return names
		}
		if p.w.is(lapseWithoutLookUp) && !p.lease.Lapsed() {
			return names
		}
		// Hide the claims of later generations. The mutant lookAtNextOnly still sees the next one.
		own := fsbackend.GenerationName(p.gen.Load())
		next := fsbackend.GenerationName(p.gen.Load() + 1)
		var kept []string
		// A name begins with its generation in a fixed width, so generations compare as strings.
		for _, n := range names {
			digits, _, _ := strings.Cut(n, ".")
			isVisibleNext := p.w.is(lookAtNextOnly) && digits == next
			if digits <= own || isVisibleNext {
				kept = append(kept, n)
			}
		}
		return kept
	case bootDiffers:
		// A stale listing can show an earlier boot of the host than the one that the claim names.
		// The mutant takes any different boot for a proof that the owner has ended. Imitate that by
		// listing a very late boot.
		if strings.HasPrefix(dir, "control/hosts/") && len(names) > 1 && p.w.faulty() && p.w.chance(0.3) {
			return append(names, "boot-999999.differs")
		}
	}
	return names
}

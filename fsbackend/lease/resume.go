package lease

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// ErrCannotResume is the error of Acquire when rule 8 forbids Options.Resume. Nothing has changed.
var ErrCannotResume error = fault.New(fault.Precondition, "lease: the newest generation cannot be resumed")

// Resumed returns 0 if this owner has made its own claim. Otherwise this owner has resumed the
// generation of a process that has ended (rule 8 in doc.go), and the result is higher than in every
// earlier process of that generation. Together with a counter that each process starts at 0, the
// result makes a number that is unique within the generation.
func (l *Lease) Resumed() uint32 {
	if l.resumedFrom == 0 {
		return 0
	}
	// Each process that resumes the generation moves the time in the claim forward by at least a
	// second.
	return uint32(l.claim.wall.Unix())
}

// resume makes this process the owner of the newest generation (rule 8 in doc.go). It needs no free
// space on the mount.
func (l *Lease) resume(ctx context.Context) error {
	o := &l.opts

	// Check that the newest generation may be resumed at all.
	s, err := o.readGenerations(ctx)
	if err != nil {
		return err
	}
	// o.Over, unless it is 0, is the generation that the caller expects to be the newest.
	if o.Over != 0 && o.Over != s.highest {
		return ErrCannotResume
	}
	if err := o.checkPermitted(s, o.Takeover); err != nil {
		return err
	}
	// Some generation must have a manifest, and this host's boot must be known. No higher
	// generation than the newest one in gen/ may be known to be used (o.After).
	if s.manifest == 0 || o.Boot == UnknownBoot || o.After > s.highest {
		return ErrCannotResume
	}
	if err := o.checkEndedHere(s); err != nil {
		return err
	}

	// 1. Take the locks. From then on, other processes on this host see the generation as running.
	claimFile, err := l.lockAgain(s.old[len(s.old)-1].claim)
	if err != nil {
		return err
	}
	// The variable "from" is the newest generation with a valid manifest. This process will
	// continue its files. This host must have made the claims from there up to the newest
	// generation with any manifest (s.manifest).
	from := o.Resume()
	if from == 0 || from > s.highest || !o.claimedHere(from, s.manifest) {
		return ErrCannotResume
	}
	// Read the claim again. Another process may have resumed the generation, and ended, since gen/
	// was read.
	c, err := readRecord(o.FS, o.claimName(s.highest), kindClaim, serviceID(o.Dir), s.highest)
	if err != nil {
		return err
	}

	// 2. Withdraw the other proofs that the generation has ended: its release, and the earlier boot
	//    number in its claim.
	if err := o.FS.Remove(o.releaseName(c.generation)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := o.FS.SyncDir(o.gen()); err != nil {
		return err
	}
	c.boot = o.Boot
	// The time in the claim must grow by at least a second, because Resumed returns that time in
	// seconds, and each process must get a higher result.
	c.wall = slices.MaxFunc([]time.Time{time.Now(), c.wall.Add(time.Second)}, time.Time.Compare)
	// Pad or truncate the info, so that the file keeps its length.
	c.info = (o.Info + strings.Repeat(" ", len(c.info)))[:len(c.info)]
	if _, err := claimFile.WriteAt(c.encode(), 0); err != nil {
		return err
	}
	if err := claimFile.Sync(); err != nil {
		return err
	}

	// 3. Renew the lease, which looks for higher claims. A process that makes its claim after that
	//    finds no proof, and waits.
	l.claim = c
	l.claimFile = claimFile
	l.resumedFrom = from
	if !o.Short {
		// Successors compute their wait from the N in the claim, so do not use a larger N.
		o.Profile.N = min(o.Profile.N, c.n)
	}
	if err := l.start(ctx); err != nil {
		return err
	}
	o.Logger.Info("the storage is full: resuming the last generation", logkey.Generation, c.generation)
	return nil
}

// checkEndedHere returns nil if all owners since the newest manifest ran on this host and have
// ended.
func (o *Options) checkEndedHere(s generations) error {
	for _, f := range s.old {
		if !f.readable || f.claim.host != o.Host {
			return ErrCannotResume
		}
		if p, err := o.findProof(f); err != nil || p == unproven || p == stillRunning {
			return cmp.Or(err, ErrCannotResume)
		}
	}
	return nil
}

// claimedHere reports whether this host has made the claims of all generations from first to end-1.
// An unreadable claim counts as that of another host.
func (o *Options) claimedHere(first, end uint64) bool {
	for g := first; g < end; g++ {
		c, err := readRecord(o.FS, o.claimName(g), kindClaim, serviceID(o.Dir), g)
		if err != nil || c.host != o.Host {
			return false
		}
	}
	return true
}

// lockAgain locks the host-local file of an earlier process's claim and the claim itself, and adds
// both to l.files. It returns ErrCannotResume if another process holds one of the locks.
func (l *Lease) lockAgain(c record) (claim fsbackend.File, err error) {
	o := &l.opts
	local, err := o.Local.Open(lockName(c.nonce))
	if errors.Is(err, fs.ErrNotExist) {
		local, err = o.Local.Create(lockName(c.nonce))
	}
	if err != nil {
		return nil, err
	}
	l.files = append(l.files, local)
	claim, err = o.FS.Open(o.claimName(c.generation))
	if err != nil {
		return nil, err
	}
	l.files = append(l.files, claim)
	for _, h := range l.files {
		if err := h.Lock(); errors.Is(err, fault.Exists) {
			return nil, ErrCannotResume
		} else if err != nil {
			return nil, err
		}
	}
	return claim, nil
}

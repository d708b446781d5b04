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

// Resumed returns 0 if this owner has made its claim itself. Otherwise it has resumed the
// generation of a process that has ended (rule 8), and the result is higher than the result in
// every earlier process of the generation. Use it to keep apart what these processes count from 0.
func (l *Lease) Resumed() uint32 {
	if l.resumedFrom == 0 {
		return 0
	}
	return uint32(l.claim.wall.Unix())
}

// resume makes this process the owner of the newest generation. It needs no new file and no new
// byte.
func (l *Lease) resume(ctx context.Context) error {
	o := &l.opts
	s, err := o.readGenerations(ctx)
	if err != nil {
		return err
	}
	if o.Over != 0 && o.Over != s.highest {
		return ErrCannotResume
	}
	if err := o.checkPermitted(s, o.Takeover); err != nil {
		return err
	}
	if s.manifest == 0 || o.Boot == UnknownBoot || o.After > s.highest {
		return ErrCannotResume
	}
	if err := o.checkEndedHere(s); err != nil {
		return err
	}

	// 1. Take the locks. From now on this host shows that the generation runs.
	claimFile, err := l.lockAgain(s.old[len(s.old)-1].claim)
	if err != nil {
		return err
	}
	from := o.Resume()
	if from == 0 || from > s.highest || !o.claimedHere(from, s.manifest) {
		return ErrCannotResume
	}
	// Another process may have resumed the generation and ended since the first look.
	c, err := readRecord(o.FS, o.claimName(s.highest), kindClaim, serviceID(o.Dir), s.highest)
	if err != nil {
		return err
	}

	// 2. Withdraw the other proofs of its end: the release, and the number of an earlier boot.
	if err := o.FS.Remove(o.releaseName(c.generation)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := o.FS.SyncDir(o.gen()); err != nil {
		return err
	}
	c.boot, c.wall = o.Boot, slices.MaxFunc([]time.Time{time.Now(), c.wall.Add(time.Second)}, time.Time.Compare)
	c.info = (o.Info + strings.Repeat(" ", len(c.info)))[:len(c.info)] // the file keeps its length
	if _, err := claimFile.WriteAt(c.encode(), 0); err != nil {
		return err
	}
	if err := claimFile.Sync(); err != nil {
		return err
	}

	// 3. Look for higher claims. A process that makes one later finds no proof, and waits.
	l.claim = c
	l.claimFile = claimFile
	l.resumedFrom = from
	if !o.Short {
		o.Profile.N = min(o.Profile.N, c.n) // others take the length of their wait from the claim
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

// claimedHere reports whether this host has made the claims from first to end-1. They matter when
// the newest manifest, of generation end, is torn.
func (o *Options) claimedHere(first, end uint64) bool {
	for g := first; g < end; g++ {
		c, err := readRecord(o.FS, o.claimName(g), kindClaim, serviceID(o.Dir), g)
		if err != nil || c.host != o.Host {
			return false
		}
	}
	return true
}

// lockAgain locks the host-local file of a claim and the claim itself, and adds both to l.files.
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

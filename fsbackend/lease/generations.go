package lease

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"ostor/fsbackend"
	"ostor/internal/base/together"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

const (
	claimSuffix   = ".claim"
	releaseSuffix = ".release"
	// for a temporary file in gen/ whose creation makes the mount drop its cached listing
	awakeSuffix = ".awake"

	maxRemovedLocks = 64 // the number of claims that one call of removeOldLocks examines at most
)

// generationOf returns the generation that a name in gen/ belongs to. The name may be that of a
// claim, a release or a directory: each of them shows that the number is used. ok is false for a
// name in another format.
func generationOf(name string) (g uint64, ok bool) {
	digits, _, _ := strings.Cut(name, ".")
	g, err := strconv.ParseUint(digits, 10, 64)
	return g, err == nil && g > 0 && fsbackend.GenerationName(g) == digits
}

// formerOwner is the owner of an older generation, with its claim.
type formerOwner struct {
	generation uint64
	claim      record
	listed     bool // The listing of gen/ contains the claim's name.
	readable   bool // The claim could be read. Otherwise the field claim is zero.

	// hadRelease says that the generation had a release when gen/ was read. That permits a new
	// claim, but does not prove that the owner has ended: until the new claim exists, another
	// process can still resume the generation (rule 8 in doc.go).
	hadRelease bool
}

// generations is the content of gen/ at one time.
type generations struct {
	highest  uint64 // the highest generation that has any name in gen/
	manifest uint64 // newest generation with a manifest, 0 if there is none

	// old has the former owners in ascending order, even those without a claim. It begins with the
	// newest generation that has a manifest, or with generation 1 if none has. It ends with the
	// generation in the field "highest".
	old []formerOwner
}

// readGenerationsOnce reads gen/ and the claims since the newest manifest.
func (o *Options) readGenerationsOnce() (generations, error) {
	names, err := o.FS.List(o.gen())
	if err != nil {
		return generations{}, err
	}
	var s generations
	taken := make(map[uint64]bool)
	for _, name := range names {
		if g, ok := generationOf(name); ok {
			taken[g] = true
			s.highest = max(s.highest, g)
		}
	}

	// Read the generations from the newest backwards, up to the first one that has a manifest.
	for g := s.highest; g > 0 && s.manifest == 0; g-- {
		// Read the claim of the generation, and look for its manifest at the same time. A
		// generation without any name in gen/ cannot have a manifest.
		var f formerOwner
		var manifest bool
		err := together.Do(func() (err error) {
			if taken[g] {
				manifest, err = o.syncManifest(g)
			}
			return err
		}, func() (err error) {
			f, err = o.readFormerOwner(names, g)
			return err
		})
		if err != nil {
			return generations{}, err
		}
		if manifest {
			s.manifest = g
		}
		s.old = append(s.old, f)
	}
	slices.Reverse(s.old)
	return s, nil
}

// readFormerOwner reads the claim and the release of generation g. names are the files of gen/. It
// returns fault.ErrNewer if one of them is of a later version.
func (o *Options) readFormerOwner(names []string, g uint64) (formerOwner, error) {
	f := formerOwner{generation: g, listed: slices.Contains(names, path.Base(o.claimName(g)))}
	var release record
	releaseErr := fs.ErrNotExist
	// Read the claim, and at the same time the release if the listing has one.
	err := together.Do(func() (err error) {
		f.claim, err = readRecord(o.FS, o.claimName(g), kindClaim, serviceID(o.Dir), g)
		return err
	}, func() error {
		if slices.Contains(names, path.Base(o.releaseName(g))) {
			release, releaseErr = readRecord(o.FS, o.releaseName(g), kindRelease, serviceID(o.Dir), g)
		}
		return nil
	})
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, fault.Corrupt):
		o.Logger.Warn("claim is missing or unreadable, its generation counts as taken",
			logkey.Generation, g, logkey.Error, err)
		return f, nil
	case err != nil:
		return f, err
	case fault.IsNewer(releaseErr):
		return f, releaseErr
	}
	f.readable = true
	f.hadRelease = releaseErr == nil && release.nonce == f.claim.nonce
	return f, nil
}

// syncManifest reports whether generation g has a manifest, and makes it durable. A manifest shows
// that its writer has waited for all older owners. So no proof is needed that these older owners
// have ended, but only if the manifest cannot disappear in a power cut.
func (o *Options) syncManifest(g uint64) (bool, error) {
	dir := fsbackend.GenerationDir(o.Dir, g)
	h, err := o.FS.OpenRead(dir + "/" + fsbackend.ManifestName)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	err = errors.Join(together.Do(h.Sync, func() error { return fsbackend.SyncDirs(o.FS, dir, o.gen()) }), h.Close())
	// A later owner may have just removed the generation. NFS reports that as ESTALE.
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESTALE) {
		return false, nil
	}
	return err == nil, err
}

// proof says what is known about the end of a former owner.
type proof uint8

const (
	unproven     proof = iota
	stillRunning       // The owner's process is running on this host.
	released           // The owner has left a release.
	exited             // The owner's host-local file is not locked any more.
	rebooted           // The owner's host has booted again.
)

func (p proof) String() string {
	return [...]string{"none", "running on this host", "release", "proven exit", "later boot"}[p]
}

// findProof looks for a proof that f has ended. It looks for a release first, because that is the
// strongest proof.
func (o *Options) findProof(f formerOwner) (proof, error) {
	if !f.readable {
		return unproven, nil
	}
	if o.wasReleased(f) {
		return released, nil
	}
	if f.claim.host == o.Host {
		// The owner ran on this host. Its process keeps a host-local file locked for as long as it
		// runs.
		locked, exists, err := o.tryLock(lockName(f.claim.nonce))
		switch {
		case err != nil:
			return unproven, err
		case locked:
			return stillRunning, nil
		case o.Boot == UnknownBoot || f.claim.boot == UnknownBoot:
			// A sandbox does not see the locks of other sandboxes, so the owner may still run in
			// another sandbox.
		case exists:
			// The file is still there, but nobody has it locked.
			return exited, nil
		case o.Boot > f.claim.boot:
			return rebooted, nil
		}
		return unproven, nil
	}

	// The owner ran on another host. Without a release, only a later boot of that host proves its
	// end.
	if boot := newestBoot(o.FS, o.Hosts, f.claim.host); boot > f.claim.boot {
		// Read the claim again. A process of the later boot may have resumed the generation
		// meanwhile, and written its boot into the claim.
		reread, err := readRecord(o.FS, o.claimName(f.generation), kindClaim, serviceID(o.Dir), f.generation)
		if err == nil && boot > reread.boot {
			return rebooted, nil
		}
	}
	return unproven, nil
}

// wasReleased reports whether f has a release with the nonce of its claim.
func (o *Options) wasReleased(f formerOwner) bool {
	r, err := readRecord(o.FS, o.releaseName(f.generation), kindRelease, serviceID(o.Dir), f.generation)
	return err == nil && f.readable && r.nonce == f.claim.nonce
}

// lockName returns the name of the host-local file that the process with this claim keeps locked.
func lockName(n nonce) string { return localDir + "/" + hex.EncodeToString(n[:]) + ".lock" }

// tryLock reports whether a host-local file is locked, and whether it exists. It finds out by
// taking the lock, and releases the lock again at once.
func (o *Options) tryLock(name string) (locked, exists bool, err error) {
	h, err := o.Local.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, false, nil
	}
	if err != nil {
		return false, false, err
	}
	err = h.Lock()
	_ = h.Close()
	if errors.Is(err, fault.Exists) { // Somebody else holds the lock.
		return true, true, nil
	}
	// The lock was free, or Lock has failed for another reason.
	return false, err == nil, err
}

// removeOldLocks removes the host-local lock files of this host's claims before the newest
// manifest, because nobody needs a proof that these owners have ended. It works backwards from the
// newest such claim. It stops at the first claim whose file is missing or still locked, or after
// maxRemovedLocks claims.
func (o *Options) removeOldLocks(s generations) {
	// s.manifest is the newest generation with a manifest. The first one examined is the generation
	// before it.
	for g, examined := s.manifest, 0; g > 1 && examined < maxRemovedLocks; examined++ {
		g--
		c, err := readRecord(o.FS, o.claimName(g), kindClaim, serviceID(o.Dir), g)
		if err != nil || c.host != o.Host {
			continue
		}
		locked, exists, err := o.tryLock(lockName(c.nonce))
		if err != nil || locked || !exists {
			return
		}
		_ = o.Local.Remove(lockName(c.nonce)) // A file that remains does no harm.
	}
}

// describe returns a description of the owner for messages.
func (f formerOwner) describe() string {
	if !f.readable {
		return fmt.Sprintf("an unknown owner (its claim of generation %d is unreadable)", f.generation)
	}
	info := strings.TrimSpace(f.claim.info)
	if info == "" {
		info = "a process"
	}
	return fmt.Sprintf("%s (host %016x, generation %d, since %s)", info, f.claim.host, f.generation,
		f.claim.wall.Format("2006-01-02 15:04:05 MST"))
}

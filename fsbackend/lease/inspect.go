package lease

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"time"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// Description is the content of a claim or release, for people and tools. Ownership does not depend
// on it.
type Description struct {
	Kind       string // "claim" or "release"
	Service    uint64 // 0 if the name of the directory is not an id
	Generation uint64
	Host       uint64
	Boot       uint64
	Nonce      string // the random id of the claim, as 32 hex digits
	N          time.Duration
	Wall       time.Time // when the record was written, by its host's clock
	Info       string
}

// Describe decodes a claim or release. It returns fault.Corrupt if b is neither, and
// fault.NotSupported if it has a later version.
func Describe(b []byte) (Description, error) {
	r, err := decode(b)
	if err != nil {
		return Description{}, fault.Wrap(fault.Corrupt, err, "lease record")
	}
	kind := "claim"
	if r.kind == kindRelease {
		kind = "release"
	}
	return Description{kind, r.service, r.generation, r.host, r.boot, hex.EncodeToString(r.nonce[:]),
		r.n, r.wall, r.info}, nil
}

// Status says which host made the newest claim of a service. It may be outdated, so it proves
// nothing. Agents use it to decide which services to start. That is safe because Acquire looks for
// proofs itself.
type Status struct {
	Generation uint64 // the generation of the newest claim; 0 if the service was never claimed
	Host       uint64 // the host that made the newest claim; 0 if the claim is unreadable
	Released   bool   // The newest claim has a release.
	// Profile is the profile of the newest claim. It is zero if the claim is unreadable.
	Profile Profile
}

// ReadStatus returns the status of the service in dir. It returns fault.NotFound if the directory
// does not exist. If the parameter "known" is an earlier result that still applies, ReadStatus does
// not read the claim again.
func ReadStatus(fsys fsbackend.FS, dir string, known Status) (Status, error) {
	if _, err := fsys.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return Status{}, fault.Wrap(fault.NotFound, err, "lease: read the status of %s", dir)
	} else if err != nil {
		return Status{}, fmt.Errorf("lease: read the status of %s: %w", dir, err)
	}
	o := Options{FS: fsys, Dir: dir}
	names, err := fsys.List(o.gen())
	if errors.Is(err, fs.ErrNotExist) {
		return Status{}, nil
	}
	if err != nil {
		return Status{}, fmt.Errorf("lease: read the status of %s: %w", dir, err)
	}

	// Find the newest generation, and whether it has a release file.
	var s Status
	released := false
	for _, name := range names {
		g, ok := generationOf(name)
		if !ok || g < s.Generation {
			continue
		}
		if g > s.Generation {
			s.Generation = g
			released = false
		}
		released = released || name == path.Base(o.releaseName(g))
	}
	if s.Generation == 0 {
		return s, nil
	}

	// Read the claim, unless the earlier result describes the same state. An unreadable claim is no
	// error, and leaves the host 0.
	if known.Host != 0 && known.Generation == s.Generation && known.Released == released {
		return known, nil
	}
	claim, err := readRecord(fsys, o.claimName(s.Generation), kindClaim, serviceID(dir), s.Generation)
	if err == nil {
		s.Host = claim.host
		// The claim has the owner's N, the unit of time for leases.
		s.Profile = Profile{claim.n}
		s.Released = released && o.wasReleased(formerOwner{generation: s.Generation, claim: claim, readable: true})
	}
	return s, nil
}

// FindNewer returns an error if a newer version of ostor has written the newest claim of the
// service in dir, or its release. Then this program cannot own the service.
func FindNewer(fsys fsbackend.FS, dir string) error {
	// After an error, s.Generation is 0. That generation has no files, so the result is nil.
	s, _ := ReadStatus(fsys, dir, Status{})
	o := Options{FS: fsys, Dir: dir}
	_, err := readRecord(fsys, o.claimName(s.Generation), kindClaim, serviceID(dir), s.Generation)
	if !fault.IsNewer(err) {
		_, err = readRecord(fsys, o.releaseName(s.Generation), kindRelease, serviceID(dir), s.Generation)
	}
	if fault.IsNewer(err) {
		return err
	}
	return nil
}

// IsClaim reports whether a file that begins with b is a claim or a release.
func IsClaim(b []byte) bool { return len(b) >= len(magic) && string(b[:len(magic)]) == magic }

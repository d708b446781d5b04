package mounts

import (
	"slices"

	"ostor/internal/base/mountinfo"
)

// FileSystem is a row of the table.
type FileSystem struct {
	Name   string
	Types  []string // as the kernel's table of mounts has them
	Basis  Basis
	Scheme string // begins the URI of a storage; "" = file

	// FreshListings is set if a listing always shows the names that other hosts have just made,
	// unless one of the hazards says otherwise. That holds for every local file system.
	FreshListings bool
	// BlocksFiles is set if the loss of a host can block files for so long that a takeover outlasts
	// the default of hold-for.
	BlocksFiles bool

	Hazards []Hazard
	// Unseen is a condition for safety that no mount shows, so that the operator must check it.
	Unseen string
}

// Basis says how we know about a file system.
type Basis string

// The values of Basis.
const (
	Tested   Basis = "tested"   // we have run ostor on it
	Read     Basis = "read"     // we have only read its documents or its source
	Untested Basis = "untested" // we have done neither
)

// Hazard is a property of a mount that breaks a promise of ostor.
type Hazard struct {
	ID     string // stays the same in all releases, because hosts tell it to each other
	Risk   Risk
	Cause  string // a clause that names the file system
	Remedy string

	applies func(mount) bool // nil = always
}

// String says what is wrong, and what that can lead to.
func (h Hazard) String() string { return h.Cause + ", so " + h.Risk.String() }

// Risk is what a hazard can lead to.
type Risk int

// The risks.
const (
	LostAtReboot   Risk = iota + 1 // nothing is meant to last
	LostInPowerCut                 // syncs return before the data is on a disk
	StaleListings                  // an owner may not see the claim of its successor
	StaleLookups                   // a name that was absent seems absent for a while
	FailsInOutage                  // calls fail, instead of waiting for the server
)

// String returns a clause for the operator.
func (r Risk) String() string {
	switch r {
	case LostAtReboot:
		return "a reboot loses the data"
	case LostInPowerCut:
		return "a power cut can lose acknowledged writes"
	case StaleListings:
		return "a service could get two owners, and lose acknowledged writes"
	case StaleLookups:
		return "a takeover can miss the newest files of the former owner"
	}
	return "services end while the file server is away"
}

// Verdict is what ostor knows about one mount.
type Verdict struct {
	// Type is the type of the file system. It is "" where the system does not say it, as on macOS.
	Type string
	// FileSystem has only the hazards that apply to this mount.
	FileSystem

	id string // of the mount
}

// Judge returns the verdict on the mount that has a path.
func Judge(path string) Verdict {
	return judge(mount{Mount: mountinfo.Of(path), proc: "/proc"})
}

// Again returns the present verdict on the same mount, whose options a remount can change. It does
// not touch the mount, so it cannot hang with it.
func (v Verdict) Again() Verdict {
	m := mountinfo.ByID(v.id)
	if m.ID == "" {
		return v
	}
	return judge(mount{Mount: m, proc: "/proc"})
}

func judge(m mount) Verdict {
	v := Verdict{Type: m.Type, Name: m.Type, Basis: Untested, id: m.ID}
	for _, f := range FileSystems {
		if slices.Contains(f.Types, m.Type) {
			v.FileSystem = f
		}
	}
	v.Hazards = slices.DeleteFunc(slices.Clone(v.Hazards), func(h Hazard) bool {
		return h.applies != nil && !h.applies(m)
	})
	_, staleListings := v.Find(StaleListings)
	_, staleLookups := v.Find(StaleLookups)
	if staleListings || staleLookups {
		v.FreshListings = false
	}
	return v
}

// Find returns the first hazard of the mount that has a risk.
func (v Verdict) Find(r Risk) (h Hazard, found bool) {
	for _, h := range v.Hazards {
		if h.Risk == r {
			return h, true
		}
	}
	return Hazard{}, false
}

// IsUntested reports whether the type of the mount is known, and no test has run ostor on it.
func (v Verdict) IsUntested() bool { return v.Type != "" && v.Basis != Tested }

// MayCacheListings reports whether a listing may lack the new names of other hosts. It is false for
// a mount without a type, because macOS permits only local disks.
func (v Verdict) MayCacheListings() bool { return v.Type != "" && !v.FreshListings }

// HazardByID returns a hazard of the table. A host of a later release may report one that the table
// lacks.
func HazardByID(id string) (h Hazard, found bool) {
	for _, f := range FileSystems {
		for _, h := range f.Hazards {
			if h.ID == id {
				return h, true
			}
		}
	}
	return Hazard{}, false
}

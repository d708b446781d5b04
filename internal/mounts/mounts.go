package mounts

import (
	"slices"

	"ostor/internal/base/mountinfo"
)

// FileSystem is what ostor knows about one kind of file system. It is a row of [FileSystems].
type FileSystem struct {
	Name   string
	Types  []string // the names of the file system's type in the kernel's mount table
	Basis  Basis
	Scheme string // the scheme in the URI of a storage on it; "" means "file"

	// FreshListings is set if a listing always shows the names that other hosts have just made,
	// unless one of the hazards says otherwise. That holds for every local file system.
	FreshListings bool
	// BlocksFiles is set if the loss of a host can block its files for so long that a takeover
	// outlasts the time for which gateways hold requests by default (the setting hold-for).
	BlocksFiles bool

	Hazards []Hazard
	// Unseen describes a condition for safety that ostor cannot see on the mount, so the operator
	// must check it.
	Unseen string
}

// Basis says how we know about a file system.
type Basis string

// The values of Basis.
const (
	Tested   Basis = "tested"   // we have run ostor on it
	Read     Basis = "read"     // we have only read its documents or its source
	Untested Basis = "untested" // we have neither run ostor on it nor read about it
)

// Hazard is a property of a mount that breaks a promise of ostor.
type Hazard struct {
	ID     string // must not change between releases, because hosts send it to each other
	Risk   Risk
	Cause  string // says what is wrong, as a clause that names the file system
	Remedy string

	applies func(mount) bool // reports whether a mount has the hazard; nil if every mount has it
}

// String says what is wrong, and what that can lead to.
func (h Hazard) String() string { return h.Cause + ", so " + h.Risk.String() }

// Risk is what a hazard can lead to.
type Risk int

// The risks.
const (
	LostAtReboot   Risk = iota + 1 // The file system is not meant to survive a reboot.
	LostInPowerCut                 // Syncs return before the data is on a disk.
	StaleListings                  // Listings are cached, so an owner may not see the claim of its successor.
	StaleLookups                   // A new file can seem absent for a while, because failed look-ups are cached.
	FailsInOutage                  // While the file server is down, calls fail instead of waiting.
)

// String describes the risk for the operator, as a clause that can follow "so".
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
	// The remaining risk is FailsInOutage.
	return "services end while the file server is away"
}

// Verdict is what ostor knows about one mount.
type Verdict struct {
	// Type is the type of the file system. It is "" on a system without a mount table, such as
	// macOS.
	Type string
	// FileSystem is the row of the table for this type, reduced to the hazards that apply to this
	// mount.
	FileSystem

	id string // the id of the mount in the kernel's mount table
}

// Judge returns the verdict on the mount that contains path.
func Judge(path string) Verdict {
	return judge(mount{Mount: mountinfo.Of(path), proc: "/proc"})
}

// Again judges the same mount again, because a remount can change its options. It reads only the
// mount table, so it does not block if the mount hangs.
func (v Verdict) Again() Verdict {
	m := mountinfo.ByID(v.id)
	if m.ID == "" {
		return v
	}
	return judge(mount{Mount: m, proc: "/proc"})
}

// judge returns the verdict on a mount. A type that is not in the table counts as untested, and as
// one that may cache listings.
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

// Find returns the mount's first hazard with the risk r.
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

// MayCacheListings reports whether a listing may lack files that other hosts have just created. It
// is false if the type of the mount is not known. That happens on macOS, where ostor supports only
// local disks.
func (v Verdict) MayCacheListings() bool { return v.Type != "" && !v.FreshListings }

// HazardByID looks up a hazard in the table. It may find none, because a host with a later release
// can report a hazard that this release does not know.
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

package health

import "ostor/internal/cluster"

// ID names a check. It stays the same in all releases, because scripts and alerts select by it.
type ID string

// Row is one check in the table Checks. C is the type of the causes that it finds, such as a host
// or a failed backup.
type Row[C any] struct {
	Info
	// Find returns one cause for each problem. It is nil for the checks in unread.go, which report
	// that the facts about a store can't be gathered.
	Find func(f *Facts) []C
	// Report describes a cause, and gives the advice for it.
	Report func(f *Facts, cause C) Finding
}

// Info is the part of a [Row] that does not depend on the row's type parameter.
type Info struct {
	ID      ID
	State   string // Degraded, Down, Unknown or Noted
	Meaning string // one sentence that describes the check in the manual
	Blame   Blame

	// MayBeDown says that a single finding can have the state Down, although State is milder.
	MayBeDown bool
	// Fleeting says that a busy moment can look like this problem, so the facts must be gathered a
	// second time to confirm it.
	Fleeting bool
	// Symptom says that the check is skipped if an earlier check has found the store down, or its
	// state unknown.
	Symptom bool
}

// Blame says what a finding means for the hosts that it names.
type Blame int

const (
	// NoBlame means that the hosts still count as working.
	NoBlame Blame = iota
	// Impaired means that the hosts do not count as working. No later check blames them again.
	Impaired
	// Out means that the hosts do not count as working, and that the finding also covers their
	// services and their replicas of the configuration. The finding is Down if clients need one of
	// these services and cannot use it.
	Out
)

// Finding is what a check says about one cause.
type Finding struct {
	What   string
	Advice string
	Cause  string // names the cause for programs, if the check tells several apart
	// Hosts are the affected hosts. If they are in maintenance and clients are not affected, the
	// finding becomes a note.
	Hosts []cluster.HostID
	Down  bool // the store is down; allowed only with Info.MayBeDown
}

// Check is a [Row] with any type of causes.
type Check interface {
	About() Info
	findings(f *Facts) []Finding
}

// About returns the id of the check, and what it means.
func (i Info) About() Info { return i }

// States returns the states that the problems of the check can have.
func (i Info) States() []string {
	switch {
	case i.State == Noted:
		return nil
	case i.MayBeDown:
		return []string{i.State, Down}
	}
	return []string{i.State}
}

// findings runs the check, and returns a finding for each cause.
func (r Row[C]) findings(f *Facts) (all []Finding) {
	if r.Find == nil {
		return nil
	}
	for _, cause := range r.Find(f) {
		all = append(all, r.Report(f, cause))
	}
	return all
}

// where returns the elements of a list for which a condition holds.
func where[T any](list []T, holds func(T) bool) (found []T) {
	for _, x := range list {
		if holds(x) {
			found = append(found, x)
		}
	}
	return found
}

// onlyIf returns a list with the one given cause if holds is true, and otherwise an empty list. It
// suits a Row.Find that can find at most one cause.
func onlyIf[C any](holds bool, cause C) []C {
	if !holds {
		return nil
	}
	return []C{cause}
}

// allOf wraps a whole list as a single cause, so that a check reports one problem for all its
// elements. It returns no cause if the list is empty.
func allOf[T any](list []T) [][]T { return onlyIf(len(list) > 0, list) }

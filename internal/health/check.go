package health

import "ostor/internal/cluster"

// ID names a check. It stays the same in all releases, because scripts and alerts select by it.
type ID string

// Row is a check whose causes have the type C, such as a host or a failed backup.
type Row[C any] struct {
	Info
	// Find returns one cause for each problem. It is nil if the check is about a store whose facts
	// can't be gathered: see unread.go.
	Find func(f *Facts) []C
	// Report describes a cause, and gives the advice for it.
	Report func(f *Facts, cause C) Finding
}

// Info is the part of a row that does not depend on the type of its causes.
type Info struct {
	ID      ID
	State   string // Degraded, Down, Unknown or Noted
	Meaning string // one sentence for the manual
	Blame   Blame

	// MayBeDown says that a finding can be Down, although State is milder.
	MayBeDown bool
	// Fleeting says that a busy moment can look like this problem, so it needs a second survey.
	Fleeting bool
	// Symptom says that the check is skipped while an earlier one has found the store down or
	// unknown.
	Symptom bool
}

// Blame says what a finding means for the hosts that it names.
type Blame int

const (
	// NoBlame leaves the hosts among those that work.
	NoBlame Blame = iota
	// Impaired hosts do not count as working. No later check blames them again.
	Impaired
	// Out is like Impaired, and the finding also speaks for the services and the replica of the
	// host. It is Down if clients miss one of these services.
	Out
)

// Finding is what a check says about one cause.
type Finding struct {
	What   string
	Advice string
	Cause  string           // a word for programs, if the check tells several causes apart
	Hosts  []cluster.HostID // that it is about; their maintenance turns it into a note
	Down   bool             // needs Info.MayBeDown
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

// onlyIf returns one cause if a condition holds, and otherwise none.
func onlyIf[C any](holds bool, cause C) []C {
	if !holds {
		return nil
	}
	return []C{cause}
}

// allOf makes one cause of a list, unless it is empty.
func allOf[T any](list []T) [][]T { return onlyIf(len(list) > 0, list) }

package health

import "slices"

// The states of a store.
const (
	Well     = "well"
	Degraded = "degraded" // clients can use all data, but something is wrong
	Down     = "down"     // clients can't use a part of their data, or can't write
	Unknown  = "unknown"  // a part of the store can't be asked, so it may be down
)

// Noted is the state of a check whose findings are only notes. They leave the state of the store at
// Well.
const Noted = "note"

// Problem is something that needs the action of an administrator.
type Problem struct {
	What   string `json:"what"`
	Advice string `json:"advice"`
	Down   bool   `json:"down"` // clients can't use a part of their data now
	// Unknown says that a part of the store could not be asked, so clients may be affected.
	Unknown bool `json:"unknown,omitempty"`

	ID ID `json:"id,omitempty"` // the id of the check; a gateway before 0.6.0 sends none
	// which cause the check has found, if it tells several apart
	Cause string `json:"cause,omitempty"`
	Host  string `json:"host,omitempty"` // the name of the host, if the problem is about one host
}

// State returns the state of a store that has only this problem.
func (p Problem) State() string {
	switch {
	case p.Down:
		return Down
	case p.Unknown:
		return Unknown
	}
	return Degraded
}

// Note is something that an administrator should know, and that needs no action: planned work, or a
// problem of a host in maintenance.
type Note struct {
	ID     ID     `json:"id"`
	What   string `json:"what"`
	Advice string `json:"advice,omitempty"`
	Host   string `json:"host,omitempty"` // the name of the host, if the note is about one host
}

// worstFirst orders the states of problems.
var worstFirst = []string{Down, Unknown, Degraded}

// StateOf returns the state of a store, which is the state of its worst problem. Every state that
// ostor shows is computed here, so that it always agrees with the list of problems.
func StateOf(problems []Problem) string {
	for _, state := range worstFirst {
		if slices.ContainsFunc(problems, func(p Problem) bool { return p.State() == state }) {
			return state
		}
	}
	return Well
}

// Sort puts the worst problems first, and keeps the order of equal ones.
func Sort(problems []Problem) {
	slices.SortStableFunc(problems, func(a, b Problem) int {
		return slices.Index(worstFirst, a.State()) - slices.Index(worstFirst, b.State())
	})
}

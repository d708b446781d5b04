package status

import "ostor/internal/health"

// UnreadError says that the state of the cluster could not be read, and what to do about that.
type UnreadError struct {
	Problem health.Problem
	Cause   error
	Dir     string // "" if a gateway was asked
}

func (e *UnreadError) Error() string { return e.Problem.What + "\n" + e.Problem.Advice }
func (e *UnreadError) Unwrap() error { return e.Cause }

// Report returns a report that has only this problem, for programs that look for the problem's id.
func (e *UnreadError) Report(version string) *Report {
	r := &Report{Status: e.Problem.State(), Dir: e.Dir, Held: Held{}, Version: version}
	r.Problems = []health.Problem{e.Problem}
	return r
}

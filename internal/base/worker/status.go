package worker

import (
	"fmt"
	"strings"
	"time"

	"ostor/internal/text/escape"
)

// State says what a job does.
type State string

// The states of a job.
const (
	StateIdle    State = "idle"    // the job has nothing to do until something wakes it
	StateWaiting State = "waiting" // the job waits for the time of its next round
	StateRunning State = "running"
	StateFailing State = "failing" // the job's last round failed, or it reports trouble; it keeps trying
	StateStopped State = "stopped"
)

// Status describes a job at one moment. Its counters begin at the start of the job. Processes of
// different versions exchange it as JSON, so fields can only be added.
type Status struct {
	Name     string   `json:"name"`
	State    State    `json:"state"`
	Progress Progress `json:"progress,omitzero"`
	Rounds   int64    `json:"rounds"`
	Failures int64    `json:"failures"` // rounds that failed

	LastSuccess time.Time `json:"last_success,omitzero"` // end of the last round without an error
	Next        time.Time `json:"next,omitzero"`         // start of the next round, if it is scheduled
	// LastError stays after the job has recovered. It is one line that is safe to print.
	LastError   string    `json:"last_error,omitempty"`
	LastErrorAt time.Time `json:"last_error_at,omitzero"`
	// Cause is the cause of the current failure. FailuresInARow counts the failed rounds since the
	// last success.
	Cause          Cause `json:"cause,omitempty"`
	FailuresInARow int64 `json:"failures_in_a_row,omitempty"`

	failed bool // the last round has failed
}

// Progress says how much a job has done. Done counts the work since the job's start or, if Total is
// set, the finished part of that total.
type Progress struct {
	Done  int64  `json:"done"`
	Total int64  `json:"total,omitempty"` // 0 = the work has no known end
	Unit  string `json:"unit"`            // in the plural, such as "objects"
}

// String returns a text such as "objects: 12 of 80", or "" for a job that counts nothing.
func (p Progress) String() string {
	switch {
	case p.Unit == "":
		return ""
	case p.Total > 0:
		return fmt.Sprintf("%s: %d of %d", p.Unit, p.Done, p.Total)
	}
	return fmt.Sprintf("%s: %d", p.Unit, p.Done)
}

// describe returns the status of a job, including the job's own [Report]. An error in
// Report.Trouble that was shown once stays in the status as the last error. So whoever follows up
// an alert still finds its cause.
func (r *runner) describe() Status {
	var report Report
	if r.Report != nil {
		report = r.Report()
	}

	// Record report.Trouble as the last error, and take a copy of the status.
	trouble := errorText(report.Trouble)
	r.mu.Lock()
	stopped := r.status.State == StateStopped
	if report.Trouble != nil && !stopped {
		r.status.LastError = trouble
		r.status.LastErrorAt = time.Now()
	}
	s := r.status
	r.mu.Unlock()

	// The job's own report and a failed last round override the state, unless the job has stopped.
	s.Progress = report.Progress
	switch {
	case stopped:
	case report.Trouble != nil:
		s.State = StateFailing
		s.Cause = CauseOf(report.Trouble)
	case s.failed:
		s.State = StateFailing
	case report.Busy:
		s.State = StateRunning
	}
	return s
}

// noteBegin records in the job's status that a round is running.
func (r *runner) noteBegin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.State = StateRunning
	r.status.Next = time.Time{}
}

// noteEnd records in the job's status how a round has ended, and that the next begins after wait.
func (r *runner) noteEnd(err error, wait time.Duration) {
	now := time.Now()
	text := errorText(err)
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &r.status
	s.Rounds++
	s.failed = err != nil
	if s.failed {
		s.Failures++
		s.FailuresInARow++
		s.LastError = text
		s.LastErrorAt = now
	} else {
		s.LastSuccess = now
		s.FailuresInARow = 0
	}
	s.Cause = CauseOf(err)
	s.await(now, wait)
}

// noteWait records in the job's status that the next round begins after wait, which may be [Idle]
// or [Done].
func (r *runner) noteWait(wait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.await(time.Now(), wait)
}

// await sets the state, and the time of the next round, for a job that begins to wait.
func (s *Status) await(now time.Time, wait time.Duration) {
	switch wait {
	case Idle:
		s.State = StateIdle
		s.Next = time.Time{}
	case Done:
		s.State = StateStopped
		s.Next = time.Time{}
	default:
		s.State = StateWaiting
		s.Next = now.Add(max(wait, 0))
	}
}

// maxErrorBytes bounds the text of an error, which may quote another server.
const maxErrorBytes = 500

// errorText returns the text of an error as one line that is safe to print and not too long.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	text := escape.Line(strings.ReplaceAll(err.Error(), "\n", "; ")) // errors.Join has a line for each error
	if len(text) > maxErrorBytes {
		text = strings.ToValidUTF8(text[:maxErrorBytes], "") + "..."
	}
	return text
}

package survey

import (
	"fmt"
	"time"

	"ostor/internal/text/parse"
)

// Backup is the state of the whole-store backups.
type Backup struct {
	Time    time.Time `json:"time,omitzero"` // the time of the last good backup; zero = there is none
	Age     *int64    `json:"age_seconds,omitempty"`
	Overdue bool      `json:"overdue"`
	Damaged bool      `json:"damaged"`
	Failing bool      `json:"failing"` // a repository is gone, or the last task on it has failed
	// Verified is when the repository of the last backup was last verified; zero = never.
	Verified  time.Time `json:"verified,omitzero"`
	OnlyNames bool      `json:"only_names"` // there are backups, but none can restore the store
}

// String describes the state in a line. b is nil if the state could not be read.
func (b *Backup) String() string {
	if b == nil {
		return "unknown"
	}
	text := "none of the whole store: see ostor backup --help"
	if b.Age != nil {
		text = fmt.Sprintf("%s ago (%s)", roughly(*b.Age), b.Time.Local().Format(time.DateTime))
	}
	if b.OnlyNames {
		text = "only name backups, which cannot restore the store"
	}
	if b.Failing {
		text += ", FAILING"
	}
	if b.Overdue {
		text += ", OVERDUE"
	}
	if b.Damaged {
		text += ", DAMAGED"
	}
	return text
}

// Verification describes the last verification in a line, or returns "" if there is no backup.
func (b *Backup) Verification(now time.Time) string {
	switch {
	case b == nil || b.Time.IsZero():
		return ""
	case b.Verified.IsZero():
		return "never: see ostor backup --verify"
	}
	return fmt.Sprintf("%s ago (%s)", roughly(max(now.Unix()-b.Verified.Unix(), 0)),
		b.Verified.Local().Format(time.DateTime))
}

// roughly rounds an age down to a unit that suits it.
func roughly(seconds int64) string {
	age := time.Duration(seconds) * time.Second
	for _, unit := range []time.Duration{parse.Day, time.Hour, time.Minute} {
		if age >= 2*unit {
			return parse.FormatDuration(age.Truncate(unit))
		}
	}
	return parse.FormatDuration(age)
}

package agent

import (
	"fmt"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/text/parse"
)

// Backup is the state of the whole-store backups.
type Backup struct {
	Time    time.Time `json:"time,omitzero"` // of the last good one; zero = there is none
	Age     *int64    `json:"age_seconds,omitempty"`
	Overdue bool      `json:"overdue"`
	Damaged bool      `json:"damaged"`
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
	if b.Overdue {
		text += ", OVERDUE"
	}
	if b.Damaged {
		text += ", DAMAGED"
	}
	return text
}

// checkBackups adds the state of the whole-store backups. It is no problem if there never was one:
// the store may be copied in another way.
func (h *Health) checkBackups(fsys fsbackend.FS, now time.Time) {
	b, err := discovery.ReadBackups(fsys)
	if err != nil {
		h.add(false, err.Error(), "check the mount, and who owns the directory")
		return
	}
	h.Backup = &Backup{Time: b.Last.UTC(), Overdue: b.Overdue(now), Damaged: len(b.Damaged) > 0}
	if !b.Last.IsZero() {
		h.Backup.Age = new(max(now.Unix()-b.Last.Unix(), 0)) // the clocks of hosts differ
	}
	if h.Backup.Overdue {
		h.add(false, "the last good backup of the whole store is older than "+parse.FormatDuration(b.MaxAge()),
			"the log of the backup has the cause: journalctl -u 'ostor-backup*', or ostor ctl jobs. If you have "+
				"given up these backups, remove "+discovery.GoodBackupFiles+" in the ostor directory")
	}
	for _, repo := range b.Damaged {
		h.add(false, "a backup of the whole store is damaged",
			"run ostor backup --verify DIR REPOSITORY to see the objects. The next backup heals those that the "+
				"store still has. If you have given up that backup, remove "+discovery.DamagedBackupFile(repo)+
				" in the ostor directory")
	}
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

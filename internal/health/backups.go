package health

import (
	"slices"
	"time"
)

// Backups is what backups have recorded in the store.
type Backups struct {
	Last         time.Time     // of the last good backup of the whole store; zero = there is none
	MaxAge       time.Duration // at which that backup is overdue
	Repositories []Repository  // the one with the newest backup first
	Failures     []BackupFailure
	Damage       []BackupDamage
	// CopiedElsewhere is the operator's word that name backups are enough.
	CopiedElsewhere bool
}

// Files on the mount that the advice names.
const (
	// CopiedElsewhereFile is how an operator sets Backups.CopiedElsewhere.
	CopiedElsewhereFile = "control/backups/copied-elsewhere"
	goodBackupFiles     = "control/backups/good.*"
)

// Repository is a repository as its last backup has left it.
type Repository struct {
	ID, Location string
	Runner       *BackupRunner // nil = not known
	Last         time.Time     // of its last good snapshot
	MaxAge       time.Duration
	Superseded   bool // its schedule has moved on to another repository
}

// BackupRunner is the process that has used a repository, with the commands that it has left for
// the advice. They are already quoted.
type BackupRunner struct {
	Schedule string // ServerSchedule, or the unit or CronJob that starts it; "" = somebody by hand
	Every    int64  // seconds between its backups; 0 = not known
	Mounts   string // its mount namespace
	Store    string // the ostor directory
	Forget   string // makes the store forget the repository
	Again    string // repeats the work; "" = the process does so itself
}

// ServerSchedule is the BackupRunner.Schedule of the setting backup-every.
const ServerSchedule = "backup-every"

// BackupTask is something that is done with a repository.
type BackupTask string

// The tasks.
const (
	TaskBackup     BackupTask = "backup"
	TaskNameBackup BackupTask = "name-backup"
	TaskVerify     BackupTask = "verification"
	TaskLook       BackupTask = "look" // whether the repository is still there
)

// BackupCause is why a task has failed. Each cause has its own advice.
type BackupCause string

// The causes.
const (
	CauseGone        BackupCause = "gone" // emptied, deleted, not mounted, or replaced
	CausePassphrase  BackupCause = "passphrase"
	CauseDenied      BackupCause = "denied"
	CauseUnreachable BackupCause = "unreachable"
	CauseHangs       BackupCause = "hangs"
	CauseFull        BackupCause = "full"
	CauseOther       BackupCause = "other"
	// CauseOnlyNames is the result of a name backup that has worked: it cannot restore the store.
	CauseOnlyNames BackupCause = "only-names"
)

// BackupFailure says that the last attempt of a task has failed.
type BackupFailure struct {
	Task               BackupTask
	Cause              BackupCause
	Location, Hostname string
	Runner             BackupRunner
	Error              string
}

// BackupDamage is damage that a verification has found in a repository.
type BackupDamage struct {
	Repository string // its id
	File       string // that records the damage on the mount
}

// BackupVerdict is the result of the checks of the backups.
type BackupVerdict struct {
	Overdue   bool // the last backup of the whole store is
	Failing   int  // repositories that fail or are overdue, apart from Overdue
	OnlyNames bool // there are name backups, and none that can restore the store
	Problems  []Problem
}

// Judge runs only the checks of the backups.
func (b *Backups) Judge(now time.Time, env Environment) BackupVerdict {
	return BackupVerdict{Overdue: isOverdue(b.Last, b.MaxAge, now), OnlyNames: len(b.onlyNames()) > 0,
		Failing:  len(b.failing()) + len(b.overdueRepositories(now)),
		Problems: judge(&Facts{Now: now, Env: env, Backups: *b}, backupChecks).Problems}
}

func isOverdue(last time.Time, maxAge time.Duration, now time.Time) bool {
	return !last.IsZero() && now.Sub(last) > maxAge
}

// failing returns one failure for each repository. A backup knows more about it than a look.
func (b *Backups) failing() (failures []BackupFailure) {
	for _, task := range []BackupTask{TaskBackup, TaskNameBackup, TaskVerify, TaskLook} {
		for _, f := range b.Failures {
			if f.Task != task || f.Cause == CauseOnlyNames || hasLocation(failures, f.Location) {
				continue
			}
			// Ignore the result of a look if the operator has forgotten its repository meanwhile.
			// Nobody looks at that repository again, so the failure would stay for ever.
			isKnown := slices.ContainsFunc(b.Repositories, func(r Repository) bool { return r.Location == f.Location })
			if task != TaskLook || isKnown {
				failures = append(failures, f)
			}
		}
	}
	return failures
}

func hasLocation(failures []BackupFailure, location string) bool {
	return slices.ContainsFunc(failures, func(f BackupFailure) bool { return f.Location == location })
}

// onlyNames returns the record of a name backup, if the store has no better backup.
func (b *Backups) onlyNames() []BackupFailure {
	at := slices.IndexFunc(b.Failures, func(f BackupFailure) bool { return f.Cause == CauseOnlyNames })
	if at < 0 || !b.Last.IsZero() || b.CopiedElsewhere {
		return nil
	}
	return b.Failures[at : at+1]
}

// overdueRepositories returns those that a schedule should still write to, while the store has a
// newer backup elsewhere.
func (b *Backups) overdueRepositories(now time.Time) []Repository {
	if isOverdue(b.Last, b.MaxAge, now) {
		return nil
	}
	failing := b.failing()
	return where(b.Repositories, func(r Repository) bool {
		isScheduled := r.Runner != nil && (r.Runner.Schedule != "" || r.Runner.Every != 0)
		return isScheduled && !r.Superseded && !hasLocation(failing, r.Location) && isOverdue(r.Last, r.MaxAge, now)
	})
}

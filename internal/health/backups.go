package health

import (
	"slices"
	"time"
)

// Backups is what backups have recorded in the store.
type Backups struct {
	Last         time.Time     // the time of the last good backup of the whole store; zero = there is none
	MaxAge       time.Duration // the age at which the last good backup counts as too old
	Repositories []Repository  // sorted by their last backup, the newest first
	Failures     []BackupFailure
	Damage       []BackupDamage
	// CopiedElsewhere says that the operator has declared name backups to be enough.
	CopiedElsewhere bool
}

// Files on the mount that the advice names.
const (
	// CopiedElsewhereFile is the file that an operator creates to set Backups.CopiedElsewhere.
	CopiedElsewhereFile = "control/backups/copied-elsewhere"
	goodBackupFiles     = "control/backups/good.*"
)

// Repository describes a backup repository, as its last backup has recorded it.
type Repository struct {
	ID, Location string
	Runner       *BackupRunner // nil if the runner is not known
	Last         time.Time     // the time of the repository's last good snapshot
	MaxAge       time.Duration
	Superseded   bool // the schedule that made its backups writes to another repository now
}

// BackupRunner is the process that has used a repository. Its fields Forget and Again are command
// lines for the advice, whose arguments are quoted already.
type BackupRunner struct {
	Schedule string // ServerSchedule, or the unit or CronJob that starts the runner; "" = started by hand
	Every    int64  // seconds between its backups; 0 = not known
	Mounts   string // the mount namespace of the runner
	Store    string // the ostor directory
	Forget   string // the command that makes the store forget the repository
	Again    string // the command that repeats the work; "" if the runner retries by itself
}

// ServerSchedule is the value of BackupRunner.Schedule for a server that makes backups because of
// the setting backup-every.
const ServerSchedule = "backup-every"

// BackupTask is something that is done with a repository.
type BackupTask string

// The values of BackupTask.
const (
	TaskBackup     BackupTask = "backup"
	TaskNameBackup BackupTask = "name-backup"
	TaskVerify     BackupTask = "verification"
	TaskCheck      BackupTask = "look" // checks whether the repository is still there
)

// BackupCause is why a task has failed. Each cause has its own advice.
type BackupCause string

// The causes of a BackupFailure.
const (
	CauseGone        BackupCause = "gone" // the repository was emptied, deleted, unmounted or replaced
	CausePassphrase  BackupCause = "passphrase"
	CauseDenied      BackupCause = "denied"
	CauseUnreachable BackupCause = "unreachable"
	CauseHangs       BackupCause = "hangs"
	CauseFull        BackupCause = "full"
	CauseOther       BackupCause = "other"
	// CauseOnlyNames is recorded for a successful name backup, because such a backup cannot restore
	// the store.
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
	Repository string // the id of the repository
	File       string // the file on the mount that records the damage
}

// BackupVerdict is the result of the checks of the backups.
type BackupVerdict struct {
	Overdue   bool // the last backup of the whole store is too old
	Failing   int  // the number of repositories that fail or are overdue
	OnlyNames bool // there are name backups, but no backup that can restore the store
	Problems  []Problem
}

// Judge runs only the checks of the backups.
func (b *Backups) Judge(now time.Time, env Environment) BackupVerdict {
	return BackupVerdict{Overdue: isOverdue(b.Last, b.MaxAge, now), OnlyNames: len(b.onlyNames()) > 0,
		Failing:  len(b.failing()) + len(b.overdueRepositories(now)),
		Problems: judge(&Facts{Now: now, Env: env, Backups: *b}, backupChecks).Problems}
}

// isOverdue reports whether the last backup is older than maxAge. If there has never been a backup,
// none is overdue.
func isOverdue(last time.Time, maxAge time.Duration, now time.Time) bool {
	return !last.IsZero() && now.Sub(last) > maxAge
}

// failing returns at most one failure for each repository. It prefers the failure of a backup to
// that of a mere check, because a backup says more about the repository.
func (b *Backups) failing() (failures []BackupFailure) {
	for _, task := range []BackupTask{TaskBackup, TaskNameBackup, TaskVerify, TaskCheck} {
		for _, f := range b.Failures {
			// A record with CauseOnlyNames is no failure: it notes a successful name backup.
			if f.Task != task || f.Cause == CauseOnlyNames || hasLocation(failures, f.Location) {
				continue
			}
			// Ignore a failed check if the operator has told the store to forget the repository
			// meanwhile. Nobody checks that repository again, so the failure would stay in the
			// status for ever.
			isKnown := slices.ContainsFunc(b.Repositories, func(r Repository) bool { return r.Location == f.Location })
			if task != TaskCheck || isKnown {
				failures = append(failures, f)
			}
		}
	}
	return failures
}

func hasLocation(failures []BackupFailure, location string) bool {
	return slices.ContainsFunc(failures, func(f BackupFailure) bool { return f.Location == location })
}

// onlyNames returns the record of a name backup, if the store has no better backup. The result has
// at most one element, whose cause is CauseOnlyNames.
func (b *Backups) onlyNames() []BackupFailure {
	at := slices.IndexFunc(b.Failures, func(f BackupFailure) bool { return f.Cause == CauseOnlyNames })
	if at < 0 || !b.Last.IsZero() || b.CopiedElsewhere {
		return nil
	}
	return b.Failures[at : at+1]
}

// overdueRepositories returns the repositories that a schedule should still write to, but whose
// last backup is too old. It leaves out failing repositories. It returns none if the whole store's
// backup is overdue, because another check reports that.
func (b *Backups) overdueRepositories(now time.Time) []Repository {
	if isOverdue(b.Last, b.MaxAge, now) {
		return nil
	}
	failing := b.failing()
	return where(b.Repositories, func(r Repository) bool {
		if r.Runner == nil || r.Superseded {
			return false
		}
		isScheduled := r.Runner.Schedule != "" || r.Runner.Every != 0
		return isScheduled && !hasLocation(failing, r.Location) && isOverdue(r.Last, r.MaxAge, now)
	})
}

package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ostor/internal/text/parse"
)

// backupChecks are the checks that need only Facts.Backups. A store that has never had a backup
// passes them, because the operator may copy the store in another way.
var backupChecks = []Check{backupFails, backupOnlyNames, backupOverdue, backupDamaged}

var backupFails = Row[BackupFailure]{
	Info: Info{ID: "backup-fails", State: Degraded,
		Meaning: "A repository is gone or hangs, or its last backup or verification has failed."},
	Find: func(f *Facts) []BackupFailure { return f.Backups.failing() },
	Report: func(f *Facts, failure BackupFailure) Finding {
		return Finding{What: fmt.Sprintf("%s (on %s): %s", failure.summary(), failure.Hostname, failure.Error),
			Advice: failure.advice(f.Env), Cause: string(failure.Cause)}
	},
}

var backupOnlyNames = Row[BackupFailure]{
	Info: Info{ID: "backup-only-names", State: Degraded,
		Meaning: "The only backups are name backups, which cannot restore the store."},
	Find: func(f *Facts) []BackupFailure { return f.Backups.onlyNames() },
	Report: func(f *Facts, names BackupFailure) Finding {
		advice := "run " + f.Env.recorded(names.Runner.Again)
		// A schedule that ends in ".service" is a unit of systemd, which takes its settings from
		// /etc/ostor/ostor.yaml.
		if strings.HasSuffix(names.Runner.Schedule, ".service") {
			advice = "set backup-contents: true in /etc/ostor/ostor.yaml. Then " + advice
		}
		return Finding{
			What: "the only backups are the name backups in " + names.Location + ", which cannot restore the store",
			Advice: advice + ". If you copy the store in another way, run touch " + names.Runner.Store + "/" +
				CopiedElsewhereFile}
	},
}

// backupOverdue reports a backup that is too old. The row's type of cause is Repository. A
// Repository without a location stands for the whole store.
var backupOverdue = Row[Repository]{
	Info: Info{ID: "backup-overdue", State: Degraded, Meaning: "The last good backup is too old."},
	Find: func(f *Facts) []Repository {
		b := &f.Backups
		if !isOverdue(b.Last, b.MaxAge, f.Now) {
			return b.overdueRepositories(f.Now)
		}
		// The backup of the whole store is overdue. Address the advice to the runner of the most
		// recent backup.
		whole := Repository{MaxAge: b.MaxAge}
		if len(b.Repositories) > 0 {
			whole.Runner = b.Repositories[0].Runner
		}
		return []Repository{whole}
	},
	Report: func(f *Facts, r Repository) Finding {
		which := "of the whole store"
		if r.Location != "" {
			which = "in " + r.Location
		}
		return Finding{What: "the last good backup " + which + " is older than " + parse.FormatDuration(r.MaxAge),
			Advice: r.Runner.resume(f.Env)}
	},
}

var backupDamaged = Row[BackupDamage]{
	Info: Info{ID: "backup-damaged", State: Degraded, Meaning: "A verification has found damage in a repository."},
	Find: func(f *Facts) []BackupDamage { return f.Backups.Damage },
	Report: func(f *Facts, d BackupDamage) Finding {
		const what = "a backup of the whole store is damaged"
		env := f.Env
		all := f.Backups.Repositories
		at := slices.IndexFunc(all, func(r Repository) bool { return r.ID == d.Repository && r.Runner != nil })
		// Without a known runner there are no recorded commands, so the advice must be general.
		if at < 0 {
			return Finding{What: what, Advice: "run " + env.OnStore("ostor backup --verify", "REPOSITORY") +
				" to see the objects. The next backup repairs the damaged objects that the store still has. If you " +
				"have given up that backup, remove " + d.File + " in the ostor directory"}
		}
		r := all[at]
		advice := "the next backup repairs the damaged objects that the store still has"
		if r.Runner.Again != "" {
			advice += ". To make it now, run " + env.recorded(r.Runner.Again)
		}
		advice += ". If the damage stays, list the objects with " + env.Command("ostor backup --verify") + ". If you " +
			"have given this repository up, run " + env.recorded(r.Runner.Forget)
		return Finding{What: what + ", in " + r.Location, Advice: advice}
	},
}

// summary says in a few words what has failed.
func (f *BackupFailure) summary() string {
	switch {
	case f.Cause == CauseGone:
		return "the backups in " + f.Location + " are gone"
	case f.Cause == CauseHangs:
		return "the backup repository " + f.Location + " hangs"
	case f.Task == TaskCheck:
		return "the backup repository " + f.Location + " cannot be read"
	case f.Task == TaskVerify:
		return "the last verification of " + f.Location + " has failed"
	case f.Task == TaskNameBackup:
		return "the last name backup to " + f.Location + " has failed"
	}
	return "the last backup to " + f.Location + " has failed"
}

// backupRemedies has the first step of the advice for each cause of a failure.
var backupRemedies = map[BackupCause]string{
	CauseGone: "mount its disk, or put its files back",
	CausePassphrase: "give the backup the passphrase with which the repository was created, or no passphrase if " +
		"the repository is not encrypted",
	CauseDenied:      "give the user or the keys of the backup the right to read and write there",
	CauseUnreachable: "check its server and the network",
	CauseHangs:       "check its disk or its server",
	CauseFull:        "make room there, or keep fewer snapshots with backup-keep",
}

// advice says how to remove the cause of the failure, and how to give the repository up instead.
func (f *BackupFailure) advice(env Environment) string {
	remedy := cmp.Or(backupRemedies[f.Cause], "remove the cause of this error")
	forget := env.recorded(f.Runner.Forget)
	if f.Cause == CauseGone {
		return remedy + ". If the backups are lost for good, run " + forget + ". To start a new repository in the " +
			"same place, move away any files that are left there. If the old repository was encrypted, make sure " +
			"that the passphrase is still set. " + f.next(env)
	}
	return remedy + ". " + f.next(env) + ". If you have given this repository up, run " + forget
}

// next returns the part of the advice that says what happens, or what to do, once the cause is
// removed.
func (f *BackupFailure) next(env Environment) string {
	switch {
	case f.Runner.Again != "":
		return "Then run " + env.recorded(f.Runner.Again)
	case f.Cause == CausePassphrase || f.Cause == CauseDenied:
		return "The backup tries again within a minute. If you change a setting or a variable, restart ostor"
	}
	return "The backup tries again within a minute"
}

// resume returns the advice for backups that have stopped without a failure. The runner may be nil.
func (r *BackupRunner) resume(env Environment) string {
	if r == nil {
		return "look for the cause in journalctl -u 'ostor-backup*', or in the output of " +
			env.Command("ostor jobs") + ". If you have given up these backups, remove " + goodBackupFiles +
			" in the ostor directory"
	}
	// r.Again is the command that repeats the backup, and r.Forget the one that makes the store
	// forget the repository. r.Again is empty for a runner that retries by itself.
	advice := "run " + env.recorded(r.Again)
	switch {
	case r.Schedule == ServerSchedule:
		advice = "start ostor with backup-every again. If that setting is still in place, see what the backup is " +
			"doing with " + env.Command("ostor jobs") + " " + r.Store
	case r.Again == "":
		advice = "look for the cause in the log of the backup's container, and start that container again"
	// Under the packaged backup unit, the timer may have been disabled.
	case r.Schedule == "ostor-backup.service":
		advice = "run systemctl enable --now ostor-backup.timer && " + r.Again
	}
	return advice + ". If you have given up these backups, run " + env.recorded(r.Forget)
}

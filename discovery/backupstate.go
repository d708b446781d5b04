package discovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/text/parse"
)

// copiedElsewhere is a file with which an operator says that name backups are enough.
const copiedElsewhere = BackupsDir + "/copied-elsewhere"

// BackupState is the judgement on the backups of a store. ostor status, the console and the metrics
// share it.
type BackupState struct {
	Backups                   // Verified is about the repository of the last backup
	Catalogs  []Catalog       // the newest first
	Failing   int             // repositories that fail or are overdue, apart from Backups.Overdue
	OnlyNames bool            // there are name backups, and none that can restore the store
	Problems  []BackupProblem // all of these, and damage
}

// BackupProblem is something that an operator should do about the backups.
type BackupProblem struct{ What, Advice string }

// ReadBackupState judges the records in the store. It opens no repository.
func ReadBackupState(fsys fsbackend.FS, now time.Time) (s BackupState, err error) {
	if s.Backups, err = ReadBackups(fsys); err != nil {
		return s, err
	}
	if s.Catalogs, err = ReadCatalogs(fsys); err != nil {
		return s, err
	}
	if len(s.Catalogs) > 0 {
		if s.Verified, err = LastVerification(fsys, s.Catalogs[0].Repository); err != nil {
			return s, err
		}
	}
	failures, err := ReadBackupFailures(fsys)
	if err != nil {
		return s, err
	}
	// A look may have ended after its repository was forgotten. No later one would end its failure.
	failures = slices.DeleteFunc(failures, func(f BackupFailure) bool {
		return f.Task == TaskLook &&
			!slices.ContainsFunc(s.Catalogs, func(c Catalog) bool { return c.Location == f.Location })
	})
	// A repository has one problem. A backup knows more about it than a look.
	rank := []BackupTask{TaskBackup, TaskNameBackup, TaskVerify, TaskLook}
	slices.SortStableFunc(failures, func(a, b BackupFailure) int {
		return slices.Index(rank, a.Task) - slices.Index(rank, b.Task)
	})
	_, err = fsys.Stat(copiedElsewhere)
	needsMore := s.Last.IsZero() && err != nil
	failing := map[string]bool{}
	for _, f := range failures {
		switch {
		case f.Cause == CauseOnlyNames && needsMore && !s.OnlyNames:
			s.OnlyNames, s.Problems = true, append(s.Problems, f.onlyNames())
		case f.Cause != CauseOnlyNames && !failing[f.Location]:
			failing[f.Location], s.Problems = true, append(s.Problems, f.problem())
		}
	}
	s.Failing = len(failing)
	s.addOverdue(now, failing)
	s.addDamage()
	return s, nil
}

func (f *BackupFailure) problem() BackupProblem {
	what := fmt.Sprintf("the last %s of %s has failed", f.Task, f.Location)
	switch {
	case f.Cause == CauseGone:
		what = "the backups in " + f.Location + " are gone"
	case f.Cause == CauseHangs:
		what = "the backup repository " + f.Location + " hangs"
	case f.Task == TaskLook:
		what = "the backup repository " + f.Location + " cannot be read"
	case f.Task != TaskVerify:
		what = fmt.Sprintf("the last %s to %s has failed", strings.ReplaceAll(string(f.Task), "-", " "), f.Location)
	}
	mend := cmp.Or(map[BackupCause]string{
		CauseGone: "mount its disk, or put its files back",
		CausePassphrase: "give the backup the passphrase with which the repository was created, or no passphrase if " +
			"the repository is not encrypted",
		CauseDenied:      "give the user or the keys of the backup the right to read and write there",
		CauseUnreachable: "check its server and the network",
		CauseHangs:       "check its disk or its server",
		CauseFull:        "make room there, or keep fewer snapshots with backup-keep",
	}[f.Cause], "remove the cause of this error")
	advice := mend + ". " + f.Maker.next(f.Cause) + ". If you have given this repository up, run " + f.Maker.Forget
	if f.Cause == CauseGone {
		advice = mend + ". If the backups are lost for good, run " + f.Maker.Forget + ". To start a new repository " +
			"in the same place, move away any files that are left there. If the old repository was encrypted, make " +
			"sure that the passphrase is still set. " + f.Maker.next(f.Cause)
	}
	return BackupProblem{fmt.Sprintf("%s (on %s): %s", what, f.Hostname, f.Error), advice}
}

// next says what follows when the cause is removed.
func (m *BackupMaker) next(cause BackupCause) string {
	switch {
	case m.Again != "":
		return "Then run " + m.Again
	case cause == CausePassphrase || cause == CauseDenied:
		return "The backup tries again within a minute. If you change a setting or a variable, restart ostor"
	}
	return "The backup tries again within a minute"
}

func (f *BackupFailure) onlyNames() BackupProblem {
	advice := "run " + f.Maker.Again
	if strings.HasSuffix(f.Maker.Schedule, ".service") {
		advice = "set backup-contents: true in /etc/ostor/ostor.yaml. Then " + advice
	}
	return BackupProblem{"the only backups are the name backups in " + f.Location + ", which cannot restore the store",
		advice + ". If you copy the store in another way, run touch " + f.Maker.Store + "/" + copiedElsewhere}
}

// addOverdue judges the last backup, and each repository that a schedule should still write to.
func (s *BackupState) addOverdue(now time.Time, failing map[string]bool) {
	if s.Overdue(now) {
		advice := "look for the cause in journalctl -u 'ostor-backup*', or in the output of ostor ctl jobs. If you " +
			"have given up these backups, remove " + GoodBackupFiles + " in the ostor directory"
		if len(s.Catalogs) > 0 && s.Catalogs[0].Maker != nil {
			advice = s.Catalogs[0].Maker.resume()
		}
		s.Problems = append(s.Problems, BackupProblem{"the last good backup of the whole store is older than " +
			parse.FormatDuration(s.MaxAge()), advice})
		return
	}
	for i, c := range s.Catalogs {
		if c.Maker == nil || c.Maker.Schedule == "" && c.Maker.Every == 0 || failing[c.Location] {
			continue
		}
		if b := c.backups(); b.Overdue(now) && !slices.ContainsFunc(s.Catalogs[:i], c.IsSupersededBy) {
			s.Failing++
			s.Problems = append(s.Problems, BackupProblem{"the last good backup in " + c.Location + " is older than " +
				parse.FormatDuration(b.MaxAge()), c.Maker.resume()})
		}
	}
}

// resume is the advice for backups that have stopped without a failure.
func (m *BackupMaker) resume() string {
	advice := "run " + m.Again
	switch {
	case m.Schedule == ServerSchedule:
		advice = "start ostor with backup-every again. If that setting is still in place, see what the backup is " +
			"doing with ostor ctl jobs " + m.Store
	case m.Again == "":
		advice = "look for the cause in the log of the backup's container, and start that container again"
	case m.Schedule == "ostor-backup.service":
		advice = "run systemctl enable --now ostor-backup.timer && " + m.Again
	}
	return advice + ". If you have given up these backups, run " + m.Forget
}

func (s *BackupState) addDamage() {
	for _, repo := range s.Damaged {
		what := "a backup of the whole store is damaged"
		advice := "run ostor backup --verify DIR REPOSITORY to see the objects. The next backup repairs the damaged " +
			"objects that the store still has. If you have given up that backup, remove " + DamagedBackupFile(repo) +
			" in the ostor directory"
		for _, c := range s.Catalogs {
			if c.Repository == repo && c.Maker != nil {
				what += ", in " + c.Location
				advice = "the next backup repairs the damaged objects that the store still has"
				if c.Maker.Again != "" {
					advice += ". To make it now, run " + c.Maker.Again
				}
				advice += ". If the damage stays, list the objects with ostor backup --verify. If you have given " +
					"this " +
					"repository up, run " + c.Maker.Forget
			}
		}
		s.Problems = append(s.Problems, BackupProblem{what, advice})
	}
}

// IsSupersededBy reports whether the schedule of c has moved on to another repository.
func (c *Catalog) IsSupersededBy(other Catalog) bool {
	return c.Maker != nil && other.Maker != nil && other.Time.After(c.Time) &&
		c.Maker.SharesSchedule(other.Maker, other.Hostname == c.Hostname)
}

// backups returns the newest good snapshot, and the interval.
func (c *Catalog) backups() (b Backups) {
	if i := slices.IndexFunc(c.Snapshots, func(s CatalogSnapshot) bool { return s.Lost == 0 }); i >= 0 {
		b.Last = c.Snapshots[i].Time
	}
	if c.Maker != nil {
		b.Every = time.Duration(c.Maker.Every) * time.Second
	}
	return b
}

package discovery

import (
	"slices"
	"time"

	"ostor/fsbackend"
	"ostor/internal/health"
)

// BackupState is what the backups of a store have recorded, with the verdict of package health.
type BackupState struct {
	// Unlike in the result of ReadBackups, Backups.Verified refers only to the repository of the
	// last backup.
	Backups

	// Catalogs has the catalogs of all repositories, the newest first.
	Catalogs []Catalog
	// Failing is the number of repositories whose backups fail or are overdue. The result of
	// Backups.Overdue, which is about the whole store, does not add to the number.
	Failing int
	// OnlyNames says that there are name backups, but no backup that can restore the store.
	OnlyNames bool
	// Problems has all problems with the backups, including damaged repositories.
	Problems []BackupProblem
	// Facts is the input from which package health has derived the problems.
	Facts health.Backups
}

// BackupProblem is something that an operator should do about the backups.
type BackupProblem struct{ What, Advice string }

// ReadBackupState reads what the backups have recorded in the store, and lets package health find
// the problems. It opens no repository.
func ReadBackupState(fsys fsbackend.FS, now time.Time) (s BackupState, err error) {
	s.Backups, err = ReadBackups(fsys)
	if err != nil {
		return s, err
	}
	s.Catalogs, err = ReadCatalogs(fsys)
	if err != nil {
		return s, err
	}
	// The first catalog is that of the last backup.
	if len(s.Catalogs) > 0 {
		s.Verified, err = LastVerification(fsys, s.Catalogs[0].Repository)
		if err != nil {
			return s, err
		}
	}
	failures, err := ReadBackupFailures(fsys)
	if err != nil {
		return s, err
	}
	s.Facts = s.facts(failures)
	// The operator creates this file to declare that name backups are enough.
	_, err = fsys.Stat(health.CopiedElsewhereFile)
	s.Facts.CopiedElsewhere = err == nil

	verdict := s.Facts.Judge(now, health.Environment{})
	s.Failing = verdict.Failing
	s.OnlyNames = verdict.OnlyNames
	for _, p := range verdict.Problems {
		s.Problems = append(s.Problems, BackupProblem{p.What, p.Advice})
	}
	return s, nil
}

// facts converts the records into the input for the checks of package health.
func (s *BackupState) facts(failures []BackupFailure) health.Backups {
	facts := health.Backups{Last: s.Last, MaxAge: s.MaxAge()}
	for i, c := range s.Catalogs {
		b := c.backups()
		// The catalogs are sorted from new to old.
		newerCatalogs := s.Catalogs[:i]
		facts.Repositories = append(facts.Repositories, health.Repository{ID: c.Repository, Location: c.Location,
			Runner: (*health.BackupRunner)(c.Maker), Last: b.Last, MaxAge: b.MaxAge(),
			Superseded: slices.ContainsFunc(newerCatalogs, c.IsSupersededBy)})
	}
	for _, f := range failures {
		facts.Failures = append(facts.Failures, health.BackupFailure{Task: f.Task, Cause: f.Cause, Location: f.Location,
			Hostname: f.Hostname, Runner: health.BackupRunner(f.Maker), Error: f.Error})
	}
	for _, id := range s.Damaged {
		facts.Damage = append(facts.Damage, health.BackupDamage{Repository: id, File: DamagedBackupFile(id)})
	}
	return facts
}

// IsSupersededBy reports whether the repository of the other catalog has replaced that of c: the
// schedule that made the backups of c has since made a backup there.
func (c *Catalog) IsSupersededBy(other Catalog) bool {
	return c.Maker != nil && other.Maker != nil && other.Time.After(c.Time) &&
		c.Maker.SharesSchedule(other.Maker, other.Hostname == c.Hostname)
}

// backups returns the time of the catalog's newest snapshot without losses, and the interval of its
// backups.
func (c *Catalog) backups() (b Backups) {
	// The snapshots are sorted with the newest first.
	if i := slices.IndexFunc(c.Snapshots, func(s CatalogSnapshot) bool { return s.Lost == 0 }); i >= 0 {
		b.Last = c.Snapshots[i].Time
	}
	if c.Maker != nil {
		b.Every = time.Duration(c.Maker.Every) * time.Second
	}
	return b
}

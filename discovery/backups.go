package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// BackupsDir holds what a store knows about its backups, apart from name backups (FORMAT.md).
const BackupsDir = "control/backups"

const (
	goodBackupPrefix    = "good."
	damagedBackupPrefix = "damaged."
	verifiedPrefix      = "verified."
)

// GoodBackupFiles is a shell pattern for the files of [RecordBackup].
const GoodBackupFiles = BackupsDir + "/" + goodBackupPrefix + "*"

// DamagedBackupFile returns the file that [RecordBackupDamage] makes for a repository.
func DamagedBackupFile(repo string) string { return BackupsDir + "/" + damagedBackupPrefix + repo }

// Backups is what a store knows about its backups, apart from name backups.
type Backups struct {
	// Last is the time of the newest good snapshot, in whole seconds. It is zero if there is none.
	Last time.Time
	// Every is the interval of the continuous backup that has made the newest good snapshot. It is
	// 0 if no continuous backup has made it.
	Every time.Duration
	// Damaged has the ids of the repositories in which a verification has found damage, ascending.
	Damaged []string
	// Verified is when any repository, or a sample of it, was last verified. Zero means never.
	Verified time.Time
}

// MaxAge returns the age at which the last backup is overdue. If the interval is not known, it
// allows for daily backups of which one fails. The minimum of one hour leaves time for a restart,
// and for a long backup after many uploads.
func (b Backups) MaxAge() time.Duration {
	if b.Every == 0 {
		return 48 * time.Hour
	}
	return max(3*b.Every, time.Hour)
}

// Overdue reports whether the last backup is too old. A store without backups is never overdue.
func (b Backups) Overdue(now time.Time) bool { return !b.Last.IsZero() && now.Sub(b.Last) > b.MaxAge() }

// ReadBackups returns what [RecordBackup] and [RecordBackupDamage] have recorded.
func ReadBackups(fsys fsbackend.FS) (Backups, error) {
	var b Backups
	names, err := fsbackend.ListIfExists(fsys, BackupsDir)
	if err != nil {
		return b, fmt.Errorf("discovery: list %s: %w", BackupsDir, err)
	}
	for _, name := range names {
		if at, every, ok := parseGoodBackup(name); ok && at.After(b.Last) {
			b.Last = at
			b.Every = every
		}
		if repo, ok := strings.CutPrefix(name, damagedBackupPrefix); ok && isRepositoryID(repo) {
			b.Damaged = append(b.Damaged, repo)
		}
		if _, at, ok := parseVerified(name); ok && at.After(b.Verified) {
			b.Verified = at
		}
	}
	return b, nil
}

// RecordBackup durably records a good backup, whose snapshot has the time at. every is the interval
// of a continuous backup, or 0. RecordBackup removes older records. It also removes records from
// the future: otherwise a clock that was wrong once would hide that backups have stopped.
func RecordBackup(fsys fsbackend.FS, at time.Time, every time.Duration) error {
	own := goodBackupName(at, every)
	// List the old records before creating the new one, so that two concurrent backups never remove
	// each other's record.
	names, err := fsbackend.ListIfExists(fsys, BackupsDir)
	if err == nil {
		err = createBackupRecord(fsys, own)
	}
	for _, name := range names {
		otherTime, _, isGoodBackup := parseGoodBackup(name)
		// A newer record stays, unless its time is in the future.
		stays := otherTime.After(at) && !otherTime.After(time.Now())
		if err == nil && isGoodBackup && name != own && !stays {
			err = fsbackend.RemoveIfExists(fsys, BackupsDir+"/"+name)
		}
	}
	if err != nil {
		return fmt.Errorf("discovery: record the backup: %w", withKind(err))
	}
	return nil
}

// RecordBackupDamage durably records whether a repository is damaged. repo is the id of the
// repository: 16 hex digits in lower case.
func RecordBackupDamage(fsys fsbackend.FS, repo string, damaged bool) error {
	if !isRepositoryID(repo) {
		return fault.New(fault.Invalid, "discovery: the id of a repository has 16 hex digits, not %q", repo)
	}
	change := removeBackupRecord
	if damaged {
		change = createBackupRecord
	}
	if err := change(fsys, damagedBackupPrefix+repo); err != nil {
		return fmt.Errorf("discovery: record the state of repository %s: %w", repo, withKind(err))
	}
	return nil
}

// RecordVerification records that a server has verified a sample of its backups.
//
// Deprecated: Use [RecordVerificationOf]. A server does not count this record for any repository.
func RecordVerification(fsys fsbackend.FS, at time.Time) error {
	const noRepository = ""
	return recordVerification(fsys, noRepository, at)
}

// RecordVerificationOf records that a server has verified a sample of a repository at the given
// time. repo is the id of the repository: 16 hex digits in lower case.
func RecordVerificationOf(fsys fsbackend.FS, repo string, at time.Time) error {
	if !isRepositoryID(repo) {
		return fault.New(fault.Invalid, "discovery: the id of a repository has 16 hex digits, not %q", repo)
	}
	return recordVerification(fsys, repo, at)
}

// recordVerification records a verification of a repository. It removes the other records of that
// repository, and the records that name no repository.
func recordVerification(fsys fsbackend.FS, repo string, at time.Time) error {
	own := verifiedPrefix + strconv.FormatInt(at.Unix(), 10)
	if repo != "" {
		own += "." + repo
	}
	names, err := fsbackend.ListIfExists(fsys, BackupsDir)
	if err == nil {
		err = createBackupRecord(fsys, own)
	}
	// Remove the records that the new one replaces. Nothing is removed after an error.
	for _, name := range names {
		otherRepo, _, ok := parseVerified(name)
		inScope := otherRepo == repo || otherRepo == ""
		isReplaced := ok && inScope && name != own
		if err == nil && isReplaced {
			err = fsbackend.RemoveIfExists(fsys, BackupsDir+"/"+name)
		}
	}
	if err != nil {
		return fmt.Errorf("discovery: record the verification: %w", withKind(err))
	}
	return nil
}

// LastVerification returns the time that [RecordVerificationOf] has recorded, or zero.
func LastVerification(fsys fsbackend.FS, repo string) (last time.Time, _ error) {
	names, err := fsbackend.ListIfExists(fsys, BackupsDir)
	if err != nil {
		return last, fmt.Errorf("discovery: list %s: %w", BackupsDir, err)
	}
	for _, name := range names {
		if other, at, ok := parseVerified(name); ok && other == repo && at.After(last) {
			last = at
		}
	}
	return last, nil
}

// parseVerified parses the name verified.<seconds>.<repository>. The repository may be missing.
func parseVerified(name string) (repo string, at time.Time, ok bool) {
	text, ok := strings.CutPrefix(name, verifiedPrefix)
	text, repo, _ = strings.Cut(text, ".")
	// The limit of 36 bits for the seconds keeps the year below 10000. JSON cannot encode a later
	// time.
	const timeBits = 36
	seconds, err := strconv.ParseUint(text, 10, timeBits)
	validRepo := repo == "" || isRepositoryID(repo)
	return repo, time.Unix(int64(seconds), 0), ok && err == nil && validRepo
}

// createBackupRecord durably creates an empty file in BackupsDir. The file may exist already.
func createBackupRecord(fsys fsbackend.FS, name string) error {
	if err := makeDir(fsys, BackupsDir); err != nil {
		return err
	}
	return fsbackend.EnsureEmptyFile(fsys, BackupsDir+"/"+name)
}

// removeBackupRecord durably removes a file from BackupsDir, if the file exists.
func removeBackupRecord(fsys fsbackend.FS, name string) error {
	switch err := fsys.Remove(BackupsDir + "/" + name); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	return fsys.SyncDir(BackupsDir)
}

// goodBackupName returns the file name for a good backup. It rounds the interval up to whole
// seconds, because 0 means that there is no interval.
func goodBackupName(at time.Time, every time.Duration) string {
	return fmt.Sprintf("%s%010d.%010d", goodBackupPrefix, at.Unix(), (every+time.Second-1)/time.Second)
}

// parseGoodBackup is the inverse of goodBackupName. It accepts only the exact names that
// goodBackupName returns.
func parseGoodBackup(name string) (at time.Time, every time.Duration, ok bool) {
	first, second, _ := strings.Cut(strings.TrimPrefix(name, goodBackupPrefix), ".")
	// 36 bits keep the year below 10000, which JSON needs. 31 bits keep MaxAge from overflowing.
	seconds, errTime := strconv.ParseUint(first, 10, 36)
	interval, errEvery := strconv.ParseUint(second, 10, 31)
	at = time.Unix(int64(seconds), 0)
	every = time.Duration(interval) * time.Second
	return at, every, errTime == nil && errEvery == nil && goodBackupName(at, every) == name
}

// isRepositoryID reports whether s has the form of a repository's id: 16 hex digits in lower case,
// like the id of a service.
func isRepositoryID(s string) bool {
	id, err := cluster.ParseID(s)
	return err == nil && cluster.ServiceID(id).String() == s
}

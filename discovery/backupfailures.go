package discovery

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
	"ostor/internal/health"
)

// BackupRunner describes the process that has used a repository. Only that process knows how it is
// started, so it records the commands that ostor status needs for its advice.
type BackupRunner struct {
	// Schedule is [ServerSchedule], or the systemd unit or CronJob that starts the process. It is
	// "" if somebody has started the process by hand.
	Schedule string `json:"schedule,omitempty"`
	// Every is the number of seconds between two backups, or 0 if that is not known.
	Every int64 `json:"every,omitempty"`
	// Mounts is the mount namespace of the process. A path can mean something else in another
	// namespace.
	Mounts string `json:"mounts,omitempty"`
	// Store is the ostor directory, quoted for a shell.
	Store string `json:"store"`
	// Forget is the command that makes the store forget the repository.
	Forget string `json:"forget"`
	// Again is the command that repeats the runner's work, such as a backup. It is "" if the
	// process retries by itself.
	Again string `json:"again,omitempty"`
}

const runnerPrefix = "maker."

var runnerKind = control.Kind{Name: "backup-maker", Version: 1}

// Append encodes r as a control file (internal/control/FORMAT.md, "backup-maker"), and appends the
// bytes to b.
func (r *BackupRunner) Append(b []byte) []byte { return control.Append(b, runnerKind, r) }

func decodeBackupRunner(b []byte) (*BackupRunner, error) {
	var r BackupRunner
	if err := control.Decode(b, runnerKind, &r); err != nil {
		return nil, err
	}
	return &r, nil
}

// ServerSchedule is the BackupRunner.Schedule of a server that makes backups because backup-every
// is set.
const ServerSchedule = health.ServerSchedule

// The values of BackupRunner.Schedule in Kubernetes.
const (
	PodSchedule     = "pod"      // a container that runs on, and makes backups at intervals
	CronJobSchedule = "cronjob/" // followed by the name of the CronJob
)

// SharesSchedule reports whether the same schedule has started both runners. The runners must also
// be on the same host, except in Kubernetes, where each pod of a CronJob or a Deployment has a new
// host name.
func (r *BackupRunner) SharesSchedule(other *BackupRunner, sameHost bool) bool {
	if r.Schedule == "" || r.Schedule != other.Schedule {
		return false
	}
	inKubernetes := r.Schedule == PodSchedule || strings.HasPrefix(r.Schedule, CronJobSchedule)
	return sameHost || inKubernetes
}

// BackupTask is a kind of work with a repository, such as a backup or a verification.
type BackupTask = health.BackupTask

// The values of BackupTask.
const (
	TaskBackup     = health.TaskBackup
	TaskNameBackup = health.TaskNameBackup
	TaskVerify     = health.TaskVerify
	TaskCheck      = health.TaskCheck
)

// BackupCause is why a task has failed. Each cause has its own advice.
type BackupCause = health.BackupCause

// The values of BackupCause.
const (
	CauseGone        = health.CauseGone
	CausePassphrase  = health.CausePassphrase
	CauseDenied      = health.CauseDenied
	CauseUnreachable = health.CauseUnreachable
	CauseHangs       = health.CauseHangs
	CauseFull        = health.CauseFull
	CauseOther       = health.CauseOther
	CauseOnlyNames   = health.CauseOnlyNames
)

// BackupFailure says that the last attempt of a task has failed.
type BackupFailure struct {
	Backend  string       `json:"backend"` // a hash of the location, in 16 hex digits
	Task     BackupTask   `json:"task"`
	Location string       `json:"location"` // an absolute path, or s3://BUCKET/PREFIX
	Hostname string       `json:"hostname"`
	Maker    BackupRunner `json:"maker"` // the process that has failed
	Cause    BackupCause  `json:"cause"`
	Error    string       `json:"error,omitempty"`
}

const failurePrefix = "failed."

var failureKind = control.Kind{Name: "backup-failure", Version: 1}

// name returns the name of the file that records the failure: failed.<backend>.<task>.
func (f *BackupFailure) name() string { return failurePrefix + f.Backend + "." + string(f.Task) }

// RecordBackupFailure records that a task has failed. It replaces an earlier failure of the same
// task in the same backend.
func RecordBackupFailure(fsys fsbackend.FS, f BackupFailure) error {
	if err := makeDir(fsys, BackupsDir); err != nil {
		return fmt.Errorf("discovery: record the failure: %w", err)
	}
	// Several processes of one host may write the record at the same time. A random id in place of
	// the host's id gives each of them its own temporary file.
	writer := cluster.HostID(cluster.RandomID())
	err := replaceFile(fsys, BackupsDir, f.name(), writer, f.Append(nil))
	if err != nil {
		// Remove the temporary file. If that fails too, readers ignore the file.
		_ = fsbackend.RemoveIfExists(fsys, BackupsDir+"/"+f.name()+"."+writer.String())
	}
	return err
}

// ReadBackupFailures returns all recorded failures. It skips a damaged record, because the next
// attempt of the task replaces that record.
func ReadBackupFailures(fsys fsbackend.FS) (all []BackupFailure, _ error) {
	names, err := fsbackend.ListIfExists(fsys, BackupsDir)
	if err != nil {
		return nil, fmt.Errorf("discovery: list %s: %w", BackupsDir, err)
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		// A name with a third dot is a temporary file of replaceFile.
		if !strings.HasPrefix(name, failurePrefix) || strings.Count(name, ".") != 2 {
			continue
		}
		var f BackupFailure
		b, err := readFile(fsys, BackupsDir+"/"+name)
		if err == nil {
			f, err = decodeBackupFailure(b)
		}
		if err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Corrupt) {
			return nil, fmt.Errorf("discovery: %s/%s: %w", BackupsDir, name, err)
		}
		// A record that was copied or renamed does not match its file name, and is skipped.
		if err == nil && f.name() == name {
			all = append(all, f)
		}
	}
	return all, nil
}

// Append encodes f as a control file (internal/control/FORMAT.md, "backup-failure"), and appends
// the bytes to b.
func (f BackupFailure) Append(b []byte) []byte { return control.Append(b, failureKind, f) }

func decodeBackupFailure(b []byte) (f BackupFailure, err error) {
	err = control.Decode(b, failureKind, &f)
	if err != nil {
		return BackupFailure{}, err
	}
	return f, nil
}

// EndBackupFailures removes the records of the failures for which ended returns true.
func EndBackupFailures(fsys fsbackend.FS, ended func(BackupFailure) bool) error {
	all, err := ReadBackupFailures(fsys)
	if err != nil {
		return err
	}
	for _, f := range all {
		if !ended(f) {
			continue
		}
		if err := removeBackupRecord(fsys, f.name()); err != nil {
			return fmt.Errorf("discovery: remove the record of a failure: %w", withKind(err))
		}
	}
	return nil
}

// ForgetRepositories removes the catalogs for which gone returns true, and the records of damage
// and verifications of those repositories. The store's last good backup is then the newest good
// snapshot in the remaining catalogs.
func ForgetRepositories(fsys fsbackend.FS, gone func(Catalog) bool) error {
	all, err := ReadCatalogs(fsys)
	if err != nil || !slices.ContainsFunc(all, gone) {
		return err
	}
	names, err := fsbackend.ListIfExists(fsys, BackupsDir)
	if err != nil {
		return err
	}

	// All records of good backups are removed, because they do not name their repository. A new one
	// is made at the end.
	remove := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !strings.HasPrefix(name, goodBackupPrefix)
	})
	var newest Backups // the newest good backup in the repositories that remain
	for _, c := range all {
		if !gone(c) {
			if b := c.backups(); b.Last.After(newest.Last) {
				newest = b
			}
			continue
		}
		// The repository is to be forgotten. Collect the records of its verifications.
		for _, name := range names {
			if repo, _, ok := parseVerified(name); ok && repo == c.Repository {
				remove = append(remove, name)
			}
		}
		// The catalog is removed last, so that an interrupted call can be repeated.
		remove = append(remove, damagedBackupPrefix+c.Repository, runnerPrefix+c.Repository, catalogPrefix+c.Repository)
	}
	for _, name := range remove {
		if err := removeBackupRecord(fsys, name); err != nil {
			return fmt.Errorf("discovery: forget a repository: %w", withKind(err))
		}
	}
	if newest.Last.IsZero() {
		return nil
	}
	return RecordBackup(fsys, newest.Last, newest.Every)
}

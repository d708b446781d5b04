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

// BackupRunner is the process that has used a repository. Only that process knows how it is
// started, so it leaves the commands that the advice of ostor status needs.
type BackupRunner struct {
	// Schedule is [ServerSchedule], or the unit or CronJob that starts it. "" = somebody by hand.
	Schedule string `json:"schedule,omitempty"`
	Every    int64  `json:"every,omitempty"`  // seconds between its backups; 0 = not known
	Mounts   string `json:"mounts,omitempty"` // its mount namespace, in which a path has its meaning
	Store    string `json:"store"`            // the ostor directory, quoted for a shell
	Forget   string `json:"forget"`           // the command with which the store forgets the repository
	Again    string `json:"again,omitempty"`  // the command that repeats the work; "" = it does so itself
}

const runnerPrefix = "maker."

var runnerKind = control.Kind{Name: "backup-maker", Version: 1}

// Append adds the file (internal/control/FORMAT.md, "backup-maker") to b.
func (r *BackupRunner) Append(b []byte) []byte { return control.Append(b, runnerKind, r) }

func decodeBackupRunner(b []byte) (*BackupRunner, error) {
	var r BackupRunner
	if err := control.Decode(b, runnerKind, &r); err != nil {
		return nil, err
	}
	return &r, nil
}

// ServerSchedule is the BackupRunner.Schedule of the setting backup-every.
const ServerSchedule = health.ServerSchedule

// The schedules of Kubernetes.
const (
	PodSchedule     = "pod"      // a container that makes a backup in each interval
	CronJobSchedule = "cronjob/" // before the name of a CronJob
)

// SharesSchedule reports whether one schedule has started both runners. The host does not count in
// Kubernetes, where each pod of a CronJob or a Deployment has a new name.
func (r *BackupRunner) SharesSchedule(other *BackupRunner, sameHost bool) bool {
	return r.Schedule != "" && r.Schedule == other.Schedule &&
		(sameHost || r.Schedule == PodSchedule || strings.HasPrefix(r.Schedule, CronJobSchedule))
}

// BackupTask is something that is done with a repository.
type BackupTask = health.BackupTask

// The tasks.
const (
	TaskBackup     = health.TaskBackup
	TaskNameBackup = health.TaskNameBackup
	TaskVerify     = health.TaskVerify
	TaskLook       = health.TaskLook
)

// BackupCause is why a task has failed. Each cause has its own advice.
type BackupCause = health.BackupCause

// The causes.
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

func (f *BackupFailure) name() string { return failurePrefix + f.Backend + "." + string(f.Task) }

// RecordBackupFailure replaces the record of a task in a backend.
func RecordBackupFailure(fsys fsbackend.FS, f BackupFailure) error {
	if err := makeDir(fsys, BackupsDir); err != nil {
		return fmt.Errorf("discovery: record the failure: %w", err)
	}
	// Several processes of one host may write it, so each has a temporary file of its own.
	writer := cluster.HostID(cluster.RandomID())
	err := replaceFile(fsys, BackupsDir, f.name(), writer, f.Append(nil))
	if err != nil {
		_ = fsbackend.RemoveIfExists(fsys, BackupsDir+"/"+f.name()+"."+writer.String()) // readers ignore it
	}
	return err
}

// ReadBackupFailures returns all failures. A damaged record counts as missing: the next attempt
// replaces it.
func ReadBackupFailures(fsys fsbackend.FS) (all []BackupFailure, _ error) {
	names, err := fsbackend.ListIfExists(fsys, BackupsDir)
	if err != nil {
		return nil, fmt.Errorf("discovery: list %s: %w", BackupsDir, err)
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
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
		if err == nil && f.name() == name {
			all = append(all, f)
		}
	}
	return all, nil
}

// Append adds the file (internal/control/FORMAT.md, "backup-failure") to b.
func (f BackupFailure) Append(b []byte) []byte { return control.Append(b, failureKind, f) }

func decodeBackupFailure(b []byte) (f BackupFailure, err error) {
	err = control.Decode(b, failureKind, &f)
	if err != nil {
		return BackupFailure{}, err
	}
	return f, nil
}

// EndBackupFailures removes the failures for which ended is true.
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

// ForgetRepositories removes the catalogs for which gone is true, with the records of their damage
// and verifications. The last good backup is then the newest one of the other catalogs.
func ForgetRepositories(fsys fsbackend.FS, gone func(Catalog) bool) error {
	all, err := ReadCatalogs(fsys)
	if err != nil || !slices.ContainsFunc(all, gone) {
		return err
	}
	names, err := fsbackend.ListIfExists(fsys, BackupsDir)
	if err != nil {
		return err
	}
	remove := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !strings.HasPrefix(name, goodBackupPrefix)
	})
	var last Backups
	for _, c := range all {
		if !gone(c) {
			if b := c.backups(); b.Last.After(last.Last) {
				last = b
			}
			continue
		}
		for _, name := range names {
			if of, _, ok := parseVerified(name); ok && of == c.Repository {
				remove = append(remove, name)
			}
		}
		// The catalog goes last, so that an interrupted call can be repeated.
		remove = append(remove, damagedBackupPrefix+c.Repository, runnerPrefix+c.Repository, catalogPrefix+c.Repository)
	}
	for _, name := range remove {
		if err := removeBackupRecord(fsys, name); err != nil {
			return fmt.Errorf("discovery: forget a repository: %w", withKind(err))
		}
	}
	if last.Last.IsZero() {
		return nil
	}
	return RecordBackup(fsys, last.Last, last.Every)
}

package backup

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/passphrase"
	"ostor/internal/backup/repository"
	"ostor/internal/base/pause"
	"ostor/internal/base/stall"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Recorder records in the store whether the work with a repository has succeeded, for ostor status.
//
//  1. A command that somebody runs by hand records a failure only for a repository that the store
//     has used.
//
//     Why: nothing would ever succeed at a mistyped path, so its failure would stay.
//
//  2. A success of a schedule clears the failures of that schedule on that host, even those with
//     another repository. All pods of a schedule count as one host.
//
//     Why: a schedule has only one repository. So if that has changed, somebody has corrected the
//     setting.
type Recorder struct {
	FS       fsbackend.FS // the file system of the store
	Location string       // the repository's absolute path, or s3://BUCKET/PREFIX
	Profile  string       // the setting backup-profile
	Runner   discovery.BackupRunner
	Log      *slog.Logger

	flags []string // the flags of this command, if somebody runs it by hand
}

// NewRecorder returns the recorder of this process. location is the value of the setting
// backup-dir.
func NewRecorder(fsys fsbackend.FS, storeDir, location, profile string, log *slog.Logger) *Recorder {
	if abs, err := filepath.Abs(storeDir); err == nil {
		storeDir = abs
	}
	rec := &Recorder{FS: fsys, Location: locationOf(location), Profile: profile, Log: log}
	rec.Runner = discovery.BackupRunner{Mounts: mounts(), Store: cli.Quote(storeDir)}
	rec.Runner.Forget = rec.forgetCommand()
	return rec
}

// command returns the command line of a backup to this repository, without flags.
func (rec *Recorder) command() string {
	return "ostor backup " + rec.Runner.Store + " " + cli.Quote(rec.Location)
}

// forgetCommand returns the command that makes the store forget the repository. That command needs
// only the store, so it works in any pod. The command names this pod only if the pod belongs to a
// StatefulSet, because other pods do not keep their names.
func (rec *Recorder) forgetCommand() string {
	command := rec.command() + " --forget"
	switch {
	case !inPod():
		return command
	case statefulSetPod.MatchString(hostname()):
		return "kubectl exec " + hostname() + " -- " + command
	}
	return "kubectl exec POD -- " + command + " (POD is any running pod of ostor)"
}

func inPod() bool { return os.Getenv("KUBERNETES_SERVICE_HOST") != "" }

var (
	backupUnit     = regexp.MustCompile(`(?m)/(ostor-backup[\w-]*\.service)$`)
	statefulSetPod = regexp.MustCompile(`-\d{1,4}$`)
	cronPod        = regexp.MustCompile(`^(.+)-\d{8,}-[a-z0-9]{5}$`)
)

// ForCommand finds out whether systemd, Kubernetes or a person has started this command, and
// records in rec.Runner how to repeat it. every is the interval of a continuous backup, or 0. flags
// are the words that follow DIR and REPOSITORY on the command line.
func (rec *Recorder) ForCommand(every time.Duration, flags ...string) *Recorder {
	runner := &rec.Runner
	runner.Every = int64(every / time.Second)
	cgroup, _ := os.ReadFile("/proc/self/cgroup") // a system without this file has no systemd
	// isPod is true only for the main process of a pod, and not for one from kubectl exec.
	isPod := inPod() && os.Getpid() == 1
	// unit[1] is the name of the systemd unit that runs this backup, and job[1] that of the CronJob
	// whose pod this is. Each match is nil if there is none.
	unit := backupUnit.FindSubmatch(cgroup)
	job := cronPod.FindStringSubmatch(hostname())
	switch {
	case unit != nil:
		runner.Schedule = string(unit[1])
		runner.Again = "systemctl restart " + string(unit[1])
	case isPod && every > 0:
		runner.Schedule = discovery.PodSchedule
	case isPod && job != nil:
		// The name of the pod begins with the name of its CronJob.
		runner.Schedule = discovery.CronJobSchedule + job[1]
		runner.Again = "kubectl create job --from=" + runner.Schedule + " " + job[1] + "-$(date +%s)"
	default:
		// Somebody runs the command by hand.
		rec.flags = flags
		runner.Again = rec.command() + quoted(flags)
	}
	return rec
}

// While a task runs, its repository is probed every probeEvery. It counts as hanging if a probe
// takes hangsAfter. That is long, because a disk that sleeps needs some seconds for its first
// answer.
const (
	probeEvery = 10 * time.Second
	hangsAfter = 20 * time.Second
)

// Attempt runs a task, and records its result. If the repository hangs meanwhile, Attempt records
// that too, because the task may never return.
func (rec *Recorder) Attempt(ctx context.Context, task discovery.BackupTask, do func() error) error {
	// A command that somebody runs by hand records no failure for a repository that the store has
	// never used, because the path may be mistyped.
	known := rec.Runner.Schedule != "" || rec.isKnown()
	id := rec.backendID()
	// rec.note logs the error if a record cannot be written.
	fail := func(err error) {
		if known {
			rec.note(rec.recordFailure(id, task, err))
		}
	}

	// While the task runs, list the repository now and then. Record a failure when it begins to
	// hang, and clear that failure when it answers again.
	running, end := context.WithCancel(ctx)
	var probing sync.WaitGroup
	probing.Go(func() {
		hangs := false
		for pause.For(running, probeEvery) == nil {
			_, err := rec.list(running, hangsAfter)
			if running.Err() != nil {
				continue
			}
			hungBefore := hangs
			hangs = errors.Is(err, errHangs)
			switch {
			case hangs && !hungBefore:
				rec.Log.Warn("the backup repository hangs", "repository", rec.Location, logkey.Error, err)
				fail(err)
			case !hangs && hungBefore:
				rec.note(rec.clearFailures(func(f discovery.BackupFailure) bool {
					return f.Backend == id && f.Cause == discovery.CauseHangs
				}))
			}
		}
	})
	err := do()
	end()
	probing.Wait()
	switch {
	case err == nil:
		rec.note(rec.succeed(id, task))
	case ctx.Err() != nil, repository.IsLocked(err), errors.Is(err, ErrStopped), errors.Is(err, ErrSkipped):
		// Record nothing, because these errors say nothing about the repository. If they persist,
		// ostor status reports that the backup is overdue.
	default:
		fail(err)
	}
	return err
}

// ErrSkipped is the result of an attempt that has neither worked nor failed.
var ErrSkipped = errors.New("the task was skipped")

// note logs the error of a failed write of a record, if there is one.
func (rec *Recorder) note(err error) {
	if err != nil {
		rec.Log.Warn("ostor status will not know of this result", logkey.Error, err)
	}
}

// isKnown reports whether a backup or a name backup to the location has ever succeeded, even if the
// store has forgotten the repository since.
func (rec *Recorder) isKnown() bool {
	id := rec.backendID()
	// Ignore the errors. If the store cannot be read, nothing can be recorded in it either.
	backends, _ := records(rec.FS, backendPrefix)
	failures, _ := discovery.ReadBackupFailures(rec.FS)
	catalogs, _ := discovery.ReadCatalogs(rec.FS)
	return slices.Contains(backends, id) || slices.ContainsFunc(catalogs, rec.describes) || rec.IsForgotten() ||
		slices.ContainsFunc(failures, func(f discovery.BackupFailure) bool { return f.Backend == id })
}

// describes reports whether a catalog, which is a published list of snapshots, is about this
// recorder's location.
func (rec *Recorder) describes(c discovery.Catalog) bool { return c.Location == rec.Location }

// backendID returns the id under which the store keeps the records about this location. Unlike
// resolvedBackendID it follows no symbolic links, because their targets may hang or be gone.
func (rec *Recorder) backendID() string { return hashID(rec.Location) }

// recordFailure records that a task has failed, together with a command that repeats the work.
func (rec *Recorder) recordFailure(id string, task discovery.BackupTask, err error) error {
	f := discovery.BackupFailure{Backend: id, Task: task, Location: rec.Location, Hostname: hostname(),
		Maker: rec.Runner, Cause: rec.causeOf(err), Error: err.Error()}

	// The field Maker describes the runner of a backup: Maker.Again is the command that repeats its
	// work, and Maker.Schedule is empty if it was run by hand. In the advice to the operator,
	// prefer the command of the last good backup. If the failed command was run by hand, its own
	// flags may be the mistake. If it was a verification, repeating it would mend nothing.
	catalogs, _ := discovery.ReadCatalogs(rec.FS) // the catalogs only improve the advice
	i := slices.IndexFunc(catalogs, rec.describes)
	knowsLastRunner := i >= 0 && catalogs[i].Maker != nil
	ownCommandIsUnfit := rec.Runner.Schedule == "" || task == discovery.TaskVerify
	if knowsLastRunner && ownCommandIsUnfit && f.Cause != discovery.CauseOther {
		f.Maker.Again = catalogs[i].Maker.Again
		// The last good backup was run by hand. If its --keep differs from that of the failed
		// command, advise --keep never, so that the command removes no snapshot.
		if catalogs[i].Maker.Schedule == "" {
			f.Maker.Again = keepingAll(f.Maker.Again, rec.flags)
		}
	}

	// To repeat a name backup that was run by hand, advise ostor ctl backup. There, --keep is
	// called --backup-keep.
	if task == discovery.TaskNameBackup && rec.Runner.Schedule == "" {
		flags := slices.Clone(rec.flags)
		if at := slices.Index(flags, keepFlag); at >= 0 {
			flags[at] = "--backup-keep"
		}
		f.Maker.Again = "ostor ctl backup " + rec.Runner.Store + " --all --contents=false --backup-dir " +
			cli.Quote(rec.Location) + quoted(flags)
	}
	return discovery.RecordBackupFailure(rec.FS, f)
}

// succeed clears the failures that the success of a task disproves. After a name backup it records
// that the location has only names.
func (rec *Recorder) succeed(id string, task discovery.BackupTask) error {
	// The callback returns true for each recorded failure that is to be cleared.
	err := rec.clearFailures(func(f discovery.BackupFailure) bool {
		sameSchedule := f.Maker.SharesSchedule(&rec.Runner, f.Hostname == hostname())
		switch {
		case f.Backend != id:
			// The failure is about another repository. If the same schedule has recorded it, that
			// schedule has moved on to this repository (rule 2 of Recorder).
			coversTask := f.Task == task || task == discovery.TaskBackup
			return sameSchedule && coversTask
		case task == discovery.TaskBackup:
			// A successful backup clears all failures, except a failed verification with an unknown
			// cause. The backup may not have read the files on which that verification failed.
			return f.Task != discovery.TaskVerify || f.Cause != discovery.CauseOther
		case task == discovery.TaskNameBackup:
			return false // the record of the name backup is replaced below
		}
		// Any other task clears its own failures, and those of a check.
		return f.Task == task || f.Task == discovery.TaskCheck
	})
	if err != nil || task != discovery.TaskNameBackup {
		return err
	}
	// That the location has only name backups is recorded as a failure with the cause
	// CauseOnlyNames.
	return discovery.RecordBackupFailure(rec.FS, discovery.BackupFailure{Backend: id, Task: task,
		Location: rec.Location, Hostname: hostname(), Maker: rec.Runner, Cause: discovery.CauseOnlyNames})
}

// clearFailures removes each recorded failure for which ended returns true.
func (rec *Recorder) clearFailures(ended func(discovery.BackupFailure) bool) error {
	return discovery.EndBackupFailures(rec.FS, ended)
}

// EndSchedule clears the failures that scheduled backups have recorded on this host. A server calls
// it if it runs without the setting backup-every.
func (rec *Recorder) EndSchedule() {
	rec.note(rec.clearFailures(func(f discovery.BackupFailure) bool {
		return f.Maker.Schedule == discovery.ServerSchedule && f.Hostname == hostname()
	}))
}

// causeOf classifies the error of a task, so that ostor status can give fitting advice.
func (rec *Recorder) causeOf(err error) discovery.BackupCause {
	kind := fault.KindOf(err)
	switch {
	case errors.Is(err, errHangs), errors.Is(err, stall.ErrNoAnswer):
		return discovery.CauseHangs
	case errors.Is(err, repository.ErrEncrypted), errors.Is(err, repository.ErrUnfitPassphrase),
		errors.Is(err, passphrase.ErrSetting):
		return discovery.CausePassphrase
	case kind == fault.Denied, errors.Is(err, fs.ErrPermission):
		return discovery.CauseDenied
	case kind == fault.NoSpace:
		return discovery.CauseFull
	case errors.Is(err, repository.ErrGone), errors.Is(err, repository.ErrNone), errors.Is(err, ErrNoSnapshot),
		kind == fault.NoBucket, errors.As(err, new(goneError)), errors.Is(err, repository.ErrNoHeader),
		rec.isMissingDir():
		// Only a repository that the store has used can be gone.
		if rec.isKnown() {
			return discovery.CauseGone
		}
	case errors.Is(err, backend.ErrUnreachable):
		return discovery.CauseUnreachable
	}
	return discovery.CauseOther
}

// isMissingDir reports whether the location is a directory that does not exist. It returns false if
// the file system hangs.
func (rec *Recorder) isMissingDir() bool {
	_, err := stall.Call(rec.Location, func() (fs.FileInfo, error) { return os.Stat(rec.Location) })
	return !backend.IsURL(rec.Location) && errors.Is(err, fs.ErrNotExist)
}

// goneError wraps an error which says that a backend no longer has the snapshots that it had.
type goneError struct{ error }

func (e goneError) Unwrap() error { return e.error }

// Forget makes the store forget the repository, and leaves its files alone. The next backup may
// begin afresh there.
func (rec *Recorder) Forget() error {
	if !rec.isKnown() {
		return fault.New(fault.NotFound, "this store knows no repository %s: write it as ostor status does",
			rec.Location)
	}
	id := rec.backendID()
	// Allow a new repository at the location. Then remove the list of its snapshots, the record
	// that it was used, and its failures.
	if err := record(rec.FS, afreshPrefix, id); err != nil {
		return err
	}
	if err := discovery.ForgetRepositories(rec.FS, rec.describes); err != nil {
		return err
	}
	if err := forget(rec.FS, backendPrefix, id); err != nil {
		return err
	}
	return rec.clearFailures(func(f discovery.BackupFailure) bool { return f.Backend == id })
}

// IsForgotten reports whether Forget was called for the location, and no backup to it has succeeded
// since.
func (rec *Recorder) IsForgotten() bool { return isForgotten(rec.FS, rec.Location) }

func isForgotten(fsys fsbackend.FS, location string) bool {
	_, err := fsys.Stat(recordFile(afreshPrefix, hashID(location)))
	return err == nil
}

// locationOf returns the setting backup-dir in its canonical form, as the backend's String method
// does.
func locationOf(text string) string {
	if backend.IsURL(text) {
		_, name, _ := strings.Cut(text, "://")
		if bucket, _, _ := strings.Cut(name, "/"); strings.ContainsAny(bucket, ":@") {
			// Do not repeat the text, because it may contain a secret key. No backend opens such a
			// URL anyway.
			return "s3://(not a bucket)"
		}
		return "s3://" + path.Join(name)
	}
	if abs, err := filepath.Abs(text); err == nil && text != "" {
		return abs
	}
	return text
}

func hostname() string {
	name, _ := os.Hostname() // hosts without a name all count as the same host
	return name
}

// mounts returns the name of this process's mount namespace. The namespace of the host itself has
// the same name after a reboot.
func mounts() string {
	name, _ := os.Readlink("/proc/self/ns/mnt") // systems without this link have only one namespace
	return name
}

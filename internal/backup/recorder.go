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

// Recorder records in the store how the work with a repository ends, for ostor status.
//
//  1. A command by hand records a failure only for a repository that the store has used.
//
//     Why: nothing would ever succeed at a mistyped path, so its failure would stay.
//
//  2. A success of a schedule ends the failures of that schedule on that host, wherever they were.
//     The pods of a schedule count as one host.
//
//     Why: a schedule has one repository, so its setting was corrected.
type Recorder struct {
	FS       fsbackend.FS // of the store
	Location string       // an absolute path, or s3://BUCKET/PREFIX
	Profile  string       // backup-profile
	Runner   discovery.BackupRunner
	Log      *slog.Logger

	flags []string // of this command
}

// NewRecorder returns the recorder of this process. location is backup-dir.
func NewRecorder(fsys fsbackend.FS, storeDir, location, profile string, log *slog.Logger) *Recorder {
	if abs, err := filepath.Abs(storeDir); err == nil {
		storeDir = abs
	}
	rec := &Recorder{FS: fsys, Location: locationOf(location), Profile: profile, Log: log}
	rec.Runner = discovery.BackupRunner{Mounts: mounts(), Store: cli.Quote(storeDir)}
	rec.Runner.Forget = rec.forgetCommand()
	return rec
}

func (rec *Recorder) command() string {
	return "ostor backup " + rec.Runner.Store + " " + cli.Quote(rec.Location)
}

// forgetCommand needs only the store, so it works in each pod. Only those of a StatefulSet keep
// their names.
func (rec *Recorder) forgetCommand() string {
	command := rec.command() + " --forget"
	switch {
	case !inPod():
		return command
	case lastingPod.MatchString(hostname()):
		return "kubectl exec " + hostname() + " -- " + command
	}
	return "kubectl exec POD -- " + command + " (POD is any running pod of ostor)"
}

func inPod() bool { return os.Getenv("KUBERNETES_SERVICE_HOST") != "" }

var (
	backupUnit = regexp.MustCompile(`(?m)/(ostor-backup[\w-]*\.service)$`)
	lastingPod = regexp.MustCompile(`-\d{1,4}$`)
	cronPod    = regexp.MustCompile(`^(.+)-\d{8,}-[a-z0-9]{5}$`)
)

// OfCommand notes what has started this command, and how to repeat it. flags are those that a shell
// needs after DIR and REPOSITORY.
func (rec *Recorder) OfCommand(every time.Duration, flags ...string) *Recorder {
	m := &rec.Runner
	m.Every = int64(every / time.Second)
	cgroup, _ := os.ReadFile("/proc/self/cgroup") // without it there is no systemd
	isPod := inPod() && os.Getpid() == 1
	unit := backupUnit.FindSubmatch(cgroup)
	job := cronPod.FindStringSubmatch(hostname())
	switch {
	case unit != nil:
		m.Schedule = string(unit[1])
		m.Again = "systemctl restart " + string(unit[1])
	case isPod && every > 0:
		m.Schedule = discovery.PodSchedule
	case isPod && job != nil:
		m.Schedule = discovery.CronJobSchedule + job[1]
		m.Again = "kubectl create job --from=" + m.Schedule + " " + job[1] + "-$(date +%s)"
	default:
		rec.flags = flags
		m.Again = rec.command() + quoted(flags)
	}
	return rec
}

// Limits for a repository that hangs. A disk that sleeps needs some seconds for its first answer.
const (
	probeEvery = 10 * time.Second
	hangsAfter = 20 * time.Second
)

// Attempt runs a task, and records its result. If the repository hangs meanwhile, Attempt records
// that too, because the task may never return.
func (rec *Recorder) Attempt(ctx context.Context, task discovery.BackupTask, do func() error) error {
	known := rec.Runner.Schedule != "" || rec.isKnown() // rule 1
	id := rec.backendID()
	running, end := context.WithCancel(ctx)
	var probing sync.WaitGroup
	probing.Go(func() {
		for hangs := false; pause.For(running, probeEvery) == nil; {
			_, err := rec.list(running, hangsAfter)
			switch was := hangs; {
			case running.Err() != nil:
			case errors.Is(err, errHangs):
				hangs = true
				if !was {
					rec.Log.Warn("the backup repository hangs", "repository", rec.Location, logkey.Error, err)
					rec.note(rec.failUnless(!known, id, task, err))
				}
			case was:
				hangs = false
				rec.note(rec.end(func(f discovery.BackupFailure) bool {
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
		// These say nothing about the repository. If they last, the backup becomes overdue.
	default:
		rec.note(rec.failUnless(!known, id, task, err))
	}
	return err
}

// ErrSkipped is the result of an attempt that has neither worked nor failed.
var ErrSkipped = errors.New("the task was skipped")

func (rec *Recorder) note(err error) {
	if err != nil {
		rec.Log.Warn("ostor status will not know of this result", logkey.Error, err)
	}
}

// isKnown reports whether a backup or a name backup has worked in the repository, even if the
// store has forgotten it since.
func (rec *Recorder) isKnown() bool {
	id := rec.backendID()
	backends, _ := records(rec.FS, backendPrefix) // a store that cannot be read cannot record either
	failures, _ := discovery.ReadBackupFailures(rec.FS)
	catalogs, _ := discovery.ReadCatalogs(rec.FS)
	return slices.Contains(backends, id) || slices.ContainsFunc(catalogs, rec.describes) || rec.IsForgotten() ||
		slices.ContainsFunc(failures, func(f discovery.BackupFailure) bool { return f.Backend == id })
}

func (rec *Recorder) describes(c discovery.Catalog) bool { return c.Location == rec.Location }

// backendID names the records of the repository. Unlike resolvedBackendID it follows no links,
// because they may hang or be gone.
func (rec *Recorder) backendID() string { return hashID(rec.Location) }

func (rec *Recorder) failUnless(skip bool, id string, task discovery.BackupTask, err error) error {
	if skip {
		return nil
	}
	f := discovery.BackupFailure{Backend: id, Task: task, Location: rec.Location, Hostname: hostname(),
		Maker: rec.Runner, Cause: rec.causeOf(err), Error: err.Error()}
	// The flags of a command that has failed may be the mistake, and a verification mends nothing.
	catalogs, _ := discovery.ReadCatalogs(rec.FS) // they only improve the advice
	i := slices.IndexFunc(catalogs, rec.describes)
	if i >= 0 && catalogs[i].Maker != nil && f.Cause != discovery.CauseOther &&
		(rec.Runner.Schedule == "" || task == discovery.TaskVerify) {
		f.Maker.Again = catalogs[i].Maker.Again
		if catalogs[i].Maker.Schedule == "" {
			f.Maker.Again = keepingAll(f.Maker.Again, rec.flags)
		}
	}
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

func (rec *Recorder) succeed(id string, task discovery.BackupTask) error {
	err := rec.end(func(f discovery.BackupFailure) bool {
		own := f.Maker.SharesSchedule(&rec.Runner, f.Hostname == hostname())
		switch {
		case f.Backend != id:
			return own && (f.Task == task || task == discovery.TaskBackup) // rule 2
		case task == discovery.TaskBackup: // it has not read what a verification could not read
			return f.Task != discovery.TaskVerify || f.Cause != discovery.CauseOther
		case task == discovery.TaskNameBackup:
			return false // its record is replaced
		}
		return f.Task == task || f.Task == discovery.TaskLook
	})
	if err != nil || task != discovery.TaskNameBackup {
		return err
	}
	return discovery.RecordBackupFailure(rec.FS, discovery.BackupFailure{Backend: id, Task: task,
		Location: rec.Location, Hostname: hostname(), Maker: rec.Runner, Cause: discovery.CauseOnlyNames})
}

func (rec *Recorder) end(ended func(discovery.BackupFailure) bool) error {
	return discovery.EndBackupFailures(rec.FS, ended)
}

// EndSchedule ends the failures of backup-every on this host, which runs without that setting.
func (rec *Recorder) EndSchedule() {
	rec.note(rec.end(func(f discovery.BackupFailure) bool {
		return f.Maker.Schedule == discovery.ServerSchedule && f.Hostname == hostname()
	}))
}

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
		if rec.isKnown() {
			return discovery.CauseGone
		}
	case errors.Is(err, backend.ErrUnreachable):
		return discovery.CauseUnreachable
	}
	return discovery.CauseOther
}

func (rec *Recorder) isMissingDir() bool {
	_, err := stall.Call(rec.Location, func() (fs.FileInfo, error) { return os.Stat(rec.Location) })
	return !backend.IsURL(rec.Location) && errors.Is(err, fs.ErrNotExist)
}

// goneError marks the refusal of a backend that lacks the snapshots which it had.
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
	if err := record(rec.FS, afreshPrefix, id); err != nil {
		return err
	}
	if err := discovery.ForgetRepositories(rec.FS, rec.describes); err != nil {
		return err
	}
	if err := forget(rec.FS, backendPrefix, id); err != nil {
		return err
	}
	return rec.end(func(f discovery.BackupFailure) bool { return f.Backend == id })
}

// IsForgotten is true from Forget until the next backup to the location.
func (rec *Recorder) IsForgotten() bool { return isForgotten(rec.FS, rec.Location) }

func isForgotten(fsys fsbackend.FS, location string) bool {
	_, err := fsys.Stat(recordFile(afreshPrefix, hashID(location)))
	return err == nil
}

// locationOf returns backup-dir as its backend spells it.
func locationOf(text string) string {
	if backend.IsURL(text) {
		_, name, _ := strings.Cut(text, "://")
		if bucket, _, _ := strings.Cut(name, "/"); strings.ContainsAny(bucket, ":@") {
			return "s3://(not a bucket)" // it may have a secret, and no backend opens it
		}
		return "s3://" + path.Join(name)
	}
	if abs, err := filepath.Abs(text); err == nil && text != "" {
		return abs
	}
	return text
}

func hostname() string {
	name, _ := os.Hostname() // without one, all hosts count as the same
	return name
}

// mounts names the mount namespace. That of a host keeps its name over a reboot.
func mounts() string {
	name, _ := os.Readlink("/proc/self/ns/mnt") // other systems have only one
	return name
}

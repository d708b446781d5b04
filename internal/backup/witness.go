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

// Witness records in the store how the work with a repository ends, for ostor status.
//
//  1. A command by hand records a failure only for a repository that the store has used.
//
//     Why: nothing would ever succeed at a mistyped path, so its failure would stay.
//
//  2. A success of a schedule ends the failures of that schedule on that host, wherever they were.
//     The pods of a schedule count as one host.
//
//     Why: a schedule has one repository, so its setting was corrected.
type Witness struct {
	FS       fsbackend.FS // of the store
	Location string       // an absolute path, or s3://BUCKET/PREFIX
	Profile  string       // backup-profile
	Maker    discovery.BackupMaker
	Log      *slog.Logger

	flags []string // of this command
}

// NewWitness returns the witness of this process. location is backup-dir.
func NewWitness(fsys fsbackend.FS, storeDir, location, profile string, log *slog.Logger) *Witness {
	if abs, err := filepath.Abs(storeDir); err == nil {
		storeDir = abs
	}
	w := &Witness{FS: fsys, Location: locationOf(location), Profile: profile, Log: log}
	w.Maker = discovery.BackupMaker{Mounts: mounts(), Store: cli.Quote(storeDir)}
	w.Maker.Forget = w.forgetCommand()
	return w
}

func (w *Witness) command() string {
	return "ostor backup " + w.Maker.Store + " " + cli.Quote(w.Location)
}

// forgetCommand needs only the store, so it works in each pod. Only those of a StatefulSet keep
// their names.
func (w *Witness) forgetCommand() string {
	command := w.command() + " --forget"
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
func (w *Witness) OfCommand(every time.Duration, flags ...string) *Witness {
	m := &w.Maker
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
		w.flags = flags
		m.Again = w.command() + quoted(flags)
	}
	return w
}

// Limits for a repository that hangs. A disk that sleeps needs some seconds for its first answer.
const (
	probeEvery = 10 * time.Second
	hangsAfter = 20 * time.Second
)

// Attempt runs a task, and records its result. If the repository hangs meanwhile, Attempt records
// that too, because the task may never return.
func (w *Witness) Attempt(ctx context.Context, task discovery.BackupTask, do func() error) error {
	known := w.Maker.Schedule != "" || w.isKnown() // rule 1
	id := w.backendID()
	running, end := context.WithCancel(ctx)
	var probing sync.WaitGroup
	probing.Go(func() {
		for hangs := false; pause.For(running, probeEvery) == nil; {
			_, err := w.list(running, hangsAfter)
			switch was := hangs; {
			case running.Err() != nil:
			case errors.Is(err, errHangs):
				hangs = true
				if !was {
					w.Log.Warn("the backup repository hangs", "repository", w.Location, logkey.Error, err)
					w.note(w.failUnless(!known, id, task, err))
				}
			case was:
				hangs = false
				w.note(w.end(func(f discovery.BackupFailure) bool {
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
		w.note(w.succeed(id, task))
	case ctx.Err() != nil, repository.IsLocked(err), errors.Is(err, ErrStopped), errors.Is(err, ErrSkipped):
		// These say nothing about the repository. If they last, the backup becomes overdue.
	default:
		w.note(w.failUnless(!known, id, task, err))
	}
	return err
}

// ErrSkipped is the result of an attempt that has neither worked nor failed.
var ErrSkipped = errors.New("the task was skipped")

func (w *Witness) note(err error) {
	if err != nil {
		w.Log.Warn("ostor status will not know of this result", logkey.Error, err)
	}
}

// isKnown reports whether a backup or a name backup has worked in the repository, even if the
// store has forgotten it since.
func (w *Witness) isKnown() bool {
	id := w.backendID()
	places, _ := records(w.FS, placePrefix) // a store that cannot be read cannot record either
	failures, _ := discovery.ReadBackupFailures(w.FS)
	catalogs, _ := discovery.ReadCatalogs(w.FS)
	return slices.Contains(places, id) || slices.ContainsFunc(catalogs, w.describes) || w.IsForgotten() ||
		slices.ContainsFunc(failures, func(f discovery.BackupFailure) bool { return f.Backend == id })
}

func (w *Witness) describes(c discovery.Catalog) bool { return c.Location == w.Location }

// backendID names the records of the repository. Unlike placeID it follows no links, because they
// may hang or be gone.
func (w *Witness) backendID() string { return hashID(w.Location) }

func (w *Witness) failUnless(skip bool, id string, task discovery.BackupTask, err error) error {
	if skip {
		return nil
	}
	f := discovery.BackupFailure{Backend: id, Task: task, Location: w.Location, Hostname: hostname(), Maker: w.Maker,
		Cause: w.causeOf(err), Error: err.Error()}
	// The flags of a command that has failed may be the mistake, and a verification mends nothing.
	catalogs, _ := discovery.ReadCatalogs(w.FS) // they only improve the advice
	i := slices.IndexFunc(catalogs, w.describes)
	if i >= 0 && catalogs[i].Maker != nil && f.Cause != discovery.CauseOther &&
		(w.Maker.Schedule == "" || task == discovery.TaskVerify) {
		f.Maker.Again = catalogs[i].Maker.Again
		if catalogs[i].Maker.Schedule == "" {
			f.Maker.Again = keepingAll(f.Maker.Again, w.flags)
		}
	}
	if task == discovery.TaskNameBackup && w.Maker.Schedule == "" {
		flags := slices.Clone(w.flags)
		if at := slices.Index(flags, keepFlag); at >= 0 {
			flags[at] = "--backup-keep"
		}
		f.Maker.Again = "ostor ctl backup " + w.Maker.Store + " --all --contents=false --backup-dir " +
			cli.Quote(w.Location) + quoted(flags)
	}
	return discovery.RecordBackupFailure(w.FS, f)
}

func (w *Witness) succeed(id string, task discovery.BackupTask) error {
	err := w.end(func(f discovery.BackupFailure) bool {
		own := f.Maker.SharesSchedule(&w.Maker, f.Hostname == hostname())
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
	return discovery.RecordBackupFailure(w.FS, discovery.BackupFailure{Backend: id, Task: task, Location: w.Location,
		Hostname: hostname(), Maker: w.Maker, Cause: discovery.CauseOnlyNames})
}

func (w *Witness) end(ended func(discovery.BackupFailure) bool) error {
	return discovery.EndBackupFailures(w.FS, ended)
}

// EndSchedule ends the failures of backup-every on this host, which runs without that setting.
func (w *Witness) EndSchedule() {
	w.note(w.end(func(f discovery.BackupFailure) bool {
		return f.Maker.Schedule == discovery.ServerSchedule && f.Hostname == hostname()
	}))
}

func (w *Witness) causeOf(err error) discovery.BackupCause {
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
		w.isMissingDir():
		if w.isKnown() {
			return discovery.CauseGone
		}
	case errors.Is(err, backend.ErrUnreachable):
		return discovery.CauseUnreachable
	}
	return discovery.CauseOther
}

func (w *Witness) isMissingDir() bool {
	_, err := stall.Call(w.Location, func() (fs.FileInfo, error) { return os.Stat(w.Location) })
	return !backend.IsURL(w.Location) && errors.Is(err, fs.ErrNotExist)
}

// goneError marks the refusal of a backend that lacks the snapshots which it had.
type goneError struct{ error }

func (e goneError) Unwrap() error { return e.error }

// Forget makes the store forget the repository, and leaves its files alone. The next backup may
// begin afresh there.
func (w *Witness) Forget() error {
	if !w.isKnown() {
		return fault.New(fault.NotFound, "this store knows no repository %s: write it as ostor status does", w.Location)
	}
	id := w.backendID()
	if err := record(w.FS, afreshPrefix, id); err != nil {
		return err
	}
	if err := discovery.ForgetRepositories(w.FS, w.describes); err != nil {
		return err
	}
	if err := forget(w.FS, placePrefix, id); err != nil {
		return err
	}
	return w.end(func(f discovery.BackupFailure) bool { return f.Backend == id })
}

// IsForgotten is true from Forget until the next backup to the location.
func (w *Witness) IsForgotten() bool { return isForgotten(w.FS, w.Location) }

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

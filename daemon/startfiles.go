package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/base/stall"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/health"
	"ostor/internal/observe/jobs"
	"ostor/internal/observe/logkey"
)

// A process reads some files only when it starts. If one of them is damaged later, the process may
// have the last good copy. So each process checks these files periodically while it runs:
//
//   - A service checks its identity, its claim, its manifest and its engine's files.
//   - The first name server of a volume also checks the file that describes the volume, and the
//     cluster's settings.
//   - A gateway checks the cluster keys (startfiles_keys.go).
//   - Gateways and agents check the files of their host (startfiles_host.go).
//
// If a small file on the mount is damaged, the process saves the right content in a copy on the
// mount, where ostor status and fsck find it (discovery.Rescued). All other damage appears as a
// failure of the job startFilesJob.

const startFilesJob = health.StartFilesJob

// The intervals between two checks of the files.
const (
	serviceFilesEvery = 20 * time.Second
	hostFilesEvery    = 10 * time.Second
	// recheckAfter is the time from the first check that finds damage to the next check.
	recheckAfter = time.Second
)

// fileWatch runs a check of files periodically. It reports a failure only after two failed checks
// in a row, because an operator or a checkpoint may just be replacing a file.
type fileWatch struct {
	check func(context.Context) error
	every time.Duration
	log   *slog.Logger
	jobs  worker.Group

	failures int // number of failed checks in a row

	mu      sync.Mutex
	trouble error // the damage that ostor status reports; nil if there is none
}

// startFileWatch starts a watch that runs its first check after the time first. The watch ends with
// ctx, or with stop.
func startFileWatch(ctx context.Context, log *slog.Logger, first, every time.Duration,
	check func(context.Context) error) *fileWatch {
	w := &fileWatch{check: check, every: every, log: log}
	w.jobs.Start(ctx, worker.Job{Name: startFilesJob, First: first, Run: w.round})
	return w
}

// round runs one check, and returns the time until the next one.
func (w *fileWatch) round(ctx context.Context) (time.Duration, error) {
	err := w.check(ctx)
	if ctx.Err() != nil {
		return worker.Done, nil //nolint:nilerr // the error of an interrupted check says nothing about the files
	}
	if err == nil {
		w.failures = 0
		w.setTrouble(nil)
		return w.every, nil
	}
	w.failures++
	// After a first failure, check again soon. Report the damage only if it is still there.
	if w.failures == 1 {
		w.log.Warn("a file that the next start needs seems to be damaged", logkey.Error, err)
		return recheckAfter, err
	}
	w.setTrouble(err)
	return w.every / 2, err
}

func (w *fileWatch) setTrouble(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.trouble = err
}

// status returns the status of a failing job while the watch has found damage, and nil otherwise. w
// may be nil.
func (w *fileWatch) status() []worker.Status {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return jobs.Failing(startFilesJob, w.trouble)
}

// stop stops the watch. It waits for a running check, so it blocks while the mount hangs.
func (w *fileWatch) stop() { w.jobs.Stop() }

// mountFiles protects files on the mount that the next start needs, and whose right content this
// process knows. If such a file is damaged, it saves a rescue copy.
type mountFiles struct {
	env    *Env
	logged map[string]bool // the files whose damage was already logged
}

// rescue saves a copy of the right content of each damaged file. It returns an error only for files
// that it could not check or save. It calls mayWrite before each write, and skips the write if that
// fails.
func (m *mountFiles) rescue(files []discovery.StartFile, mayWrite func() error) (errs error) {
	for _, f := range files {
		errs = errors.Join(errs, m.rescueOne(f, mayWrite))
	}
	return errs
}

// rescueOne saves a copy of the right content of f if the file is damaged. It logs the damage only
// once.
func (m *mountFiles) rescueOne(f discovery.StartFile, mayWrite func() error) error {
	e := m.env
	damage, err := f.Damage(e.FS)
	if err != nil {
		return err
	}
	if damage == "" {
		delete(m.logged, f.Name)
		return nil
	}
	if err := mayWrite(); err != nil {
		return err
	}
	if err := f.Rescue(e.FS, e.Host.ID); err != nil {
		return fmt.Errorf("%s is %s, and ostor cannot save its content in the store yet: %w", f.Name, damage, err)
	}
	if !m.logged[f.Name] {
		m.logged[f.Name] = true
		e.Log.Error("a file that the next start needs is missing or damaged", logkey.File, f.Name,
			"advice", "run "+restoreFilesCommand(e.Path))
	}
	return nil
}

func (e *Env) newMountFiles() *mountFiles { return &mountFiles{env: e, logged: map[string]bool{}} }

// watchService starts the periodic check of the files that the next start of a service needs.
func (e *Env) watchService(s *Service) {
	if e.Passive || e.Restores {
		return
	}
	files, err := discovery.ServiceStartFiles(e.FS, s.ID, s.past, cluster.Generation(s.lease.Generation()))
	if err != nil {
		s.log.Warn("cannot read the files that the next start needs", logkey.Error, err)
	}
	mount := e.newMountFiles()
	s.watch = startFileWatch(context.Background(), s.log, serviceFilesEvery, serviceFilesEvery,
		func(ctx context.Context) error {
			errs := mount.rescue(files, s.lease.Check)
			for _, check := range s.fileChecks {
				errs = errors.Join(errs, check(ctx))
			}
			return errs
		})

	// Stop the watch before the server closes.
	closeServer := s.close
	s.close = func(ctx context.Context) error {
		s.watch.stop()
		return closeServer(ctx)
	}
}

// engineCheck wraps a check of a service's log and tree, and adds advice to any damage that it
// finds.
func engineCheck(id cluster.ServiceID, check func(context.Context) error) func(context.Context) error {
	remedy := "Then stop ostor and run ostor fsck. If that finds damage, run ostor fsck --rebuild"
	if id.Type() == cluster.TypeName {
		remedy = "Then make a name backup too, stop ostor and run ostor fsck. If that finds damage, restore " +
			"this name server from the name backup, as docs/reference/repair.md says"
	}
	return func(ctx context.Context) error {
		err := check(ctx)
		if !errors.Is(err, fault.Corrupt) {
			return err
		}
		return fmt.Errorf("service %s: %w. Make a backup while the service still runs. %s", id, err, remedy)
	}
}

// volumeCheck returns a check of the files that hold the volume's description and the cluster's
// settings. The check also removes rescued copies that are not needed any more. It does nothing
// unless s is the first name server of the volume.
func (e *Env) volumeCheck(s *Service, t *discovery.Topology) func(context.Context) error {
	mount := e.newMountFiles()
	// Remember the newest description of the volume and the newest settings, because a topology may
	// fall back to an older epoch when the newest file is damaged.
	volume := t.Volume()
	settings := t.Settings()
	return func(context.Context) error {
		if v := t.Volume(); v.Epoch >= volume.Epoch {
			volume = v
		}
		if now := t.Settings(); now.Epoch >= settings.Epoch {
			settings = now
		}
		if volume.Names[0] != s.ID {
			return nil
		}
		files := []discovery.StartFile{discovery.VolumeStartFile(volume)}
		// The epoch 0 means that the store has no file of settings.
		if settings.Epoch > 0 {
			files = append(files, discovery.SettingsStartFile(settings))
		}
		return errors.Join(mount.rescue(files, s.lease.Check), discovery.RemoveNeedlessCopies(e.FS))
	}
}

// CheckStartFiles returns the damage in files that a running store needs only for its next start,
// and that the servers' own checks therefore do not find. It reports what the running processes
// have found so far, and also checks the settings and the cluster keys itself.
func (e *Env) CheckStartFiles(ctx context.Context, volume cluster.ServiceID) (problems []error) {
	add := func(err error) {
		if err != nil {
			problems = append(problems, err)
		}
	}
	damaged, err := discovery.RescuedFiles(e.FS)
	add(err)
	for _, r := range damaged {
		add(fault.New(fault.Corrupt, "%s: run %s", r, restoreFilesCommand(e.Path)))
	}
	// Skip these checks if damage is known already, because they would only report it again.
	if len(damaged) == 0 {
		_, err := discovery.LoadSettings(e.FS)
		add(keepRunning(err))
		add(keepRunning(e.checkClusterKeys(ctx, volume)))
	}
	// Add the damage that processes report as a failing job. Ignore the error, because the check of
	// the servers has already reported those that do not answer.
	jobs, _ := e.Jobs(ctx)
	for _, j := range jobs.Jobs {
		if j.Name == startFilesJob && j.State == worker.StateFailing {
			add(fault.New(fault.Corrupt, "host %s: %s", cmp.Or(j.HostName, j.Host.String()), j.LastError))
		}
	}
	return problems
}

// keepRunning adds to an error about a damaged file the advice to keep ostor running, so that a
// process can find the damage and save the right content. It returns nil for nil.
func keepRunning(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w. Keep ostor running, and see ostor status in half a minute", err)
}

// WithRescued adds advice to err if the store in dir has a damaged file of which a rescued copy
// exists. Otherwise it returns err as it is.
func WithRescued(err error, dir string) error {
	if err == nil {
		return nil
	}
	// Ignore a failure of this look-up, because err is the more useful error.
	damaged, _ := stall.Call(dir, func() ([]discovery.Rescued, error) {
		fsys, err := fsbackend.NewOS(dir)
		if err != nil {
			return nil, err
		}
		return discovery.RescuedFiles(fsys)
	})
	if len(damaged) == 0 {
		return err
	}
	return fmt.Errorf("%s. ostor has saved its content: run %s. Without it: %w", damaged[0],
		restoreFilesCommand(dir), err)
}

// refuseIfRescued returns fault.Exists if there is a rescued copy of a damaged file whose name
// begins with prefix. Call it before a step that would give such a file up.
func refuseIfRescued(fsys fsbackend.FS, prefix string) error {
	damaged, err := discovery.RescuedFiles(fsys)
	if err != nil {
		return err
	}
	for _, r := range damaged {
		if strings.HasPrefix(r.Name, prefix) {
			return fault.New(fault.Exists, "%s is %s, but ostor has saved its content: run %s", r.Name, r.Damage,
				discovery.RestoreFilesCommand)
		}
	}
	return nil
}

func restoreFilesCommand(dir string) string {
	return health.Environment{Dir: dir}.OnStore("ostor ctl restore-files")
}

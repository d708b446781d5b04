package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/mountinfo"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
)

// A process opens the ostor directory once, when it starts. When the client of the file system dies
// and starts again, the path leads to a new mount, but the open directory belongs to the old mount
// and never works again. So a process ends when it finds a new mount, and its supervisor starts it
// on that mount.
//
// A process ends after a remount even if the old mount still works, because its open files would
// keep that mount from ever going away. If the old mount hangs, only the watch of the mount ends
// the process, because a lapsed lease waits for ever.

// remountChecks is how many checks in a row must see a new mount before a process ends. There is
// one check every N, the time unit of the lease profile.
const remountChecks = 4

// mountPoint is the mount that a process found when it started.
type mountPoint struct {
	volumes string // the path of the directory "volumes", which every cluster has
	real    string // the path in the field "volumes", with symbolic links resolved
	device  uint64 // device number of the mount
	table   string // the file that lists the current mounts
}

// findMount returns the mount of the ostor directory at path. It refuses a directory without
// volumes: that is most likely an empty mount point, and a later mount would hide the files written
// there. It also refuses an unfinished restore.
func findMount(path string) (mountPoint, error) {
	if isBeingRestored(path) {
		return mountPoint{}, errRestoring
	}
	if err := CheckNotMoved(path); err != nil {
		return mountPoint{}, err
	}
	// Use an absolute path. A relative one starts at the working directory, which stays on the old
	// mount.
	volumes, err := filepath.Abs(filepath.Join(path, "volumes"))
	if err != nil {
		return mountPoint{}, err
	}
	m := mountPoint{volumes: volumes, table: systemTables.mounted}
	m.device, err = deviceOf(m.volumes)
	if errors.Is(err, fs.ErrNotExist) {
		return m, fault.Wrap(fault.NotFound, err,
			"%s has no volume: is its file system mounted? ostor init makes a volume, and ostor restore brings a "+
				"lost store back", path)
	}
	if err != nil {
		return m, err
	}
	m.real, err = filepath.EvalSymlinks(m.volumes)
	return m, err
}

func deviceOf(path string) (uint64, error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	return uint64(info.Sys().(*syscall.Stat_t).Dev), nil //nolint:unconvert // macOS has another type
}

// mountState is what has become of the directory that a process has opened.
type mountState int

const (
	mountKept mountState = iota
	// mountReplaced means that the path works, but that it leads to another mount, or that the
	// directory which the process has opened no longer works.
	mountReplaced
	mountRestored // the store is gone, and a restore has begun in its place
)

// state checks whether the path still leads to the directory that the process has opened. It blocks
// while the mount hangs.
func (m mountPoint) state(opened fsbackend.FS) mountState {
	device, err := deviceOf(m.volumes)
	if errors.Is(err, fs.ErrNotExist) && isBeingRestored(filepath.Dir(m.volumes)) {
		return mountRestored
	}
	if err != nil {
		return mountKept // nothing is mounted now, or the mount does not work
	}
	// Compare the devices first, so that an old mount, which may hang, is not touched.
	if device != m.device {
		return mountReplaced
	}
	// The device is the same, so test whether the opened directory still works. A Stat that fails
	// for lack of file descriptors says nothing about the mount.
	_, err = opened.Stat("volumes")
	lacksDescriptors := errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
	if err != nil && !lacksDescriptors {
		return mountReplaced
	}
	return mountKept
}

// mounts returns the lines of the mount table for the store's path and the directories above it.
// The text changes whenever one of these mounts does. It does not touch the mounts themselves, so
// it cannot hang. It returns "" on a system without a mount table.
func (m mountPoint) mounts() string {
	table, _ := os.ReadFile(m.table)
	var found strings.Builder
	for _, mount := range mountinfo.Parse(string(table)) {
		if within(m.real, mount.Point) {
			fmt.Fprintln(&found, mount)
		}
	}
	return found.String()
}

// awaitState returns the result of m.state. It runs that call in a goroutine, because the mount may
// hang for ever. While it waits, it polls the mount table, and starts another call if the mounts of
// the path have changed. In this way a hanging mount blocks at most two goroutines, and does not
// hide the mount that replaces it. mounts points to the last result of m.mounts, and is kept up to
// date.
func (m mountPoint) awaitState(ctx context.Context, opened fsbackend.FS, every time.Duration,
	mounts *string) mountState {
	for {
		answer := make(chan mountState, 1)
		go func() { answer <- m.state(opened) }()
		// Wait for the result of m.state, but start another call if the mount table changes for
		// this path.
		for before := *mounts; *mounts == before; *mounts = m.mounts() {
			select {
			case state := <-answer:
				return state
			case <-ctx.Done():
				return mountKept
			case <-time.After(every):
			}
		}
	}
}

// errRestoredOver says that a restore is replacing the store of a running process. The process must
// exit at once, because a clean stop would write into the restored store.
var errRestoredOver = errors.New("the store is gone, and a restore has begun in its directory")

// watch starts a job that checks the mount at the interval every. When the mount is replaced, or a
// restore has begun, the job calls onReplaced with an error for the user, and ends. It also ends
// with ctx.
func (m mountPoint) watch(ctx context.Context, jobs *worker.Group, opened fsbackend.FS, every time.Duration,
	onReplaced func(error)) {
	mounts := m.mounts()
	seen := 0 // the number of checks in a row that have seen a new mount
	jobs.Start(ctx, worker.Job{Name: "mount-watch", First: every,
		Run: func(ctx context.Context) (time.Duration, error) {
			switch m.awaitState(ctx, opened, every, &mounts) {
			case mountKept:
				seen = 0
			case mountReplaced:
				seen++
			case mountRestored:
				onReplaced(lostError{errRestoredOver})
				return worker.Done, nil
			}
			if seen < remountChecks {
				return every, nil
			}
			onReplaced(lostError{fault.New(fault.Unavailable, "%s was mounted again: start this process again, so "+
				"that it uses the new mount", filepath.Dir(m.volumes))})
			return worker.Done, nil
		}})
}

// WatchMount calls onReplaced once when the ostor directory is mounted again before ctx ends. The
// directory must have a volume. Links in its path may change meanwhile.
func (e *Env) WatchMount(ctx context.Context, onReplaced func(error)) error {
	profile, err := e.Config.LeaseProfile()
	if err != nil {
		return err
	}
	m, err := findMount(e.Path)
	if err != nil {
		return err
	}
	// Watch the resolved path, so that a changed link does not count as a new mount.
	m.volumes = m.real
	m.watch(ctx, e.processJobs(), e.FS, profile.N, onReplaced)
	return nil
}

// whenHung keeps probing the mount of the directory opened, and calls hung as soon as a probe takes
// longer than timeout. It returns when ctx has ended, unless the mount hangs.
func whenHung(ctx context.Context, opened fsbackend.FS, timeout time.Duration, hung func()) {
	for pause.For(ctx, timeout/4) == nil {
		timer := time.AfterFunc(timeout, hung)
		// Ask for a new name each time, so that no cache can answer.
		_, _ = opened.Stat(fmt.Sprintf("absent-%d", time.Now().UnixNano()))
		timer.Stop()
	}
}

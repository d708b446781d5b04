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
// and starts again, the path leads to a new mount, but the open directory belongs to the old one
// and never works again. Then the process ends, and its supervisor starts it on the new mount. It
// also ends when the old mount still works: otherwise the old mount could never go away.
// A lease that has lapsed waits for ever, so nothing else ends a process whose old mount hangs.

// remountChecks is how many checks in a row, one every N, must see a new mount before a process
// ends.
const remountChecks = 4

// mountPoint is the mount that a process found when it started.
type mountPoint struct {
	volumes string // path of the directory volumes, which every cluster has
	real    string // the same without links
	device  uint64 // of the mount
	table   string // file with the current mounts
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
	volumes, err := filepath.Abs(filepath.Join(path, "volumes")) // the working directory stays on its mount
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
	mountKept     mountState = iota
	mountReplaced            // the path works, but the directory is on another mount or works no more
	mountRestored            // the store is gone, and a restore has begun in its place
)

func (m mountPoint) state(opened fsbackend.FS) mountState {
	device, err := deviceOf(m.volumes)
	if errors.Is(err, fs.ErrNotExist) && isBeingRestored(filepath.Dir(m.volumes)) {
		return mountRestored
	}
	if err != nil {
		return mountKept // nothing is mounted now, or the mount does not work
	}
	if device != m.device { // don't look at the old mount, which may hang
		return mountReplaced
	}
	_, err = opened.Stat("volumes") // it needs a free descriptor
	if err != nil && !errors.Is(err, syscall.EMFILE) && !errors.Is(err, syscall.ENFILE) {
		return mountReplaced
	}
	return mountKept
}

// mounts returns the mounts of the path and of the directories above it, as a text that changes
// when they do. It does not touch these mounts. It returns "" on a system without the table.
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

// look is state for a mount that may hang for ever. While it waits, it reads the mount table,
// and starts again if the mounts of the path have changed. So a mount that hangs keeps at most two
// goroutines, and does not hide its successor. mounts is what the table said last.
func (m mountPoint) look(ctx context.Context, opened fsbackend.FS, every time.Duration, mounts *string) mountState {
	for {
		answer := make(chan mountState, 1)
		go func() { answer <- m.state(opened) }()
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

// errRestoredOver must end a process at once: a clean stop would write into the restored store.
var errRestoredOver = errors.New("the store is gone, and a restore has begun in its directory")

// watch calls onReplaced once when the mount is replaced, with an error for the user. The job ends
// then, or with ctx.
func (m mountPoint) watch(ctx context.Context, jobs *worker.Group, opened fsbackend.FS, every time.Duration,
	onReplaced func(error)) {
	mounts := m.mounts()
	seen := 0
	jobs.Start(ctx, worker.Job{Name: "mount-watch", First: every,
		Run: func(ctx context.Context) (time.Duration, error) {
			switch m.look(ctx, opened, every, &mounts) {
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
	m.volumes = m.real
	m.watch(ctx, e.processJobs(), e.FS, profile.N, onReplaced)
	return nil
}

// whenHung calls hung as soon as opened takes longer than timeout to answer. It returns when ctx
// has ended, unless the mount hangs.
func whenHung(ctx context.Context, opened fsbackend.FS, timeout time.Duration, hung func()) {
	for pause.For(ctx, timeout/4) == nil {
		timer := time.AfterFunc(timeout, hung)
		_, _ = opened.Stat(fmt.Sprintf("absent-%d", time.Now().UnixNano())) // no cache has this name
		timer.Stop()
	}
}

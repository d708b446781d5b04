package repair

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsck"
	"ostor/internal/base/atomicfile"
	"ostor/internal/base/checksum"
	"ostor/internal/base/together"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

const (
	saveEvery = time.Second        // how often a check of a running volume saves its progress
	stateLife = 7 * 24 * time.Hour // an interrupted check that is older than this begins anew
)

// IsRunning reports whether any server of a volume answers. If none answers, and some server could
// not be asked, the error says why.
func IsRunning(ctx context.Context, e *daemon.Env, v discovery.Volume) (bool, error) {
	var running atomic.Bool
	ids := append(v.Objects(), v.Names...)
	allAtOnce := len(ids)
	err := together.Each(len(ids), allAtOnce, func(i int) error {
		// Skip a server whose files are a copy that has not served yet, because the address in them
		// leads to the original server.
		if e.IsUnservedCopy(ids[i]) {
			return nil
		}
		c, ok, err := dialChecker(ctx, e, ids[i])
		if !ok {
			return err
		}
		running.Store(true)
		return c.Close()
	})
	if running.Load() {
		return true, nil
	}
	return false, err
}

// CheckRunning is like CheckVolume, but for a running volume. It continues an interrupted check
// that this host has begun with the same options, unless restart is set. note is called with
// messages for the user.
func CheckRunning(ctx context.Context, e *daemon.Env, o fsck.OnlineOptions, restart bool, note func(string),
	found func(fsck.Problem)) (*fsck.Summary, error) {
	// The progress is kept in a local file, whose name depends on the volume and the options.
	name := filepath.Join(e.Config.Local, statePrefix(e, o.Volume)+hashOf(o.Payloads, o.OrphanAge))
	file := stateFile{name: name, note: note}
	st := &fsck.State{}
	if !restart {
		st = file.load()
	}

	// Run the check, and save its state now and then.
	show := o.Progress
	o.FS = e.FS
	o.Servers = &servers{env: e}
	o.Progress = func(p fsck.Progress) {
		if time.Since(file.tried) >= saveEvery {
			file.save(st)
		}
		show(p)
	}
	s, err := fsck.RunOnline(ctx, o, st, found)
	if err != nil {
		// Step is 0 if the check has not begun, and then there is no progress to save.
		if st.Step > 0 && file.save(st) {
			note("the check is not finished. Run the same command again to continue it")
		}
		return nil, err
	}

	// The check has ended, so its saved state is no longer needed.
	if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		note(err.Error())
	}

	// Also report damage in the files that services need to start. The servers do not check these
	// files themselves.
	for _, err := range e.CheckStartFiles(ctx, o.Volume) {
		s.Problems++
		found(fsck.Problem{Service: o.Volume, Err: err})
	}
	if s.Problems > 0 {
		return &s, fault.New(fault.Corrupt, "%d problems remain. Repairs with fsck need a stopped volume", s.Problems)
	}
	return &s, nil
}

// stateFile saves the fsck.State of a running check. Its errors never fail the check, because a
// check must work on a full disk.
type stateFile struct {
	name   string
	note   func(string)
	tried  time.Time // when save was last called
	warned bool      // the user was told that a save has failed
}

// load returns the saved state of an interrupted check. It returns an empty state if the file is
// missing, too old or unreadable.
func (f *stateFile) load() *fsck.State {
	if info, err := os.Stat(f.name); err != nil || time.Since(info.ModTime()) > stateLife {
		return &fsck.State{}
	}
	var st *fsck.State
	b, err := parse.ReadFile(f.name, parse.StateLimit)
	if err == nil {
		st, err = fsck.DecodeState(b)
	}
	if err != nil {
		f.note(fmt.Sprintf("beginning anew, because %s cannot be read: %v", f.name, err))
		return &fsck.State{}
	}
	f.note(fmt.Sprintf("continuing the check of %s, which has found %d problems so far. --restart begins anew",
		st.Begun.UTC().Format(time.RFC3339), st.Problems))
	return st
}

// save writes the state to the file, and reports whether that has worked. It tells the user only
// about the first failure.
func (f *stateFile) save(st *fsck.State) (ok bool) {
	b, err := st.Encode()
	if err == nil {
		err = atomicfile.Replace(f.name, b, 0o600)
	}
	f.tried = time.Now()
	if err != nil && !f.warned {
		f.warned = true
		f.note(fmt.Sprintf("cannot save the progress of this check: %v", err))
	}
	return err == nil
}

// forgetChecks removes the saved states of interrupted checks, because a repair makes their
// findings stale.
func forgetChecks(e *daemon.Env, volume cluster.ServiceID) {
	files, _ := os.ReadDir(e.Config.Local)
	for _, f := range files {
		if strings.HasPrefix(f.Name(), statePrefix(e, volume)) {
			// If the removal fails, the user can still discard the state with --restart.
			_ = os.Remove(filepath.Join(e.Config.Local, f.Name()))
		}
	}
}

// statePrefix returns the common prefix of the files in which checks of one volume of this store
// save their progress.
func statePrefix(e *daemon.Env, volume cluster.ServiceID) string {
	path, _ := filepath.Abs(e.Path) // Abs cannot fail, because the store was opened by this path.
	return "fsck-" + hashOf(path, volume) + "-"
}

// hashOf returns a short hash of the printed values, for use in a file name.
func hashOf(values ...any) string {
	return fmt.Sprintf("%08x", checksum.CRC32C(fmt.Appendln(nil, values...)))
}

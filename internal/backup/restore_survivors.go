package backup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/base/pause"
)

// The processes of a store outlive the loss of its files. If its directory was only emptied, they
// write heartbeats and logs there again. They would also take the restored services for their own,
// because these have the same ids and generations. Such a survivor ends when it finds the marker of
// a restore in a directory without volumes, for which it looks every N.

// survivorLooks is how many of these looks a restore waits for.
const survivorLooks = 3

// formerLogs is the directory that gets the logs of survivors, which no backup has.
const formerLogs = "logs-before-restore"

// wasEmptied reports whether dir had a store, and has at most what survivors write: no volume, no
// service, and no key or other file directly in control.
func wasEmptied(dir string, c daemon.Config) bool {
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return !errors.Is(err, fs.ErrNotExist)
	}
	if !has(".") || has("volumes") || has("services") {
		return false
	}
	control, err := os.ReadDir(filepath.Join(dir, "control"))
	if err != nil && has("control") || slices.ContainsFunc(control, func(e fs.DirEntry) bool { return !e.IsDir() }) {
		return false
	}
	return has(discovery.HostsDir) || daemon.HasServed(c, dir)
}

// outlastSurvivors waits until they have seen the marker, and moves their logs out of the way.
func (t *target) outlastSurvivors(ctx context.Context, to *NewStore) error {
	profile, err := to.Config.LeaseProfile()
	if err != nil {
		return err
	}
	profile = profile.Slowest() // the former store may have had any profile
	to.say("waiting %v, so that any processes of a former store in %s end", survivorLooks*profile.N, t.dir)
	if err := pause.For(ctx, survivorLooks*profile.N); err != nil {
		return err
	}
	kept := filepath.Join(t.dir, formerLogs, time.Now().UTC().Format("20060102T150405Z"))
	for _, name := range logDirs {
		logs := filepath.Join(t.dir, name)
		if _, err := os.Lstat(logs); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := daemon.MakeDir(kept); err != nil {
			return err
		}
		if err := os.Rename(logs, filepath.Join(kept, name)); err != nil {
			return err
		}
		if err := fsbackend.SyncHostDir(kept); err != nil {
			return err
		}
		to.say("its last %s logs are in %s", name, kept)
	}
	return nil
}

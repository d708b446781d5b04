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

// The processes of a store can survive the loss of its files. If the store's directory was only
// emptied, these survivors write heartbeats and logs there again. They would also take the restored
// services for their own, because those have the same ids and generations. So each process checks
// every N (the unit of leases) whether its directory has the marker of a restore and no volumes,
// and exits if so.

// A restore waits for survivorPolls times N, the unit of time of leases. In that time, each
// surviving process of a lost store has checked for the restore's marker file, and has exited.
const survivorPolls = 3

// formerLogs is the directory to which a restore moves the logs that the processes of a lost store
// have written since the loss. These logs are in no backup.
const formerLogs = "logs-before-restore"

// wasEmptied reports whether dir had a store, and now has at most what that store's surviving
// processes write. It must have no volume, no service, and no key or other file directly in
// control.
func wasEmptied(dir string, c daemon.Config) bool {
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return !errors.Is(err, fs.ErrNotExist)
	}
	if !has(".") || has("volumes") || has("services") {
		return false
	}
	control, err := os.ReadDir(filepath.Join(dir, "control"))
	if err != nil && has("control") {
		return false
	}
	if slices.ContainsFunc(control, func(e fs.DirEntry) bool { return !e.IsDir() }) {
		return false
	}
	// Heartbeats, or this host's own record, show that there was a store.
	return has(discovery.HostsDir) || daemon.HasServed(c, dir)
}

// awaitSurvivors waits until any processes of the former store have seen the marker file of the
// unfinished restore, and have exited. Then it moves their logs to formerLogs.
func (t *target) awaitSurvivors(ctx context.Context, to *NewStore) error {
	profile, err := to.Config.LeaseProfile()
	if err != nil {
		return err
	}
	profile = profile.Slowest() // the former store may have used any lease profile
	to.say("waiting %v, so that any processes of a former store in %s end", survivorPolls*profile.N, t.dir)
	if err := pause.For(ctx, survivorPolls*profile.N); err != nil {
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

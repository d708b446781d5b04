// Package maintenance stores until when operators have announced work on hosts. Package health
// turns the problems of these hosts into notes.
//
// An announcement is an empty file on the mount, whose name has the host and the end time
// (discovery/FORMAT.md). So it does not need the configuration service, which may be down during
// the work. An announcement expires by itself, so a forgotten one hides nothing for long. The
// package has no goroutines and no locks.
package maintenance

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Dir is the directory on the mount that has the announcements.
const Dir = "control/maintenance"

// Longest is how long one announcement may last. The Prometheus alerts remember a host for the same
// time.
const Longest = 7 * parse.Day

// Check returns fault.Invalid unless d is a permitted duration for an announcement.
func Check(d time.Duration) error {
	if d < time.Second || d > Longest {
		return fault.New(fault.Invalid, "maintenance lasts from 1s to %s: announce it again if the work takes longer",
			parse.FormatDuration(Longest))
	}
	return nil
}

// Read returns when the maintenance of each host ends, and leaves out expired announcements. It
// costs one listing.
func Read(fsys fsbackend.FS, now time.Time) (map[cluster.HostID]time.Time, error) {
	all, err := list(fsys)
	ends := map[cluster.HostID]time.Time{}
	for _, a := range all {
		if a.until.After(now) && a.until.After(ends[a.host]) {
			ends[a.host] = a.until
		}
	}
	return ends, err
}

// Announce durably replaces the announcement for a host.
func Announce(fsys fsbackend.FS, host cluster.HostID, until time.Time) error {
	name := fmt.Sprintf("%s.%d", host, until.Unix())
	if err := create(fsys, name); err != nil {
		return fmt.Errorf("announce the maintenance of host %s: %w", host, err)
	}
	// Remove the earlier announcements of the host, and keep only the new file.
	return remove(fsys, host, name)
}

// End durably ends the maintenance of a host, if it has one.
func End(fsys fsbackend.FS, host cluster.HostID) error {
	const keepNone = ""
	return remove(fsys, host, keepNone)
}

// create creates the empty file of an announcement, and its directory if necessary. It syncs only
// the parent of that directory. The caller must sync the directory itself.
func create(fsys fsbackend.FS, name string) error {
	if err := fsys.MkdirAll(Dir); err != nil {
		return err
	}
	f, err := fsys.Create(Dir + "/" + name)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	return fsys.SyncDir(path.Dir(Dir))
}

// remove removes all announcements of a host except the file named keep, and syncs their directory.
func remove(fsys fsbackend.FS, host cluster.HostID, keep string) error {
	all, err := list(fsys)
	if err != nil || len(all) == 0 {
		return err
	}
	for _, a := range all {
		if a.host != host || a.name == keep {
			continue
		}
		if err := fsys.Remove(Dir + "/" + a.name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("end the maintenance of host %s: %w", host, err)
		}
	}
	return fsys.SyncDir(Dir)
}

// announcement is a file that says until when a host is in maintenance.
type announcement struct {
	name  string
	host  cluster.HostID
	until time.Time
}

// list returns all announcements. It ignores other names.
func list(fsys fsbackend.FS) (all []announcement, _ error) {
	names, err := fsbackend.ListIfExists(fsys, Dir)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", Dir, err)
	}
	for _, name := range names {
		host, end, _ := strings.Cut(name, ".")
		id, wrongID := cluster.ParseID(host)
		seconds, wrongEnd := strconv.ParseInt(end, 10, 64)
		if wrongID == nil && wrongEnd == nil {
			all = append(all, announcement{name: name, host: cluster.HostID(id), until: time.Unix(seconds, 0)})
		}
	}
	return all, nil
}

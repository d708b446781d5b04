package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// changesDir is the list of changes. It has an empty file for each recent change, and its name says
// what changed:
//
//	control/changes/<position>.<id>.<number>
//
// The number is the generation of a service that answers now, or the epoch of a volume or of the
// settings. So a process reads one small directory to learn what changed in a cluster of any size.
//
// The list is a hint. An entry is missing when its writer was interrupted. So the readers also
// look at the files themselves from time to time.
//
// The alternatives are worse. One watcher for each host would need a protocol and a fallback.
// Mounts cache the modification times of directories. Unique sequence numbers for the changes would
// make concurrent writers retry.
const changesDir = "control/changes"

const (
	// keptChanges is the length of the list of changes. A reader that has missed more changes than
	// that reads all directories again.
	keptChanges = 32
	// An entry of the list is outdated if a newer entry has the same id. It is then removed earlier
	// than others: after keptOutdated further changes.
	keptOutdated = 12

	// settingsID stands for the settings in the list of changes.
	settingsID = cluster.ServiceID(0)
	// configurationID stands for the cluster's configuration in the list of changes.
	configurationID = cluster.ServiceID(1)
)

// change says that a service has a new generation, or that a volume, the settings or the
// configuration have a new epoch.
type change struct {
	id     cluster.ServiceID // the id of a service or a volume, or settingsID or configurationID
	number uint64            // the new generation of a service, or the new epoch of anything else
}

// announceVolume adds an entry for a volume to the list of changes, after a change that has not
// given the volume a new epoch.
func announceVolume(fsys fsbackend.FS, volume cluster.ServiceID) {
	// An entry needs an epoch, but the readers of the list ignore the epochs of volumes.
	const anyEpoch = 1
	announce(fsys, change{volume, anyEpoch})
}

// announce adds a change to the list of changes, and removes the oldest entries. Call it when the
// change is durable. Errors are ignored, because the list is a hint.
//
// Two writers may choose the same position in the list. The names of their entries still differ, so
// both entries exist.
func announce(fsys fsbackend.FS, c change) {
	names, err := listOrMake(fsys, changesDir)
	if err != nil {
		return
	}

	// The new entry gets the position after the highest one.
	var last uint64
	for _, n := range names {
		if position, _, ok := parseChange(n); ok {
			last = max(last, position)
		}
	}
	// The entry is an empty file. Its name has its position, the id of what has changed, and the
	// new generation or epoch.
	f, err := fsys.Create(changesDir + "/" + fsbackend.GenerationName(last+1) + "." + numberedName(c.id, c.number))
	if err != nil {
		return
	}
	_ = f.Close()

	// Remove the entries that are far enough behind the new one.
	for _, n := range names {
		position, old, ok := parseChange(n)
		// An entry is outdated if the new entry has the same id and a higher number. Outdated
		// entries are removed sooner than others.
		outdated := old.id == c.id && old.number < c.number && position+keptOutdated <= last+1
		tooOld := position+keptChanges <= last+1
		if ok && (outdated || tooOld) {
			_ = fsys.Remove(changesDir + "/" + n)
		}
	}
}

// parseChange parses the name of an entry in the list of changes: <position>.<id>.<number>.
func parseChange(name string) (position uint64, c change, ok bool) {
	digits, rest, _ := strings.Cut(name, ".")
	position, valid := parseNumber(digits)
	c.id, c.number, ok = parseNumbered(rest)
	return position, c, ok && valid
}

// Changes reads the list of changes. It is not safe for concurrent use.
type Changes struct {
	fs   fsbackend.FS
	seen []string // the names in the list at the last call of next, sorted
}

// NewChanges returns a reader of the list of changes. Create the reader before you first read the
// files whose changes it should report.
func NewChanges(fsys fsbackend.FS) *Changes { return &Changes{fs: fsys} }

// next returns the changes since the last call. The first call returns the whole list. missed
// reports that there were more changes than the list can hold.
func (c *Changes) next() (list []change, missed bool, err error) {
	names, err := c.fs.List(changesDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, false, fmt.Errorf("discovery: list of changes: %w", err)
	}
	var valid []string
	for _, n := range names {
		_, one, ok := parseChange(n)
		if !ok {
			continue
		}
		valid = append(valid, n)
		// c.seen has the names of the entries that the last call has found, sorted.
		if _, known := slices.BinarySearch(c.seen, n); !known {
			list = append(list, one)
		}
	}
	// Writers remove old entries first. So if even the newest entry of the last call is gone, later
	// entries may have been removed unseen.
	if n := len(c.seen); n > 0 {
		_, found := slices.BinarySearch(valid, c.seen[n-1])
		missed = !found
	}
	c.seen = valid
	return list, missed, nil
}

// Next reports whether a volume, or the configuration of the cluster, may have changed since the
// last call. It costs one listing.
func (c *Changes) Next() (volumes, configuration bool, err error) {
	list, missed, err := c.next()
	volumes = missed
	configuration = missed
	for _, one := range list {
		volumes = volumes || one.id.Type() == cluster.TypeVolume
		configuration = configuration || one.id == configurationID
	}
	return volumes, configuration, err
}

package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/health"
)

// restoringPrefix begins the name of an empty file in the directory of a volume. The file exists
// while the name servers of the volume are being restored to an earlier time, and the rest of its
// name is that time. No service of the volume starts meanwhile, because some name servers have the
// restored names, and others still have the current ones.
const restoringPrefix = "restoring."

// UnfinishedRestore is the name of a file that exists while a whole store is being restored into a
// directory. The file is created before any volume, and no service starts until it is gone.
const UnfinishedRestore = "unfinished-restore"

// restoringLayout is a time format without colons, which some file systems forbid in names.
const restoringLayout = "2006-01-02T15-04-05Z"

// BeginRestore durably records that all name servers of a volume are being restored to an earlier
// time. Call it before the first name server changes, and call EndRestore when all are restored. It
// replaces the records of unfinished restores, because the new restore repeats all their work.
func BeginRestore(fsys fsbackend.FS, volume cluster.ServiceID, to time.Time) error {
	name := restoringPrefix + to.UTC().Format(restoringLayout)
	if err := fsbackend.EnsureEmptyFile(fsys, VolumeDir(volume)+"/"+name); err != nil {
		return fmt.Errorf("discovery: record the restore of volume %s: %w", volume, withKind(err))
	}
	return removeRestoring(fsys, volume, name)
}

// EndRestore lets the services of a volume start again.
func EndRestore(fsys fsbackend.FS, volume cluster.ServiceID) error {
	const keepNone = ""
	return removeRestoring(fsys, volume, keepNone)
}

// removeRestoring durably removes the files that BeginRestore has made in a volume, apart from the
// one named except.
func removeRestoring(fsys fsbackend.FS, volume cluster.ServiceID, except string) error {
	all, err := restoring(fsys, volume)
	for _, name := range all {
		if err == nil && name != except {
			err = fsbackend.RemoveIfExists(fsys, VolumeDir(volume)+"/"+name)
		}
	}
	if err == nil {
		err = fsys.SyncDir(VolumeDir(volume))
	}
	if err != nil {
		return fmt.Errorf("discovery: end the restore of volume %s: %w", volume, err)
	}
	return nil
}

// restoring returns the names of the files that BeginRestore has made.
func restoring(fsys fsbackend.FS, volume cluster.ServiceID) ([]string, error) {
	// Use a listing, because Stat may see a file that another host has created only after a delay.
	names, err := fsys.List(VolumeDir(volume))
	if err != nil {
		return nil, fmt.Errorf("discovery: volume %s: %w", volume, withKind(err))
	}
	return slices.DeleteFunc(names, func(n string) bool { return !strings.HasPrefix(n, restoringPrefix) }), nil
}

// CheckRestoredOf is like CheckRestored, for the volume of a service. It also works if the
// service's own files are damaged.
func CheckRestoredOf(fsys fsbackend.FS, service cluster.ServiceID) error {
	// The error of CheckFiles matters only if it has not even found the volume.
	history, err := CheckFiles(fsys, service)
	if history.Volume == 0 {
		return err
	}
	return CheckRestored(fsys, history.Volume)
}

// CheckRestored returns fault.Precondition while a restore of all name servers of a volume is not
// finished, and fault.Unavailable while the whole store is being restored. The error says how to
// finish the restore.
func CheckRestored(fsys fsbackend.FS, volume cluster.ServiceID) error {
	_, err := fsys.Stat(UnfinishedRestore)
	if err == nil {
		return fault.Wrap(fault.Unavailable, &RestoreError{}, "")
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("discovery: %w", withKind(err))
	}
	names, err := restoring(fsys, volume)
	if err != nil || len(names) == 0 {
		return err
	}
	// The time is zero if the file's name is invalid.
	to, _ := time.Parse(restoringLayout, strings.TrimPrefix(names[0], restoringPrefix))
	return fault.Wrap(fault.Precondition, &RestoreError{health.UnfinishedRestore{Volume: volume, To: to}}, "")
}

// RestoreError says that a restore is not finished.
type RestoreError struct{ Restore health.UnfinishedRestore }

func (e *RestoreError) Error() string {
	p := e.Restore.Problem(health.Environment{})
	return p.What + ". " + p.Advice
}

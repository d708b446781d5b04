package backups

import (
	"errors"
	"io/fs"
	"syscall"
	"time"

	"ostor/internal/fault"
)

// clockSlack is how much the clocks of hosts may differ before a time counts as wrong.
const clockSlack = time.Hour

// explain adds to an error of the file system what an administrator can do. path is the directory
// of the backups.
func explain(path string, err error) error {
	switch {
	case isFull(err):
		return fault.Wrap(fault.NoSpace, err, "the file system of %s is full, and the earlier backups are still "+
			"there. Make space, or keep fewer backups with a shorter --backup-keep", path)
	case errors.Is(err, syscall.EROFS):
		return fault.Wrap(fault.Denied, err, "the file system of %s is read-only: mount it for writing", path)
	case errors.Is(err, fs.ErrPermission):
		return fault.Wrap(fault.Denied, err, "this user cannot use %s: run the command as its owner, and give that "+
			"user all files in it (chown -R)", path)
	}
	return err
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// checkClock returns fault.Invalid when a backup is newer than the present time. Then either this
// clock is wrong, or it was wrong when that backup was made. Later backups get later times, so that
// their order is right, but these times are not.
func (d *Dir) checkClock(now time.Time) error {
	if len(d.points) == 0 {
		return nil
	}
	newest := d.points[len(d.points)-1].Time
	if newest.Before(now.Add(clockSlack)) {
		return nil
	}
	return fault.New(fault.Invalid, "the clock of this host says %s, but %s has a backup of %s. If the clock is "+
		"wrong, set it. If it was wrong before, rename the directories with a later time to the times when they "+
		"were made, and keep their order", now.UTC().Format(time.RFC3339), d.path, newest.Format(time.RFC3339))
}

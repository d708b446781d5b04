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

// explain adds advice for the administrator to an error of the file system. path is the directory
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

// checkClock returns fault.Invalid if the newest backup lies in the future. Then either this host's
// clock is wrong, or it was wrong when that backup was made. New backups still get later times than
// all existing ones, so their order is right although their times are wrong.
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

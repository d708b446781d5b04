package daemon

import (
	"slices"

	"ostor/internal/fault"
)

// CheckBackupDir returns an error if dir, a directory without backups, seems to belong to a file
// system that is not mounted. Without this check, new backups would fill the disk below the mount
// point, while the existing backups stay out of sight.
func CheckBackupDir(c Config, dir string) error { return checkBackupDir(c.Local, dir, systemTables) }

// checkBackupDir is CheckBackupDir with the given host-local directory and mount tables.
func checkBackupDir(local, dir string, t mountTables) error {
	missing, err := missingMount(local, dir, t)
	if missing == "" {
		return err
	}
	return fault.New(fault.Unavailable, "%s has no backups, and the file system of %s is not mounted: mount it, or "+
		"choose another directory", dir, missing)
}

// RememberBackupDir records in the host-local directory on which file system the backups in dir
// are, for CheckBackupDir.
func RememberBackupDir(c Config, dir string) error { return rememberStore(c.Local, dir, systemTables) }

// KnowsBackupDir reports whether RememberBackupDir was called for dir on this host.
func KnowsBackupDir(c Config, dir string) (bool, error) {
	dir, _, err := systemTables.locate(dir)
	if err != nil {
		return false, err
	}
	mount, err := servedMount(c.Local, dir)
	return mount != "", err
}

// CheckRestoreMount is CheckMount for a directory into which a store is about to be restored.
func CheckRestoreMount(c Config, dir string) error {
	if c.New {
		return nil
	}
	missing, err := missingMount(c.Local, dir, systemTables)
	if missing == "" {
		return err
	}
	return fault.New(fault.Unavailable, "the file system of %s is not mounted: mount it; to restore into %s without "+
		"it, add --new", missing, dir)
}

// missingMount returns the mount point on which the file system of dir should be mounted but is
// not, or "" if nothing is missing. local is the host-local directory.
func missingMount(local, dir string, t mountTables) (string, error) {
	dir, mounted, err := t.locate(dir)
	if err != nil {
		return "", err
	}

	// If this host has remembered a mount point for dir, only that one counts.
	missing, err := servedMount(local, dir)
	if err != nil {
		return "", err
	}
	if slices.Contains(mounted, missing) {
		return "", nil
	}

	// If this host has remembered no mount point, look for one above dir that fstab or a unit of
	// systemd configures, and that is not mounted.
	for _, m := range t.expected() {
		if missing == "" && within(dir, m.point) && !slices.Contains(mounted, m.point) {
			missing = m.point
		}
	}
	return missing, nil
}

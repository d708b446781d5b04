package fsbackend

import (
	"errors"
	"os"
)

// SyncHostDir makes the names in a directory durable. It is for paths outside the mount, such as
// host-local files and backups. On the mount, use [FS.SyncDir].
func SyncHostDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Package drivestore knows how a store of ostor lies in a drive of MinIO. It keeps ostor from
// writing into a drive that was not imported, and from serving an import that is not finished.
package drivestore

import (
	"io"
	"os"
	"path/filepath"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/base/hostdisk"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/miniodrive"
)

// ImportDir is a directory in a store that began as a drive of MinIO. It has the records of the
// import. UnfinishedFile exists until the import is complete.
const (
	ImportDir      = "minio-import"
	UnfinishedFile = ImportDir + "/unfinished"
)

// CheckImported returns fault.Precondition if the import of a MinIO drive into the store has begun,
// but is not finished.
func CheckImported(store string) error {
	if _, err := os.Lstat(filepath.Join(store, UnfinishedFile)); err != nil {
		return nil //nolint:nilerr // without the file, no import is unfinished
	}
	return fault.New(fault.Precondition, "the import of MinIO's drive is not finished: run ostor server %s",
		filepath.Dir(store))
}

// LocalDir returns the path to use for the host-local directory, whose configured path is local.
// The container image configures DIR/local. If DIR is a drive of MinIO, DIR/local may be a bucket,
// so LocalDir returns a directory inside the drive's store instead.
func LocalDir(local string) string {
	if filepath.Base(local) != "local" {
		return local
	}
	if dir := filepath.Dir(local); cli.StoreIn(dir) != dir {
		return filepath.Join(cli.StoreIn(dir), "local")
	}
	return local
}

// IsDrive reports whether dir is a drive of MinIO, without a volume of ostor at its top.
func IsDrive(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, miniodrive.SystemDir))
	return err == nil && !hasVolume(dir)
}

// Refuse returns an error when dir is a drive of MinIO, or would be made in one. A directory
// that also has a volume of ostor may be used. Refuse changes nothing.
func Refuse(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	dir = hostdisk.NearestExisting(dir)
	if IsDrive(dir) {
		return fault.New(fault.Invalid, "%s holds the data of MinIO (%s), and was not changed: stop MinIO and import "+
			"it with ostor server %[1]s, or choose another directory and copy the buckets with ostor migrate", dir,
			miniodrive.SystemDir)
	}
	return nil
}

// hasVolume reports whether dir has a volume of ostor. It reads the volumes instead of only
// checking for their directory, because a bucket of MinIO may have the name "volumes".
func hasVolume(dir string) bool {
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		return false
	}
	defer func() { _ = fsys.(io.Closer).Close() }()
	volumes, _ := discovery.Volumes(fsys) // none after an error
	return len(volumes) > 0
}

package backup

import (
	"path/filepath"

	"ostor/daemon"
	"ostor/internal/backup/repository"
)

const (
	// indexDir is the directory for the index, below local-dir.
	indexDir = "backup-index"

	// spareDir is used if the local directory is missing or full. Unlike /tmp, it is seldom in
	// memory.
	spareDir = "/var/tmp"
)

// localBatch is how many elements a table on the local disk collects in memory (spill.Dir.Batch),
// or 0 for the default. Tests lower it, so that even their few blobs go to the disk.
var localBatch int

// UseHost lets a repository keep its index, and all else that grows with it, on this host's disk.
func UseHost(repo *repository.Repository, c daemon.Config) {
	repo.Local.Spare = spareDir
	repo.Local.Batch = localBatch
	if c.Local != "" {
		repo.Local.Path = filepath.Join(c.Local, indexDir)
	}
}

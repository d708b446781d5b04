package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// Catalog describes a repository as it was at the end of its last backup. The backup writes the
// catalog to the store, because gateways cannot open a repository: they have neither its keys nor
// its passphrase, and its directory may be on another host. No backup or restore depends on a
// catalog.
type Catalog struct {
	Repository string    `json:"repository"` // the id of the repository, as in [Backups].Damaged
	Location   string    `json:"location"`   // an absolute path, or s3://BUCKET/PREFIX
	Hostname   string    `json:"hostname"`   // the host on which the backup ran, or "" if that is not known
	Time       time.Time `json:"time"`       // when the backup ended
	Count      int       `json:"count"`      // the number of snapshots in the repository
	Oldest     time.Time `json:"oldest"`     // the time of the oldest snapshot

	Snapshots []CatalogSnapshot `json:"snapshots"` // up to MaxCatalogSnapshots, the newest first

	// Maker is the process that has made the last backup, or nil if that is not known. It is stored
	// in a separate file.
	Maker *BackupRunner `json:"-"`
}

// CatalogSnapshot is a snapshot in a [Catalog].
type CatalogSnapshot struct {
	Time time.Time `json:"time"`
	// Bytes is roughly the size of the objects on the object servers. Embedded objects do not
	// count.
	Bytes   int64 `json:"bytes"`
	Written int64 `json:"written"`        // bytes that the snapshot added to the repository
	Lost    int64 `json:"lost,omitempty"` // entries whose contents the store could not read
}

// MaxCatalogSnapshots keeps a catalog small, because a continuous backup writes it every minute.
const MaxCatalogSnapshots = 100

const catalogPrefix = "catalog."

var catalogKind = control.Kind{Name: "catalog", Version: 1}

// PublishCatalog replaces the catalog of a repository. The caller must hold the lock of the
// repository.
//
// If another repository was in the same location before, PublishCatalog removes the catalog of that
// repository. A record of that repository's damage stays, because its files may be on a disk that
// comes back.
func PublishCatalog(fsys fsbackend.FS, host cluster.HostID, c Catalog) error {
	if err := makeDir(fsys, BackupsDir); err != nil {
		return fmt.Errorf("discovery: publish the catalog: %w", err)
	}

	// Write the file of the runner, and then the catalog.
	if c.Maker != nil {
		if err := replaceFile(fsys, BackupsDir, runnerPrefix+c.Repository, host, c.Maker.Append(nil)); err != nil {
			return err
		}
	}
	if err := replaceFile(fsys, BackupsDir, catalogPrefix+c.Repository, host, c.Append(nil)); err != nil {
		return err
	}

	// Remove the catalogs and runners of the repositories that were in this location before.
	all, err := ReadCatalogs(fsys)
	if err != nil {
		return err
	}
	for _, other := range all {
		if other.Repository == c.Repository || !c.sharesLocation(&other) {
			continue
		}
		for _, prefix := range []string{runnerPrefix, catalogPrefix} {
			if err := removeBackupRecord(fsys, prefix+other.Repository); err != nil {
				return fmt.Errorf("discovery: remove an old catalog: %w", withKind(err))
			}
		}
	}
	return nil
}

// sharesLocation reports whether two catalogs describe the same directory or bucket. Equal paths
// count only on the same host, because a path can lead to a different directory on each host.
func (c *Catalog) sharesLocation(other *Catalog) bool {
	if c.Location != other.Location {
		return false
	}
	isPath := strings.HasPrefix(c.Location, "/")
	return !isPath || c.Hostname == other.Hostname
}

// ReadCatalogs returns the catalogs of all repositories, the newest first. It skips a damaged
// catalog, because the next backup replaces it.
func ReadCatalogs(fsys fsbackend.FS) (all []Catalog, _ error) {
	names, err := fsys.List(BackupsDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("discovery: list %s: %w", BackupsDir, err)
	}
	for _, name := range names {
		id, ok := strings.CutPrefix(name, catalogPrefix)
		// A name with a second dot is a temporary file of replaceFile.
		if !ok || strings.Contains(id, ".") {
			continue
		}
		switch c, err := readCatalog(fsys, name); {
		case err == nil:
			if b, err := readFile(fsys, BackupsDir+"/"+runnerPrefix+id); err == nil {
				// The error is ignored: without the runner, ostor status only gives less specific
				// advice.
				c.Maker, _ = decodeBackupRunner(b)
			}
			all = append(all, c)
		case !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Corrupt):
			return nil, fmt.Errorf("discovery: %s/%s: %w", BackupsDir, name, err)
		}
	}
	slices.SortFunc(all, func(a, b Catalog) int {
		return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.Repository, b.Repository))
	})
	return all, nil
}

// readCatalog reads a catalog in BackupsDir, and checks that it belongs to the repository in its
// file name.
func readCatalog(fsys fsbackend.FS, name string) (Catalog, error) {
	b, err := readFile(fsys, BackupsDir+"/"+name)
	if err != nil {
		return Catalog{}, err
	}
	c, err := decodeCatalog(b)
	if err == nil && name != catalogPrefix+c.Repository {
		return Catalog{}, misplaced(name, "the catalog of repository "+c.Repository)
	}
	return c, err
}

// Append encodes c as a control file (internal/control/FORMAT.md, "catalog"), and appends the bytes
// to b.
func (c Catalog) Append(b []byte) []byte { return control.Append(b, catalogKind, c) }

func decodeCatalog(b []byte) (c Catalog, err error) {
	err = control.Decode(b, catalogKind, &c)
	if err != nil {
		return Catalog{}, err
	}
	return c, nil
}

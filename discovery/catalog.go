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

// Catalog is what a repository had when the last backup into it ended. The backup leaves it in the
// store, because gateways have neither the keys nor the passphrase of a repository, and its
// directory may be on another host. No backup or restore depends on it.
type Catalog struct {
	Repository string    `json:"repository"` // its id, as in [Backups].Damaged
	Location   string    `json:"location"`   // an absolute path, or s3://BUCKET/PREFIX
	Hostname   string    `json:"hostname"`   // where the backup ran; "" = unknown
	Time       time.Time `json:"time"`       // when it ended
	Count      int       `json:"count"`      // of all snapshots
	Oldest     time.Time `json:"oldest"`     // the time of the first one

	Snapshots []CatalogSnapshot `json:"snapshots"` // up to MaxCatalogSnapshots, the newest first

	// Maker is the process that has made the last backup, nil if that is not known. It has a file
	// of its own.
	Maker *BackupRunner `json:"-"`
}

// CatalogSnapshot is a snapshot in a [Catalog].
type CatalogSnapshot struct {
	Time    time.Time `json:"time"`
	Bytes   int64     `json:"bytes"`          // on the object servers, about: no embedded objects
	Written int64     `json:"written"`        // bytes that it added to the repository
	Lost    int64     `json:"lost,omitempty"` // entries whose contents the store could not read
}

// MaxCatalogSnapshots keeps a catalog small, because a continuous backup writes it every minute.
const MaxCatalogSnapshots = 100

const catalogPrefix = "catalog."

var catalogKind = control.Kind{Name: "catalog", Version: 1}

// PublishCatalog replaces the catalog of a repository. The caller has the lock of the repository.
// It removes the catalog of another repository that was in the same location. A record of
// that repository's damage stays: its files may be on a disk that comes back.
func PublishCatalog(fsys fsbackend.FS, host cluster.HostID, c Catalog) error {
	if err := makeDir(fsys, BackupsDir); err != nil {
		return fmt.Errorf("discovery: publish the catalog: %w", err)
	}
	if c.Maker != nil {
		if err := replaceFile(fsys, BackupsDir, runnerPrefix+c.Repository, host, c.Maker.Append(nil)); err != nil {
			return err
		}
	}
	if err := replaceFile(fsys, BackupsDir, catalogPrefix+c.Repository, host, c.Append(nil)); err != nil {
		return err
	}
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

// sharesLocation knows that one path can be another directory on each host.
func (c *Catalog) sharesLocation(other *Catalog) bool {
	return c.Location == other.Location && (c.Hostname == other.Hostname || !strings.HasPrefix(c.Location, "/"))
}

// ReadCatalogs returns the catalogs of all repositories, the newest first. A damaged one counts as
// missing: the next backup replaces it.
func ReadCatalogs(fsys fsbackend.FS) (all []Catalog, _ error) {
	names, err := fsys.List(BackupsDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("discovery: list %s: %w", BackupsDir, err)
	}
	for _, name := range names {
		id, ok := strings.CutPrefix(name, catalogPrefix)
		if !ok || strings.Contains(id, ".") { // a temporary file of replaceFile
			continue
		}
		switch c, err := readCatalog(fsys, name); {
		case err == nil:
			if b, err := readFile(fsys, BackupsDir+"/"+runnerPrefix+id); err == nil {
				c.Maker, _ = decodeBackupRunner(b) // without it, the advice is general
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

// Append adds the catalog file (internal/control/FORMAT.md, "catalog") to b.
func (c Catalog) Append(b []byte) []byte { return control.Append(b, catalogKind, c) }

func decodeCatalog(b []byte) (c Catalog, err error) {
	err = control.Decode(b, catalogKind, &c)
	if err != nil {
		return Catalog{}, err
	}
	return c, nil
}

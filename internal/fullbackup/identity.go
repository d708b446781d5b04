package fullbackup

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/archive"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// A store gets a random id with its first backup, because the ids of volumes are the same in all
// stores. It is the name of an empty file, and a restored store has it too.
const identityPrefix = "store."

// CheckStore returns fault.Exists for the archive of another store.
func CheckStore(fsys fsbackend.FS, a *archive.Archive) error {
	ids, err := identities(fsys)
	if err == nil && !slices.Contains(ids, a.Store()) {
		err = fault.New(fault.Exists, "%s has the backups of another store: each store needs a place of its own, "+
			"and ostor-ctl restore --all brings that one back into an empty directory", a)
	}
	return err
}

// identities returns several ids if two first backups began together.
func identities(fsys fsbackend.FS) (ids []string, err error) {
	names, err := fsys.List(discovery.BackupsDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, name := range names {
		if id, ok := strings.CutPrefix(name, identityPrefix); ok && len(id) == 16 {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// identify returns a durable id of the store.
func identify(fsys fsbackend.FS) (string, error) {
	ids, err := identities(fsys)
	if err != nil {
		return "", err
	}
	if len(ids) > 0 {
		return ids[0], syncParents(fsys, identityFile(ids[0]))
	}
	id := fmt.Sprintf("%016x", cluster.RandomID())
	return id, createFile(fsys, identityFile(id), nil)
}

// placeFile says that the store has, or had, backups in a place.
func placeFile(place string) string {
	sum := sha256.Sum256([]byte(place))
	return fmt.Sprintf("%s/place.%x", discovery.BackupsDir, sum[:8])
}

func usesPlace(fsys fsbackend.FS, place fmt.Stringer) (bool, error) {
	names, err := fsys.List(discovery.BackupsDir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return slices.Contains(names, path.Base(placeFile(place.String()))), err
}

func rememberPlace(fsys fsbackend.FS, place fmt.Stringer) error {
	if known, err := usesPlace(fsys, place); known || err != nil {
		return err
	}
	return createFile(fsys, placeFile(place.String()), nil)
}

func identityFile(id string) string { return discovery.BackupsDir + "/" + identityPrefix + id }

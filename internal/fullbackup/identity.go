package fullbackup

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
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

// Such a file says that the store has, or had, backups in a place.
const placePrefix = "place."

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
func identities(fsys fsbackend.FS) ([]string, error) { return records(fsys, identityPrefix) }

// records returns the ids in the names of the files with a prefix.
func records(fsys fsbackend.FS, prefix string) (ids []string, err error) {
	names, err := fsys.List(discovery.BackupsDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, name := range names {
		if id, ok := strings.CutPrefix(name, prefix); ok && len(id) == 16 {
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

func placeID(place fmt.Stringer) string {
	sum := sha256.Sum256([]byte(place.String()))
	return hex.EncodeToString(sum[:8])
}

func placeFile(place fmt.Stringer) string {
	return discovery.BackupsDir + "/" + placePrefix + placeID(place)
}

func rememberPlace(fsys fsbackend.FS, place fmt.Stringer) error {
	if places, err := records(fsys, placePrefix); err != nil || slices.Contains(places, placeID(place)) {
		return err
	}
	return createFile(fsys, placeFile(place), nil)
}

func identityFile(id string) string { return discovery.BackupsDir + "/" + identityPrefix + id }

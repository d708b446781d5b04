package fullbackup

import (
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

func identityFile(id string) string { return discovery.BackupsDir + "/" + identityPrefix + id }

package backup

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// A store and its repositories remember each other, in empty files whose names say it all. So none
// of them can be half written.
//
//  1. A repository has the id of its store, and refuses any other store.
//
//     Why: the snapshots of two stores would form one history. A restore would take the newest of
//     either, and the prune of one store would remove the snapshots of the other.
//
//  2. A store records each backend that it has used, and refuses to begin afresh there unless the
//     operator asks for it (checkUnused).
//
//     Why the store: a backend that is unmounted or emptied cannot say what it had.
//
//  3. Both records are in each snapshot.
//
//     Why: a restored store can then continue its repository.

// A store gets a random id with its first backup, because the ids of volumes are the same in all
// stores. It is the name of an empty file, and a restored store has it too.
const identityPrefix = "store."

// More empty files of the store, with an id after the prefix.
const (
	repositoryPrefix = "place."     // the store has, or had, a repository in this backend
	unreadPrefix     = "unread."    // see AskToRead
	scheduledPrefix  = "scheduled." // see IsScheduled
)

// IsScheduled reports whether a Scheduled backup has begun the repository.
func (b *Backup) IsScheduled() (bool, error) {
	ids, err := records(b.Env.FS, scheduledPrefix)
	return slices.Contains(ids, repositoryID(b.Backend)), err
}

// AskToRead lets the next backup read all files of a repository. It is for a verification that has
// found damage, and cannot leave its note in the repository.
func AskToRead(fsys fsbackend.FS, repo *repository.Repository) error {
	return record(fsys, unreadPrefix, repo.ID())
}

// CheckStore returns fault.Exists for the repository of another store.
func CheckStore(fsys fsbackend.FS, repo *repository.Repository) error {
	ids, err := identities(fsys)
	if err == nil && !slices.Contains(ids, repo.Store()) {
		err = fault.New(fault.Exists, "%s has the backups of another store: each store needs a repository of its "+
			"own, and ostor restore brings that one back into an empty directory", repo)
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

// identify returns a durable id of the store. It syncs one that exists too, because the backup that
// made it may have been killed before its sync.
func identify(fsys fsbackend.FS) (string, error) {
	ids, err := identities(fsys)
	if err != nil {
		return "", err
	}
	if len(ids) > 0 {
		return ids[0], syncParents(fsys, recordFile(identityPrefix, ids[0]))
	}
	id := fmt.Sprintf("%016x", cluster.RandomID())
	return id, createFile(fsys, recordFile(identityPrefix, id), nil)
}

// repositoryID is the same for all paths to a directory.
func repositoryID(be fmt.Stringer) string {
	name := be.String()
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		name = resolved
	}
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:8])
}

// record makes the file with a prefix and an id, unless it exists.
func record(fsys fsbackend.FS, prefix, id string) error {
	if ids, err := records(fsys, prefix); err != nil || slices.Contains(ids, id) {
		return err
	}
	return createFile(fsys, recordFile(prefix, id), nil)
}

func recordFile(prefix, id string) string { return discovery.BackupsDir + "/" + prefix + id }

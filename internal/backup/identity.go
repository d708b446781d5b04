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
//  3. All else that a store remembers about a repository has the id of that repository.
//
//     Why: one path leads to another repository when a disk is mounted, and a prune that was meant
//     for the first one would empty the second.
//
//  4. The records that decide about later backups are in each snapshot.
//
//     Why: a restored store can then continue its repository.

// A store gets a random id with its first backup, because the ids of volumes are the same in all
// stores. It is the name of an empty file, and a restored store has it too.
const identityPrefix = "store."

// More empty files of the store, with an id after the prefix.
const (
	backendPrefix = "place."  // the store has, or had, a repository in this backend
	unreadPrefix  = "unread." // see AskToRead
	begunPrefix   = "begun."  // a Scheduled backup has begun this repository
	afreshPrefix  = "afresh." // the store has forgotten the repository at this location: Recorder.Forget
	// encryptedPrefix says that the last repository in this backend was encrypted. It outlasts
	// Forget.
	encryptedPrefix = "encrypted."
	// begunAtPrefix is what 0.4.0 writes instead of begunPrefix, with the id of a place.
	begunAtPrefix = "scheduled."
)

// hasBegun reports whether all of the repository was begun by Scheduled backups. A part that was
// merged into it may have years of snapshots.
func (b *Backup) hasBegun() (bool, error) {
	begun, err := records(b.Env.FS, begunPrefix)
	if err != nil {
		return false, err
	}
	return !slices.ContainsFunc(b.repo.IDs(), func(id string) bool { return !slices.Contains(begun, id) }), nil
}

// forgetBegunBackends removes the records of 0.4.0. They cannot tell which repository was begun,
// and a host that still runs 0.4.0 would prune whichever is there.
func forgetBegunBackends(fsys fsbackend.FS) error {
	ids, err := records(fsys, begunAtPrefix)
	if err != nil {
		return err
	}
	return forget(fsys, begunAtPrefix, ids...)
}

// RecordDamage tells ostor status whether a repository is damaged. The result replaces those about
// repositories that were merged into it.
func RecordDamage(fsys fsbackend.FS, repo *repository.Repository, damaged bool) error {
	for _, id := range repo.IDs() {
		if err := discovery.RecordBackupDamage(fsys, id, damaged && id == repo.ID()); err != nil {
			return err
		}
	}
	return nil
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
		err = goneError{fault.New(fault.Exists, "%s has the backups of another store: each store needs a repository "+
			"of its own, and ostor restore brings that one back into an empty directory", repo)}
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

// resolvedBackendID names a backend, whatever it has. It is the same for all paths to a directory.
func resolvedBackendID(be fmt.Stringer) string {
	name := be.String()
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		name = resolved
	}
	return hashID(name)
}

func hashID(name string) string {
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

// forget removes the files with a prefix and some ids, if they exist.
func forget(fsys fsbackend.FS, prefix string, ids ...string) error {
	for _, id := range ids {
		if err := fsys.Remove(recordFile(prefix, id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func recordFile(prefix, id string) string { return discovery.BackupsDir + "/" + prefix + id }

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

// A store remembers its repositories in empty files, whose names hold all the information. So no
// record can be half written. A repository remembers its store in its header.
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
//  3. Everything else that a store records about a repository is keyed by the repository's id.
//
//     Why: the same path leads to another repository when a disk is mounted there, and a prune that
//     was meant for the first repository would empty the second.
//
//  4. The records that decide about later backups are in each snapshot.
//
//     Why: a restored store can then continue its repository.

// identityPrefix begins the name of the empty file that has the store's id. A store gets this
// random id with its first backup. The ids of volumes cannot serve, because they are the same in
// all stores. A restored store has the same id as the original.
const identityPrefix = "store."

// These prefixes begin the names of the empty files in which the store keeps records about its
// backups. An id follows each prefix.
const (
	backendPrefix = "place."  // the store has, or had, a repository in this backend
	unreadPrefix  = "unread." // the next backup must read all of this repository (RequestFullCheck)
	begunPrefix   = "begun."  // a scheduled backup has created this repository
	afreshPrefix  = "afresh." // Recorder.Forget has dropped the repository at this location

	// encryptedPrefix says that the last repository in this backend was encrypted. Recorder.Forget
	// does not remove this record.
	encryptedPrefix = "encrypted."

	// begunAtPrefix is what release 0.4.0 writes instead of begunPrefix, followed by the id of a
	// backend.
	begunAtPrefix = "scheduled."
)

// isCreatedBySchedule reports whether scheduled backups have created the repository. If the files
// of several repositories were merged into it, that must hold for each of them. A repository that
// somebody has created by hand may have years of snapshots.
func (b *Backup) isCreatedBySchedule() (bool, error) {
	begun, err := records(b.Env.FS, begunPrefix)
	if err != nil {
		return false, err
	}
	return !slices.ContainsFunc(b.repo.IDs(), func(id string) bool { return !slices.Contains(begun, id) }), nil
}

// forgetBegunBackends removes the records with begunAtPrefix, which release 0.4.0 has written. They
// name only a backend and not a repository. So a host that still runs 0.4.0 would prune whichever
// repository is in that backend.
func forgetBegunBackends(fsys fsbackend.FS) error {
	ids, err := records(fsys, begunAtPrefix)
	if err != nil {
		return err
	}
	return forget(fsys, begunAtPrefix, ids...)
}

// RecordDamage records for ostor status whether a repository is damaged. It clears the records of
// damage for the repositories that were merged into this one.
func RecordDamage(fsys fsbackend.FS, repo *repository.Repository, damaged bool) error {
	for _, id := range repo.IDs() {
		if err := discovery.RecordBackupDamage(fsys, id, damaged && id == repo.ID()); err != nil {
			return err
		}
	}
	return nil
}

// RequestFullCheck makes the next backup read all files of a repository. It is for a verification
// that has found damage, but cannot write to the repository to say so.
func RequestFullCheck(fsys fsbackend.FS, repo *repository.Repository) error {
	return record(fsys, unreadPrefix, repo.ID())
}

// CheckStore returns fault.Exists if the repository belongs to another store.
func CheckStore(fsys fsbackend.FS, repo *repository.Repository) error {
	ids, err := identities(fsys)
	if err == nil && !slices.Contains(ids, repo.Store()) {
		err = goneError{fault.New(fault.Exists, "%s has the backups of another store: each store needs a repository "+
			"of its own, and ostor restore brings that one back into an empty directory", repo)}
	}
	return err
}

// identities returns the ids of the store. There are several only if the store's first two backups
// ran at the same time.
func identities(fsys fsbackend.FS) ([]string, error) { return records(fsys, identityPrefix) }

// records returns the ids of the store's records of one kind. A record is an empty file whose name
// is the prefix of its kind, followed by an id.
func records(fsys fsbackend.FS, prefix string) (ids []string, err error) {
	const idDigits = 16
	names, err := fsys.List(discovery.BackupsDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, name := range names {
		if id, ok := strings.CutPrefix(name, prefix); ok && len(id) == idDigits {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// identify returns the id of the store, and creates one if there is none. It syncs an existing id
// too, because the backup that created it may have been killed before its sync.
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

// resolvedBackendID returns an id for a backend, which does not depend on the repository in it. It
// resolves symbolic links, so all paths to a directory give the same id.
func resolvedBackendID(be fmt.Stringer) string {
	name := be.String()
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		name = resolved
	}
	return hashID(name)
}

// hashID derives an id of 16 hex digits from a name.
func hashID(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:8])
}

// record creates the empty file of a record, unless it exists.
func record(fsys fsbackend.FS, prefix, id string) error {
	if ids, err := records(fsys, prefix); err != nil || slices.Contains(ids, id) {
		return err
	}
	return createFile(fsys, recordFile(prefix, id), nil)
}

// forget removes the records with a prefix and the given ids, if they exist.
func forget(fsys fsbackend.FS, prefix string, ids ...string) error {
	for _, id := range ids {
		if err := fsys.Remove(recordFile(prefix, id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func recordFile(prefix, id string) string { return discovery.BackupsDir + "/" + prefix + id }

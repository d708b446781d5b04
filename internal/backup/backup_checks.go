package backup

import (
	"context"
	"slices"
	"strings"
	"time"

	"ostor/backups"
	"ostor/daemon"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// The checks in this file refuse backups that would seem to succeed, but could not bring the store
// back.

// checkUnused refuses to create a new repository in a backend that has had backups. These backups
// may only be unmounted, or hidden by an attacker. If backups silently started over, nobody would
// notice that.
func (b *Backup) checkUnused(ctx context.Context) error {
	hidden, err := repository.IsHidden(ctx, b.Backend)
	if err != nil {
		return err
	}
	if hidden {
		return b.errUsed(behindMarkers)
	}
	remains, err := repository.HasRemains(ctx, b.Backend)
	if err != nil {
		return err
	}
	used, err := b.hasUsedRepository()
	if err != nil {
		return err
	}
	// The backend still has files of a former repository, or the store remembers one there.
	if remains || used {
		return b.errUsed("it had some before: mount its file system, or put the files back")
	}
	return nil
}

// checkNotHidden returns an error if the repository has a header, but all its snapshots are behind
// delete markers. checkUnused covers a repository whose header is hidden too.
func (b *Backup) checkNotHidden(ctx context.Context) error {
	if len(b.repo.Snapshots()) > 0 || b.mayBeginAfresh() {
		return nil
	}
	// The two zero arguments ask for hidden snapshots of any age.
	if b.repo.CheckHidden(ctx, repository.SnapshotName{}, time.Time{}) != nil {
		return b.errUsed(behindMarkers)
	}
	return nil
}

const behindMarkers = "some are behind delete markers: remove the markers, or restore with --repository-at"

// errUsed returns the error that refuses a new repository in a backend that has had backups. why
// says how that is known, and what to do.
func (b *Backup) errUsed(why string) error {
	return goneError{fault.New(fault.Precondition, "%s has no backups, but %s. To begin afresh there, add "+
		"--new-repository", b.Backend, why)}
}

// checkStaysEncrypted refuses to create an unencrypted repository where an encrypted one was. That
// could happen by accident, if a backup is repeated in a shell that lacks the variable with the
// passphrase.
func (b *Backup) checkStaysEncrypted() error {
	if b.Passphrase != "" || b.NewRepository {
		return nil
	}
	ids, err := records(b.Env.FS, encryptedPrefix)
	if err != nil || !slices.Contains(ids, resolvedBackendID(b.Backend)) {
		return err
	}
	err = fault.New(fault.Denied, "the backups in %s were encrypted, and this one has no passphrase: set "+
		"OSTOR_BACKUP_PASSPHRASE or backup-key-file. To begin without encryption, add --new-repository", b.Backend)
	return fault.Tag(err, repository.ErrUnfitPassphrase)
}

// recordEncryption records in the store whether the backend's repository is encrypted, for
// checkStaysEncrypted.
func (b *Backup) recordEncryption() error {
	if b.Passphrase == "" {
		return forget(b.Env.FS, encryptedPrefix, resolvedBackendID(b.Backend))
	}
	return record(b.Env.FS, encryptedPrefix, resolvedBackendID(b.Backend))
}

// mayBeginAfresh reports whether the operator has given up the backups that the backend had, so
// that a new repository may be created there.
func (b *Backup) mayBeginAfresh() bool {
	return b.NewRepository || isForgotten(b.Env.FS, b.Backend.String())
}

// hasUsedRepository reports whether the store has had a repository in this backend. It also asks
// the records of the host, because release 0.3.0 has recorded its directories only there.
func (b *Backup) hasUsedRepository() (bool, error) {
	ids, err := records(b.Env.FS, backendPrefix)
	used := slices.Contains(ids, resolvedBackendID(b.Backend))
	// The host has records only of directories, and not of buckets.
	_, isDir := b.Backend.(backend.Dir)
	if err != nil || used || !isDir {
		return used, err
	}
	// A store without an id has never made a repository.
	if ids, err := identities(b.Env.FS); err != nil || len(ids) == 0 {
		return false, err
	}
	// The host also remembers the directories of name backups. So if the directory has name
	// backups, the host's record is no sign of a repository.
	if empty, err := backups.IsEmpty(b.Backend.String()); err != nil || !empty {
		return false, err
	}
	return daemon.KnowsBackupDir(b.Env.Config, b.Backend.String())
}

// checkElsewhere refuses a repository in a bucket of the store itself, because it would be lost
// together with the store. Comparing addresses cannot detect that, because a store has many. So it
// searches the store's own names for the lock file that the backup has just written.
func (r *run) checkElsewhere(ctx context.Context, lock *repository.Lock) error {
	if !backend.IsURL(r.Backend.String()) {
		return nil
	}
	for _, v := range r.volumes {
		if v.lists(ctx, ParsePath(r.Backend.String()+"/"+lock.Prefix())) {
			return fault.New(fault.Invalid, "%s is in the store itself: name another server with --backup-profile",
				r.Backend)
		}
	}
	return nil
}

// lists reports whether the volume has an object below the path p. Errors count as no object.
func (v *volume) lists(ctx context.Context, p Path) bool {
	b, err := v.getBucket(ctx, p.Bucket)
	if err != nil {
		return false
	}
	// Ask each name server that has a share of the bucket's keys.
	shares, _ := v.Shares(b.ID)
	for _, s := range shares {
		page, _ := s.List(ctx, cluster.ListRequest{Bucket: b.ID, Prefix: p.Prefix, Limit: 1, Slots: s.Slots})
		if len(page.Entries) > 0 {
			return true
		}
	}
	return false
}

// checkKeys makes sure that the cluster keys of this command decrypt the secrets of some accounts.
// A backup that was started with a wrong key would save that wrong key. Its snapshots would restore
// without an error, and no user could sign in.
func (r *run) checkKeys(ctx context.Context) error {
	for _, v := range r.volumes {
		if err := v.withRetries(ctx, func() error { return v.openUsers(ctx, r.Env) }); err != nil {
			return fault.Wrap(fault.KindOf(err), err, "check that the backup has the store's cluster-key")
		}
	}
	return nil
}

// openUsers reads up to 16 accounts of the volume, and succeeds as soon as it can decrypt the
// access keys of one.
func (v *volume) openUsers(ctx context.Context, e *daemon.Env) error {
	const users = "/u/id-" // begins the names of the users' records (gateway/account/FORMAT.md)
	const fromStart, maxUsers = "", 16
	accounts, err := daemon.OpenAccounts(e.FS, e.Config, v)
	if err != nil {
		return err
	}
	server, err := v.NameServerOfRecord(users)
	if err != nil {
		return err
	}
	// failure is the last error so far. The function returns it if no account can be decrypted.
	records, _, failure := server.ListRecords(ctx, users, fromStart, maxUsers)
	for _, record := range records {
		id, _ := cluster.ParseID(strings.TrimPrefix(record.Name, users))
		// Get decrypts the user's secret keys, and so fails if the cluster key is wrong.
		u, err := accounts.Get(ctx, cluster.UserID(id))
		if err == nil && len(u.Keys) > 0 {
			return nil
		}
		if err != nil && fault.KindOf(err) != fault.NotFound {
			failure = err
		}
	}
	return failure
}

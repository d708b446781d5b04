package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/backup/spill"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Backup makes snapshots of one store in one repository. It keeps the index of the contents and
// the listing of the repository from one Run to the next.
type Backup struct {
	Env           *daemon.Env     // the environment of the store
	Backend       backend.Backend // holds the repository
	Passphrase    string          // empty if the repository is not encrypted
	Rate          Rate
	NewRepository bool                    // allows one new repository, even in a backend that was used before
	OnlyRunning   bool                    // do not start the servers of a stopped store
	Every         time.Duration           // the interval between the calls of Run, or 0 if it is not known
	Terminal      io.Writer               // gets a progress bar, if it is a terminal
	Runner        *discovery.BackupRunner // describes this process in the console's list of backups; may be nil

	// Scheduled says that a server makes the backups. If such a backup creates the repository, it
	// records the repository's id in the store.
	Scheduled bool

	// DefaultKeep is how long snapshots stay if Run gets no limit. It applies only to a repository
	// that a Scheduled backup has created. 0 = all snapshots stay.
	DefaultKeep time.Duration

	// Pruning wraps the removal of old snapshots, if it is not nil. It must call step, and return
	// what step returns.
	Pruning func(ctx context.Context, step func() (removed int, err error)) (int, error)

	repo   *repository.Repository
	pruned time.Time     // when this Backup has last pruned repo
	cutAge time.Duration // if not zero, tests use this limit for a cut's age instead of firstCutAge
	opened func(*volume) // lets tests see each volume that is opened
}

// Report says what a Run has done.
type Report struct {
	Repository string               // the id of the repository; "" if there is none
	KeepsAll   bool                 // no age limit applies to the snapshots
	Snapshot   *repository.Snapshot // the new snapshot; nil if there is none that can be restored
	Read       int64                // the bytes read from the store and from the repository
	Written    int64                // the bytes written to the repository
	Removed    int                  // the number of old snapshots that were removed
	Pinned     int                  // the number of old snapshots kept for a running restore or verification
	Healed     int                  // the number of objects whose contents were healed in the repository
	Lost       []Object             // the first few of the objects that Snapshot.Lost counts
	Notes      []string             // messages for the operator
}

// run is the state of one call of [Backup.Run].
type run struct {
	*Backup
	volumes map[cluster.ServiceID]*volume
	writer  *repository.Writer
	pace    *pacer
	bar     *progress.Bar

	// found has the findings of the last repair of the repository, which say what damage is left.
	// It is nil if there was no repair.
	found *repository.Findings

	read        atomic.Int64 // counts the bytes read from the store
	mustReadAll bool         // RequestFullCheck has asked this backup to read the whole repository
	sawKMS      bool         // the backup has met an object that is encrypted with SSE-KMS
	report      Report
}

// flushTime is how long an interrupted backup tries to save what it has read.
const flushTime = 5 * time.Second

// Run makes a snapshot, and removes the snapshots from before keepSince. If keepSince is zero, all
// snapshots stay, unless DefaultKeep applies. If Every is set, Run prunes only now and then, and
// checks only a part of the repository's files each time. It can return both a new snapshot and an
// error.
func (b *Backup) Run(ctx context.Context, keepSince time.Time) (Report, error) {
	r, err := b.try(ctx, keepSince)
	// If the index on the local disk is damaged, the first try has discarded it. The second try
	// builds a new one.
	if errors.Is(err, spill.ErrDamaged) {
		r, err = b.try(ctx, keepSince)
		r.Notes = append(r.Notes,
			"the index in "+b.Env.Config.Local+" was damaged, and is built again: check that disk")
	}
	return r, err
}

// try makes one attempt at the work of Run: it opens the store and the repository, takes the
// repository's lock, makes a snapshot and prunes.
func (b *Backup) try(ctx context.Context, keepSince time.Time) (_ Report, err error) {
	r := &run{Backup: b, pace: newPacer(b.Rate), volumes: map[cluster.ServiceID]*volume{}}
	// At the end, close the volumes. Close the repository only if the next Run cannot reuse it
	// after the error.
	defer func() {
		for _, v := range r.volumes {
			if closing := v.close(ctx); err == nil {
				err = closing
			}
		}
		b.closeAfter(err)
	}()
	if err := b.open(ctx); err != nil {
		return Report{}, err
	}
	if err := r.openVolumes(ctx); err != nil {
		return Report{}, err
	}

	// Take the repository's lock. If the lock expires during the backup, ctx is cancelled.
	ctx, lose := context.WithCancelCause(ctx)
	defer lose(nil)
	// The writes outlive ctx by flushTime, so that the next backup finds what this one has read.
	writes, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(flushTime, cancel) })()
	lock, err := repository.TakeLock(writes, b.Backend, b.Env.Host.ID, b.Env.Config.Local, lose)
	if err != nil {
		return Report{}, err
	}
	defer lock.Release(ctx)

	// Refuse a repository that lies in the store itself. Then create the repository unless it
	// exists.
	if err := r.checkElsewhere(ctx, lock); err != nil {
		return Report{}, err
	}
	if err := b.create(ctx, lock); err != nil {
		return Report{}, err
	}
	// If keepSince is zero, DefaultKeep may limit how long snapshots stay.
	keepSince, err = b.limit(keepSince)
	if err != nil {
		return Report{}, err
	}
	r.report.Repository = b.repo.ID()
	r.report.KeepsAll = keepSince.IsZero()
	// Tell the repository to keep its pins in the store, and its index on this host's disk.
	UseStore(b.repo, b.Env.Path)
	UseHost(b.repo, b.Env.Config)

	// Update the store's records about its backups. The backup goes on even if that fails.
	if err := forgetBegunBackends(b.Env.FS); err != nil {
		r.note("a host with ostor 0.4.0 may remove old snapshots without backup-keep: %v", err)
	}
	if err := record(b.Env.FS, backendPrefix, resolvedBackendID(b.Backend)); err != nil {
		r.note("later backups will not notice if %s is emptied: %v", b.Backend, err)
	}
	if err := b.recordEncryption(); err != nil {
		r.note("the store has not recorded whether %s is encrypted: %v", b.Backend, err)
	}

	// Make the snapshot, and report what was done.
	r.bar = progress.Start(b.Terminal, "backing up", progress.Bytes)
	defer r.bar.Finish()
	b.repo.Pace = r.pace.wait
	// Tell the repository how to decide whether a doubtful blob is wrong.
	setJudge(b.repo)
	// The repository's byte counters include earlier backups, so the report gets their growth.
	read, written := b.repo.Traffic()
	err = r.saveAndPrune(ctx, keepSince, func() error { return r.begin(writes, lock) })
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	r.publishCatalog(ctx)
	// b.repo.Local has the repository's tables on this host, such as its index.
	if warning := b.repo.Local.Warning(); warning != nil && err == nil {
		r.note("%v", warning)
	}
	readNow, writtenNow := b.repo.Traffic()
	// The bytes read are those from the store plus those from the repository.
	r.report.Read = r.read.Load() + readNow - read
	r.report.Written = writtenNow - written
	return r.report, err
}

// closeAfter closes the repository if the next Run cannot reuse it after the error err.
func (b *Backup) closeAfter(err error) {
	if b.repo == nil {
		return
	}
	// If the repository is gone or was refused, another one may take its place in the backend
	// before the next Run.
	mayBeReplaced := errors.Is(err, repository.ErrGone) || errors.Is(err, fault.Exists) || errors.Is(err, fault.Denied)
	// b.repo.Local.Err reports a failure of the repository's tables on this host, such as its
	// index.
	if mayBeReplaced || b.repo.Local.Err() != nil {
		b.repo.Close()
		b.repo = nil
		b.pruned = time.Time{}
	}
}

// open opens the repository, if there is one.
func (b *Backup) open(ctx context.Context) (err error) {
	if b.repo == nil {
		b.repo, err = repository.Open(ctx, b.Backend, b.Passphrase)
		if errors.Is(err, repository.ErrNone) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return CheckStore(b.Env.FS, b.repo)
}

// create creates the repository unless it exists. It stores the store's id before it writes the
// repository. In the other order the store could lose its id, and would then refuse the repository
// as the backup of another store.
func (b *Backup) create(ctx context.Context, lock *repository.Lock) error {
	// Try again to open the repository, because another backup may have created it before this one
	// got the lock.
	if err := b.open(ctx); err != nil || b.repo != nil {
		return err
	}

	// Refuse a new repository that would hide the loss of earlier backups, or end their encryption.
	if !b.mayBeginAfresh() {
		if err := b.checkUnused(ctx); err != nil {
			return err
		}
	}
	if err := b.checkStaysEncrypted(); err != nil {
		return err
	}
	store, err := identify(b.Env.FS)
	if err != nil {
		return err
	}
	id := repository.NewID()
	// Record that a schedule has created the repository, so that DefaultKeep applies to it.
	if b.Scheduled {
		if err := record(b.Env.FS, begunPrefix, id); err != nil {
			return err
		}
	}
	b.repo, err = repository.Create(ctx, lock, id, store, b.Passphrase)
	if err != nil && ctx.Err() == nil && !repository.Exists(ctx, b.Backend) {
		// No repository was created, so remove the record which says that a scheduled backup has
		// created one. Otherwise each failed attempt would leave a file in the store.
		_ = forget(b.Env.FS, begunPrefix, id)
	}
	return err
}

// limit returns the time before which snapshots may be removed from the open repository. That time
// is keepSince, unless keepSince is zero: then DefaultKeep may set the time. A zero result means
// that all snapshots stay.
func (b *Backup) limit(keepSince time.Time) (time.Time, error) {
	if !keepSince.IsZero() || b.DefaultKeep == 0 {
		return keepSince, nil
	}
	// DefaultKeep applies only to a repository that a scheduled backup has created.
	if createdBySchedule, err := b.isCreatedBySchedule(); err != nil || !createdBySchedule {
		return time.Time{}, err
	}
	return time.Now().Add(-b.DefaultKeep), nil
}

// openVolumes connects to all volumes of the store, and adds them to r.volumes.
func (r *run) openVolumes(ctx context.Context) error {
	ids, err := discovery.Volumes(r.Env.FS)
	if err == nil && len(ids) == 0 {
		err = fault.New(fault.Unavailable, "%s holds no store: is its file system mounted?", r.Env.Path)
	}
	for _, id := range ids {
		mayStart := !r.OnlyRunning
		v, err := openVolume(ctx, r.Env, id, mayStart)
		if err != nil {
			return fmt.Errorf("volume %s: %w", id, err)
		}
		r.volumes[id] = v
		if r.opened != nil {
			r.opened(v)
		}
	}
	// err is set only if the list of volumes is unreadable or empty.
	return err
}

// begin sets r.writer to a new writer for the repository.
func (r *run) begin(ctx context.Context, lock *repository.Lock) (err error) {
	r.writer, err = r.repo.NewWriter(ctx, lock)
	if err != nil {
		return err
	}
	if r.Every > 0 {
		r.writer.AllowRollingCheck()
	}

	// A verification may have left a request in the store to read the whole repository.
	unread, err := records(r.Env.FS, unreadPrefix)
	r.mustReadAll = slices.ContainsFunc(r.repo.IDs(), func(id string) bool { return slices.Contains(unread, id) })
	if r.mustReadAll {
		r.writer.ForceFullCheck()
	}
	return err
}

// saveAndPrune makes the snapshot, and then removes old snapshots. This order keeps a backup that
// always fails from removing all old snapshots. Only if the backend is full are old snapshots
// removed first. begin must set r.writer to a new writer.
func (r *run) saveAndPrune(ctx context.Context, keepSince time.Time, begin func() error) error {
	if err := begin(); err != nil {
		return err
	}
	defer r.recordDamage()
	snap, err := r.saveMakingRoom(ctx, keepSince, begin)
	if err != nil {
		return err
	}
	err = r.finish(ctx, snap, keepSince)
	// If the backend is full, at least free the packs that no snapshot needs.
	if isFull(err) {
		r.reclaim(ctx)
	}
	return err
}

// finish records a new snapshot, prunes if that is due, and finishes the writer.
func (r *run) finish(ctx context.Context, snap *repository.Snapshot, keepSince time.Time) error {
	r.report.Snapshot = snap
	// The permission to create a new repository is used up, and does not pass to the next Run.
	r.NewRepository = false
	r.recordSnapshot(snap)
	var pruneErr error
	if r.pruneDue(keepSince) {
		pruneErr = r.prune(ctx, keepSince)
		r.pruned = time.Now()
		// Confirm the snapshot again, because files can be lost during a long prune.
		err := r.confirm(ctx, snap)
		if errors.Is(err, errSpoiled) {
			r.report.Snapshot = nil
			return err
		}
		if err != nil {
			return cmp.Or(pruneErr, err)
		}
	}
	if pruneErr != nil && fault.KindOf(pruneErr) != fault.Corrupt {
		// Return without finishing the writer. The repository's inventory (its summary of the
		// files) then stays outdated, which tells the next backup to complete the prune.
		return pruneErr
	}
	if err := r.writer.Finish(ctx); err != nil {
		return err
	}
	// The requested check of the whole repository is done, so remove the request.
	if r.mustReadAll {
		if err := forget(r.Env.FS, unreadPrefix, r.repo.IDs()...); err != nil {
			r.note("the next backup will read all of %s again: %v", r.repo, err)
		}
	}
	return pruneErr
}

// pruneDue reports whether this backup should prune. Repeated backups prune only now and then,
// because a prune reads all names. The interval between prunes is a tenth of the retention period,
// and at most a day.
func (b *Backup) pruneDue(keepSince time.Time) bool {
	if keepSince.IsZero() {
		return false
	}
	pause := min(time.Since(keepSince)/10, 24*time.Hour)
	if b.Every == 0 || b.Every >= pause {
		return true
	}
	if !b.pruned.IsZero() {
		return time.Since(b.pruned) >= pause
	}
	// This process has not pruned yet, but a restart is no reason to prune. The age of the oldest
	// snapshot shows when the last prune ran.
	isOverdue := func(n repository.SnapshotName) bool { return keepSince.Sub(n.Time) >= pause }
	return slices.ContainsFunc(b.repo.Snapshots(), isOverdue)
}

// prune removes the snapshots from before keepSince, and counts them in the report. It does nothing
// if keepSince is zero.
func (r *run) prune(ctx context.Context, keepSince time.Time) error {
	if keepSince.IsZero() {
		return nil
	}
	r.bar.Title("removing old backups")
	step := func() (int, error) { return r.writer.Prune(ctx, keepSince) }
	// Let the caller's hook wrap the prune, if there is one.
	if direct := step; r.Pruning != nil {
		step = func() (int, error) { return r.Pruning(ctx, direct) }
	}
	n, err := step()
	r.report.Pinned = r.writer.Pinned()
	r.report.Removed += n
	// Old snapshots stay while a newer one lacks objects. That is worth a message, but is no
	// failure.
	if errors.Is(err, repository.ErrLacking) {
		r.note("%v", err)
		return nil
	}
	return fault.Wrap(fault.KindOf(err), err, "remove old backups")
}

const notRecorded = "ostor status will not know of this backup: %v"

// recordDamage records for ostor status whether the last repair has left damage in the repository.
func (r *run) recordDamage() {
	if r.found == nil {
		return
	}
	damaged := !r.found.Restorable()
	if err := RecordDamage(r.Env.FS, r.repo, damaged); err != nil {
		r.note(notRecorded, err)
	}
}

// recordSnapshot records the new snapshot for ostor status. A snapshot with lost contents does not
// count as a good backup, so it does not clear the warning that a backup is overdue.
func (r *run) recordSnapshot(snap *repository.Snapshot) {
	if snap.Lost == 0 {
		if err := discovery.RecordBackup(r.Env.FS, snap.Name.Time, r.Every); err != nil {
			r.note(notRecorded, err)
		}
	}
	// If the operator had told the store to forget the repository at this location, remove the
	// record of that request, because the location has a snapshot again.
	if isForgotten(r.Env.FS, r.Backend.String()) {
		if err := forget(r.Env.FS, afreshPrefix, hashID(r.Backend.String())); err != nil {
			r.note("later backups will not notice if %s is emptied: %v", r.Backend, err)
		}
	}
	// The snapshot lacks the KMS keys if objects need them and this backup was given no KMS.
	if r.sawKMS && r.Env.KMS() == "" {
		r.note("objects use SSE-KMS, and this backup has not read its keys: if they are in a file, name it with --kms")
	}
}

// note adds a message to the report. It skips duplicates, because a step may run several times.
func (r *run) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.report.Notes, text) {
		r.report.Notes = append(r.report.Notes, text)
	}
}

// countRead counts bytes that were read from the store, and waits if the backup is faster than its
// rate.
func (r *run) countRead(ctx context.Context, bytes int) error {
	r.read.Add(int64(bytes))
	return r.pace.wait(ctx, bytes)
}

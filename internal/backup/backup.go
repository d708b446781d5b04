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
	Env           *daemon.Env     // of the store
	Backend       backend.Backend // of the repository
	Passphrase    string          // "" = not encrypted
	Rate          Rate
	NewRepository bool                    // begin afresh once, also in a backend that was used before
	OnlyRunning   bool                    // do not start the servers of a stopped store
	Every         time.Duration           // how often Run is called; 0 = not known
	Terminal      io.Writer               // gets a progress bar, if it is a terminal
	Runner        *discovery.BackupRunner // for the catalog; may be nil
	// Scheduled says that a server makes the backups. It records the id of a repository that it
	// begins.
	Scheduled bool
	// DefaultKeep is how long snapshots stay if Run gets no limit. It applies only to a repository
	// that a Scheduled backup has begun. 0 = all snapshots stay.
	DefaultKeep time.Duration
	// Pruning calls the step that removes old snapshots, and returns its result. May be nil.
	Pruning func(ctx context.Context, step func() (removed int, err error)) (int, error)

	repo   *repository.Repository
	pruned time.Time     // when this Backup has last pruned repo
	cutAge time.Duration // 0 = firstCutAge
	opened func(*volume) // for tests
}

// Report says what a Run has done.
type Report struct {
	Repository string               // its id; "" if there is none
	KeepsAll   bool                 // no limit applies to its snapshots
	Snapshot   *repository.Snapshot // nil if there is no new one that can be restored
	Read       int64                // bytes, from the store and the repository
	Written    int64                // bytes, to the repository
	Removed    int                  // old snapshots
	Pinned     int                  // old snapshots that stay for a running restore or verification
	Healed     int                  // objects whose contents were damaged in the repository
	Lost       []Object             // some of Snapshot.Lost
	Notes      []string             // for the operator
}

// run is one backup.
type run struct {
	*Backup
	volumes map[cluster.ServiceID]*volume
	writer  *repository.Writer
	pace    *pacer
	bar     *progress.Bar

	found  *repository.Findings // after the last repair; nil if there was none
	read   atomic.Int64         // from the store
	asked  bool                 // by AskToRead
	sawKMS bool
	report Report
}

// flushTime is how long an interrupted backup tries to save what it has read.
const flushTime = 5 * time.Second

// Run makes a snapshot, and removes those before keepSince, unless that is zero. With Every, it
// does not remove snapshots each time, and looks at the files of the repository in turns. There can
// be a new snapshot and an error.
func (b *Backup) Run(ctx context.Context, keepSince time.Time) (Report, error) {
	r, err := b.try(ctx, keepSince)
	if errors.Is(err, spill.ErrDamaged) {
		r, err = b.try(ctx, keepSince)
		r.Notes = append(r.Notes,
			"the index in "+b.Env.Config.Local+" was damaged, and is built again: check that disk")
	}
	return r, err
}

func (b *Backup) try(ctx context.Context, keepSince time.Time) (_ Report, err error) {
	r := &run{Backup: b, pace: newPacer(b.Rate), volumes: map[cluster.ServiceID]*volume{}}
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
	if err := r.checkElsewhere(ctx, lock); err != nil {
		return Report{}, err
	}
	if err := b.create(ctx, lock); err != nil {
		return Report{}, err
	}
	keepSince, err = b.limit(keepSince)
	if err != nil {
		return Report{}, err
	}
	r.report.Repository = b.repo.ID()
	r.report.KeepsAll = keepSince.IsZero()
	UseStore(b.repo, b.Env.Path)
	UseHost(b.repo, b.Env.Config)
	if err := forgetBegunBackends(b.Env.FS); err != nil {
		r.note("a host with ostor 0.4.0 may remove old snapshots without backup-keep: %v", err)
	}
	if err := record(b.Env.FS, backendPrefix, resolvedBackendID(b.Backend)); err != nil {
		r.note("later backups will not notice if %s is emptied: %v", b.Backend, err)
	}
	if err := b.recordEncryption(); err != nil {
		r.note("the store has not recorded whether %s is encrypted: %v", b.Backend, err)
	}
	r.bar = progress.Start(b.Terminal, "backing up", progress.Bytes)
	defer r.bar.Finish()
	b.repo.Pace = r.pace.wait
	setJudge(b.repo)
	read, written := b.repo.Traffic()
	err = r.saveAndPrune(ctx, keepSince, func() error { return r.begin(writes, lock) })
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	r.publishCatalog(ctx)
	if warning := b.repo.Local.Warning(); warning != nil && err == nil {
		r.note("%v", warning)
	}
	readNow, writtenNow := b.repo.Traffic()
	r.report.Read = r.read.Load() + readNow - read
	r.report.Written = writtenNow - written
	return r.report, err
}

// closeAfter frees what the next Run cannot use after an error.
func (b *Backup) closeAfter(err error) {
	if b.repo == nil {
		return
	}
	// The backend may get another repository in place of one that is gone or refused.
	if errors.Is(err, repository.ErrGone) || errors.Is(err, fault.Exists) || errors.Is(err, fault.Denied) ||
		b.repo.Local.Err() != nil {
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
		} else if err != nil {
			return err
		}
	}
	return CheckStore(b.Env.FS, b.repo)
}

// create makes the repository unless it exists. The store gets its id first: a repository with an
// id that the store has lost would be refused as that of another store.
func (b *Backup) create(ctx context.Context, lock *repository.Lock) error {
	if err := b.open(ctx); err != nil || b.repo != nil { // another backup may have had the lock
		return err
	}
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
	if b.Scheduled {
		if err := record(b.Env.FS, begunPrefix, id); err != nil {
			return err
		}
	}
	b.repo, err = repository.Create(ctx, lock, id, store, b.Passphrase)
	if err != nil && ctx.Err() == nil && !repository.Exists(ctx, b.Backend) {
		_ = forget(b.Env.FS, begunPrefix, id) // each attempt would leave a file, which does no other harm
	}
	return err
}

// limit returns before which time snapshots may go from the repository that is open.
func (b *Backup) limit(keepSince time.Time) (time.Time, error) {
	if !keepSince.IsZero() || b.DefaultKeep == 0 {
		return keepSince, nil
	}
	if own, err := b.hasBegun(); err != nil || !own {
		return time.Time{}, err
	}
	return time.Now().Add(-b.DefaultKeep), nil
}

func (r *run) openVolumes(ctx context.Context) error {
	ids, err := discovery.Volumes(r.Env.FS)
	if err == nil && len(ids) == 0 {
		err = fault.New(fault.Unavailable, "%s holds no store: is its file system mounted?", r.Env.Path)
	}
	for _, id := range ids {
		v, err := openVolume(ctx, r.Env, id, !r.OnlyRunning)
		if err != nil {
			return fmt.Errorf("volume %s: %w", id, err)
		}
		r.volumes[id] = v
		if r.opened != nil {
			r.opened(v)
		}
	}
	return err
}

// begin makes a new writer.
func (r *run) begin(ctx context.Context, lock *repository.Lock) (err error) {
	r.writer, err = r.repo.NewWriter(ctx, lock)
	if err != nil {
		return err
	}
	if r.Every > 0 {
		r.writer.AllowRollingCheck()
	}
	unread, err := records(r.Env.FS, unreadPrefix)
	r.asked = slices.ContainsFunc(r.repo.IDs(), func(id string) bool { return slices.Contains(unread, id) })
	if r.asked {
		r.writer.Distrust()
	}
	return err
}

// saveAndPrune removes old snapshots first only if the backend is full. Otherwise the new snapshot
// comes first, so that a backup that keeps failing does not eat the old ones.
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
	if isFull(err) {
		r.reclaim(ctx)
	}
	return err
}

// finish records a new snapshot, removes the old ones if that is due, and ends the writer.
func (r *run) finish(ctx context.Context, snap *repository.Snapshot, keepSince time.Time) error {
	r.report.Snapshot = snap
	r.NewRepository = false
	r.recordSnapshot(snap)
	var pruning error
	if r.pruneDue(keepSince) {
		pruning = r.prune(ctx, keepSince)
		r.pruned = time.Now()
		if err := r.confirm(ctx, snap); errors.Is(err, errSpoiled) { // a prune can take long
			r.report.Snapshot = nil
			return err
		} else if err != nil {
			return cmp.Or(pruning, err)
		}
	}
	if pruning != nil && fault.KindOf(pruning) != fault.Corrupt {
		return pruning // without Finish, the next backup knows that work is left
	}
	if err := r.writer.Finish(ctx); err != nil {
		return err
	}
	if r.asked {
		if err := forget(r.Env.FS, unreadPrefix, r.repo.IDs()...); err != nil {
			r.note("the next backup will read all of %s again: %v", r.repo, err)
		}
	}
	return pruning
}

// pruneDue lets repeated backups remove snapshots only now and then, because that reads all names.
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
	// A restart is no reason for it. The oldest snapshot shows when it was last done.
	isOverdue := func(n repository.SnapshotName) bool { return keepSince.Sub(n.Time) >= pause }
	return slices.ContainsFunc(b.repo.Snapshots(), isOverdue)
}

func (r *run) prune(ctx context.Context, keepSince time.Time) error {
	if keepSince.IsZero() {
		return nil
	}
	r.bar.Title("removing old backups")
	step := func() (int, error) { return r.writer.Prune(ctx, keepSince) }
	if direct := step; r.Pruning != nil {
		step = func() (int, error) { return r.Pruning(ctx, direct) }
	}
	n, err := step()
	r.report.Pinned = r.writer.Pinned()
	r.report.Removed += n
	if errors.Is(err, repository.ErrLacking) {
		r.note("%v", err)
		return nil
	}
	return fault.Wrap(fault.KindOf(err), err, "remove old backups")
}

const notRecorded = "ostor status will not know of this backup: %v"

// recordDamage tells ostor-ctl status what the last repair has left.
func (r *run) recordDamage() {
	if r.found == nil {
		return
	}
	if err := RecordDamage(r.Env.FS, r.repo, !r.found.Restorable()); err != nil {
		r.note(notRecorded, err)
	}
}

// recordSnapshot tells ostor-ctl status about the new snapshot. One with lost contents is no good
// backup, so it does not end the warning about an overdue one.
func (r *run) recordSnapshot(snap *repository.Snapshot) {
	if snap.Lost == 0 {
		if err := discovery.RecordBackup(r.Env.FS, snap.Name.Time, r.Every); err != nil {
			r.note(notRecorded, err)
		}
	}
	if isForgotten(r.Env.FS, r.Backend.String()) {
		if err := forget(r.Env.FS, afreshPrefix, hashID(r.Backend.String())); err != nil {
			r.note("later backups will not notice if %s is emptied: %v", r.Backend, err)
		}
	}
	if r.sawKMS && r.Env.KMS() == "" {
		r.note("objects use SSE-KMS, and this backup has not read its keys: if they are in a file, name it with --kms")
	}
}

// note adds a text to the report once, although a step may run several times.
func (r *run) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.report.Notes, text) {
		r.report.Notes = append(r.report.Notes, text)
	}
}

// took counts bytes of the store, and keeps the backup to its rate.
func (r *run) took(ctx context.Context, bytes int) error {
	r.read.Add(int64(bytes))
	return r.pace.wait(ctx, bytes)
}

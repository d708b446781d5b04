package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ostor/internal/backup/repository"
	"ostor/internal/fault"
)

var errSpoiled = fault.New(fault.Corrupt, "files of the new backup were damaged or removed while it was made: find "+
	"out what else uses the repository, and check its disk")

// maxRounds is how often a backup tries again when files of the repository are damaged or removed
// while it runs.
const maxRounds = 3

// save makes a new snapshot, and returns it only if it can be restored.
//
// It first repairs the repository, so that the snapshot builds on no damage. If the names of the
// previous snapshot cannot be read, it saves everything anew, so that old damage does not stop all
// later backups.
func (r *run) save(ctx context.Context) (snap *repository.Snapshot, err error) {
	// After an error, write the open packs, so that the next backup finds them. After a success,
	// nothing is left to flush.
	defer func() { _ = r.writer.Flush() }()
	if _, err := r.repair(ctx); err != nil {
		return nil, err
	}
	if err := r.checkNotHidden(ctx); err != nil {
		return nil, err
	}
	for range maxRounds {
		parent, err := r.parent(ctx)
		if err != nil {
			return nil, err
		}
		snap, err = r.saveSnapshot(ctx, parent)
		if errors.Is(err, repository.ErrNames) {
			r.note("earlier backups are damaged, and this one does not depend on them: run ostor backup --verify")
			// With an empty snapshot as its parent, the new one shares no names with the old ones.
			snap, err = r.saveSnapshot(ctx, &repository.Snapshot{})
		}
		if err != nil {
			return nil, err
		}
		if err := r.confirm(ctx, snap); !errors.Is(err, errSpoiled) {
			return snap, err
		}
	}
	return nil, errSpoiled
}

// confirm makes sure that the repository has all that a snapshot needs, as it was written
// (guarantee 6 in doc.go). Healing takes time, and meanwhile another file can be damaged. So
// confirm repeats the repair until a repair needs nothing from the store.
func (r *run) confirm(ctx context.Context, snap *repository.Snapshot) error {
	for round, healed := 0, true; healed; round++ {
		if round == maxRounds {
			return errSpoiled
		}
		var err error
		healed, err = r.repair(ctx)
		if err != nil {
			return err
		}
	}
	whole, err := r.writer.CanRestore(ctx, snap)
	if err == nil && !whole {
		return errSpoiled
	}
	return err
}

// repair heals the repository, and reports whether it had to read contents from the store for that.
func (r *run) repair(ctx context.Context) (healed bool, err error) {
	r.bar.Title("checking the backups")
	done, err := r.writer.Repair(ctx, (&healer{run: r}).supply)
	// done.After is nil if nobody has changed the files, so that there was nothing to repair.
	if err != nil || done.After == nil {
		return false, err
	}
	r.found = done.After
	r.report.Healed += done.Entries
	// Tell the operator about damage that remains, or else about damage that was healed. Single
	// means that a file had lost one of its two copies.
	if !done.After.Restorable() {
		r.note("earlier backups have damage that the store cannot heal: ostor backup --verify lists it")
	} else if !done.Before.Clean() || done.Before.Single {
		r.note("files in %s were damaged or missing, and are healed", r.repo)
	}
	return done.Entries > 0, nil
}

// parent returns the snapshot on which the new one builds. It returns an empty snapshot if there is
// none, or if the newest is damaged.
func (r *run) parent(ctx context.Context) (*repository.Snapshot, error) {
	snapshots := r.repo.Snapshots()
	if len(snapshots) == 0 || r.writer.IsBroken(snapshots[len(snapshots)-1]) {
		return &repository.Snapshot{}, nil
	}
	parent, err := r.repo.Snapshot(ctx, snapshots[len(snapshots)-1])
	if fault.KindOf(err) == fault.Corrupt {
		r.note("%v", err)
		return &repository.Snapshot{}, nil
	}
	return parent, err
}

// saveSnapshot saves what differs from parent, and commits the snapshot.
//
// A name server that gets the parent's cut position sends only its changes since then. The backup
// sends no positions if the parent lacks contents, or has entries that cannot be kept. The names of
// these entries may not have changed, so only a comparison of all names reads their objects again.
func (r *run) saveSnapshot(ctx context.Context, parent *repository.Snapshot) (snap *repository.Snapshot, err error) {
	r.bar.Title("backing up")
	_, writtenBefore := r.repo.Traffic()
	snap = &repository.Snapshot{Parent: parent.Name.ID, Volumes: r.describeVolumes(ctx)}
	// Only without a parent is it known how much there is to copy.
	if len(parent.Volumes) == 0 {
		const isFinal = true
		r.bar.SetTotal(bytesOf(snap), isFinal)
	}

	// Save the volumes. The snapshot gets the time of the last volume's cut.
	var at time.Time
	r.report.Lost = nil
	for i := range snap.Volumes {
		v := &snap.Volumes[i]
		if before := parent.Volume(v.ID); before != nil {
			v.Tree = before.Tree
			if parent.Lost == 0 && r.writer.CanKeepAll() {
				v.Positions = before.Positions
			}
		}
		at, err = r.saveVolume(ctx, snap, v)
		if err != nil {
			return nil, err
		}
	}

	// Save the store's own files, such as its keys, and commit.
	if err := r.checkKeys(ctx); err != nil {
		return nil, err
	}
	snap.Files, err = r.saveFiles(ctx, parent.Files)
	if err != nil {
		return nil, err
	}
	if err := r.writer.Flush(); err != nil {
		return nil, err
	}
	_, snap.Written = r.repo.Traffic()
	snap.Written -= writtenBefore
	if err := r.writer.Commit(ctx, snap, at); err != nil {
		return nil, err
	}
	return snap, nil
}

// describeVolumes returns the id and the used bytes of each volume, sorted by id, for a new
// snapshot.
func (r *run) describeVolumes(ctx context.Context) (all []repository.Volume) {
	for id, servers := range r.volumes {
		v := repository.Volume{ID: id, ObjectServers: map[uint8]int{}}
		for _, server := range servers.Volume().Objects() {
			// Ignore an error, because the size is only needed for progress bars.
			used, _ := r.Env.UsedBytes(ctx, server)
			v.Bytes += used
		}
		all = append(all, v)
	}
	slices.SortFunc(all, func(x, y repository.Volume) int { return cmp.Compare(x.ID, y.ID) })
	return all
}

// bytesOf returns roughly how many bytes the store's object servers had in use at the snapshot.
func bytesOf(snap *repository.Snapshot) (n int64) {
	for _, v := range snap.Volumes {
		n += v.Bytes
	}
	return n
}

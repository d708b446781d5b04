package backup

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/relocate"
	"ostor/internal/ops/repair"
	"ostor/internal/text/escape"
	"ostor/nameserver"
)

// NewStore says where a whole store is restored.
type NewStore struct {
	Dir    string
	Config daemon.Config
	Log    *slog.Logger
	Say    func(string) // is called with messages for the operator; may be nil

	// Names is the number of name servers, and Objects the number of object servers in each storage
	// class. Zero means as many as the saved store had.
	Names, Objects int
}

func (to *NewStore) say(format string, args ...any) {
	if to.Say != nil {
		to.Say(escape.Sprintf(format, args...))
	}
}

// Store restores the whole store into an empty directory. It continues an interrupted restore of
// the same snapshot. If the backup turns out to be damaged, it empties the directory again.
func (r *Restore) Store(ctx context.Context, to NewStore) (*Result, error) {
	if err := checkOutside(to.Dir, r.Repository.String()); err != nil {
		return nil, err
	}
	defer r.unpin(ctx)
	name, err := r.pinNewest(ctx)
	if err != nil {
		return nil, err
	}
	snap, err := r.Repository.Snapshot(ctx, name)
	if err != nil {
		return nil, r.explain(ctx, name, err)
	}

	// Only a restore with the same plan may continue what an interrupted restore has left.
	plan := fmt.Sprintln(r.Repository.ID(), snap.Name.ID, to.Names, to.Objects)
	dir, err := claimTarget(ctx, &to, plan)
	if err != nil {
		return nil, err
	}
	defer dir.close()
	result := &Result{Snapshot: snap.Name, Objects: map[Action]int64{}}
	switch err := r.fill(ctx, dir, &to, snap, result); {
	case fault.KindOf(err) == fault.Corrupt:
		if err := dir.abandon(); err != nil {
			return nil, err
		}
		return nil, r.explain(ctx, name, err)
	case err != nil:
		return nil, unfinished(err, snap.Name.String())
	}
	return result, dir.finish()
}

// fill restores the files and all volumes. The servers run in this process, and the marker file in
// dir keeps other services from starting. At the end, fill records the repository and the snapshot
// in the new store, as a backup would have done.
func (r *Restore) fill(ctx context.Context, dir *target, to *NewStore, snap *repository.Snapshot,
	result *Result) error {
	e, err := daemon.OpenEnv(to.Config, to.Dir, to.Log)
	if err != nil {
		return err
	}
	e.WarnOfMount()
	e.Restores = true
	e.Config.Key = "" // use the restored cluster keys, which are on the mount
	// Restore the files and make empty volumes, unless an interrupted restore has done that.
	if !dir.continues {
		if err := r.layOut(ctx, e, to, snap); err != nil {
			return err
		}
		if err := dir.laidOut(); err != nil {
			return err
		}
	}
	if err := to.reviewSettings(e.FS); err != nil {
		return err
	}

	const isFinal = true
	r.Bar.SetTotal(bytesOf(snap), isFinal)
	for _, saved := range snap.Volumes {
		const mayStart = true
		v, err := openVolume(ctx, e, saved.ID, mayStart)
		if err != nil {
			return err
		}
		all := r.newRestorer(v, saved.Tree, result)
		all.mode = writing
		// The new ids keep the random part of the old ids, so the next backup recognises the
		// objects, and need not read them.
		all.newID = relocate.Successor
		all.empty = !dir.continues
		// Leave out the keys of deleted buckets, which name servers keep for a while. The field
		// it.In is zero for the items that are not keys: buckets and records.
		all.adapt = func(it *nameserver.Item) (bool, error) {
			return it.In == 0 || all.namer.buckets[it.In] != "", nil
		}
		err = all.run(ctx, r.Repository.Below(ctx, saved.Tree, nil))
		desc := v.Volume()
		closing := v.close(ctx)
		if err := cmp.Or(err, closing); err != nil {
			return err
		}
		// The kill of an earlier restore may have lost guards, because guards are not synced. So
		// this restore deletes the objects that have no name. The search for orphans would keep
		// them for ever, because it spares objects that were written on the name servers' first
		// day.
		if dir.continues {
			if err := repair.DeleteUnnamed(ctx, e, desc); err != nil {
				return fmt.Errorf("delete what the interrupted restore has left: %w", err)
			}
		}
		result.Buckets += len(all.namer.buckets)
	}
	if err := record(e.FS, backendPrefix, resolvedBackendID(r.Repository)); err != nil {
		return err
	}
	const every = 0 // the interval of a continuous backup; 0 because none runs yet
	return discovery.RecordBackup(e.FS, snap.Name.Time, every)
}

// layOut restores the files, and makes empty volumes with the ids that they had. SkipDamaged can
// leave out a log, but no control file: the store cannot work without its keys.
func (r *Restore) layOut(ctx context.Context, e *daemon.Env, to *NewStore, snap *repository.Snapshot) error {
	err := r.Repository.Below(ctx, snap.Files, nil).Each(func(file *repository.Entry) error {
		err := restoreFile(ctx, r.Repository, e.FS, file)
		name := string(file.Key)
		if r.SkipDamaged && fault.KindOf(err) == fault.Corrupt && !strings.HasPrefix(name, "control/") {
			r.Changed(Damaged, Object{Key: name})
			return nil
		}
		return err
	})
	for _, saved := range snap.Volumes {
		if err == nil {
			err = makeVolume(e, to, &saved)
		}
	}
	return err
}

// makeVolume creates an empty volume with the saved id. A new volume always gets the lowest free
// id, so makeVolume passes all lower ids as taken.
func makeVolume(e *daemon.Env, to *NewStore, saved *repository.Volume) error {
	// Collect at most 65,536 ids, in case the snapshot has an absurdly high volume id.
	var lower []cluster.ServiceID
	for id := cluster.NewServiceID(cluster.TypeVolume, 1); id < saved.ID && len(lower) < 1<<16; id++ {
		lower = append(lower, id)
	}

	// Make as many servers as the operator has asked for, or else as many as the saved volume had.
	// The snapshot has one cut position for each name server.
	c := e.Config
	c.Names = cmp.Or(to.Names, len(saved.Positions))
	c.Objects = cmp.Or(to.Objects, saved.ObjectServers[cluster.StandardClass])
	v, err := daemon.InitVolume(e.FS, c, lower...)
	// InitVolume has made the standard storage class. Add the others.
	for _, class := range slices.Sorted(maps.Keys(saved.ObjectServers)) {
		if err == nil && class != cluster.StandardClass {
			_, err = discovery.AddClass(e.FS, v.ID, class, cmp.Or(to.Objects, saved.ObjectServers[class]),
				discovery.Attributes{})
		}
	}
	return err
}

// unfinished adds to the error of a restore the advice how to continue it.
func unfinished(err error, snapshot string) error {
	return daemon.AddSentence(err, "The restore is not finished: run it again with --at "+snapshot+" to continue")
}

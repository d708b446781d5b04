// Package names makes the name backups of a volume, and plans and runs their restores. A name
// backup has the tables of the name servers and no contents. It repairs a name server whose object
// servers are intact. Only the parent package, backup, can bring a lost store back.
//
// What needs the services of a host belongs here: finding and opening name servers, and keeping
// them stopped. The public package ostor/backups keeps the directory, with its points in time.
// Package nameserver knows the format of the files. None of them uses a repository or a backend.
//
// # Guarantees
//
//  1. A restore verifies every backup that it needs before it changes anything.
//
//     Why: a damaged file would otherwise show up when the present names are gone already.
//
//  2. While all name servers are restored, no service of the volume can start. After an
//     interruption that stays so, until another restore succeeds or [GiveUp] is called.
//
//     Why: until then the name servers have names of different times, and clients would see the
//     mix.
//
//  3. A restored name server is marked before any service can start, so that objects without a name
//     are kept until repair.FindMoved or fsck has searched them.
//
//     Why: an object may have moved since the backup. Its old name then refers to nothing, and its
//     only copy looks like an orphan.
//
// # Goroutines
//
// One goroutine for each name server finds out whether it runs. The caller waits for all of them.
// The package has no locks. A restore from a directory holds backups.Lock, and then one lease at a
// time.
package names

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"ostor/backups"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// Options are for FromDir.
type Options struct {
	Dir      string            // of the backups
	At       time.Time         // use the newest backup up to this time
	Service  cluster.ServiceID // the name server to restore; 0 = all of the volume
	Terminal io.Writer         // gets a progress bar, if it is a terminal
}

// Result says what a restore has done.
type Result struct {
	Time           time.Time // of the backup
	Services       []cluster.ServiceID
	Entries, Bytes int64
	MovedSlots     int // slots that moved after the backup, and came from other name servers' backups

	lacks map[cluster.ServiceID]cluster.SlotSet // slots whose names were in no backup
}

// FromDir returns stopped name servers to a point in time.
func FromDir(ctx context.Context, e *daemon.Env, o Options) (*Result, error) {
	release, err := backups.Lock(o.Dir)
	if err != nil {
		return nil, err
	}
	defer release()
	d, err := backups.Open(o.Dir)
	if err != nil {
		return nil, err
	}
	r := restorer{env: e, dir: d, bar: progress.Start(o.Terminal, "verifying the backup", progress.Bytes)}
	defer r.bar.Finish()
	if o.Service == 0 {
		err = r.planAll(o.At)
	} else {
		err = r.planOne(ctx, o.Service, o.At)
	}
	if err == nil {
		err = r.run(ctx)
	}
	if err != nil {
		return nil, err
	}
	return &r.result, nil
}

// FromFile restores a stopped name server from a file that BackupOne has written.
func FromFile(ctx context.Context, e *daemon.Env, id cluster.ServiceID, file string) (*Result, error) {
	// The file is verified before anything changes, and then read again.
	if info, err := os.Stat(file); err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeCharDevice) != 0 {
		return nil, fault.New(fault.Invalid, "%s is a pipe or a device, which cannot be read twice: name a file", file)
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, fault.Wrap(fault.NotFound, err, "open the backup")
	}
	defer f.Close() // it stays open, because a backup may remove it from its directory meanwhile
	open := func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(f, 0, math.MaxInt64)), nil }
	h, err := nameserver.ReadBackup(f, func(_, _ []byte) error { return ctx.Err() })
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if err := checkReplaceable(ctx, e, id); err != nil {
		return nil, err
	}
	r, err := restoreServer(ctx, e, id, h, &nameserver.MovedSlots{}, open)
	if err != nil {
		return nil, err
	}
	return &Result{Time: r.Created(), Services: []cluster.ServiceID{id}, Entries: r.Entries, Bytes: r.Bytes,
		lacks: map[cluster.ServiceID]cluster.SlotSet{id: r.Lacks}}, nil
}

// CheckSlots returns an error for each restored name server that lacks slots which the slot
// table gives it.
func (r *Result) CheckSlots(e *daemon.Env) error {
	var errs []error
	for _, id := range slices.Sorted(maps.Keys(r.lacks)) {
		v, err := volumeOfService(e, id)
		if err != nil {
			return err
		}
		missing := r.lacks[id]
		listed := v.KeySlotsOf(id)
		missing.KeepAll(&listed)
		if !missing.Empty() {
			errs = append(errs, fault.New(fault.Precondition, "name server %s is restored, but names of %d of its "+
				"slots are missing: they were moving, or at another name server, at the time of its backup. Restore "+
				"the other name servers too and run ostor fsck --rebuild, or use --backup-dir and another --at",
				id, missing.Len()))
		}
	}
	return errors.Join(errs...)
}

// GiveUp ends an interrupted restore of a volume. Its services can start again, although some name
// servers have names of an earlier time.
func GiveUp(e *daemon.Env, volume cluster.ServiceID) error {
	err := discovery.CheckRestored(e.FS, volume)
	if err == nil {
		return fault.New(fault.Precondition, "volume %s has no unfinished restore: its services can start as they are",
			volume)
	}
	if !errors.Is(err, fault.Precondition) {
		return err
	}
	return endRestore(e, volume)
}

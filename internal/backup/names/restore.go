// Package names makes the name backups of a volume, and plans and runs their restores. A name
// backup has the tables of the name servers and no contents. It repairs a name server whose object
// servers are intact. Only the parent package, backup, can bring a lost store back.
//
// This package has the steps that involve the services of a host: finding and opening name servers,
// and keeping them stopped. The public package ostor/backups manages the directory of the backups,
// with its points in time. Package nameserver knows the format of the files. None of these packages
// uses a repository or a backend.
//
// # Guarantees
//
//  1. A restore verifies every backup that it needs before it changes anything.
//
//     Why: a damaged file would otherwise be noticed only after the current names are gone.
//
//  2. While all name servers are restored, no service of the volume can start. After an
//     interruption that stays so, until another restore succeeds or [GiveUp] is called.
//
//     Why: until then the name servers have names of different times, and clients would see the
//     mix.
//
//  3. Before any service can start, a restored name server gets a loss record. That record keeps
//     objects without a name until repair.FindMoved or fsck has searched them.
//
//     Why: an object may have moved since the backup. Its old name then refers to nothing, and its
//     only copy looks like an orphan.
//
// # Goroutines
//
// One goroutine for each name server finds out whether that server runs. The caller waits for all
// of these goroutines. The package has no mutexes. A restore from a directory holds backups.Lock,
// and then one lease at a time.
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

// Options are the options of [FromDir].
type Options struct {
	Dir      string            // the directory that holds the backups
	At       time.Time         // use the newest backup up to this time
	Service  cluster.ServiceID // the name server to restore; 0 = all of the volume
	Terminal io.Writer         // gets a progress bar, if it is a terminal
}

// Result says what a restore has done.
type Result struct {
	Time           time.Time // when the restored backup was made
	Services       []cluster.ServiceID
	Entries, Bytes int64

	// MovedSlots counts the slots that moved after the backup. Their names came from the backups of
	// other name servers.
	MovedSlots int

	lacks map[cluster.ServiceID]cluster.SlotSet // for each server, the slots whose names were in no backup
}

// FromDir restores stopped name servers to a point in time, from a directory of backups.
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
	// The file is read twice: once to verify it before anything changes, and again to restore it.
	if info, err := os.Stat(file); err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeCharDevice) != 0 {
		return nil, fault.New(fault.Invalid, "%s is a pipe or a device, which cannot be read twice: name a file", file)
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, fault.Wrap(fault.NotFound, err, "open the backup")
	}
	// Keep the file open for the second read, because a running backup may remove it from its
	// directory meanwhile.
	defer f.Close()
	open := func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(f, 0, math.MaxInt64)), nil }
	// Read the whole file to verify it, and ignore its entries.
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

// CheckSlots returns an error for each restored name server that is responsible for slots whose
// names were in no backup.
func (r *Result) CheckSlots(e *daemon.Env) error {
	var errs []error
	for _, id := range slices.Sorted(maps.Keys(r.lacks)) {
		v, err := volumeOfService(e, id)
		if err != nil {
			return err
		}
		// Of the slots that the backup lacks, count only those that the slot table now assigns to
		// this server.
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
	// CheckRestored returns fault.Precondition while a restore is unfinished.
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

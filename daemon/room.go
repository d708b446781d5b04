package daemon

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// A local disk counts as full if it has fewer free bytes or inodes than these. A new generation
// could not create its first log segments and its reserve there.
const (
	fullBelowBytes = 32 << 20
	fullBelowFiles = 64
)

// startBytes is the least free space in which a new generation can start, with a small first log
// segment.
const startBytes = 512 << 10

// onFullDisk reports whether dir is on a local file system that is full. On such a disk a service
// resumes its last generation, which needs no new files (rule 8 of package lease).
func (e *Env) onFullDisk(dir string) bool {
	space, ok := fsbackend.SpaceOf(e.FS)
	if !ok || !space.OfThisKernel() {
		return false
	}
	if space.FreeBytes < fullBelowBytes || space.FreeFiles < fullBelowFiles {
		return true
	}
	// The disk has room, but a quota may still refuse a write.
	return errors.Is(discovery.TryRoom(e.FS, dir, e.Host.ID), fault.NoSpace)
}

// makeRoomToResume frees a little of a service's reserve if the full file system copies on write. A
// resumed service creates no file, but on such a file system even the overwrite of its claim needs
// free space.
func (e *Env) makeRoomToResume(dir string) {
	if space, _ := fsbackend.SpaceOf(e.FS); space.CopyOnWrite {
		// Ignore an error: if there is still no room, the start fails and reports that.
		_ = e.withRoom(dir, func() error { return discovery.TryRoom(e.FS, dir, e.Host.ID) })
	}
}

// maxLoans limits how often one call of withRoom takes space from the reserves. Without a limit,
// all reserves would be used up in vain if a quota is below the used space, or if another program
// takes each free byte.
const maxLoans = 3

// withRoom calls write, which makes small files. While the storage is full, it takes some space
// from a reserve and calls write again. The reserve of the service in dir comes first.
func (e *Env) withRoom(dir string, write func() error) error {
	err := write()
	for loans := 0; loans < maxLoans && errors.Is(err, fault.NoSpace) && e.borrow(dir); loans++ {
		err = write()
	}
	return err
}

// borrow frees some space by shrinking the reserve of the service in dir, or else the reserve of
// any other service. It reports whether it has found a reserve.
func (e *Env) borrow(dir string) bool {
	if store.LendReserve(e.FS, dir) {
		return true
	}
	all, _ := discovery.Services(e.FS) // After an error the list is empty, and nothing is borrowed.
	// ContainsFunc stops at the first service whose reserve could be shrunk.
	return slices.ContainsFunc(all, func(id cluster.ServiceID) bool {
		return store.LendReserve(e.FS, discovery.ServiceDir(id))
	})
}

// awaitSpace returns when the storage accepts new content in dir. Call it before a claim. On a full
// storage, the file of a claim can be created but not written. Such an empty claim still ends the
// present owner. And the next owner would have to wait, because an empty claim does not say which
// process made it.
//
// On a full storage, awaitSpace first takes space from the reserves of the services. If that does
// not help, it returns fault.NoSpace. With Env.AwaitSpace, it instead keeps trying, at intervals of
// the lease profile's time unit N.
func (e *Env) awaitSpace(ctx context.Context, dir string, log *slog.Logger) error {
	profile, err := e.Config.LeaseProfile()
	if err != nil {
		return err
	}
	for waited := false; ; waited = true {
		try := func() error { return discovery.TryRoom(e.FS, dir, e.Host.ID) }
		var err error
		// Only the first attempt may take space from the reserves.
		if waited {
			err = try()
		} else {
			err = e.withRoom(dir, try)
		}
		switch {
		case err == nil && waited:
			log.Info("the storage has free space again")
			return nil
		case !errors.Is(err, fault.NoSpace):
			return err
		case !e.AwaitSpace:
			return fault.Wrap(fault.NoSpace, err, "the storage is full: free some space, then try again")
		case !waited:
			log.Warn("the storage is full: waiting for free space", logkey.Error, err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(profile.N):
		}
	}
}

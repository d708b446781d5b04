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

// With less room than this, a local disk counts as full: a new generation could not make its first
// log segments and its reserve.
const (
	fullBelowBytes = 32 << 20
	fullBelowFiles = 64
)

// startBytes is what a new generation needs at least, with a small first log segment.
const startBytes = 512 << 10

// onFullDisk reports whether dir is on a local file system that is full. There a service starts
// without new files (rule 8 of package lease).
func (e *Env) onFullDisk(dir string) bool {
	space, ok := fsbackend.SpaceOf(e.FS)
	if !ok || !space.OfThisKernel() {
		return false
	}
	return space.FreeBytes < fullBelowBytes || space.FreeFiles < fullBelowFiles ||
		errors.Is(discovery.TryRoom(e.FS, dir, e.Host.ID), fault.NoSpace) // a quota
}

// makeRoomToResume frees a little of a reserve on a full file system that copies on write. A
// resumed service makes no new file, but there it needs room to overwrite its claim.
func (e *Env) makeRoomToResume(dir string) {
	if space, _ := fsbackend.SpaceOf(e.FS); space.CopyOnWrite {
		_ = e.withRoom(dir, func() error { return discovery.TryRoom(e.FS, dir, e.Host.ID) }) // the start reports it
	}
}

// maxLoans bounds what one call of withRoom takes from the reserves. A quota below the used space,
// or another program that takes each free byte, would otherwise get all of them.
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

// borrow frees some space of a reserve. It reports whether there was one.
func (e *Env) borrow(dir string) bool {
	if store.LendReserve(e.FS, dir) {
		return true
	}
	all, _ := discovery.Services(e.FS) // without them there is nothing to borrow
	return slices.ContainsFunc(all, func(id cluster.ServiceID) bool {
		return store.LendReserve(e.FS, discovery.ServiceDir(id))
	})
}

// awaitSpace returns when the storage accepts new content in dir. Call it before a claim: on a full
// storage the file of the claim can be created, but not written. An empty claim ends the present
// owner. The next owner would then have to wait, because an empty claim does not say which process
// made it.
//
// It takes the space from the reserves of the services. If that does not help, a service tries
// again every N. A tool gets fault.NoSpace.
func (e *Env) awaitSpace(ctx context.Context, dir string, log *slog.Logger) error {
	profile, err := e.Config.LeaseProfile()
	if err != nil {
		return err
	}
	for waited := false; ; waited = true {
		try := func() error { return discovery.TryRoom(e.FS, dir, e.Host.ID) }
		var err error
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

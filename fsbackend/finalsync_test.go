package fsbackend_test

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// reportsOnce is a mount that has lost a name. Only the first SyncDir reports the loss, and that
// call takes a second.
type reportsOnce struct {
	fsbackend.FS
	lost error
}

// SyncDir returns the error r.lost after a delay of one second, and forgets it. Without such an
// error, it succeeds at once.
func (r *reportsOnce) SyncDir(string) error {
	err := r.lost
	r.lost = nil
	if err != nil {
		time.Sleep(time.Second)
	}
	return err
}

// TestFinalDirSyncs checks that a failed SyncDir also fails a concurrent SyncDir of the same
// directory. Other directories are not affected, and a full disk is not final.
func TestFinalDirSyncs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		under := &reportsOnce{FS: memfs.New(), lost: syscall.EIO}
		f := fsbackend.FinalDirSyncs(under)

		// The mount reports the lost name only once, but both concurrent calls must fail.
		errs := make(chan error, 2)
		for range 2 {
			go func() { errs <- f.SyncDir("a") }()
		}
		a := <-errs
		b := <-errs
		if !errors.Is(a, syscall.EIO) || !errors.Is(b, syscall.EIO) {
			t.Errorf("two syncs at the same time, after a name was lost: %v, %v", a, b)
		}
		if err := f.SyncDir("b"); err != nil {
			t.Errorf("sync of another directory: %v", err)
		}

		// A sync that has failed on a full disk may succeed later.
		under.lost = fault.NoSpace
		if err := f.SyncDir("b"); !errors.Is(err, fault.NoSpace) {
			t.Errorf("sync on a full disk: %v", err)
		}
		if err := f.SyncDir("b"); err != nil {
			t.Errorf("sync when the disk has room again: %v", err)
		}
	})
}

// TestFinalDirSyncsApart lets the sync of one directory hang. The sync of another directory must
// not wait for it.
func TestFinalDirSyncsApart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := fsbackend.FinalDirSyncs(&reportsOnce{FS: memfs.New(), lost: syscall.EIO})
		slow := make(chan error)
		go func() { slow <- f.SyncDir("a") }()
		synctest.Wait()
		// The sync of "a" is asleep. The sync of "b" must take no time on the fake clock.
		begin := time.Now()
		if err := f.SyncDir("b"); err != nil || time.Since(begin) > 0 {
			t.Errorf("another directory: %v after %v", err, time.Since(begin))
		}
		if err := <-slow; !errors.Is(err, syscall.EIO) {
			t.Error(err)
		}
	})
}

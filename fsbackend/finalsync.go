package fsbackend

import (
	"errors"
	"sync"

	"ostor/internal/fault"
)

// FinalDirSyncs returns an FS whose SyncDir never succeeds again for a directory after it has
// failed once. The exception is a failure for lack of space.
//
// All packages that create names in the same directory must share this FS. A mount reports a lost
// name to only one caller of SyncDir. The name may belong to another caller, whose own SyncDir
// would then succeed. For the same reason, calls for one directory run one at a time: a call that
// begins while another call is failing must fail, too.
func FinalDirSyncs(fsys FS) FS { return &finalFS{FS: fsys, dirs: make(map[string]*finalDir)} }

type finalFS struct {
	FS
	mu   sync.Mutex // guards dirs
	dirs map[string]*finalDir
}

type finalDir struct {
	lock   chan struct{} // a mutex that is held while SyncDir runs; guards failed
	failed error         // returned by every further SyncDir; nil until a SyncDir has failed for good
}

// Unwrap returns the FS that does the operations.
func (f *finalFS) Unwrap() FS { return f.FS }

// SyncDir syncs the directory, or returns the error with which an earlier sync of it has failed.
func (f *finalFS) SyncDir(dir string) error {
	f.mu.Lock()
	d := f.dirs[dir]
	if d == nil {
		d = &finalDir{lock: make(chan struct{}, 1)}
		f.dirs[dir] = d
	}
	f.mu.Unlock()

	// The channel is the directory's mutex: a send locks it, and a receive unlocks it.
	d.lock <- struct{}{}
	defer func() { <-d.lock }()
	if d.failed != nil {
		return d.failed
	}
	err := f.FS.SyncDir(dir)
	// Remember a failure for all later calls, unless the disk was only full.
	if err != nil && !errors.Is(err, fault.NoSpace) {
		d.failed = err
	}
	return err
}

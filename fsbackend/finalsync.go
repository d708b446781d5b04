package fsbackend

import (
	"errors"
	"sync"

	"ostor/internal/fault"
)

// FinalDirSyncs returns an FS whose SyncDir never succeeds again for a directory after it has
// failed once. Only a full disk is not final.
//
// All packages that create names in the same directory must share this FS. A mount reports a lost
// name to one caller of SyncDir only, and the name may belong to another caller, whose own SyncDir
// then succeeds. So calls for the same directory also wait for each other: one that begins while
// another fails must fail, too.
func FinalDirSyncs(fsys FS) FS { return &finalFS{FS: fsys, dirs: make(map[string]*finalDir)} }

type finalFS struct {
	FS
	mu   sync.Mutex // guards dirs
	dirs map[string]*finalDir
}

type finalDir struct {
	lock   chan struct{} // a lock: holds a token while SyncDir runs; guards failed
	failed error         // why each further SyncDir fails; nil = it does not
}

// Unwrap returns the FS that does the operations.
func (f *finalFS) Unwrap() FS { return f.FS }

func (f *finalFS) SyncDir(dir string) error {
	f.mu.Lock()
	d := f.dirs[dir]
	if d == nil {
		d = &finalDir{lock: make(chan struct{}, 1)}
		f.dirs[dir] = d
	}
	f.mu.Unlock()
	d.lock <- struct{}{}
	defer func() { <-d.lock }()
	if d.failed != nil {
		return d.failed
	}
	err := f.FS.SyncDir(dir)
	if err != nil && !errors.Is(err, fault.NoSpace) {
		d.failed = err
	}
	return err
}

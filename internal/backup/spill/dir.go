// Package spill keeps sorted tables that can outgrow the memory, on a disk of this host. They hold
// only what can be computed again from a repository.
//
// # Guarantees
//
//  1. The memory of a table is bounded. A small table does not touch the disk until it is saved.
//
//  2. All files are encrypted and authenticated.
//
//     Why: hashes of contents would show what an encrypted repository has. And a flipped bit in the
//     set of needed blobs would let a prune remove one.
//
//  3. Only the files of [Dir.OpenTable] have names. The files of other tables disappear when their
//     table is closed or garbage-collected, and when the process is killed.
//
//  4. After a failure, tables give incomplete answers and [Dir.Err] returns the error for good. The
//     caller must check it before acting on an answer.
//
//  5. The files never fill their disk completely.
//
//     Why: the host needs some room, and in a container that disk also holds the store.
//
// The package runs no goroutines. Records.mu is locked before Table.mu.
package spill

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"ostor/fsbackend"
	"ostor/internal/base/hostdisk"
	"ostor/internal/fault"
)

// Dir is where tables keep their files. The zero value has no disk, and fails if a table gets
// large.
type Dir struct {
	// Path is the directory for the files. It is created when it is needed, if its parent exists.
	Path string

	// Spare is a second directory, which is used if Path has no room. Its files have no names, so
	// they cannot be saved. It may be "".
	Spare string

	// Batch is how many elements a table collects in memory before it writes them. 0 means the
	// default. Tests set a small number.
	Batch int

	failure, warning atomic.Pointer[error]
}

const (
	defaultBatch = 256 << 10
	leaveFree    = 256 << 20
)

// ErrDamaged is the cause of [Dir.Err] if a file could not be read. A new Dir does not use that
// file.
var ErrDamaged = errors.New("a local file of the backups is damaged: run the command again, and check the disk")

// Limit returns how many elements a table collects in memory.
func (d *Dir) Limit() int { return cmp.Or(d.Batch, defaultBatch) }

// Err returns the first failure of a table. Its kind is fault.Unavailable, so that callers do not
// mistake it for a damaged or full repository.
func (d *Dir) Err() error { return errorAt(d.failure.Load()) }

// Warning returns the reason why a large table could not be kept on a disk in Path, or nil. It
// returns each warning only once.
func (d *Dir) Warning() error { return errorAt(d.warning.Swap(nil)) }

func errorAt(p *error) error {
	if p == nil {
		return nil
	}
	return *p
}

// fail records err as the failure of the Dir, unless it has failed before.
func (d *Dir) fail(err error) { d.failure.CompareAndSwap(nil, &err) }

// unusable returns the error which says that the directory has no room, or cannot be written.
func (d *Dir) unusable(cause error) error {
	return fault.New(fault.Unavailable, "the backups need room for their index in %s (%v): free some space there, or "+
		"mount a disk on that directory", d.Path, cause)
}

// create creates a file in Path, if the disk has room for size bytes. If name is "", the file has
// no name.
func (d *Dir) create(name string, size int64) (*os.File, error) {
	if d.Path == "" {
		return nil, errors.New("there is no local directory")
	}
	if err := fsbackend.MakeHostDir(d.Path); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	// Give the directory its proper owner, which a killed process may have left undone.
	if err := fsbackend.FinishHostDir(d.Path); err != nil {
		return nil, err
	}
	if name == "" {
		return d.createUnnamed(d.Path, size)
	}
	if err := d.checkRoom(d.Path, size); err != nil {
		return nil, err
	}
	return fsbackend.OpenHostFile(filepath.Join(d.Path, name))
}

func (d *Dir) createUnnamed(dir string, size int64) (*os.File, error) {
	if err := d.checkRoom(dir, size); err != nil {
		return nil, err
	}
	return hostdisk.CreateUnnamed(dir)
}

// checkRoom returns an error unless the disk of dir can take size bytes and still has leaveFree. It
// sets a warning if a large file would go to a file system in memory.
func (d *Dir) checkRoom(dir string, size int64) error {
	disk, err := hostdisk.Of(dir)
	if err != nil {
		return err
	}
	if disk.Free < size+leaveFree {
		// The needed size is rounded up to whole MiB.
		return fmt.Errorf("%d MiB are free, and %d MiB are needed", disk.Free>>20, (size+leaveFree)>>20+1)
	}
	if disk.IsMemory && size > maxUnwritten {
		d.warning.Store(new(fmt.Errorf("the index of the backups takes memory, because %s is not on a disk", dir)))
	}
	return nil
}

package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// epochs is a directory with a record that changes: the settings, or the descriptor of a volume.
// Each change is a new file, whose name is the number of the epoch.
type epochs struct {
	fs   fsbackend.FS
	id   cluster.ServiceID // in the list of changes
	dir  string
	what string // for errors
	// kept is how many epochs stay. Another host may have listed an older one and be about to read
	// it.
	kept uint64
}

// list returns the epochs that have a file, ascending.
func (e *epochs) list() ([]uint64, error) {
	names, err := e.fs.List(e.dir)
	if err != nil {
		return nil, fmt.Errorf("discovery: %s: %w", e.what, withKind(err))
	}
	all, _ := numbers(names, "")
	slices.Sort(all)
	return all, nil
}

// change publishes the next epoch durably. content reads the newest complete epoch and returns the
// file of the next one. It may be called several times, because other hosts may change the record
// at the same time. Then no change is lost.
func (e *epochs) change(content func(next cluster.Epoch) ([]byte, error)) error {
	for {
		newer, err := e.tryChange(content)
		if errors.Is(err, fs.ErrExist) || err == nil && newer {
			continue
		}
		return err
	}
}

// tryChange makes one attempt. newer reports that a later epoch exists by then. Its writer may have
// read the record before this epoch was complete, so the caller must repeat the change.
func (e *epochs) tryChange(content func(next cluster.Epoch) ([]byte, error)) (newer bool, err error) {
	// 1. Reserve the next epoch. Epochs of interrupted writers count too.
	all, err := e.list()
	if err != nil {
		return false, err
	}
	next := uint64(1)
	if len(all) > 0 {
		next = all[len(all)-1] + 1
	}
	f, err := e.fs.Create(e.dir + "/" + epochName(cluster.Epoch(next)))
	if err != nil {
		return false, fmt.Errorf("discovery: %s: %w", e.what, err)
	}
	// 2. Read the newest epoch that is complete now, and write it with the change.
	b, err := content(cluster.Epoch(next))
	if err != nil {
		return false, errors.Join(err, f.Close())
	}
	if err := writeNewFile(e.fs, f, e.dir, b); err != nil {
		return false, fmt.Errorf("discovery: %s: %w", e.what, err)
	}
	announce(e.fs, change{e.id, next})
	// 3. Look for later epochs, and remove old ones.
	all, err = e.list()
	if err != nil {
		return false, err
	}
	for _, n := range all {
		newer = newer || n > next
		if n+e.kept <= next {
			_ = e.fs.Remove(e.dir + "/" + epochName(cluster.Epoch(n))) // after an error the next change does it
		}
	}
	return newer, nil
}

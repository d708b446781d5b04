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
	id   cluster.ServiceID // identifies the record in the list of changes
	dir  string
	what string // describes the record in error messages

	// kept is how many epochs are kept. Old epochs stay for a while, because another host may have
	// listed one and be about to read it.
	kept uint64
}

// list returns the epochs that have a file, ascending.
func (e *epochs) list() ([]uint64, error) {
	names, err := e.fs.List(e.dir)
	if err != nil {
		return nil, fmt.Errorf("discovery: %s: %w", e.what, withKind(err))
	}
	const noSuffix = ""
	all, _ := numbers(names, noSuffix)
	slices.Sort(all)
	return all, nil
}

// change publishes the next epoch durably. The function content must read the newest complete
// epoch, and return the bytes of the file for the next epoch. If other hosts change the record at
// the same time, content is called again, so that no change is lost.
func (e *epochs) change(content func(next cluster.Epoch) ([]byte, error)) error {
	for {
		newer, err := e.tryChange(content)
		epochTaken := errors.Is(err, fs.ErrExist)
		overtaken := err == nil && newer
		if !epochTaken && !overtaken {
			return err
		}
	}
}

// tryChange makes one attempt to publish the next epoch. newer reports that an even later epoch has
// appeared meanwhile. The writer of that epoch may have read the record before our epoch was
// complete, so the caller must repeat the change.
func (e *epochs) tryChange(content func(next cluster.Epoch) ([]byte, error)) (newer bool, err error) {
	// 1. Reserve the epoch after the highest one by creating its file. The highest epoch counts
	//    even if its writer was interrupted.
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
	// 2. Let content read the newest complete epoch and change it. Write the result to the new
	//    file.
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
			// If the removal fails, the next change removes the epoch.
			_ = e.fs.Remove(e.dir + "/" + epochName(cluster.Epoch(n)))
		}
	}
	return newer, nil
}

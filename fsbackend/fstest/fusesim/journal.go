//go:build linux

package fusesim

import (
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const sector = 512 // a disk writes a sector completely or not at all

// maxJournalBytes limits the memory for the replaced data of all files. Above it, the oldest
// changes count as durable. That is realistic, because a real crash may keep these changes too.
const maxJournalBytes = 256 << 20

// inode is a file that is open, or that has changes which a power cut would undo. Changes are made
// in the file at once. The replaced data is kept until a sync, so that a power cut can restore it.
type inode struct {
	sim  *sim
	key  inodeKey
	id   uint64 // counts the inodes in the order in which they were opened
	refs int    // number of references to the inode, protected by sim.mu

	mu      sync.Mutex // protects the fields below, and defines the order of changes
	c       content
	entries []entry // changes that are not durable yet, oldest first
	seq     uint64  // sequence number of the newest entry
	recent  []entry // overwrites that are not visible on other hosts yet
}

// changeKind says which operation has changed the content of a file.
type changeKind uint8

const (
	didWrite changeKind = iota
	didTruncate
	didAllocate
)

// entry is a change of the content, with the data to undo it.
type entry struct {
	kind   changeKind
	host   int
	seq    uint64
	off    int64
	end    int64     // where the changed range ends; for a truncation, the new size
	mode   uint32    // for an allocation, the mode of fallocate
	length int64     // for an allocation, its length
	size   int64     // size of the file before the change
	old    []byte    // replaced data at off
	at     time.Time // when the change was made
}

// replacedData reads the bytes that a change of [off, end) replaces in a file of the given size. It
// returns EFBIG if they are too many to keep. The caller holds in.mu.
func (in *inode) replacedData(off, end, size int64) ([]byte, error) {
	n := min(end, size) - off
	if n <= 0 {
		return nil, nil
	}
	if n > maxJournalBytes/4 {
		return nil, unix.EFBIG
	}
	b := make([]byte, n)
	return b, in.readFull(b, off)
}

// readFull fills p with the content at off, and with zeros beyond the end of the file.
func (in *inode) readFull(p []byte, off int64) error {
	n, err := in.c.ReadAt(p, off)
	clear(p[n:])
	if err == io.EOF {
		return nil
	}
	return err
}

// record remembers a change that is about to be made, with the data that it replaces. That data is
// needed to undo the change at a power cut, and to show other hosts the old bytes for a while. The
// caller holds in.mu.
func (in *inode) record(e entry) (entry, error) {
	var err error
	e.size, err = in.c.Size()
	if err != nil {
		return e, err
	}
	// "journal" says that the change is kept for a power cut. "stale" says that it is kept to show
	// other hosts the old bytes.
	journal := in.sim.opts.PowerCuts
	stale := in.sim.opts.StaleOverwrite > 0 && e.kind == didWrite
	if !journal && !stale {
		return e, nil
	}
	// A truncation replaces the bytes between the new size and the old size.
	from, to := e.off, e.end
	if e.kind == didTruncate {
		from, to = e.end, e.size
	}
	e.off = from
	e.old, err = in.replacedData(from, to, e.size)
	if err == unix.EFBIG { // the change replaces too much data to keep, so count all changes as durable
		in.makeDurable(in.seq)
		return e, nil
	}
	if err != nil {
		return e, err
	}
	in.seq++
	e.seq = in.seq
	e.at = time.Now()
	if stale && len(e.old) > 0 {
		in.recent = append(in.recent, e)
	}
	if journal {
		in.entries = append(in.entries, e)
		// Above the limit of memory, count the older half of this file's changes as durable.
		if in.sim.journal.Add(e.cost()) > maxJournalBytes {
			in.makeDurable(in.entries[len(in.entries)/2].seq)
		}
	}
	return e, nil
}

// cost estimates the memory of an entry in bytes.
func (e entry) cost() int64 { return int64(len(e.old)) + 100 }

// makeDurable forgets the entries up to seq, so that no power cut undoes them. The caller holds
// in.mu.
func (in *inode) makeDurable(seq uint64) {
	i := 0
	for i < len(in.entries) && in.entries[i].seq <= seq {
		in.sim.journal.Add(-in.entries[i].cost())
		i++
	}
	in.entries = slices.Delete(in.entries, 0, i)
}

// write writes at off, or at the end of the file if off < 0. It returns the offset.
func (in *inode) write(host int, p []byte, off int64) (int64, syscall.Errno) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if off < 0 {
		var err error
		off, err = in.c.Size()
		if err != nil {
			return 0, errnoFrom(err)
		}
	}
	if _, err := in.record(entry{kind: didWrite, host: host, off: off, end: off + int64(len(p))}); err != nil {
		return off, errnoFrom(err)
	}
	_, err := in.c.WriteAt(p, off)
	return off, errnoFrom(err)
}

// truncate sets the size of the file for a host, and records the change.
func (in *inode) truncate(host int, size int64) syscall.Errno {
	in.mu.Lock()
	defer in.mu.Unlock()
	if _, err := in.record(entry{kind: didTruncate, host: host, end: size}); err != nil {
		return errnoFrom(err)
	}
	return errnoFrom(in.c.Truncate(size))
}

// allocate calls fallocate(2) with the given mode for a host, and records the change.
func (in *inode) allocate(host int, mode uint32, off, length int64) syscall.Errno {
	in.mu.Lock()
	defer in.mu.Unlock()
	e := entry{kind: didAllocate, host: host, off: off, end: off + length, mode: mode, length: length}
	// The mode of a plain allocation has no flag other than KEEP_SIZE.
	if mode&^unix.FALLOC_FL_KEEP_SIZE == 0 {
		e.end = off // a plain allocation replaces no bytes
	}
	if _, err := in.record(e); err != nil {
		return errnoFrom(err)
	}
	return errnoFrom(in.c.Allocate(mode, off, length))
}

// read returns what the host sees: its own writes, and the writes of other hosts that are already
// visible.
func (in *inode) read(host int, p []byte, off int64) (int, syscall.Errno) {
	in.mu.Lock()
	defer in.mu.Unlock()
	n, err := in.c.ReadAt(p, off)
	if n < len(p) && err != nil && err != io.EOF {
		return 0, errnoFrom(err)
	}
	// in.recent has the overwrites that other hosts do not see yet. Drop those that are older than
	// Options.StaleOverwrite, and so have become visible.
	if len(in.recent) > 0 {
		in.recent = slices.DeleteFunc(in.recent,
			func(e entry) bool { return time.Since(e.at) > in.sim.opts.StaleOverwrite })
		// Show the old bytes in place of each recent overwrite by another host.
		for _, e := range slices.Backward(in.recent) {
			from := max(off, e.off)
			to := min(off+int64(n), e.off+int64(len(e.old)))
			if e.host != host && from < to {
				copy(p[from-off:to-off], e.old[from-e.off:])
			}
		}
	}
	return n, 0
}

// sync makes all changes before the call durable.
func (in *inode) sync(dataOnly bool) syscall.Errno {
	in.mu.Lock()
	seq := in.seq
	c := in.c
	in.mu.Unlock()
	if !in.sim.opts.FastSync {
		if err := c.Sync(dataOnly); err != nil {
			return errnoFrom(err)
		}
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.makeDurable(seq)
	return 0
}

// Keep says which unsynced changes survive a power cut.
type Keep string

// The values of Keep.
const (
	KeepNothing    Keep = "nothing"
	KeepEverything Keep = "everything"
	KeepSome       Keep = "some" // the seed selects the changes; writes can be torn at 512 bytes
)

// revert simulates a power cut. It undoes the unsynced changes of the failed hosts, except for
// those that the parameter "keep" selects. It returns how many changes were lost, completely or in
// part. The caller holds sim.gate exclusively.
func (in *inode) revert(failed func(host int) bool, keep Keep, rnd *rand.Rand) (lost int, err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !slices.ContainsFunc(in.entries, func(e entry) bool { return failed(e.host) }) {
		return 0, nil
	}

	// Undo all unsynced changes, newest first, and save the bytes of each write.
	entries := slices.Clone(in.entries)
	written := make([][]byte, len(in.entries))
	for i, e := range slices.Backward(entries) {
		if e.kind == didWrite {
			written[i] = make([]byte, e.end-e.off)
			if err := in.readFull(written[i], e.off); err != nil {
				return lost, err
			}
		}
		if err := in.undo(e); err != nil {
			return lost, err
		}
	}
	// Empty the list of unsynced changes. The loop below repeats the changes from the copy in
	// "entries".
	in.makeDurable(in.seq)
	in.recent = nil

	// Repeat the changes that survive, oldest first. Those of healthy hosts always do.
	for i, e := range entries {
		kept := true
		torn := false
		if failed(e.host) {
			switch keep {
			case KeepNothing:
				kept = false
			case KeepSome:
				// Two of the three random fates. With the third, the change survives whole.
				const gone, inPart = 0, 2
				fate := rnd.IntN(3)
				kept = fate != gone
				torn = fate == inPart && e.kind == didWrite
			}
		}
		if !kept || torn {
			lost++
		}
		if !kept {
			continue
		}
		if err := in.redo(e, written[i], torn, rnd); err != nil {
			return lost, err
		}
	}
	// The surviving changes of the failed hosts are on disk, so no later power cut may undo them.
	in.makeHostsDurable(failed)
	return lost, nil
}

// makeHostsDurable removes the entries of the failed hosts, because the surviving changes are on
// disk now. The caller holds in.mu.
func (in *inode) makeHostsDurable(failed func(host int) bool) {
	in.entries = slices.DeleteFunc(in.entries, func(e entry) bool {
		if failed(e.host) {
			in.sim.journal.Add(-e.cost())
			return true
		}
		return false
	})
}

// undo restores the bytes and the size that the file had before the change e.
func (in *inode) undo(e entry) error {
	if len(e.old) > 0 {
		if _, err := in.c.WriteAt(e.old, e.off); err != nil {
			return err
		}
	}
	return in.c.Truncate(e.size)
}

// redo repeats the change e after it was undone. written has the bytes of a write. If torn is set,
// redo writes each of their sectors with a probability of one half.
func (in *inode) redo(e entry, written []byte, torn bool, rnd *rand.Rand) error {
	again := entry{kind: e.kind, host: e.host, off: e.off, end: e.end, mode: e.mode, length: e.length}
	if _, err := in.record(again); err != nil {
		return err
	}
	switch {
	case e.kind == didTruncate:
		return in.c.Truncate(e.end)
	case e.kind == didAllocate:
		return in.c.Allocate(e.mode, e.off, e.length)
	case !torn:
		_, err := in.c.WriteAt(written, e.off)
		return err
	}
	for at := e.off; at < e.end; {
		to := min(e.end, (at/sector+1)*sector)
		if rnd.IntN(2) == 0 {
			if _, err := in.c.WriteAt(written[at-e.off:to-e.off], at); err != nil {
				return err
			}
		}
		at = to
	}
	return nil
}

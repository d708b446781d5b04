package fsbackend

import (
	"errors"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"ostor/internal/fault"
)

// apartAttribute is the extended attribute that MarkApart sets. Its value is the file's inode
// number, so that the mark is invalid in a copy: `cp -a` copies the attribute, but gives the copy
// large extents.
const apartAttribute = "user.ostor.apart"

// btrfsExtents is the Extents of a file on btrfs.
type btrfsExtents struct {
	f *osFile

	// borders keeps neighbouring pieces from being written at the same time. The border between
	// pieces i-1 and i has the lock borders[i%len(borders)]. A writer holds the locks of both
	// borders of its piece. It takes the lock with the lower index first, and both before the locks
	// of f.
	borders [32]sync.Mutex
}

// newExtents returns the Extents of a file on btrfs. It returns nil on all other file systems,
// which can free arbitrary ranges of a file and so need no control of extents.
func newExtents(f *osFile) Extents {
	if mount := f.h.fs; mount.kind != "btrfs" {
		return nil
	}
	return &btrfsExtents{f: f}
}

// Isolate writes the piece, and starts its writeback before a neighbouring piece can be written.
// That gives the piece its own extent, because btrfs makes one extent of the dirty pages that are
// adjacent when the writeback starts.
func (e *btrfsExtents) Isolate(index, pieceBytes int64, write func() error) error {
	// Lock the borders to the previous and the next piece. The lower index comes first, which
	// prevents deadlocks.
	count := int64(len(e.borders))
	before := index % count
	after := (index + 1) % count
	for _, border := range [...]int64{min(before, after), max(before, after)} {
		e.borders[border].Lock()
		defer e.borders[border].Unlock()
	}

	// Write the piece and start its writeback, while the neighbours have to wait.
	if err := write(); err != nil {
		return err
	}
	err := e.call("start writeback", func(fd int) error {
		return unix.SyncFileRange(fd, index*pieceBytes, pieceBytes, unix.SYNC_FILE_RANGE_WRITE)
	})
	// The writeback is optional, so it is no error if the kernel lacks the call or a seccomp filter
	// forbids it.
	if errors.Is(err, fault.NotSupported) || errors.Is(err, unix.EPERM) {
		return nil
	}
	return err
}

// Mark stores the file's inode number in the extended attribute apartAttribute.
func (e *btrfsExtents) Mark() error {
	return e.call("set attribute", func(fd int) error {
		inode, err := inodeNumber(fd)
		if err != nil {
			return err
		}
		return unix.Fsetxattr(fd, apartAttribute, []byte(inode), 0)
	})
}

// Marked reports whether the extended attribute apartAttribute holds this file's inode number. In a
// copy of a marked file, it holds the number of the original.
func (e *btrfsExtents) Marked() (marked bool) {
	// After an error, the file counts as not marked.
	_ = e.call("get attribute", func(fd int) error {
		inode, err := inodeNumber(fd)
		if err != nil {
			return err
		}
		var value [20]byte // A uint64 has at most 20 decimal digits.
		n, err := unix.Fgetxattr(fd, apartAttribute, value[:])
		marked = err == nil && string(value[:n]) == inode
		return err
	})
	return marked
}

// call runs a system call on the file's descriptor. op names the operation in errors.
func (e *btrfsExtents) call(op string, do func(fd int) error) error {
	return e.f.change(func(h *osHandle) error { return h.call(op, do) })
}

// inodeNumber returns the inode number of an open file as a decimal string.
func inodeNumber(fd int) (string, error) {
	var st unix.Stat_t
	err := unix.Fstat(fd, &st)
	return strconv.FormatUint(st.Ino, 10), err
}

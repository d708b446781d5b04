package fsbackend

import (
	"errors"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"ostor/internal/fault"
)

// apartAttribute is the extended attribute of MarkApart. Its value is the number of the inode,
// because `cp -a` copies the attribute, but gives the copy large extents.
const apartAttribute = "user.ostor.apart"

// btrfsExtents is the Extents of a file on btrfs.
type btrfsExtents struct {
	f *osFile
	// Each lock stands for the border before a piece, by its index modulo their number. A writer
	// holds both borders of its piece. It takes them before the locks of f, the lower one first.
	borders [32]sync.Mutex
}

// newExtents returns the Extents of a file, or nil if its file system frees any part of a file.
func newExtents(f *osFile) Extents {
	if f.h.fs.kind != "btrfs" {
		return nil
	}
	return &btrfsExtents{f: f}
}

// Isolate starts the writeback of the piece before a neighbour can be written. btrfs makes an
// extent of the dirty pages that it finds side by side at that moment.
func (e *btrfsExtents) Isolate(index, pieceBytes int64, write func() error) error {
	count := int64(len(e.borders))
	before, after := index%count, (index+1)%count
	for _, border := range [...]int64{min(before, after), max(before, after)} {
		e.borders[border].Lock()
		defer e.borders[border].Unlock()
	}
	if err := write(); err != nil {
		return err
	}
	err := e.call("start writeback", func(fd int) error {
		return unix.SyncFileRange(fd, index*pieceBytes, pieceBytes, unix.SYNC_FILE_RANGE_WRITE)
	})
	if errors.Is(err, fault.NotSupported) || errors.Is(err, unix.EPERM) { // a seccomp filter forbids the call
		return nil
	}
	return err
}

func (e *btrfsExtents) Mark() error {
	return e.call("set attribute", func(fd int) error {
		inode, err := inodeNumber(fd)
		if err != nil {
			return err
		}
		return unix.Fsetxattr(fd, apartAttribute, []byte(inode), 0)
	})
}

func (e *btrfsExtents) Marked() (marked bool) {
	_ = e.call("get attribute", func(fd int) error { // after an error the file counts as not marked
		inode, err := inodeNumber(fd)
		if err != nil {
			return err
		}
		var value [20]byte
		n, err := unix.Fgetxattr(fd, apartAttribute, value[:])
		marked = err == nil && string(value[:n]) == inode
		return err
	})
	return marked
}

func (e *btrfsExtents) call(op string, do func(fd int) error) error {
	return e.f.change(func(h *osHandle) error { return h.call(op, do) })
}

func inodeNumber(fd int) (string, error) {
	var st unix.Stat_t
	err := unix.Fstat(fd, &st)
	return strconv.FormatUint(st.Ino, 10), err
}

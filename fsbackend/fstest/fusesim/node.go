//go:build linux

package fusesim

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"ostor/fsbackend/fstest/faultfs"
)

// node is a file or directory of a mount. It adds faults to the loopback node of go-fuse, and
// tracks changes.
type node struct {
	*fs.LoopbackNode
	host     *simHost
	replaced string // path of a file that a rename has replaced, if this host still sees it
}

var (
	_ fs.NodeWrapChilder    = (*node)(nil)
	_ fs.NodeLookuper       = (*node)(nil)
	_ fs.NodeCreater        = (*node)(nil)
	_ fs.NodeOpener         = (*node)(nil)
	_ fs.NodeMkdirer        = (*node)(nil)
	_ fs.NodeMknoder        = (*node)(nil)
	_ fs.NodeLinker         = (*node)(nil)
	_ fs.NodeSymlinker      = (*node)(nil)
	_ fs.NodeTmpfiler       = (*node)(nil)
	_ fs.NodeUnlinker       = (*node)(nil)
	_ fs.NodeRmdirer        = (*node)(nil)
	_ fs.NodeRenamer        = (*node)(nil)
	_ fs.NodeOpendirHandler = (*node)(nil)
	_ fs.NodeGetattrer      = (*node)(nil)
	_ fs.NodeSetattrer      = (*node)(nil)
)

// WrapChild turns a loopback node that go-fuse has created into a node of the simulator.
func (n *node) WrapChild(_ context.Context, ops fs.InodeEmbedder) fs.InodeEmbedder {
	if own, ok := ops.(*node); ok {
		return own
	}
	return &node{LoopbackNode: ops.(*fs.LoopbackNode), host: n.host}
}

// name returns the path of the node, or of its child, relative to the source directory.
func (n *node) name(child ...string) string {
	return path.Join(append([]string{n.Path(n.Root())}, child...)...)
}

// abs returns the absolute path of the node, or of its child, in the source directory. For a file
// that a rename has replaced, it returns the path where that file is saved.
func (n *node) abs(child ...string) string {
	if n.replaced != "" {
		return n.replaced
	}
	return filepath.Join(n.host.sim.root, n.name(child...))
}

// runNow applies the faults to an operation that can never be done after its caller has gone, such
// as a lookup. It calls do to perform the operation.
func (n *node) runNow(ctx context.Context, op faultfs.Op, do func() syscall.Errno, name string) syscall.Errno {
	return n.host.run(ctx, n.host.boot.Load(), op, do, nil, name)
}

// change applies the faults to an operation that changes names, and calls the function do to
// perform it. If the operation is delayed, the function "late" performs it instead, after the
// request has ended. So that function must use absolute names. It must return its errors as package
// syscall does.
func (n *node) change(
	ctx context.Context, op faultfs.Op, do func() syscall.Errno, late func() error, names ...string,
) syscall.Errno {
	// tracked wraps a change of names so that the simulator records it, for example to undo it at a
	// power cut.
	tracked := func(do func() syscall.Errno) func() syscall.Errno {
		return func() syscall.Errno { return n.host.sim.changeNames(n.host.number, do, names...) }
	}
	delayed := n.host.sim.later(tracked(func() syscall.Errno { return fs.ToErrno(late()) }))
	return n.host.run(ctx, n.host.boot.Load(), op, tracked(do), delayed, names...)
}

// changeNames does an operation on names, and tracks the changes if the options require it.
func (s *sim) changeNames(host int, do func() syscall.Errno, names ...string) syscall.Errno {
	if s.names == nil {
		return do()
	}
	return s.names.change(host, do, names...)
}

// hidden reports whether the child name is removedDir, which no mount shows.
func (n *node) hidden(name string) bool { return name == removedDir && n.IsRoot() }

// Lookup finds a child. For a while after another host's rename, it may find the replaced file.
func (n *node) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (inode *fs.Inode, errno syscall.Errno) {
	if n.hidden(name) {
		return nil, syscall.ENOENT
	}
	full := n.name(name)
	errno = n.runNow(ctx, faultfs.OpStat, func() (errno syscall.Errno) {
		if at, stale := n.host.sim.names.oldFile(n.host.number, full); stale {
			inode, errno = n.lookupOld(ctx, at, out)
			return errno
		}
		inode, errno = n.LoopbackNode.Lookup(ctx, name, out)
		if errno == fs.OK {
			n.host.sim.setBlocks(&out.Attr, inode.StableAttr().Ino)
		}
		return errno
	}, full)
	if errno != fs.OK {
		return nil, errno
	}
	return inode, fs.OK
}

// staleGen is the FUSE generation number for the node of a file that a rename has replaced. It
// keeps that node apart from the ordinary node with the same inode number.
const staleGen = 1 << 62

// lookupOld returns a node for a replaced file that this host still sees, and that is saved at the
// path at.
func (n *node) lookupOld(ctx context.Context, at string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	var st syscall.Stat_t
	if err := syscall.Lstat(at, &st); err != nil {
		return nil, fs.ToErrno(err)
	}
	out.FromStat(&st)
	child := &node{LoopbackNode: &fs.LoopbackNode{RootData: n.RootData}, host: n.host, replaced: at}
	return n.NewInode(ctx, child, fs.StableAttr{Mode: st.Mode, Ino: st.Ino, Gen: staleGen}), fs.OK
}

// Create applies the faults, and creates and opens a file.
func (n *node) Create(
	ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut,
) (inode *fs.Inode, fh fs.FileHandle, fuseFlags uint32, errno syscall.Errno) {
	if n.hidden(name) {
		return nil, nil, 0, syscall.EACCES
	}
	full := n.name(name)
	boot := n.host.boot.Load()
	openFlags := flags
	if n.host.sim.tracks() {
		openFlags &^= syscall.O_TRUNC // wrap truncates the file, so that a power cut can undo that
	}

	// The function "create" does the operation at once. The function "late" does it if a fault has
	// delayed it, and keeps no file open.
	create := func() syscall.Errno {
		return n.host.sim.changeNames(n.host.number, func() (errno syscall.Errno) {
			inode, fh, _, errno = n.LoopbackNode.Create(ctx, name, openFlags, mode, out)
			return errno
		}, full)
	}
	late := func() syscall.Errno {
		return n.host.sim.changeNames(n.host.number, func() syscall.Errno {
			f, err := os.OpenFile(filepath.Join(n.host.sim.root, full), os.O_CREATE|os.O_EXCL|os.O_WRONLY,
				os.FileMode(mode&0o777))
			if err == nil {
				err = f.Close()
			}
			return errnoFrom(err)
		}, full)
	}
	errno = n.host.run(ctx, boot, faultfs.OpCreate, create, n.host.sim.later(late), full)
	// A rule with Lie has skipped the creation. The caller needs a real file, so create it all the
	// same.
	if errno == fs.OK && fh == nil {
		errno = create()
	}

	// An operation that fails by a rule may still have opened the file, which must then be closed.
	if errno == fs.OK {
		n.inheritAttrs(full)
		fh, fuseFlags, errno = n.wrap(fh, flags, boot, full)
	} else if fh != nil {
		_ = fh.(*fs.LoopbackFile).Release(ctx)
	}
	if errno != fs.OK {
		return nil, nil, 0, errno
	}
	return inode, fh, fuseFlags, fs.OK
}

// Open applies the faults, and opens the file.
func (n *node) Open(ctx context.Context, flags uint32) (fh fs.FileHandle, fuseFlags uint32, errno syscall.Errno) {
	boot := n.host.boot.Load()
	full := n.name()
	openFlags := flags
	if n.host.sim.tracks() {
		openFlags &^= syscall.O_TRUNC // wrap truncates the file, so that a power cut can undo that
	}
	errno = n.runNow(ctx, faultfs.OpOpen, func() (errno syscall.Errno) {
		// This host still sees a file that a rename has replaced, so open its saved link.
		if n.replaced != "" {
			mode := (int(openFlags) &^ (syscall.O_APPEND | fuse.FMODE_EXEC)) | syscall.O_CLOEXEC
			fd, err := syscall.Open(n.replaced, mode, 0)
			if err != nil {
				return fs.ToErrno(err)
			}
			fh = fs.NewLoopbackFile(fd)
			return fs.OK
		}
		fh, _, errno = n.LoopbackNode.Open(ctx, openFlags)
		return errno
	}, full)

	// An operation that fails by a rule may still have opened the file, which must then be closed.
	if errno == fs.OK {
		fh, fuseFlags, errno = n.wrap(fh, flags, boot, full)
	} else if fh != nil {
		_ = fh.(*fs.LoopbackFile).Release(ctx)
	}
	if errno != fs.OK {
		return nil, 0, errno
	}
	return fh, fuseFlags, fs.OK
}

// Mkdir creates a directory through go-fuse, or with a plain system call if a fault delays it.
func (n *node) Mkdir(
	ctx context.Context, name string, mode uint32, out *fuse.EntryOut,
) (inode *fs.Inode, errno syscall.Errno) {
	if n.hidden(name) {
		return nil, syscall.EACCES
	}
	full := n.name(name)
	errno = n.change(ctx, faultfs.OpMkdir, func() (errno syscall.Errno) {
		inode, errno = n.LoopbackNode.Mkdir(ctx, name, mode, out)
		return errno
	}, func() error { return syscall.Mkdir(n.host.sim.abs(full), mode) }, full)
	return n.finishCreate(inode, errno, full)
}

// finishCreate returns the result of an operation that creates a name, and gives the new file its
// attributes.
func (n *node) finishCreate(inode *fs.Inode, errno syscall.Errno, full string) (*fs.Inode, syscall.Errno) {
	switch {
	case errno != fs.OK:
		return nil, errno
	case inode == nil: // a rule with Lie has skipped the operation, so there is no inode to return
		return nil, syscall.EIO
	}
	n.inheritAttrs(full)
	return inode, fs.OK
}

// Mknod creates a node through go-fuse, or with a plain system call if a fault delays it.
func (n *node) Mknod(
	ctx context.Context, name string, mode, rdev uint32, out *fuse.EntryOut,
) (inode *fs.Inode, errno syscall.Errno) {
	full := n.name(name)
	errno = n.change(ctx, faultfs.OpCreate, func() (errno syscall.Errno) {
		inode, errno = n.LoopbackNode.Mknod(ctx, name, mode, rdev, out)
		return errno
	}, func() error { return syscall.Mknod(n.host.sim.abs(full), mode, int(rdev)) }, full)
	return n.finishCreate(inode, errno, full)
}

// Link creates a hard link through go-fuse, or with a plain system call if a fault delays it.
func (n *node) Link(
	ctx context.Context, to fs.InodeEmbedder, name string, out *fuse.EntryOut,
) (inode *fs.Inode, errno syscall.Errno) {
	target, ok := to.(*node)
	if !ok {
		return nil, syscall.EXDEV
	}
	full := n.name(name)
	from := target.abs()
	errno = n.change(ctx, faultfs.OpCreate, func() (errno syscall.Errno) {
		inode, errno = n.LoopbackNode.Link(ctx, to, name, out)
		return errno
	}, func() error { return syscall.Link(from, n.host.sim.abs(full)) }, full)
	// The inode is nil if a rule with Lie has skipped the operation.
	if errno != fs.OK || inode == nil {
		return nil, errno
	}
	return inode, fs.OK
}

// Symlink creates a symbolic link through go-fuse, or with a plain system call if a fault delays
// it.
func (n *node) Symlink(
	ctx context.Context, to, name string, out *fuse.EntryOut,
) (inode *fs.Inode, errno syscall.Errno) {
	full := n.name(name)
	// Copy the string, because a delayed operation uses it after the request has ended.
	to = strings.Clone(to)
	errno = n.change(ctx, faultfs.OpCreate, func() (errno syscall.Errno) {
		inode, errno = n.LoopbackNode.Symlink(ctx, to, name, out)
		return errno
	}, func() error { return syscall.Symlink(to, n.host.sim.abs(full)) }, full)
	if errno != fs.OK || inode == nil {
		return nil, errno
	}
	return inode, fs.OK
}

// Tmpfile is not supported, as on most cluster file systems.
func (n *node) Tmpfile(
	context.Context, uint32, uint32, *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	return nil, nil, 0, syscall.EOPNOTSUPP
}

// Unlink removes a name through go-fuse, or with a plain system call if a fault delays it. In both
// cases, removeName also removes the copies of a file that has lost its last name.
func (n *node) Unlink(ctx context.Context, name string) syscall.Errno {
	full := n.name(name)
	return n.change(ctx, faultfs.OpRemove, func() syscall.Errno {
		return n.host.sim.removeName(filepath.Join(n.host.sim.root, full),
			func() syscall.Errno { return n.LoopbackNode.Unlink(ctx, name) })
	}, func() error {
		return n.host.sim.removeName(n.host.sim.abs(full),
			func() syscall.Errno { return fs.ToErrno(syscall.Unlink(n.host.sim.abs(full))) })
	}, full)
}

func (n *node) Rmdir(ctx context.Context, name string) syscall.Errno {
	full := n.name(name)
	return n.change(ctx, faultfs.OpRemove, func() syscall.Errno { return n.LoopbackNode.Rmdir(ctx, name) },
		func() error { return syscall.Rmdir(n.host.sim.abs(full)) }, full)
}

// Rename renames through go-fuse, or with a plain system call if a fault delays it. In the first
// case, removeName also removes the copies of a file that the rename replaces.
func (n *node) Rename(
	ctx context.Context, name string, newParent fs.InodeEmbedder, newName string, flags uint32,
) syscall.Errno {
	to, ok := newParent.(*node)
	if !ok {
		return syscall.EXDEV
	}
	from := n.name(name)
	full := to.name(newName)
	return n.change(ctx, faultfs.OpRename, func() syscall.Errno {
		return n.host.sim.removeName(filepath.Join(n.host.sim.root, full),
			func() syscall.Errno { return n.LoopbackNode.Rename(ctx, name, to.LoopbackNode, newName, flags) })
	}, func() error {
		return unix.Renameat2(unix.AT_FDCWD, n.host.sim.abs(from), unix.AT_FDCWD, n.host.sim.abs(full), uint(flags))
	}, from, full)
}

// Getattr returns the attributes of the file, or those of the replaced file that this host still
// sees.
func (n *node) Getattr(ctx context.Context, fh fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	return n.runNow(ctx, faultfs.OpStat, func() syscall.Errno {
		if n.replaced != "" && fh == nil {
			var st syscall.Stat_t
			if err := syscall.Lstat(n.replaced, &st); err != nil {
				return fs.ToErrno(err)
			}
			out.FromStat(&st)
			return fs.OK
		}
		errno := n.LoopbackNode.Getattr(ctx, fh, out)
		if errno == fs.OK {
			n.host.sim.setBlocks(&out.Attr, out.Ino)
		}
		return errno
	}, n.name())
}

// Setattr changes attributes of the file. The rules treat every such call as a truncation.
func (n *node) Setattr(ctx context.Context, fh fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	boot := n.host.boot.Load()
	if f, ok := fh.(*file); ok {
		boot = f.boot
	}

	// Only a change of the size can be done later, if a fault delays the call. The outer function
	// of "late" runs during the call, and takes a reference to the file's shared state. The inner
	// function truncates the file later.
	size, sized := in.GetSize()
	truncate := func(shared *inode) syscall.Errno { return shared.truncate(n.host.number, int64(size)) }
	var late func() func() syscall.Errno
	if sized {
		late = func() func() syscall.Errno {
			shared, errno := n.inode(fh)
			return func() syscall.Errno {
				if errno != fs.OK {
					return errno
				}
				defer shared.drop()
				return n.host.sim.land(func() syscall.Errno { return truncate(shared) })
			}
		}
	}
	return n.host.run(ctx, boot, faultfs.OpTruncate, func() syscall.Errno {
		// Truncate through the shared state, which records the change. Leave only the other
		// attributes to go-fuse.
		if sized && n.host.sim.tracks() {
			inode, errno := n.inode(fh)
			if errno != fs.OK {
				return errno
			}
			defer inode.drop()
			if errno := truncate(inode); errno != fs.OK {
				return errno
			}
			in.Valid &^= fuse.FATTR_SIZE
		}
		return n.LoopbackNode.Setattr(ctx, fh, in, out)
	}, late, n.name())
}

// inode returns the state of the file that all hosts share. fh may be nil if the file is not open.
// The caller must call drop.
func (n *node) inode(fh fs.FileHandle) (*inode, syscall.Errno) {
	if f, ok := fh.(*file); ok && f.in != nil {
		n.host.sim.mu.Lock()
		f.in.refs++ // The open file holds a reference, so the inode cannot have been closed.
		n.host.sim.mu.Unlock()
		return f.in, fs.OK
	}
	opened, err := os.OpenFile(n.abs(), os.O_RDWR|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil, errnoFrom(err)
	}
	defer func() { _ = opened.Close() }()
	in, err := n.host.sim.inode(int(opened.Fd()))
	return in, errnoFrom(err)
}

// OpendirHandle opens the directory. The faults of a listing apply here, not to each read of an
// entry.
func (n *node) OpendirHandle(
	ctx context.Context, flags uint32,
) (fh fs.FileHandle, fuseFlags uint32, errno syscall.Errno) {
	boot := n.host.boot.Load()
	errno = n.runNow(ctx, faultfs.OpList, func() (errno syscall.Errno) {
		fh, fuseFlags, errno = n.LoopbackNode.OpendirHandle(ctx, flags)
		return errno
	}, n.name())
	if errno != fs.OK {
		return nil, 0, errno
	}
	return &dir{stream: fh.(dirStream), n: n, boot: boot}, fuseFlags, fs.OK
}

// dirStream has the methods of go-fuse's directory handle.
type dirStream interface {
	fs.FileReaddirenter
	fs.FileSeekdirer
	fs.FileReleasedirer
	fs.FileFsyncdirer
}

// dir is an open directory.
type dir struct {
	stream dirStream
	n      *node
	boot   uint64 // the host's number of power cuts when the directory was opened
}

// Readdirent returns the next entry of the directory. It skips removedDir.
func (d *dir) Readdirent(ctx context.Context) (*fuse.DirEntry, syscall.Errno) {
	e, errno := d.stream.Readdirent(ctx)
	if errno == fs.OK && e != nil && d.n.hidden(e.Name) {
		return d.stream.Readdirent(ctx)
	}
	return e, errno
}

func (d *dir) Seekdir(ctx context.Context, off uint64) syscall.Errno {
	return d.stream.Seekdir(ctx, off)
}

func (d *dir) Releasedir(ctx context.Context, flags uint32) { d.stream.Releasedir(ctx, flags) }

// Fsyncdir applies the faults, and makes the changes of names in the directory durable.
func (d *dir) Fsyncdir(ctx context.Context, flags uint32) syscall.Errno {
	name := d.n.name()
	return d.n.host.run(ctx, d.boot, faultfs.OpSyncDir, func() syscall.Errno {
		s := d.n.host.sim
		if !s.opts.FastSync {
			if errno := d.stream.Fsyncdir(ctx, flags); errno != fs.OK {
				return errno
			}
		}
		if s.names != nil {
			s.names.syncDir(name)
		}
		return fs.OK
	}, nothing, name)
}

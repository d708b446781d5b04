//go:build linux

package fusesim

import (
	"bytes"
	"context"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"ostor/fsbackend/fstest/faultfs"
)

// file is an open file. It adds faults and a real fdatasync to the loopback file of go-fuse.
type file struct {
	*fs.LoopbackFile
	host *simHost
	in   *inode // state that all hosts share; nil if reads and writes go straight to the source file
	name string // the name under which the file was opened
	boot uint64 // the host's number of power cuts when the file was opened

	append bool       // the file was opened with O_APPEND
	mu     sync.Mutex // protects end
	end    int64      // with LostAppend: the end of the file, as far as this host knows
}

var (
	_ fs.FileReader    = (*file)(nil)
	_ fs.FileWriter    = (*file)(nil)
	_ fs.FileFsyncer   = (*file)(nil)
	_ fs.FileFlusher   = (*file)(nil)
	_ fs.FileReleaser  = (*file)(nil)
	_ fs.FileAllocater = (*file)(nil)
	_ fs.FileSetlker   = (*file)(nil)
	_ fs.FileSetlkwer  = (*file)(nil)
)

// wrap turns a file that go-fuse has opened into a file of the simulator. flags are those of the
// open call, and boot is the host's number of power cuts at that time. wrap also returns the FUSE
// flags for the file.
func (n *node) wrap(fh fs.FileHandle, flags uint32, boot uint64, name string) (fs.FileHandle, uint32, syscall.Errno) {
	lf := fh.(*fs.LoopbackFile)
	f := &file{LoopbackFile: lf, host: n.host, name: name, boot: boot, append: flags&syscall.O_APPEND != 0}
	var fuseFlags uint32
	// To track changes or to append, the file needs the state that all hosts share.
	if n.host.sim.tracks() || f.append {
		fd, _ := lf.PassthroughFd()
		in, err := n.host.sim.inode(fd)
		if err != nil {
			_ = lf.Release(context.Background())
			return nil, 0, errnoFrom(err)
		}
		f.in = in
	}
	// A file that appends must bypass the kernel's cache too, because the kernel may know an
	// outdated end of the file.
	if f.append || n.host.sim.tracks() || n.host.sim.opts.DirectIO {
		fuseFlags = fuse.FOPEN_DIRECT_IO
	}
	// A file that appends remembers its end, as far as this host knows it.
	if f.append {
		in := f.in
		in.mu.Lock()
		f.end, _ = in.c.Size()
		in.mu.Unlock()
	}
	n.host.mu.Lock()
	n.host.files[f] = struct{}{}
	n.host.mu.Unlock()
	// Truncate through the shared state, so that a power cut can undo it.
	if f.in != nil && flags&syscall.O_TRUNC != 0 {
		if errno := f.in.truncate(n.host.number, 0); errno != fs.OK {
			_ = f.Release(context.Background())
			return nil, 0, errno
		}
	}
	return f, fuseFlags, fs.OK
}

// Release closes the file. No fault applies to it, because the caller of close would not see the
// error.
func (f *file) Release(ctx context.Context) syscall.Errno {
	f.host.mu.Lock()
	delete(f.host.files, f)
	f.host.mu.Unlock()
	errno := f.LoopbackFile.Release(ctx)
	if f.in != nil {
		f.in.drop()
	}
	return errno
}

// Flush does nothing and never waits, so that a killed process on a frozen host can end.
func (f *file) Flush(context.Context) syscall.Errno { return fs.OK }

// Read applies the host's faults and rules, and reads. A rule may flip bits of the result.
func (f *file) Read(ctx context.Context, buf []byte, off int64) (res fuse.ReadResult, errno syscall.Errno) {
	// The errno comes from a fault of the whole host, or from a rule that ends the call. The
	// verdict v says what a rule still demands: an error, or flipped bits.
	v, errno := f.host.enter(ctx, faultfs.OpRead, nil, f.name)
	switch {
	case errno != fs.OK:
		return nil, errno
	case v.errno != 0:
		return nil, v.errno
	}
	// Fail if the host has no power, or has had a power cut since the file was opened.
	if errno := f.host.alive(f.boot); errno != fs.OK {
		return nil, errno
	}

	// Leave the read to go-fuse, unless the bytes have to pass through this process. f.in is the
	// state that all hosts share, or nil if reads go straight to the source file.
	if f.in == nil && v.flip == 0 && !f.host.sim.opts.DirectIO {
		return f.LoopbackFile.Read(ctx, buf, off)
	}
	var n int
	if f.in != nil {
		n, errno = f.in.read(f.host.number, buf, off)
	} else {
		fd, _ := f.PassthroughFd()
		var err error
		n, err = syscall.Pread(fd, buf, off)
		errno = fs.ToErrno(err)
	}
	if errno != fs.OK {
		return nil, errno
	}
	// The rule says how many random bits of the result to flip.
	for range v.flip {
		if n > 0 {
			buf[f.host.sim.intn(n)] ^= 1 << f.host.sim.intn(8)
		}
	}
	return fuse.ReadResultData(buf[:n]), fs.OK
}

// late returns a function that makes a change later, when the caller and the open file may be gone.
// It takes a reference to the inode, and the returned function drops that reference when it runs.
func (f *file) late(change func(in *inode) syscall.Errno) func() syscall.Errno {
	fd, ok := f.PassthroughFd()
	if !ok {
		return func() syscall.Errno { return syscall.EBADF }
	}
	in, err := f.host.sim.inode(fd)
	if err != nil {
		return func() syscall.Errno { return errnoFrom(err) }
	}
	return func() syscall.Errno {
		defer in.drop()
		return f.host.sim.land(func() syscall.Errno { return change(in) })
	}
}

// Write applies the host's faults and rules, and writes as much as the host's budget allows.
func (f *file) Write(ctx context.Context, data []byte, off int64) (uint32, syscall.Errno) {
	// If a rule delays the write, the method "enter" calls the given function, which prepares the
	// write for later. That write needs a copy of the data, because the request's buffer is reused.
	v, errno := f.host.enter(ctx, faultfs.OpWrite, func() func() syscall.Errno {
		kept := bytes.Clone(data)
		return f.late(func(in *inode) syscall.Errno {
			_, errno := in.write(f.host.number, kept, off)
			return errno
		})
	}, f.name)
	switch {
	case errno != fs.OK:
		return 0, errno
	// A rule makes the write report success without writing.
	case v.lie:
		return uint32(len(data)), fs.OK
	}

	// No power cut may happen during the write. The write fails if the host has no power, or has
	// had a power cut since the file was opened.
	f.host.sim.gate.RLock()
	defer f.host.sim.gate.RUnlock()
	if errno := f.host.alive(f.boot); errno != fs.OK {
		return 0, errno
	}
	// A write that fails by a rule may still reach the file, whole or in part.
	if v.errno != 0 {
		f.writePart(data, off, v.land)
		return 0, v.errno
	}
	// If the budget does not cover the whole write, write the part that fits and return ENOSPC.
	fits := f.host.spend(int64(len(data)))
	if fits == 0 && len(data) > 0 {
		return 0, syscall.ENOSPC
	}
	errno = f.write(data[:fits], off)
	if errno == fs.OK && fits < int64(len(data)) {
		errno = syscall.ENOSPC
	}
	if errno != fs.OK {
		return 0, errno
	}
	return uint32(len(data)), fs.OK
}

// writePart writes what reaches the file of a write that fails. land is the value of Rule.Land:
// "whole" writes everything, "short" a random number of sectors from the start, and "torn" each
// sector with a probability of one half.
func (f *file) writePart(data []byte, off int64, land string) {
	switch land {
	case "whole":
		_ = f.write(data, off)
	case "short":
		_ = f.write(data[:min(len(data), f.host.sim.intn(len(data)/sector+1)*sector)], off)
	case "torn":
		for i := 0; i < len(data); {
			to := min(len(data), i+sector-int((off+int64(i))%sector))
			if f.host.sim.intn(2) == 0 {
				_ = f.write(data[i:to], off+int64(i))
			}
			i = to
		}
	}
}

// write writes data at off. An appending file ignores off.
func (f *file) write(data []byte, off int64) syscall.Errno {
	// If the hosts share no state of the file (f.in), write straight to the file in the source
	// directory.
	if f.in == nil {
		fd, ok := f.PassthroughFd()
		if !ok {
			return syscall.EBADF
		}
		for len(data) > 0 {
			n, err := syscall.Pwrite(fd, data, off)
			if err != nil {
				return fs.ToErrno(err)
			}
			data = data[n:]
			off += int64(n)
		}
		runtime.KeepAlive(f) // keeps the garbage collector from closing the descriptor
		return fs.OK
	}
	if !f.append {
		_, errno := f.in.write(f.host.number, data, off)
		return errno
	}
	at := int64(-1) // a negative offset means the real end of the file
	f.mu.Lock()
	defer f.mu.Unlock()
	// With LostAppend, write where this host believes the file to end, even if other hosts have
	// appended since.
	if f.host.sim.opts.LostAppend {
		at = f.end
	}
	_, errno := f.in.write(f.host.number, data, at)
	if errno == fs.OK {
		f.end += int64(len(data))
	}
	return errno
}

// fsyncDatasync is the flag of FUSE_FSYNC for fdatasync(2), FUSE_FSYNC_FDATASYNC in fuse.h.
const fsyncDatasync = 1

// Fsync applies the host's faults and rules, and does an fsync or an fdatasync, as flags says.
func (f *file) Fsync(ctx context.Context, flags uint32) syscall.Errno {
	op := faultfs.OpSync
	sync := unix.Fsync
	if flags&fsyncDatasync != 0 {
		op = faultfs.OpDatasync
		sync = unix.Fdatasync
	}
	return f.host.run(ctx, f.boot, op, func() syscall.Errno {
		if f.in != nil {
			return f.in.sync(op == faultfs.OpDatasync)
		}
		fd, ok := f.PassthroughFd()
		if !ok {
			return syscall.EBADF
		}
		if f.host.sim.opts.FastSync {
			return fs.OK
		}
		err := sync(fd)
		runtime.KeepAlive(f) // keeps the garbage collector from closing the descriptor
		return fs.ToErrno(err)
	}, nothing, f.name)
}

// Allocate serves fallocate(2), which allocates space or punches a hole. It applies the host's
// faults and rules.
func (f *file) Allocate(ctx context.Context, off, size uint64, mode uint32) syscall.Errno {
	op := faultfs.OpAllocate
	lacks := f.host.sim.opts.NoFallocate
	if mode&unix.FALLOC_FL_PUNCH_HOLE != 0 {
		op = faultfs.OpPunch
		lacks = f.host.sim.opts.NoPunchHole
	}
	if lacks {
		return syscall.EOPNOTSUPP
	}

	// The first function does the operation at once. The second one prepares it for later, if a
	// fault delays it.
	return f.host.run(ctx, f.boot, op, func() syscall.Errno {
		if op == faultfs.OpAllocate && f.host.spend(int64(size)) < int64(size) {
			return syscall.ENOSPC
		}
		if f.in != nil {
			return f.in.allocate(f.host.number, mode, int64(off), int64(size))
		}
		return f.LoopbackFile.Allocate(ctx, off, size, mode)
	}, func() func() syscall.Errno {
		return f.late(func(in *inode) syscall.Errno {
			return in.allocate(f.host.number, mode, int64(off), int64(size))
		})
	}, f.name)
}

func (f *file) Setlk(ctx context.Context, owner uint64, lk *fuse.FileLock, flags uint32) syscall.Errno {
	// No fault applies to an unlock, because a process that exits unlocks too, and must not wait.
	if lk.Typ == syscall.F_UNLCK {
		return f.LoopbackFile.Setlk(ctx, owner, lk, flags)
	}
	return f.host.run(ctx, f.boot, faultfs.OpLock, func() syscall.Errno {
		return f.LoopbackFile.Setlk(ctx, owner, lk, flags)
	}, nil, f.name)
}

// Setlkw tries again until it gets the lock. A real wait in the kernel could not be interrupted.
func (f *file) Setlkw(ctx context.Context, owner uint64, lk *fuse.FileLock, flags uint32) syscall.Errno {
	for {
		errno := f.Setlk(ctx, owner, lk, flags)
		if errno != syscall.EWOULDBLOCK && errno != syscall.EACCES {
			return errno
		}
		select {
		case <-ctx.Done():
			return syscall.EINTR
		case <-time.After(10 * time.Millisecond):
		}
	}
}

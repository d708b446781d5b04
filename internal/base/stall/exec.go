package stall

import (
	"maps"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// A child process gets copies of all descriptors, and closes them when it execs its program. On NFS
// and FUSE, each close waits for the file system. So one open file on a file system that hangs
// would keep this process from starting any child.

// openFile is a file that a running call of WithFile uses.
type openFile struct {
	f       *os.File
	done    chan struct{}
	evicted atomic.Bool // the descriptor refers to /dev/null, because a call has hung
}

// open has the files of all running calls of WithFile. mu guards it.
var open = map[*openFile]bool{}

// WithFile calls use, which reads or writes the open file f, and waits for it without a timeout. It
// returns ErrNoAnswer if BeforeExec has taken the file away meanwhile. The caller closes f in any
// case.
func WithFile(f *os.File, use func() error) error {
	o := &openFile{f: f, done: make(chan struct{})}
	mu.Lock()
	open[o] = true
	mu.Unlock()
	err := use()
	mu.Lock()
	delete(open, o)
	mu.Unlock()
	close(o.done)
	if o.evicted.Load() {
		return noAnswer(f.Name())
	}
	return err
}

// BeforeExec waits a while for the running calls of WithFile to return. If a call hangs, BeforeExec
// takes its file away, so that a child does not inherit it. Call it before starting a child
// process.
func BeforeExec() {
	mu.Lock()
	files := slices.Collect(maps.Keys(open))
	mu.Unlock()

	// All files share one timeout. When it is used up, each call that still runs loses its file.
	ticksLeft := ticks
	for _, o := range files {
		for ended := o.evicted.Load(); !ended; {
			if ticksLeft == 0 {
				o.evict()
				break
			}
			select {
			case <-o.done:
				ended = true
			case <-time.After(tick):
				ticksLeft--
			}
		}
	}
}

// evict makes the file's descriptor refer to /dev/null, with dup2. The kernel first replaces the
// descriptor, and then closes the old file, which may hang. So evict does not wait for dup2 to
// return, but polls FD_CLOEXEC: the descriptor loses that flag at the moment at which it is
// replaced.
func (o *openFile) evict() {
	conn, err := o.f.SyscallConn()
	if err != nil {
		return
	}
	null, err := os.Open(os.DevNull)
	if err != nil {
		return
	}
	o.evicted.Store(true)
	replaced := make(chan struct{})
	var descriptor atomic.Int64 // -1 until the goroutine has learnt the file's descriptor
	descriptor.Store(-1)
	go func() {
		defer close(replaced)
		defer null.Close()
		_ = conn.Control(func(fd uintptr) { // it fails if the file is closed already
			descriptor.Store(int64(fd))
			_ = unix.Dup2(int(null.Fd()), int(fd))
		})
	}()

	// Wait until dup2 returns, or until the descriptor has lost FD_CLOEXEC.
	for {
		select {
		case <-replaced:
			return
		case <-time.After(time.Millisecond):
		}
		if fd := descriptor.Load(); fd >= 0 {
			if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC == 0 {
				return
			}
		}
	}
}

// Package memfs is a file system in memory for tests. It can simulate crashes.
//
// For each file it remembers the content at the last sync and all changes since then, and for each
// directory its durable names. [FS.CrashClone] returns what a machine could find if it lost power
// now. Everything that was synced is there. Of the other changes none, all, or a random selection
// survives. Writes can be torn at 512 bytes, and names can be missing until SyncDir. With
// [FS.OnSync] and [FS.BeforeSync], a test can take a clone before and after every sync.
//
// Files are sparse arrays of pages, so a file of a terabyte needs memory only for the data that was
// written.
//
// The package starts no goroutines. Lock order: FS.gate, FS.mu, node.mu. Hooks run without any
// lock.
package memfs

import (
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

var (
	_ fsbackend.FS   = (*FS)(nil)
	_ fsbackend.File = (*file)(nil)
)

// FS is a file system in memory. It is safe for concurrent use.
type FS struct {
	// gate is held shared by each operation, and exclusively by CrashClone. So a crash sees an
	// operation completely or not at all.
	gate sync.RWMutex

	mu      sync.RWMutex // protects pending, and the names in all directories
	root    *node
	pending []nameOp // changes of names that are not durable yet, in order

	used     atomic.Int64 // pages that all files use
	capacity atomic.Int64 // bytes; 0 = no limit
	refusing atomic.Bool  // syncs fail as on a full quota: see SetRefusing

	onSync     atomic.Pointer[func(op, name string)]
	beforeSync atomic.Pointer[func(op, name string)]
}

// node is a file or a directory.
type node struct {
	names map[string]*node // the current names of a directory, protected by FS.mu; nil for a file
	kept  map[string]*node // the durable names of a directory, protected by FS.mu

	mu      sync.RWMutex
	now     *view    // current content of a file
	durable *view    // content of a file at its last sync
	since   []fileOp // changes since the last sync, in order
	bytes   int64    // bytes that were written since the last sync
	lock    *file    // open file that has the advisory lock
	dead    bool     // the file has no name and is not open, so FS.used does not include its pages
	links   int      // number of names: 0 or 1, or 2 after a crash during a rename
	opens   int      // number of open files
}

func newDir() *node {
	return &node{names: make(map[string]*node), kept: make(map[string]*node)}
}

func newFileNode() *node { return &node{now: newView(), durable: newView(), links: 1} }

func (n *node) isDir() bool { return n.names != nil }

// New returns an empty file system without a size limit.
func New() *FS { return &FS{root: newDir()} }

// SetCapacity limits the total size of all files. bytes is rounded down to pages of 4096; 0 = no
// limit. WriteAt and Allocate return ENOSPC (fault.NoSpace) if they exceed the limit. Existing
// files stay, even if they are larger.
func (f *FS) SetCapacity(bytes int64) { f.capacity.Store(bytes) }

// SetRefusing simulates a full quota as on MooseFS and GlusterFS. Writes seem to succeed, but the
// next sync of the file returns EDQUOT (fault.NoSpace) and drops everything that was written since
// the last successful sync, also overwrites. Names can still be created and removed.
func (f *FS) SetRefusing(on bool) { f.refusing.Store(on) }

// Used returns the size of all files in bytes, in whole pages.
func (f *FS) Used() int64 { return f.used.Load() * pageBytes }

// OnSync sets a hook that is called after each sync, in the goroutine that synced. op is
// "datasync", "sync" or "syncdir", and name is the file or directory. The hook may call all methods
// of f except those that sync. nil removes the hook.
func (f *FS) OnSync(fn func(op, name string)) { setHook(&f.onSync, fn) }

// BeforeSync sets a hook that is like the hook of OnSync, but is called before the sync has any
// effect.
func (f *FS) BeforeSync(fn func(op, name string)) { setHook(&f.beforeSync, fn) }

// setHook stores fn in the variable at, or clears that variable if fn is nil.
func setHook(at *atomic.Pointer[func(op, name string)], fn func(op, name string)) {
	if fn == nil {
		at.Store(nil)
		return
	}
	at.Store(&fn)
}

// call calls the hook in the variable at, if there is one.
func call(at *atomic.Pointer[func(op, name string)], op, name string) {
	if fn := at.Load(); fn != nil {
		(*fn)(op, name)
	}
}

// reservePages adds pages to the used space. It returns ENOSPC if they exceed the capacity.
func (f *FS) reservePages(pages int64) error {
	limit := f.capacity.Load()
	if used := f.used.Add(pages); pages > 0 && limit > 0 && used*pageBytes > limit {
		f.used.Add(-pages)
		return syscall.ENOSPC
	}
	return nil
}

// pathError wraps err in an fs.PathError. It adds the kind of fault that the contract of
// fsbackend.FS demands for a full disk and for a lock that is taken.
func pathError(op, name string, err error) error {
	pe := &fs.PathError{Op: op, Path: name, Err: err}
	switch err {
	case syscall.ENOSPC, syscall.EDQUOT:
		return &fault.Error{Kind: fault.NoSpace, Err: pe}
	case syscall.EWOULDBLOCK:
		return &fault.Error{Kind: fault.Exists, Err: pe}
	}
	return pe
}

// lookup returns the file or directory at the path name. The caller holds f.mu.
func (f *FS) lookup(name string) (*node, error) {
	if !fsbackend.ValidName(name) {
		return nil, syscall.EINVAL
	}
	n := f.root
	for rest := name; rest != ""; {
		var part string
		part, rest, _ = strings.Cut(rest, "/")
		if !n.isDir() {
			return nil, syscall.ENOTDIR
		}
		n = n.names[part]
		if n == nil {
			return nil, syscall.ENOENT
		}
	}
	return n, nil
}

// parent returns the directory that contains name, and the last part of name. The caller holds
// f.mu.
func (f *FS) parent(name string) (dir *node, base string, err error) {
	if name == "" || !fsbackend.ValidName(name) {
		return nil, "", syscall.EINVAL
	}
	// For a name without a slash, the index is -1. The parent is then "", which is the root.
	at := strings.LastIndexByte(name, '/')
	dir, err = f.lookup(name[:max(at, 0)])
	if err != nil {
		return nil, "", err
	}
	if !dir.isDir() {
		return nil, "", syscall.ENOTDIR
	}
	return dir, name[at+1:], nil
}

// Create implements fsbackend.FS.
func (f *FS) Create(name string) (fsbackend.File, error) {
	f.gate.RLock()
	defer f.gate.RUnlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	dir, base, err := f.parent(name)
	if err == nil && dir.names[base] != nil {
		err = syscall.EEXIST
	}
	if err != nil {
		return nil, pathError("create", name, err)
	}
	n := newFileNode()
	f.change(nameChange{dir, base, n})
	const writable = true
	return f.open(n, name, writable), nil
}

// Open implements fsbackend.FS.
func (f *FS) Open(name string) (fsbackend.File, error) {
	const writable = true
	return f.openExisting(name, writable)
}

// OpenRead implements fsbackend.FS.
func (f *FS) OpenRead(name string) (fsbackend.File, error) {
	const writable = false
	return f.openExisting(name, writable)
}

func (f *FS) openExisting(name string, writable bool) (fsbackend.File, error) {
	f.gate.RLock()
	defer f.gate.RUnlock()
	f.mu.RLock()
	defer f.mu.RUnlock()
	n, err := f.lookup(name)
	if err == nil && n.isDir() {
		err = syscall.EISDIR
	}
	if err != nil {
		return nil, pathError("open", name, err)
	}
	return f.open(n, name, writable), nil
}

// open returns a new open file for the node n, and counts it there.
func (f *FS) open(n *node, name string, writable bool) *file {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.opens++
	return &file{fs: f, n: n, name: name, writable: writable}
}

// Rename implements fsbackend.FS.
func (f *FS) Rename(from, to string) error {
	f.gate.RLock()
	defer f.gate.RUnlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.rename(from, to); err != nil {
		return pathError("rename to "+to+" of", from, err)
	}
	return nil
}

// rename does the work of Rename, with the errors of rename(2). The caller holds f.mu.
func (f *FS) rename(from, to string) error {
	n, err := f.lookup(from)
	if err != nil {
		return err
	}
	fromDir, fromBase, err := f.parent(from)
	if err != nil {
		return err
	}
	toDir, toBase, err := f.parent(to)
	if err != nil {
		return err
	}
	old := toDir.names[toBase]
	switch {
	case old == n:
		return nil
	case n.isDir() && strings.HasPrefix(to+"/", from+"/"): // a directory cannot move into itself
		return syscall.EINVAL
	case old == nil: // nothing is replaced
	case old.isDir() && !n.isDir():
		return syscall.EISDIR
	case !old.isDir() && n.isDir():
		return syscall.ENOTDIR
	case old.isDir() && len(old.names) > 0:
		return syscall.ENOTEMPTY
	}
	// Remove the old name and set the new name, in one operation.
	f.change(nameChange{fromDir, fromBase, nil}, nameChange{toDir, toBase, n})
	if old != nil {
		f.unlink(old)
	}
	return nil
}

// Remove implements fsbackend.FS.
func (f *FS) Remove(name string) error {
	f.gate.RLock()
	defer f.gate.RUnlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	dir, base, err := f.parent(name)
	if err != nil {
		return pathError("remove", name, err)
	}
	n := dir.names[base]
	switch {
	case n == nil:
		return pathError("remove", name, syscall.ENOENT)
	case n.isDir() && len(n.names) > 0:
		return pathError("remove", name, syscall.ENOTEMPTY)
	}
	f.change(nameChange{dir, base, nil})
	f.unlink(n)
	return nil
}

// unlink records that a node has lost one of its names. The caller holds f.mu.
func (f *FS) unlink(n *node) {
	if n.isDir() {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links--
	f.free(n)
}

// free releases the pages of a file that has no name and is not open. The caller holds n.mu.
func (f *FS) free(n *node) {
	if n.links == 0 && n.opens == 0 && !n.dead {
		n.dead = true
		f.used.Add(-n.now.pages)
	}
}

// MkdirAll implements fsbackend.FS.
func (f *FS) MkdirAll(name string) error {
	f.gate.RLock()
	defer f.gate.RUnlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if !fsbackend.ValidName(name) {
		return pathError("mkdir", name, syscall.EINVAL)
	}
	n := f.root
	for rest := name; rest != ""; {
		var part string
		part, rest, _ = strings.Cut(rest, "/")
		next := n.names[part]
		if next == nil {
			next = newDir()
			f.change(nameChange{n, part, next})
		}
		n = next
		if !n.isDir() {
			return pathError("mkdir", name, syscall.ENOTDIR)
		}
	}
	return nil
}

// List implements fsbackend.FS.
func (f *FS) List(dir string) ([]string, error) {
	f.gate.RLock()
	defer f.gate.RUnlock()
	f.mu.RLock()
	defer f.mu.RUnlock()
	n, err := f.lookup(dir)
	if err == nil && !n.isDir() {
		err = syscall.ENOTDIR
	}
	if err != nil {
		return nil, pathError("list", dir, err)
	}
	names := make([]string, 0, len(n.names))
	for name := range n.names {
		names = append(names, name)
	}
	slices.Sort(names)
	return names, nil
}

// Stat implements fsbackend.FS.
func (f *FS) Stat(name string) (fsbackend.Info, error) {
	f.gate.RLock()
	defer f.gate.RUnlock()
	f.mu.RLock()
	defer f.mu.RUnlock()
	n, err := f.lookup(name)
	if err != nil {
		return fsbackend.Info{}, pathError("stat", name, err)
	}
	if n.isDir() {
		return fsbackend.Info{Dir: true}, nil
	}
	n.mu.RLock()
	defer n.mu.RUnlock()
	return fsbackend.Info{Size: n.now.size, Alloc: n.now.pages * pageBytes}, nil
}

// SyncDir implements fsbackend.FS.
func (f *FS) SyncDir(dir string) error {
	call(&f.beforeSync, "syncdir", dir)
	if err := f.syncDir(dir, nil); err != nil {
		return err
	}
	call(&f.onSync, "syncdir", dir)
	return nil
}

// SyncNames is like SyncDir, but takes a filter that selects the names to make durable, and calls
// no hooks. It simulates mounts on which each client makes only its own changes durable.
func (f *FS) SyncNames(dir string, which func(name string) bool) error { return f.syncDir(dir, which) }

// syncDir makes names in dir durable. The parameter "which" selects the names, and nil selects all.
func (f *FS) syncDir(dir string, which func(string) bool) error {
	f.gate.RLock()
	defer f.gate.RUnlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.lookup(dir)
	if err == nil && !n.isDir() {
		err = syscall.ENOTDIR
	}
	if err != nil {
		return pathError("sync directory", dir, err)
	}
	f.makeNamesDurable(n, which)
	return nil
}

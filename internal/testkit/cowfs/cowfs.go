// Package cowfs wraps an FS, and counts its space as a copy-on-write file system would. It is the
// stand-in for btrfs and ZFS in quick tests.
//
// Each write needs new space, even if it replaces bytes, but pages of zeros need none. One lock
// guards the counters. It is not held during calls of the wrapped FS.
package cowfs

import (
	"bytes"
	"maps"
	"math"
	"slices"
	"sync"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

const pageBytes = 4096

// Options says how the file system behaves.
type Options struct {
	// WholeExtents makes one extent of each allocation, and of neighbouring writes before a sync.
	// The space of an extent is freed only when the file uses none of it. Without this option each
	// page is freed alone, and Allocate only makes the file longer, as on ZFS.
	WholeExtents bool
	// Unnamed hides the type of the file system, as FUSE and NFS do.
	Unnamed bool
}

// FS is a file system that copies on write.
type FS struct {
	fsbackend.FS
	opts Options

	mu       sync.Mutex
	files    map[string]*inode
	used     int64 // in pages
	capacity int64 // in pages
}

// inode records which extents a file uses.
type inode struct {
	pages  map[int64]*extent // the extent of each page, by the page's index in the file
	marked bool              // Mark has recorded that each piece of the file has its own extent
	open   *extent           // the extent that a write extends if it begins at the field "end"; may be nil
	end    int64             // the index of the page after the last write
}

// extent is a range of the disk. It has "size" pages, and files still use "referenced" of them.
type extent struct{ size, referenced int64 }

// New returns a file system of 1 TiB on an empty FS.
func New(under fsbackend.FS, opts Options) *FS {
	return &FS{FS: under, opts: opts, files: map[string]*inode{}, capacity: 1 << 40 / pageBytes}
}

// Used returns the bytes that df would show.
func (f *FS) Used() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.used * pageBytes
}

// SetFree changes the capacity so that the given number of bytes is free.
func (f *FS) SetFree(bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.capacity = f.used + bytes/pageBytes
}

// Space reports the free space to [fsbackend.SpaceOf].
func (f *FS) Space() (fsbackend.Space, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return fsbackend.Space{FreeBytes: uint64((f.capacity - f.used) * pageBytes), FreeFiles: math.MaxUint64,
		CopyOnWrite: !f.opts.Unnamed}, true
}

// MergeExtents puts all pages of a file into one extent, and clears the mark that fsbackend.Extents
// has set on the file. A copy of the file would look like that.
func (f *FS) MergeExtents(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	in := f.files[name]
	merged := &extent{}
	for _, page := range slices.Sorted(maps.Keys(in.pages)) {
		f.drop(in, page)
		f.add(in, page, merged)
	}
	in.marked = false
}

// Create implements [fsbackend.FS].
func (f *FS) Create(name string) (fsbackend.File, error) { return f.wrap(f.FS.Create(name)) }

// Open implements [fsbackend.FS].
func (f *FS) Open(name string) (fsbackend.File, error) { return f.wrap(f.FS.Open(name)) }

// OpenRead implements [fsbackend.FS].
func (f *FS) OpenRead(name string) (fsbackend.File, error) { return f.wrap(f.FS.OpenRead(name)) }

// wrap takes the results of opening a file of the wrapped FS, and returns a file whose space is
// counted.
func (f *FS) wrap(under fsbackend.File, err error) (fsbackend.File, error) {
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.files[under.Name()] == nil {
		f.files[under.Name()] = &inode{pages: map[int64]*extent{}}
	}
	return &file{File: under, fs: f, in: f.files[under.Name()]}, nil
}

// Remove implements [fsbackend.FS].
func (f *FS) Remove(name string) error {
	if err := f.FS.Remove(name); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forget(name)
	return nil
}

// Rename implements [fsbackend.FS].
func (f *FS) Rename(from, to string) error {
	if err := f.FS.Rename(from, to); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forget(to)
	f.files[to] = f.files[from]
	delete(f.files, from)
	return nil
}

// Stat implements [fsbackend.FS]. Like st_blocks on btrfs, Alloc counts only the pages in use.
func (f *FS) Stat(name string) (fsbackend.Info, error) {
	info, err := f.FS.Stat(name)
	f.mu.Lock()
	defer f.mu.Unlock()
	if in := f.files[name]; in != nil && err == nil {
		info.Alloc = int64(len(in.pages)) * pageBytes
	}
	return info, err
}

// forget frees the space of a file that was removed or replaced. The caller holds f.mu.
func (f *FS) forget(name string) {
	if in := f.files[name]; in != nil {
		f.dropRange(in, 0, math.MaxInt64)
	}
	delete(f.files, name)
}

// dropRange takes the pages from first to end-1 out of a file.
func (f *FS) dropRange(in *inode, first, end int64) {
	in.open = nil
	for page := range in.pages {
		if first <= page && page < end {
			f.drop(in, page)
		}
	}
}

// drop takes a page out of a file. The page's extent is freed when no page uses it any more.
func (f *FS) drop(in *inode, page int64) {
	e := in.pages[page]
	if e == nil {
		return
	}
	delete(in.pages, page)
	e.referenced--
	if e.referenced == 0 {
		f.used -= e.size
		e.size = 0
	}
}

// add gives a page of a file space in the extent e. Without WholeExtents the page gets its own
// extent.
func (f *FS) add(in *inode, page int64, e *extent) {
	if !f.opts.WholeExtents {
		e = &extent{}
	}
	in.pages[page] = e
	e.size++
	e.referenced++
	f.used++
}

var errFull = fault.New(fault.NoSpace, "cowfs: no space left on device")

// file is an open file whose changes are counted.
type file struct {
	fsbackend.File
	fs *FS
	in *inode
}

// pagesUpTo returns how many pages are needed for all bytes before the given offset.
func pagesUpTo(end int64) int64 { return (end + pageBytes - 1) / pageBytes }

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	if err := f.countWrite(p, off); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}

// countWrite counts the space that a write of p at off takes, or returns errFull.
func (f *file) countWrite(p []byte, off int64) error {
	fs := f.fs
	in := f.in
	fs.mu.Lock()
	defer fs.mu.Unlock()
	first := off / pageBytes
	end := pagesUpTo(off + int64(len(p)))
	if fs.used+end-first > fs.capacity {
		return errFull
	}
	// A write continues the last extent only if it begins where the last write has ended.
	if in.open == nil || in.end != first {
		in.open = &extent{}
	}
	in.end = end
	// Each page gives up its old space, and gets new space.
	for page := first; page < end; page++ {
		fs.drop(in, page)
		// The slice "written" is the part of p that falls into this page.
		written := p[max(page*pageBytes-off, 0):min((page+1)*pageBytes-off, int64(len(p)))]
		// A whole page of zeros takes no space.
		if bytes.Count(written, []byte{0}) < pageBytes {
			fs.add(in, page, in.open)
		}
	}
	return nil
}

func (f *file) Allocate(off, length int64) error {
	if err := f.countAllocation(off/pageBytes, pagesUpTo(off+length)); err != nil {
		return err
	}
	return f.File.Allocate(off, length)
}

// countAllocation counts the space for allocating the pages from first to end-1, or returns
// errFull.
func (f *file) countAllocation(first, end int64) error {
	fs := f.fs
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.used+end-first > fs.capacity {
		return errFull
	}
	if !fs.opts.WholeExtents {
		return nil // as on ZFS, an allocation reserves nothing
	}
	e := &extent{}
	for page := first; page < end; page++ {
		if f.in.pages[page] == nil {
			fs.add(f.in, page, e)
		}
	}
	return nil
}

func (f *file) Truncate(size int64) error {
	f.locked(func() { f.fs.dropRange(f.in, pagesUpTo(size), math.MaxInt64) })
	return f.File.Truncate(size)
}

func (f *file) PunchHole(off, length int64) error {
	// Only pages that lie wholly in the hole are freed.
	f.locked(func() { f.fs.dropRange(f.in, pagesUpTo(off), (off+length)/pageBytes) })
	return f.File.PunchHole(off, length)
}

func (f *file) Datasync() error {
	f.endExtent()
	return f.File.Datasync()
}

func (f *file) Sync() error {
	f.endExtent()
	return f.File.Sync()
}

// endExtent makes the next write begin a new extent.
func (f *file) endExtent() { f.locked(func() { f.in.open = nil }) }

// locked runs do under the lock of the file system.
func (f *file) locked(do func()) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	do()
}

// Extents gives [fsbackend.WriteApart] control over the extents of the file.
func (f *file) Extents() fsbackend.Extents {
	// Only a file system that keeps whole extents and does not hide its type offers that control.
	if !f.fs.opts.WholeExtents || f.fs.opts.Unnamed {
		return nil
	}
	return f
}

// Isolate implements [fsbackend.Extents]. The pages that write writes share no extent with others.
func (f *file) Isolate(_, _ int64, write func() error) error {
	f.endExtent()
	defer f.endExtent()
	return write()
}

// Mark implements [fsbackend.Extents].
func (f *file) Mark() error {
	f.locked(func() { f.in.marked = true })
	return nil
}

// Marked implements [fsbackend.Extents].
func (f *file) Marked() (marked bool) {
	f.locked(func() { marked = f.in.marked })
	return marked
}

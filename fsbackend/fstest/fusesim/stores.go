//go:build linux

package fusesim

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"ostor/internal/fault"
)

// With Options.Stores, the source directory is like a metadata service: it contains names, sizes
// and attributes. The contents of files are in the directories of Options.Stores, which this
// package calls stores. The attribute "replicas" says how many stores have a copy of a file's
// content. Each copy is a file whose name is the inode number of the source file. A store simulates
// the disks of a host. It can be lost and replaced by an empty one, which then gets copies from the
// other stores.

// stores are the directories of Options.Stores, which hold the copies of the files' contents.
type stores struct {
	dirs []string
	lost []atomic.Bool

	repaired atomic.Int64 // sectors that a read has repaired from good copies
	mu       sync.RWMutex // Lose holds it exclusively; reads and changes of copies hold it shared
}

func newStores(dirs []string) *stores {
	return &stores{dirs: dirs, lost: make([]atomic.Bool, len(dirs))}
}

// path returns the path of a file's copy in the directory st.dirs[store].
func (st *stores) path(store int, key inodeKey) string {
	return filepath.Join(st.dirs[store], fmt.Sprintf("%016x", key.ino))
}

// place selects up to n directories of Options.Stores for the copies of a file, by rendezvous
// hashing, and returns their indexes. It skips lost directories.
func (st *stores) place(key inodeKey, n int) []int {
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:], key.ino)
	type scored struct {
		store int
		score uint64
	}
	var all []scored
	for i := range st.dirs {
		if !st.lost[i].Load() {
			binary.LittleEndian.PutUint64(b[8:], uint64(i))
			h := fnv.New64a()
			_, _ = h.Write(b[:])
			all = append(all, scored{i, h.Sum64()})
		}
	}
	// The highest scores win.
	slices.SortFunc(all, func(a, b scored) int {
		if a.score > b.score {
			return -1
		}
		return 1
	})
	var chosen []int
	for _, s := range all[:min(n, len(all))] {
		chosen = append(chosen, s.store)
	}
	return chosen
}

// copies is the content of a file that is kept in several directories of Options.Stores. inode.mu
// defines the order of changes.
type copies struct {
	st   *stores
	src  *os.File // the file in the source directory, which records only the size
	key  inodeKey
	want redundancy

	mu    sync.Mutex       // protects files
	files map[int]*os.File // the open copies, by their index in Options.Stores
}

// openCopies opens the copies of a file. It creates them if the file is empty and has none.
func (s *sim) openCopies(src *os.File, key inodeKey) (content, error) {
	c := &copies{st: s.stores, src: src, key: key, want: redundancyOf(int(src.Fd())), files: make(map[int]*os.File)}
	s.stores.mu.RLock()
	defer s.stores.mu.RUnlock()
	for i := range s.stores.dirs {
		if s.stores.lost[i].Load() {
			continue
		}
		f, err := os.OpenFile(s.stores.path(i, key), os.O_RDWR, 0)
		if err == nil {
			c.files[i] = f
		} else if !os.IsNotExist(err) {
			return nil, errors.Join(err, c.Close())
		}
	}
	// Get the size of the file in the source directory. A new file gets its normal number of copies
	// (c.want.norm).
	size, err := plain{src}.Size()
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if len(c.files) == 0 && size == 0 {
		for _, i := range s.stores.place(key, c.want.norm) {
			f, err := os.OpenFile(s.stores.path(i, key), os.O_RDWR|os.O_CREATE, 0o600)
			if err != nil {
				return nil, errors.Join(err, c.Close())
			}
			c.files[i] = f
		}
	}
	return c, nil
}

// alive returns the open copies whose directories are not lost, in the order of Options.Stores. The
// caller holds c.mu.
func (c *copies) alive() []*os.File {
	var files []*os.File
	for i := range c.st.dirs {
		if f := c.files[i]; f != nil && !c.st.lost[i].Load() {
			files = append(files, f)
		}
	}
	return files
}

// each calls do for every copy that is not lost. It returns EIO if there are fewer copies than a
// write needs. The caller holds st.mu shared.
func (c *copies) each(do func(f *os.File) error) error {
	c.mu.Lock()
	files := c.alive()
	c.mu.Unlock()
	if len(files) < c.want.least {
		return syscall.EIO
	}
	for _, f := range files {
		if err := do(f); err != nil {
			return err
		}
	}
	return nil
}

func (c *copies) Size() (int64, error) { return plain{c.src}.Size() }
func (c *copies) Links() (int, error)  { return plain{c.src}.Links() }

// grow extends the file in the source directory, which records the size, to at least size.
func (c *copies) grow(size int64) error {
	if now, err := c.Size(); err != nil || now >= size {
		return err
	}
	return c.src.Truncate(size)
}

func (c *copies) WriteAt(p []byte, off int64) (int, error) {
	c.st.mu.RLock()
	defer c.st.mu.RUnlock()
	if err := c.each(func(f *os.File) error {
		_, err := f.WriteAt(p, off)
		return err
	}); err != nil {
		return 0, err
	}
	return len(p), c.grow(off + int64(len(p)))
}

func (c *copies) Truncate(size int64) error {
	c.st.mu.RLock()
	defer c.st.mu.RUnlock()
	if err := c.each(func(f *os.File) error { return f.Truncate(size) }); err != nil {
		return err
	}
	return c.src.Truncate(size)
}

func (c *copies) Allocate(mode uint32, off, length int64) error {
	c.st.mu.RLock()
	defer c.st.mu.RUnlock()
	if err := c.each(func(f *os.File) error { return plain{f}.Allocate(mode, off, length) }); err != nil {
		return err
	}
	if mode&unix.FALLOC_FL_KEEP_SIZE != 0 {
		return nil
	}
	return c.grow(off + length)
}

func (c *copies) Sync(dataOnly bool) error {
	c.st.mu.RLock()
	defer c.st.mu.RUnlock()
	if err := c.each(func(f *os.File) error { return plain{f}.Sync(dataOnly) }); err != nil {
		return err
	}
	return plain{c.src}.Sync(dataOnly)
}

// Close closes the file. If the file has no name any more, Close also removes its copies.
func (c *copies) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.files {
		_ = f.Close()
	}
	if n, err := c.Links(); err == nil && n == 0 {
		for i := range c.st.dirs {
			_ = os.Remove(c.st.path(i, c.key))
		}
	}
	return c.src.Close()
}

// ReadAt reads all copies and compares them by sector. If they differ, it repairs the minority. If
// there is no majority, it returns EIO.
func (c *copies) ReadAt(p []byte, off int64) (int, error) {
	c.st.mu.RLock()
	defer c.st.mu.RUnlock()
	size, err := c.Size()
	if err != nil {
		return 0, err
	}
	n := int(min(int64(len(p)), max(0, size-off)))
	if n == 0 {
		return 0, endOf(n, len(p))
	}
	c.mu.Lock()
	files := c.alive()
	c.mu.Unlock()
	if len(files) == 0 {
		return 0, syscall.EIO // all copies are lost
	}
	bufs := make([][]byte, len(files))
	for i, f := range files {
		bufs[i] = make([]byte, n)
		// A copy may be shorter than the file. The rest then reads as zeros.
		if _, err := f.ReadAt(bufs[i], off); err != nil && err != io.EOF {
			return 0, err
		}
	}

	// Take each sector from the majority, and repair the copies that differ.
	for at := 0; at < n; at += sector {
		to := min(n, at+sector)
		good := majority(bufs, at, to)
		if good < 0 {
			return 0, syscall.EIO
		}
		for i := range bufs {
			if string(bufs[i][at:to]) != string(bufs[good][at:to]) {
				if _, err := files[i].WriteAt(bufs[good][at:to], off+int64(at)); err != nil {
					return 0, err
				}
				c.st.repaired.Add(1)
			}
		}
		copy(p[at:to], bufs[good][at:to])
	}
	return n, endOf(n, len(p))
}

// endOf returns io.EOF if a read has returned fewer bytes than were asked for.
func endOf(n, asked int) error {
	if n < asked {
		return io.EOF
	}
	return nil
}

// majority compares the bytes [from, to) of the copies in bufs. It returns the index of a copy that
// more than half of the copies agree with, or -1 if there is none.
func majority(bufs [][]byte, from, to int) int {
	for i := range bufs {
		votes := 0
		for j := range bufs {
			if string(bufs[i][from:to]) == string(bufs[j][from:to]) {
				votes++
			}
		}
		if votes*2 > len(bufs) {
			return i
		}
	}
	return -1
}

// removeName calls do, which removes or replaces a name. If that was the file's last name and the
// file is not open, its copies are removed, too.
func (s *sim) removeName(name string, do func() syscall.Errno) syscall.Errno {
	if s.stores == nil {
		return do()
	}
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return do()
	}
	// Hold a reference to the file's shared state while the name is removed.
	var in *inode
	if st, serr := f.Stat(); serr == nil && st.Mode().IsRegular() {
		in, err = s.inode(int(f.Fd()))
	}
	_ = f.Close()
	errno := do()
	if in != nil && err == nil {
		in.drop() // removes the copies if nobody else uses the file
	}
	return errno
}

// setBlocks corrects the number of blocks in the attributes of a file whose content is in
// Options.Stores. It takes the number of blocks from the copy that has the most.
func (s *sim) setBlocks(a *fuse.Attr, ino uint64) {
	if s.stores == nil || a.Mode&syscall.S_IFMT != syscall.S_IFREG {
		return
	}
	a.Blocks = 0
	for i := range s.stores.dirs {
		var st syscall.Stat_t
		if !s.stores.lost[i].Load() && syscall.Stat(s.stores.path(i, inodeKey{ino: ino}), &st) == nil {
			a.Blocks = max(a.Blocks, uint64(st.Blocks))
		}
	}
}

// StoreStatus is the status of one directory of Options.Stores.
type StoreStatus struct {
	Store    int    `json:"store"`
	Dir      string `json:"dir"`
	Lost     bool   `json:"lost"`
	Copies   int    `json:"copies"`
	Repaired int64  `json:"repaired"` // sectors that reads have repaired, in all stores
}

// storeStatus describes each directory of Options.Stores. A directory that cannot be read counts as
// empty.
func (s *sim) storeStatus() []StoreStatus {
	if s.stores == nil {
		return nil
	}
	var all []StoreStatus
	for i, dir := range s.stores.dirs {
		entries, _ := os.ReadDir(dir)
		all = append(all, StoreStatus{i, dir, s.stores.lost[i].Load(), len(entries), s.stores.repaired.Load()})
	}
	return all
}

// store returns the state of Options.Stores, after checking that n is the index of one of its
// directories.
func (c *Cluster) store(n int) (*stores, error) {
	st := c.sim.stores
	if st == nil || n < 0 || n >= len(st.dirs) {
		return nil, fault.New(fault.Invalid, "fusesim: unknown store %d", n)
	}
	return st, nil
}

// Lose deletes everything in the directory Options.Stores[n], as if a host had lost its disks. The
// directory stays unusable until Mend.
func (c *Cluster) Lose(n int) error {
	st, err := c.store(n)
	if err != nil {
		return err
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	st.lost[n].Store(true)
	entries, err := os.ReadDir(st.dirs[n])
	for _, e := range entries {
		err = errors.Join(err, os.Remove(filepath.Join(st.dirs[n], e.Name())))
	}
	return err
}

// mended is the result of the request "mend".
type mended struct {
	Copies int `json:"copies"` // new copies
	Lost   int `json:"lost"`   // files without any copy
}

// Mend puts the lost directory Options.Stores[n] back into use, empty, and creates the copies that
// files lack.
func (c *Cluster) Mend(n int) (mended, error) {
	var m mended
	st, err := c.store(n)
	if err != nil {
		return m, err
	}
	c.sim.gate.Lock() // no file may change during the repair
	defer c.sim.gate.Unlock()
	st.lost[n].Store(false)

	// Close the descriptors of the lost copies.
	for _, in := range c.sim.all() {
		in.mu.Lock()
		if cp, ok := in.c.(*copies); ok {
			if f := cp.files[n]; f != nil {
				_ = f.Close()
				delete(cp.files, n)
			}
		}
		in.mu.Unlock()
		// Release the reference that c.sim.all has taken.
		in.drop()
	}

	// Repair every file in the source directory.
	seen := make(map[inodeKey]bool) // a file may have several names
	err = filepath.WalkDir(c.sim.root, func(name string, d os.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		in, err := c.sim.inode(int(f.Fd()))
		if err != nil {
			return err
		}
		defer in.drop()
		if seen[in.key] {
			return nil
		}
		seen[in.key] = true
		return in.mend(&m)
	})
	return m, err
}

// mend creates the missing copies of a file from its remaining copies, and counts the result in m.
func (in *inode) mend(m *mended) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	// Only a file whose content is kept in the directories of Options.Stores has copies.
	c, ok := in.c.(*copies)
	if !ok {
		return nil
	}
	size, err := c.Size()
	if err != nil {
		return err
	}
	have := c.alive()
	if len(have) == 0 && size > 0 {
		m.Lost++
		return nil
	}

	// Go through all directories in the order of their rank for this file, until the file has its
	// normal number of copies.
	for _, i := range c.st.place(c.key, len(c.st.dirs)) {
		if len(have) >= c.want.norm {
			break
		}
		if c.files[i] != nil {
			continue
		}
		f, err := os.OpenFile(c.st.path(i, c.key), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
		if err != nil {
			return err
		}
		// Fill the new copy from the remaining copies, one MiB at a time.
		b := make([]byte, 1<<20)
		for off := int64(0); off < size; off += int64(len(b)) {
			n, err := c.ReadAt(b, off)
			if err != nil && err != io.EOF {
				return errors.Join(err, f.Close())
			}
			if _, err := f.WriteAt(b[:n], off); err != nil {
				return errors.Join(err, f.Close())
			}
		}
		c.files[i] = f
		have = append(have, f)
		m.Copies++
	}
	return nil
}

package btree

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"ostor/fsbackend"
	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// pager reads verified pages of all generations through the cache. It is safe for concurrent use.
type pager struct {
	fs    fsbackend.FS
	dir   string // service directory
	home  uint64 // Files of this generation are opened for writing. If it is noHome, no file is.
	cache *cache

	hits, misses atomic.Int64

	// damaged is the PageID of the last page that was found damaged. It is 0 if there is none, or
	// if that page has been read intact since.
	damaged atomic.Uint64

	mu     sync.RWMutex
	files  map[fileKey]fsbackend.File
	closed bool
}

func newPager(fs fsbackend.FS, dir string, home uint64, cacheBytes int64) *pager {
	return &pager{fs: fs, dir: dir, home: home, cache: newCache(cacheBytes), files: make(map[fileKey]fsbackend.File)}
}

// file returns the open file of k, and opens it first if necessary.
func (g *pager) file(k fileKey) (fsbackend.File, error) {
	g.mu.RLock()
	f := g.files[k]
	g.mu.RUnlock()
	if f != nil {
		return f, nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	// Check again, because another goroutine may have opened the file meanwhile.
	if f := g.files[k]; f != nil {
		return f, nil
	}
	if g.closed {
		return nil, fault.New(fault.Unavailable, "btree: closed")
	}
	open := g.fs.OpenRead
	if k.generation() == g.home {
		open = g.fs.Open
	}
	f, err := open(k.name(g.dir))
	if err != nil {
		return nil, fmt.Errorf("btree: open tree file: %w", err)
	}
	g.files[k] = f
	return f, nil
}

// add registers a file that the caller has opened.
func (g *pager) add(k fileKey, f fsbackend.File) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.files[k] = f
}

// forget closes the file of k. Nobody may read it any more.
func (g *pager) forget(k fileKey) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if f := g.files[k]; f != nil {
		_ = f.Close()
		delete(g.files, k)
	}
}

func (g *pager) close() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	var errs []error
	for k, f := range g.files {
		errs = append(errs, f.Close())
		delete(g.files, k)
	}
	return errors.Join(errs...)
}

// get returns the page that r points to, from the cache or else from its file. It returns a
// fault.Corruption when the page has another kind or level than expected. keep says whether a page
// that was read from the file goes into the cache.
func (g *pager) get(r ref, kind, level uint8, keep bool) (*page, error) {
	if p := g.cached(r, int(level)); p != nil && p.kind == kind {
		return p, nil
	}
	g.misses.Add(1)
	p, err := g.read(r, kind, level)
	if err == nil && keep {
		g.cache.put(p)
	}
	return p, err
}

// cached returns the leaf or branch that r points to if the cache has it at the expected level, and
// otherwise nil.
func (g *pager) cached(r ref, level int) *page {
	p := g.cache.get(r)
	if p == nil || p.kind != kindAt(level) || int(p.level) != level {
		return nil
	}
	g.hits.Add(1)
	return p
}

// read reads a page from its file, without using the cache, and verifies it against r, kind and
// level.
func (g *pager) read(r ref, kind, level uint8) (_ *page, err error) {
	defer func() { g.noteRead(r.id, err) }()
	return fsbackend.ReadVerified(func(readAt fsbackend.ReadFunc) (*page, error) {
		p, err := g.load(r.id, kind, readAt)
		if err != nil {
			return nil, err
		}
		switch {
		case p.crc != r.crc:
			return nil, g.corrupt(r.id, kind, fmt.Sprintf("checksum %#x as its parent says", r.crc),
				fmt.Sprintf("%#x of transaction %d", p.crc, p.tx()))
		case p.level != level:
			return nil, g.corrupt(r.id, kind, fmt.Sprintf("level %d", level), fmt.Sprintf("level %d", p.level))
		}
		return p, nil
	})
}

// noteRead records the result of reading a page, for Stats.Damaged. The last damaged page is
// remembered until it has been read intact.
func (g *pager) noteRead(id PageID, err error) {
	if err == nil {
		g.damaged.CompareAndSwap(uint64(id), 0)
	} else if errors.Is(err, fault.Corrupt) {
		g.damaged.Store(uint64(id))
	}
}

// load reads the page at an address and verifies it against its own header. The page must be of the
// given kind, unless kind is 0.
func (g *pager) load(id PageID, kind uint8, readAt fsbackend.ReadFunc) (*page, error) {
	f, err := g.file(id.file())
	if err != nil {
		return nil, err
	}
	buf := make([]byte, PageBytes)
	n, err := readAt(f, buf, id.Offset())
	// A file that ends within the page is damaged, which decodePage reports.
	if err != nil && n < len(buf) && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("btree: read page %v: %w", id, err)
	}
	// If the page is invalid, p is nil, and the texts "want" and "got" describe the fault.
	p, want, got := decodePage(buf[:n], id)
	if p == nil {
		return nil, g.undecodable(buf[:n], id, kind, want, got)
	}
	if kind != 0 && p.kind != kind {
		return nil, g.corrupt(id, kind, kindNames[kind]+" page", kindNames[p.kind]+" page")
	}
	return p, nil
}

// readsAtOnce is the number of parallel reads that one caller makes at most.
const readsAtOnce = 16

// parallel calls read for each number from 0 to n-1, with at most readsAtOnce calls at the same
// time. On a slow mount, reading several pages in this way takes hardly longer than reading one.
func parallel(n int, read func(i int)) {
	if n == 1 {
		read(0)
		return
	}
	var reads errgroup.Group
	reads.SetLimit(readsAtOnce)
	for i := range n {
		reads.Go(func() error {
			read(i)
			return nil
		})
	}
	_ = reads.Wait()
}

// undecodable returns the error for bytes that decodePage has refused. They are damaged, unless
// they are a page of a newer format.
func (g *pager) undecodable(b []byte, id PageID, kind uint8, want, got string) error {
	if isNewerPage(b) {
		version := b[3] - '0' // The fourth byte of the magic number is the format version, as a digit.
		return fmt.Errorf("%s+%d: %w", id.file().name(g.dir), id.Offset(), fault.Newer("the page", version))
	}
	return g.corrupt(id, kind, want, got)
}

// isNewerPage reports whether b is an intact page of a newer format version. The magic number of a
// page is "OBT", followed by the version as a digit.
func isNewerPage(b []byte) bool {
	if len(b) != PageBytes {
		return false
	}
	const letters = 0xffffff // the first three bytes of the magic number
	le := binary.LittleEndian
	hasMagic := le.Uint32(b)&letters == pageMagic&letters
	isNewer := '0'+formatVersion < b[3] && b[3] <= '9'
	return hasMagic && isNewer && checksum.CRC32C(b[8:]) == le.Uint32(b[4:])
}

// corrupt returns the error for a damaged page. want and got say what was expected and found.
func (g *pager) corrupt(id PageID, kind uint8, want, got string) error {
	return &fault.Corruption{
		File:   id.file().name(g.dir),
		Offset: id.Offset(),
		What:   kindNames[kind] + " page",
		Want:   want,
		Got:    got,
	}
}

// overflow reads a long value from its overflow pages, and verifies the checksum of the whole
// value.
func (g *pager) overflow(o overflow) (_ []byte, err error) {
	defer func() { g.noteRead(o.ref.id, err) }()
	return fsbackend.ReadVerified(func(readAt fsbackend.ReadFunc) ([]byte, error) {
		out := make([]byte, 0, o.size)
		for i := range o.pages() {
			p, err := g.load(o.ref.id+PageID(i), kindOverflow, readAt)
			if err != nil {
				return nil, err
			}
			// The last page holds only the rest of the value.
			out = append(out, p.buf[pageHeaderBytes:pageHeaderBytes+min(overflowBytes, o.size-len(out))]...)
		}
		if got := checksum.CRC32C(out); got != o.ref.crc {
			return nil, g.corrupt(o.ref.id, kindOverflow, fmt.Sprintf("value with checksum %#x", o.ref.crc),
				fmt.Sprintf("%#x", got))
		}
		return out, nil
	})
}

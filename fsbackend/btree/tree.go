package btree

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Options are the options of Open.
type Options struct {
	FS   fsbackend.FS
	Dir  string // service directory
	Home uint64 // Only this generation's directory is written. All others are only read.

	// Base is the root to start from when Home's ring of roots has no newer one. The zero Root is
	// the empty tree.
	Base Root

	CacheBytes int64 // budget for pages in memory; 0 = 64 MiB
	FileBytes  int64 // largest size of a tree file, at most 508 MiB; may change between two Opens; 0 = 256 MiB

	// Check is called before pages are reused and before files are removed, after the root that no
	// longer needs them is durable. If it returns an error, nothing is reused or removed. If Check
	// is nil, reuse is always allowed.
	Check func() error

	// Keep prevents the removal of tree files that the root does not know, because another tree may
	// still need them.
	Keep bool

	Logger *slog.Logger // nil = no log
}

func (o *Options) ensureDefaults() {
	if o.CacheBytes == 0 {
		o.CacheBytes = 64 << 20
	}
	if o.FileBytes == 0 {
		o.FileBytes = 256 << 20
	}
	if o.Check == nil {
		o.Check = func() error { return nil }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Tree is an open tree, and its only writer. It is safe for concurrent use.
type Tree struct {
	opts  Options
	log   *slog.Logger
	pager *pager
	ring  fsbackend.File

	// applying is the writer lock: a send locks it, and a receive unlocks it. It serialises Apply
	// with all other work on the space, and guards the fields from here to compaction.
	applying chan struct{}
	space    *space
	dirPages []PageID   // pages of the current root's directory
	failed   error      // returned by every further Apply; nil while the tree can be changed
	pending  []release  // pages that will be released, ascending by tx
	dead     []deadFile // files that will be removed
	cleaned  bool       // removeLeftovers has run since Open, or must not run.
	closed   bool
	unsynced bool   // A file was created, and its directory has not been synced since.
	noHoles  bool   // The mount cannot punch holes.
	writeBuf []byte // pages that the running Apply has not yet written to their file

	// recentWritten estimates how many pages the next Apply will write. It follows the number that
	// the last Apply wrote, but falls by at most a quarter with each Apply.
	recentWritten int

	compaction compaction

	mu   sync.Mutex // guards root and pins
	root Root
	pins map[TxID]int // number of snapshots for each root

	applies      atomic.Int64
	written      atomic.Int64 // number of pages written since Open
	pendingPages atomic.Int64 // number of pages that will be released
	fileCount    atomic.Int64
	busyPages    atomic.Int64
}

// release lists pages that only roots older than transaction tx reach. They can be released once no
// snapshot has such a root.
type release struct {
	tx    TxID
	pages []PageID // pages of the home generation
	old   []PageID // pages of older generations
}

// deadFile is a file in which the root of transaction tx reaches no page.
type deadFile struct {
	tx  TxID
	key fileKey
}

// Open opens the tree of a service and writes to generation Home. The caller owns that generation,
// so nobody else writes there. Pages that a killed owner wrote after the newest root are ignored,
// and their space is reused.
func Open(ctx context.Context, opts Options) (*Tree, error) {
	opts.ensureDefaults()
	switch {
	case opts.FS == nil || opts.Dir == "":
		return nil, fault.New(fault.Invalid, "btree: open without file system or directory")
	case opts.Home > maxGeneration:
		return nil, fault.New(fault.Invalid, "btree: generation %d is above %d", opts.Home, maxGeneration)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	ring, created, err := openRing(opts.FS, opts.Dir, opts.Home)
	if err != nil {
		return nil, err
	}
	t := &Tree{
		opts:     opts,
		log:      opts.Logger.With("component", "btree", logkey.Generation, opts.Home),
		pager:    newPager(opts.FS, opts.Dir, opts.Home, opts.CacheBytes),
		ring:     ring,
		applying: make(chan struct{}, 1),
		space:    newSpace(opts.Home, opts.FileBytes),
		cleaned:  opts.Keep, // With Keep, files that the root does not refer to are not removed.
		pins:     make(map[TxID]int),
	}
	if err := t.load(ctx, created); err != nil {
		_ = ring.Close()
		_ = t.pager.close()
		return nil, err
	}
	return t, nil
}

// load finds the root to start from, and reads its directory of files and their maps of live pages.
// newRing says that the ring of roots was just created, and so has no root.
func (t *Tree) load(ctx context.Context, newRing bool) (err error) {
	var slots []Slot
	if !newRing {
		slots, err = ReadRing(t.opts.FS, t.opts.Dir, t.opts.Home)
		if err != nil {
			return err
		}
	}

	// Start from the newest root in the ring, unless Options.Base is newer.
	root := t.opts.Base
	for _, s := range slots {
		if s.Err != nil {
			t.log.Warn("invalid slot in the ring of roots: its write was interrupted, or it is damaged",
				logkey.File, ringName(t.opts.Dir, t.opts.Home), logkey.Offset, s.Offset, logkey.Error, s.Err)
		} else if s.Root.TxID > root.TxID {
			root = s.Root
		}
	}
	if err := root.validate(); err != nil {
		return err
	}

	// Rebuild the record of used pages. Only files of the home generation need their maps.
	entries, pages, err := t.pager.directory(root.directory())
	if err != nil {
		return fmt.Errorf("btree: read the directory of files: %w", err)
	}
	for _, e := range entries {
		if err := ctx.Err(); err != nil {
			return err
		}
		f := t.space.addFile(e.key)
		f.liveCount = int(e.live)
		f.mapPage = e.mapPage
		t.space.live += uint64(e.live)
		if !f.home {
			continue
		}
		p, err := t.pager.read(e.mapPage, kindMap, 0)
		if err != nil {
			return fmt.Errorf("btree: read the map of a file: %w", err)
		}
		// At the start, exactly the live pages are busy, which means that they cannot be allocated.
		f.live = decodeMap(p.buf[pageHeaderBytes:])
		f.busy = slices.Clone(f.live)
		f.busyCount = f.live.count()
		if f.busyCount != f.liveCount {
			return t.pager.corrupt(e.mapPage.id, kindMap, fmt.Sprintf("%d bits as the directory says", e.live),
				fmt.Sprint(f.busyCount))
		}
	}
	if t.space.live != root.Pages {
		return fault.New(fault.Corrupt,
			"btree: the directory of files counts %d pages, the root of transaction %d says %d", t.space.live,
			root.TxID, root.Pages)
	}
	t.root = root
	t.dirPages = pages

	// Files without live pages are removed later.
	for _, f := range t.space.files {
		if f.liveCount == 0 {
			t.dead = append(t.dead, deadFile{tx: root.TxID, key: f.key})
		}
	}
	t.updateStats()
	return nil
}

// directory reads the chain of directory pages that starts at r. It also returns the addresses of
// these pages.
func (g *pager) directory(r ref) (entries []dirEntry, pages []PageID, err error) {
	for r.id != 0 {
		p, err := g.read(r, kindDirectory, 0)
		if err != nil {
			return nil, nil, err
		}
		pages = append(pages, r.id)
		// The body has the reference to the next page, followed by the entries. File numbers begin
		// with 1.
		body := p.buf[pageHeaderBytes:]
		for i := range p.n {
			e := decodeDirEntry(body[dirLinkBytes+i*dirEntryBytes:])
			outOfOrder := len(entries) > 0 && entries[len(entries)-1].key >= e.key
			if outOfOrder || e.key.number() == 0 {
				return nil, nil, g.corrupt(r.id, kindDirectory, "files in order", "file "+e.key.name(g.dir))
			}
			entries = append(entries, e)
		}
		r = decodeLink(body)
	}
	return entries, pages, nil
}

// Root returns the current root. It is durable, and the next Snapshot will show it.
func (t *Tree) Root() Root {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.root
}

// Stats are counters and sizes of a tree.
type Stats struct {
	Entries      uint64 // keys
	Height       int    // levels
	Pages        uint64 // pages that the root reaches
	BusyPages    int64  // pages that may not be written: live pages, and those that wait for release
	PendingPages int64  // pages that will be released
	Files        int64  // tree files, of all generations
	Applies      int64  // calls of Apply since Open
	PagesWritten int64  // pages written since Open
	CacheHits    int64  // hits of the page cache since Open
	CacheMisses  int64  // misses of the page cache since Open
	CacheBytes   int64
	Snapshots    int  // snapshots that have not been released
	Damaged      bool // A read has found a damaged page.
}

// Stats returns the tree's counters and sizes.
func (t *Tree) Stats() Stats {
	t.mu.Lock()
	r := t.root
	pins := 0
	for _, n := range t.pins {
		pins += n
	}
	t.mu.Unlock()
	return Stats{
		Entries:      r.Entries,
		Height:       r.Height,
		Pages:        r.Pages,
		BusyPages:    t.busyPages.Load(),
		PendingPages: t.pendingPages.Load(),
		Files:        t.fileCount.Load(),
		Applies:      t.applies.Load(),
		PagesWritten: t.written.Load(),
		CacheHits:    t.pager.hits.Load(),
		CacheMisses:  t.pager.misses.Load(),
		CacheBytes:   t.pager.cache.bytes(),
		Snapshots:    pins,
		Damaged:      t.pager.damaged.Load() != 0,
	}
}

// updateStats copies the space's counts to the atomic fields that Stats reads. The caller must hold
// t.applying.
func (t *Tree) updateStats() {
	busy := 0
	pending := 0
	for _, f := range t.space.files {
		if f.home {
			busy += f.busyCount
		} else {
			// Files of older generations have no busyCount. Their live pages count as busy.
			busy += f.liveCount
		}
	}
	for _, r := range t.pending {
		pending += len(r.pages)
	}
	t.busyPages.Store(int64(busy))
	t.pendingPages.Store(int64(pending))
	t.fileCount.Store(int64(len(t.space.files)))
}

// Close closes the files. It waits for a running Apply. All snapshots must have been released.
func (t *Tree) Close() error {
	t.applying <- struct{}{} // This channel is the tree's writer lock.
	defer func() { <-t.applying }()
	if t.closed {
		return nil
	}
	t.closed = true
	t.failed = fault.New(fault.Unavailable, "btree: closed")
	err := t.pager.close()
	if e := t.ring.Close(); err == nil {
		err = e
	}
	return err
}

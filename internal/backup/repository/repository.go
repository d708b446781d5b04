package repository

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/backup/backend"
	"ostor/internal/backup/spill"
	"ostor/internal/base/cache"
	"ostor/internal/fault"
)

// Repository is all snapshots of one store, in one backend. Reads are safe for concurrent use.
type Repository struct {
	// Pace limits the rate of work, and may block. It is called with the number of bytes before
	// packs are verified or rewritten, and before names are stored.
	Pace func(ctx context.Context, bytes int) error

	// CheckDoubtful checks the blobs of an entry that are [Blob.Doubtful], and returns those with
	// wrong bytes. It is a callback because only the package that wrote the entries knows which
	// other digests their values contain.
	CheckDoubtful func(ctx context.Context, e *Entry) ([]Ref, error)
	// StorePins is a directory of the store, for the pins of readers that may not write to the
	// repository. May be nil.
	StorePins backend.Backend

	// Local is the directory on this host for all tables that grow with the repository. Set it
	// before the first read. Once one of these tables has failed, no file of the repository is
	// read, written or removed.
	Local *spill.Dir

	backend backend.Backend
	headers []header    // the headers that the passphrase opens; one per merged repository
	keys    []masterKey // the master key of each header; new files use the first
	foreign bool        // the backend also has a header that the passphrase does not open
	ids     []string    // the ids in the names of all header files
	tables  cache.Cache[string, []slot]
	index   *index // stays loaded from one backup to the next; nil before the first Writer
	// rolling is the state of the rolling check that the last backup has left. It is nil if that
	// backup has not finished.
	rolling *rollingCheck
	// The field "tenure" is the state that all Writers under one Lock share. It belongs to the Lock
	// of the last Writer.
	tenure tenure

	listing  chan struct{} // used as a lock, which is held while the packs are listed or one is added
	listings atomic.Int64  // counts the listings of packs that have begun
	packs    atomic.Pointer[packList]

	sparse bool // the repository was opened with OpenSparse

	// blocks caches decoded blocks. Only a repository from OpenSparse uses it, because only the
	// callers of such a repository never modify an entry.
	blocks cache.Cache[Ref, []Entry]

	read, written atomic.Int64
	// The field "expected" is the sum that the hashes of all files (file.term) must have, if nobody
	// else has changed the files.
	expected atomic.Uint64

	mu        sync.RWMutex
	serial    uint64         // the highest serial in use
	fresh     []file         // newly written files, which the rolling check will probe
	snapshots []SnapshotName // the oldest first
	// strays are the files of snapshots whose write has failed, but has taken effect after their
	// packs were removed. See late_snapshots.go.
	strays []file
	heads  []file // the files with the copies of the headers
}

// These are the directories of a repository. The directories of packs come from kind.dir.
const (
	headerDir    = "header"
	snapshotsDir = "points"
	indexDir     = "index"
	damageDir    = "damage"
	inventoryDir = "inventory"
	locksDir     = "locks"
)

// Dirs returns the directories in which a repository adds and removes files.
func Dirs() []string {
	return []string{headerDir, snapshotsDir, indexDir, damageDir, inventoryDir, locksDir, names.dir(), contents.dir(),
		backend.Unfinished}
}

// atOnce is how many requests one step sends to the backend at the same time.
const atOnce = 8

func newRepository(be backend.Backend) *Repository {
	r := &Repository{backend: be, Local: &spill.Dir{}, listing: make(chan struct{}, 1),
		// The cache of tables keeps errors, so that a damaged table is not read again for each
		// blob. The cache of blocks does not, because the missing pack of a block may come back.
		tables:        cache.Cache[string, []slot]{Limit: 128, Lasts: isDamage},
		blocks:        cache.Cache[Ref, []Entry]{Limit: sparseBlocks},
		Pace:          func(context.Context, int) error { return nil },
		CheckDoubtful: func(context.Context, *Entry) ([]Ref, error) { return nil, nil }}
	r.packs.Store(newPackList(r.Local, 0))
	return r
}

// String returns the path or the URL of the backend.
func (r *Repository) String() string { return r.backend.String() }

// ID returns 16 hex digits that tell this repository from others.
func (r *Repository) ID() string { return r.headers[0].ID }

// IDs returns the ids of all headers. There are several if the files of repositories were merged.
func (r *Repository) IDs() []string { return slices.Compact(slices.Clone(r.ids)) }

// Store returns the id of the store, which was given to Create.
func (r *Repository) Store() string { return r.headers[0].Store }

// Traffic returns how many bytes were read from the backend, and written to it.
func (r *Repository) Traffic() (read, written int64) { return r.read.Load(), r.written.Load() }

// Refresh lists the files again. It returns ErrGone if the backend has lost this repository.
//
// The snapshots are listed before the packs. In the other order, a backup that ends in between
// would show a snapshot without its packs. The headers come last, so that the files of a disk that
// is mounted meanwhile do not count as those of this repository.
func (r *Repository) Refresh(ctx context.Context) error {
	// List the snapshots before the packs that they need.
	listed, err := r.ListSnapshots(ctx)
	if err != nil {
		return err
	}
	if err := r.refreshPacks(ctx); err != nil {
		return err
	}
	snapshots, strays, err := r.splitStrays(ctx, listed)
	if err != nil {
		return err
	}
	heads, err := r.listHeaders(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.heads = heads
	r.snapshots = snapshots
	r.strays = strays
	return nil
}

// file is a file in the repository. Its name has the form DIR/STEM.EDITION, and an edition is a
// serial followed by random digits.
//
// The serial orders the files. The random digits keep a name unique even if a serial is used twice,
// which can happen when files were lost and the clock is wrong.
type file struct {
	name, stem string
	serial     uint64
	size       int64

	// stamp, touched and archived show whether somebody has changed the file.
	stamp    backend.Stamp
	touched  int64 // the last change, in ns by the backend's clock; set only by a listing
	archived bool
}

const (
	serialDigits  = 12
	editionDigits = serialDigits + 16
	serialBits    = 47
	maxSmallFile  = 64 << 20
)

// list returns the files below a directory, sorted by name. It ignores files whose names do not
// have the form of a repository's files.
func (r *Repository) list(ctx context.Context, dir string) (files []file, err error) {
	err = r.scan(ctx, dir, func(f file) error {
		files = append(files, f)
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(files, func(x, y file) int { return cmp.Compare(x.name, y.name) })
	return files, nil
}

// scan is like list, but calls fn for each file, in any order. It is for directories whose listing
// may not fit into memory.
func (r *Repository) scan(ctx context.Context, dir string, fn func(file) error) error {
	return backend.Scan(ctx, r.backend, dir, func(found backend.File) error {
		f, ok := parseListed(found)
		if !ok {
			return nil
		}
		// Remember the highest serial, so that new files get higher ones.
		r.mu.Lock()
		r.serial = max(r.serial, f.serial)
		r.mu.Unlock()
		return fn(f)
	})
}

// hasFiles reports whether a directory has any file of a repository. It stops listing at the first
// file.
func hasFiles(ctx context.Context, be backend.Backend, dir string) (bool, error) {
	// This error only stops the listing.
	found := errors.New("found")
	err := newRepository(be).scan(ctx, dir, func(file) error { return found })
	if errors.Is(err, found) {
		return true, nil
	}
	return false, err
}

// parseListed converts an element of a backend's listing. It returns false if the name does not
// have the form of a repository's files.
func parseListed(found backend.File) (f file, ok bool) {
	f, ok = parseFile(found.Name, found.Size)
	f.stamp = found.Stamp
	f.archived = found.Archived
	f.touched = cmp.Or(found.Touched, found.Modified).UnixNano()
	return f, ok
}

// parseFiles converts a backend's listing, and sorts it by name. It leaves out foreign files.
func parseFiles(all []backend.File) (files []file) {
	for _, found := range all {
		if f, ok := parseListed(found); ok {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(x, y file) int { return cmp.Compare(x.name, y.name) })
	return files
}

// parseFile parses a name of the form DIR/STEM.EDITION, whose edition begins with the serial in
// hex. It returns false for any other name.
func parseFile(name string, size int64) (f file, ok bool) {
	base := name[strings.LastIndexByte(name, '/')+1:]
	dot := len(base) - editionDigits - 1
	if dot < 1 || base[dot] != '.' || base[0] == '.' {
		return f, false
	}
	serial, err := strconv.ParseUint(base[dot+1:][:serialDigits], 16, serialBits)
	return file{name: name, stem: base[:dot], serial: serial, size: size}, err == nil
}

// nextSerial returns a serial that is higher than all known serials. Serials follow the clock, so
// that the serials of lost files are not used again. The clock's value is capped at half of the
// range, so that a wrong clock cannot use up all serials.
func (r *Repository) nextSerial() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	// There are 16 serials for each millisecond.
	byClock := uint64(max(time.Now().UnixMilli(), 0)) << 4
	byClock = min(byClock, 1<<(serialBits-1))
	r.serial = max(r.serial+1, byClock)
	return r.serial
}

// newFile returns a file with a new, unique name in dir. It writes nothing.
func (r *Repository) newFile(dir, stem string) file {
	serial := r.nextSerial()
	return file{name: fmt.Sprintf("%s/%s.%012x%x", dir, stem, serial, random(8)), stem: stem, serial: serial}
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}

// write stores data as the file f, and sets the size and the stamp of f. It records the file, so
// that later checks do not take it for somebody else's change.
func (r *Repository) write(ctx context.Context, f *file, data []byte) (err error) {
	if err := r.Local.Err(); err != nil {
		return err
	}
	f.size = int64(len(data))
	r.written.Add(f.size)
	f.stamp, err = r.backend.Write(ctx, f.name, data)
	if err != nil {
		return err
	}
	r.expected.Add(f.term())
	r.noteFresh(*f)
	return nil
}

// readAt fills p from the file f. A negative offset counts as damage, because callers compute it
// from the size of a file that may be too short.
func (r *Repository) readAt(ctx context.Context, f file, p []byte, offset int64) error {
	if err := r.Local.Err(); err != nil {
		return err
	}
	if offset < 0 {
		return damaged(f)
	}
	r.read.Add(int64(len(p)))
	return r.backend.ReadAt(ctx, f.name, p, offset)
}

// readWhole reads all of a small file. It treats a file above maxSmallFile as damaged, so that a
// wrong size in a listing cannot exhaust the memory.
func (r *Repository) readWhole(ctx context.Context, f file) ([]byte, error) {
	if f.size == 0 || f.size > maxSmallFile {
		return nil, damaged(f)
	}
	b := make([]byte, f.size)
	if err := r.readAt(ctx, f, b, 0); err != nil {
		return nil, err
	}
	return b, nil
}

// writeSealed writes a new file whose whole content is protected as one piece: encrypted, or with a
// hash if the repository has no passphrase.
func (r *Repository) writeSealed(ctx context.Context, dir, stem string, data []byte) (file, error) {
	f := r.newFile(dir, stem)
	b := appendUnsealed(nil, data)
	r.sealerOf(f).seal(b, pieceFile, 0)
	err := r.write(ctx, &f, b)
	return f, err
}

// readSealed reads a file that writeSealed has written, and verifies and decrypts it.
func (r *Repository) readSealed(ctx context.Context, f file) ([]byte, error) {
	b, err := r.readWhole(ctx, f)
	if err != nil {
		return nil, err
	}
	return r.sealerOf(f).open(b, pieceFile, 0)
}

func damaged(f file) error { return fault.New(fault.Corrupt, "the file %s is damaged", f.name) }

// isDamage reports whether an error says that a file is damaged or missing, as opposed to a failure
// of the backend. Callers go on after damage, with another copy or without the file. They must stop
// after any other error, or an unreachable backend would look like a repository that has lost
// everything.
func isDamage(err error) bool {
	kind := fault.KindOf(err)
	return kind == fault.Corrupt || kind == fault.NotFound
}

// unlessDamage returns nil if err only says that a file is damaged or missing. Otherwise it returns
// err.
func unlessDamage(err error) error {
	if isDamage(err) {
		return nil
	}
	return err
}

package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/fault"
	"ostor/internal/place"
)

// Archive is the backups of one store. Reads are safe for concurrent use.
type Archive struct {
	// Pace is called before packs are verified or rewritten, with their size. It may wait.
	Pace func(ctx context.Context, bytes int) error

	place  place.Place
	header header
	key    masterKey
	tables cache[string, []slot]
	index  *index // stays loaded from one backup to the next; nil before

	read, written atomic.Int64

	mu     sync.RWMutex
	serial uint64 // the highest one in use
	packs  [kinds]packList
	points []PointName // the oldest first
	heads  []file      // copies of the header
}

// The directories, apart from those of packs.
const (
	headerDir    = "header"
	pointsDir    = "points"
	indexDir     = "index"
	damageDir    = "damage"
	inventoryDir = "inventory"
	locksDir     = "locks"
)

// atOnce is how many requests one step sends to the place at the same time.
const atOnce = 8

func newArchive(p place.Place) *Archive {
	return &Archive{place: p, tables: cache[string, []slot]{limit: 128},
		Pace: func(context.Context, int) error { return nil }}
}

func (a *Archive) String() string { return a.place.String() }

// ID returns 16 hex digits that tell this archive from others.
func (a *Archive) ID() string { return a.header.ID }

// Store returns the id that was given to Create.
func (a *Archive) Store() string { return a.header.Store }

// Traffic returns how many bytes were read from the place, and written to it.
func (a *Archive) Traffic() (read, written int64) { return a.read.Load(), a.written.Load() }

// Refresh lists the files again.
func (a *Archive) Refresh(ctx context.Context) error {
	heads, err := a.list(ctx, headerDir)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(heads, func(f file) bool { return f.stem == a.header.ID }) {
		return fault.New(fault.Unavailable, "the backups in %s are gone: is its file system mounted?", a)
	}
	points, err := a.list(ctx, pointsDir) // before the packs that they need
	if err != nil {
		return err
	}
	if err := a.refreshPacks(ctx); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.heads, a.points = heads, pointNames(points)
	return nil
}

// file has the name DIR/STEM.EDITION. An edition is a serial and random digits.
type file struct {
	name, stem string
	serial     uint64
	size       int64
}

const (
	serialDigits  = 12
	editionDigits = serialDigits + 16
	serialBits    = 47
	maxSmallFile  = 64 << 20
)

// list returns the files below a directory, sorted by name. It ignores files of others.
func (a *Archive) list(ctx context.Context, dir string) (files []file, err error) {
	all, err := a.place.List(ctx, dir)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, found := range all {
		if f, ok := parseFile(found.Name, found.Size); ok {
			files, a.serial = append(files, f), max(a.serial, f.serial)
		}
	}
	slices.SortFunc(files, func(x, y file) int { return cmp.Compare(x.name, y.name) })
	return files, err
}

func parseFile(name string, size int64) (f file, ok bool) {
	base := name[strings.LastIndexByte(name, '/')+1:]
	dot := len(base) - editionDigits - 1
	if dot < 1 || base[dot] != '.' || base[0] == '.' {
		return f, false
	}
	serial, err := strconv.ParseUint(base[dot+1:][:serialDigits], 16, serialBits)
	return file{name, base[:dot], serial, size}, err == nil
}

// nextSerial returns a number that is higher than all before. It follows the clock, so that the
// serials of lost files do not return. No wrong clock uses up more than half of the numbers.
func (a *Archive) nextSerial() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.serial = max(a.serial+1, min(uint64(max(time.Now().UnixMilli(), 0))<<4, 1<<(serialBits-1)))
	return a.serial
}

func (a *Archive) newFile(dir, stem string) file {
	serial := a.nextSerial()
	return file{name: fmt.Sprintf("%s/%s.%012x%x", dir, stem, serial, random(8)), stem: stem, serial: serial}
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}

func (a *Archive) write(ctx context.Context, f *file, data []byte) error {
	f.size = int64(len(data))
	a.written.Add(f.size)
	_, err := a.place.Write(ctx, f.name, data)
	return err
}

func (a *Archive) readAt(ctx context.Context, f file, p []byte, offset int64) error {
	if offset < 0 {
		return damaged(f)
	}
	a.read.Add(int64(len(p)))
	return a.place.ReadAt(ctx, f.name, p, offset)
}

func (a *Archive) readWhole(ctx context.Context, f file) ([]byte, error) {
	if f.size > maxSmallFile {
		return nil, damaged(f)
	}
	b := make([]byte, f.size)
	return b, a.readAt(ctx, f, b, 0)
}

// writeSealed writes a file that is one sealed piece.
func (a *Archive) writeSealed(ctx context.Context, dir, stem string, data []byte) (file, error) {
	f, b := a.newFile(dir, stem), appendUnsealed(nil, data)
	a.key.sealerOf(f).seal(b, pieceFile, 0)
	err := a.write(ctx, &f, b)
	return f, err
}

func (a *Archive) readSealed(ctx context.Context, f file) ([]byte, error) {
	b, err := a.readWhole(ctx, f)
	if err != nil {
		return nil, err
	}
	return a.key.sealerOf(f).open(b, pieceFile, 0)
}

func damaged(f file) error { return fault.New(fault.Corrupt, "the file %s is damaged", f.name) }

// isDamage reports whether an error is about a file, and not about the place.
func isDamage(err error) bool {
	kind := fault.KindOf(err)
	return kind == fault.Corrupt || kind == fault.NotFound
}

// unlessDamage returns err if it is about the place.
func unlessDamage(err error) error {
	if isDamage(err) {
		return nil
	}
	return err
}

package pools

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"ostor/fsbackend"
)

// FileID identifies a pool file. Numbers count up from 1 in each generation and pool, and are never
// used again.
type FileID struct {
	Generation uint64
	Pool       Pool
	Number     uint32
}

// Addr is the address of one block.
type Addr struct {
	FileID
	Block uint32 // the block's number in the file, counted across all regions
}

// RegionID identifies a region, which has one record in the tree.
type RegionID struct {
	FileID
	Region uint32
}

// Compare orders files by pool, generation and number. Sweeps write them in this order.
func (f FileID) Compare(g FileID) int {
	return cmp.Or(cmp.Compare(f.Pool, g.Pool), cmp.Compare(f.Generation, g.Generation), cmp.Compare(f.Number, g.Number))
}

// Compare orders blocks by their file, then by their position in it.
func (a Addr) Compare(b Addr) int {
	return cmp.Or(a.FileID.Compare(b.FileID), cmp.Compare(a.Block, b.Block))
}

func (f FileID) String() string {
	return fsbackend.GenerationName(f.Generation) + "/" + f.base()
}

func (a Addr) String() string {
	return a.FileID.String() + ":" + strconv.FormatUint(uint64(a.Block), 10)
}

// base returns the file's name without its directory.
func (f FileID) base() string { return fmt.Sprintf("pool-%02d.%06d", uint8(f.Pool), f.Number) }

// Name returns the file's name, for a service in dir.
func (f FileID) Name(dir string) string {
	return fsbackend.GenerationDir(dir, f.Generation) + "/" + f.base()
}

// parseFileName parses the name of a file in the directory of a generation. ok is false if it is
// not the name of a pool file.
func parseFileName(generation uint64, name string) (id FileID, ok bool) {
	rest, hasPrefix := strings.CutPrefix(name, "pool-")
	poolText, numberText, hasDot := strings.Cut(rest, ".")
	if !hasPrefix || !hasDot {
		return FileID{}, false
	}
	pool, err := strconv.ParseUint(poolText, 10, 8)
	if err != nil || pool >= PoolCount {
		return FileID{}, false
	}
	number, err := strconv.ParseUint(numberText, 10, 32)
	if err != nil || number == 0 {
		return FileID{}, false
	}
	id = FileID{generation, Pool(pool), uint32(number)}
	return id, id.base() == name // refuses "pool-1.1" and other spellings
}

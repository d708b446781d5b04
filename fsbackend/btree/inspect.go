package btree

import (
	"context"
	"encoding/binary"

	"ostor/fsbackend"
)

// Inspect reads everything that a root reaches and verifies it as Tree.Check does. It needs no open
// tree, and writes nothing. root comes from ReadRing, NewestRoot or a manifest. When Inspect finds
// damage, the report covers the pages before it.
func Inspect(ctx context.Context, fs fsbackend.FS, dir string, root Root) (Report, error) {
	const cacheBytes = 1 // A check does not use the cache.
	g := newPager(fs, dir, noHome, cacheBytes)
	defer func() { _ = g.close() }()
	const defaultWorkers = 0
	return check(ctx, g, root, defaultWorkers)
}

// noHome is passed to a pager as its home generation if the pager must open all files read-only.
const noHome = ^uint64(0)

// IsPage reports whether b begins like a page of a tree file.
func IsPage(b []byte) bool { return len(b) >= 4 && binary.LittleEndian.Uint32(b) == pageMagic }

// IsRoot reports whether b begins like a root in a ring of roots.
func IsRoot(b []byte) bool { return len(b) >= 4 && binary.LittleEndian.Uint32(b) == rootMagic }

// PeekPageID returns the address in the header of a page. b needs only the first [PeekBytes] of the
// page, and only the magic number is verified. ok is false when b does not begin like a page.
func PeekPageID(b []byte) (id PageID, ok bool) {
	if len(b) < PeekBytes || !IsPage(b) {
		return 0, false
	}
	return PageID(binary.LittleEndian.Uint64(b[8:])), true // The address follows the magic and the checksum.
}

// PeekBytes is how much of a page PeekPageID needs.
const PeekBytes = 16

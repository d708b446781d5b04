package btree

import (
	"errors"
	"fmt"
	"io/fs"
	"math/bits"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// InspectRing returns fault.Corrupt unless the home generation's ring of roots exists, and holds
// root or a later root. The caller must have the tree open in that generation, and take root from a
// snapshot.
func InspectRing(fsys fsbackend.FS, dir string, home uint64, root Root) error {
	slots, err := ReadRing(fsys, dir, home)
	if err != nil {
		return err
	}
	name := ringName(dir, home)
	if len(slots) == 0 {
		return fault.Wrap(fault.Corrupt, fs.ErrNotExist, "%s is missing or empty", name)
	}
	if root.Generation != home {
		return nil // A root of an older generation is in the manifest, and not in this ring.
	}
	for _, s := range slots {
		if s.Err == nil && s.Root.TxID >= root.TxID {
			return nil
		}
	}
	return &fault.Corruption{File: name, Offset: int64(slotOf(root.TxID)) * RingSlotBytes, What: "root",
		Want: fmt.Sprintf("transaction %d", root.TxID), Got: "none"}
}

// InspectFiles is the part of [Inspect] whose cost depends only on the number of files. It reads
// the pages that Open reads. It also verifies that each file is there, and is not too short for the
// pages that it is known to have. It returns fault.Corrupt for damage.
func InspectFiles(fsys fsbackend.FS, dir string, root Root) error {
	const cacheBytes = 1 // No page is read twice.
	g := newPager(fsys, dir, noHome, cacheBytes)
	defer func() { _ = g.close() }()
	err := g.inspectFiles(root)
	if errors.Is(err, fs.ErrNotExist) {
		return fault.Wrap(fault.Corrupt, err, "a file of the tree is missing")
	}
	return err
}

// inspectFiles verifies that each file in the root's directory of files exists, and is long enough
// for its live pages.
func (g *pager) inspectFiles(root Root) error {
	entries, _, err := g.directory(root.directory())
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.live == 0 {
			continue
		}
		// Find the least number of pages that the file must have. Its map tells which page is the
		// last live one. A file of an older generation has no map, so only the number of its live
		// pages is known.
		pages := int64(e.live)
		if e.mapPage.id != 0 {
			// The last argument is the page's level, which is 0 for a map.
			p, err := g.read(e.mapPage, kindMap, 0)
			if err != nil {
				return err
			}
			pages = int64(decodeMap(p.buf[pageHeaderBytes:]).lastSet() + 1)
		}
		name := e.key.name(g.dir)
		info, err := g.fs.Stat(name)
		if err != nil {
			return err
		}
		if info.Size < pages*PageBytes {
			return &fault.Corruption{File: name, Offset: info.Size, What: "tree file",
				Want: fmt.Sprintf("%d pages", pages), Got: "end of file"}
		}
	}
	return nil
}

// lastSet returns the highest bit that is set, or -1.
func (b bitset) lastSet() int {
	for w := len(b) - 1; w >= 0; w-- {
		if b[w] != 0 {
			return w*64 + bits.Len64(b[w]) - 1
		}
	}
	return -1
}

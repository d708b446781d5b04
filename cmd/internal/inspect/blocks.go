package inspect

import (
	"encoding/binary"
	"fmt"
	"hash/maphash"

	"ostor/fsbackend/btree"
	"ostor/internal/cluster"
	"ostor/pools"
)

// groupBlocks is the number of blocks that share one sum of hashes in fileBlocks.owners.
const groupBlocks = 512

// fileBlocks says which blocks of a pool file belong to objects, with two bits for each block. To
// save memory, it does not store the owner of each block, but only a sum of hashes for each group
// of blocks. So an object server with 100 million blocks needs 30 MB.
type fileBlocks struct {
	used    bitmap
	pending bitmap // blocks whose payload is in the log, and may not be in the block yet
	// The slice "owners" has one checksum for each group of groupBlocks blocks. The checksum is the
	// sum of ownerHash over the group's written blocks.
	owners []uint64
}

type bitmap []uint64

// has reports whether bit i is set. Bits beyond the end count as clear.
func (b bitmap) has(i uint32) bool { return int(i/64) < len(b) && b[i/64]&(1<<(i%64)) != 0 }

// set sets bit i, and grows the bitmap if necessary.
func (b *bitmap) set(i uint32) {
	for int(i/64) >= len(*b) {
		*b = append(*b, 0)
	}
	(*b)[i/64] |= 1 << (i % 64)
}

var ownerSeed = maphash.MakeSeed()

// ownerHash hashes the 16 bytes of an object's id together with the number of a block.
func ownerHash(block uint32, object cluster.ObjectID) uint64 {
	var b [20]byte
	copy(b[:], object[:])
	binary.LittleEndian.PutUint32(b[16:], block)
	return maphash.Bytes(ownerSeed, b[:])
}

// add records that a block belongs to an object. pending is true if the payload is still only in
// the log. add returns false if the block already has an owner.
func (f *fileBlocks) add(block uint32, object cluster.ObjectID, pending bool) bool {
	if f.used.has(block) {
		return false
	}
	f.used.set(block)
	if pending {
		f.pending.set(block)
		return true
	}
	// For each group of blocks, keep only the sum of the hashes of their owners. The check of the
	// pool file compares that sum with the headers of the blocks.
	for int(block/groupBlocks) >= len(f.owners) {
		f.owners = append(f.owners, 0)
	}
	f.owners[block/groupBlocks] += ownerHash(block, object)
	return true
}

// written reports whether a block must have the header and the payload of its object.
func (f *fileBlocks) written(block uint32) bool { return f.used.has(block) && !f.pending.has(block) }

// pageSet has the pages of a tree that its root reaches, with one bit for each page.
type pageSet map[uint64]*bitmap // The key is the file's id, as pageOf returns it.

// pageOf splits the id of a page into a key for its file, made of generation and file number, and
// the page's index in that file.
func pageOf(id btree.PageID) (file uint64, page uint32) {
	return id.Generation()<<32 | uint64(id.File()), uint32(id.Offset() / btree.PageBytes)
}

func (s pageSet) add(id btree.PageID) {
	file, page := pageOf(id)
	if s[file] == nil {
		s[file] = &bitmap{}
	}
	s[file].set(page)
}

func (s pageSet) has(id btree.PageID) bool {
	file, page := pageOf(id)
	return s[file] != nil && s[file].has(page)
}

// wrongOwners reports the blocks whose headers name another object than the one that owns them. It
// looks only at the given groups of groupBlocks blocks. To learn the owners, it reads all objects
// again. That is slow, but only needed if the pool file is damaged.
func (in *inspector) wrongOwners(f *file, sys pools.System, name string, groups map[uint32]bool) error {
	owners := map[uint32]cluster.ObjectID{}
	// Ignore damage in this second pass, because the first pass has reported it.
	err := in.eachEntry(f.svc, func(error) {}, func(_ string, _ int64, key, value []byte) {
		r, err := f.svc.decoder.Decode(key, value)
		if err != nil {
			return // The first pass over the entries has already reported this error.
		}
		for _, b := range r.Blocks {
			if b.Addr.FileID == sys.File && groups[b.Addr.Block/groupBlocks] {
				owners[b.Addr.Block] = r.Object
			}
		}
	})
	if err != nil {
		return err
	}

	// Compare the header of each of these blocks with its owner. A block that is not "written" may
	// still have its payload in the log, so its header does not count.
	blocks := f.svc.blocks[sys.File]
	const verifyPayloads = false
	_, err = pools.Inspect(in.ctx, f.fs, name, verifyPayloads, func(x pools.Inspected) error {
		owner, ok := owners[x.Block]
		if ok && x.Err == nil && blocks.written(x.Block) && owner != x.Header.Object {
			in.damage(f.abs, sys.Geometry.HeaderOffset(sys.File.Pool, x.Block),
				fmt.Sprintf("header of block %d", x.Block), "a header of object "+owner.String(),
				"a header of object "+x.Header.Object.String())
		}
		return nil
	})
	return err
}

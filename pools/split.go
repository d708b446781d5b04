package pools

import "math/bits"

// maxTailBlocks is the largest number of blocks for the rest of an object, behind its full blocks
// of 8 MiB. Each block costs a header and a write, and more blocks waste less space. With three
// blocks 2 to 4 % are wasted for median sizes of 64 KiB and more. With one block it would be 44 %.
// TestSplitWaste prints the table.
const maxTailBlocks = 3

// Split appends the pools of the blocks that store an object of size bytes, in the order of the
// object. It begins with as many blocks of 8 MiB as fit. At most three blocks store the rest, each
// smaller than the one before. All blocks except the last one are full. size is at least 1.
func Split(dst []Pool, size int64) []Pool {
	for ; size >= MaxBlockBytes; size -= MaxBlockBytes {
		dst = append(dst, PoolCount-1)
	}
	// Each bit that is set in the number of 4 KiB units stands for a block of the pool with that
	// number.
	for units := tailUnits(size); units > 0; {
		p := Pool(bits.Len64(units) - 1)
		dst = append(dst, p)
		units -= 1 << p
	}
	return dst
}

// StripePool is the pool of stripes, which are blocks of 1 MiB. That is the size of the largest
// write on FUSE.
const StripePool Pool = 8

// maxStripedBytes is how many bytes at the end of an object are stored in stripes, at most. While
// these bytes arrive, the writes of the preceding large blocks have time to finish.
const maxStripedBytes = 24 << 20

// MaxStripes is the largest number of stripes of an object.
const MaxStripes = maxStripedBytes >> 20

// SplitStriped is like Split, but the object ends in stripes, which can be written to different
// files in parallel. It begins with blocks of 8 MiB, until at most 24 MiB are left. Then come as
// many stripes as fit, and at most three blocks as in Split.
func SplitStriped(dst []Pool, size int64) []Pool {
	for ; size > maxStripedBytes; size -= MaxBlockBytes {
		dst = append(dst, PoolCount-1)
	}
	for ; size >= StripePool.BlockBytes(); size -= StripePool.BlockBytes() {
		dst = append(dst, StripePool)
	}
	return Split(dst, size)
}

// tailUnits returns the number of units of 4 KiB for the rest of an object, which is smaller than 8
// MiB. It rounds up until at most maxTailBlocks bits are set. Each bit stands for one block.
func tailUnits(size int64) uint64 {
	units := uint64(size+MinBlockBytes-1) / MinBlockBytes
	if bits.OnesCount64(units) <= maxTailBlocks {
		return units
	}

	// The highest bits stand for all blocks but the last one. Round the remaining units up to a
	// power of two, so that one more block can hold them.
	rest := units
	for range maxTailBlocks - 1 {
		// Clear the highest bit that is set.
		rest &^= 1 << (bits.Len64(rest) - 1)
	}
	last := uint64(1) << (bits.Len64(rest) - 1)
	// Round units up to a multiple of last.
	return (units + last - 1) &^ (last - 1)
}

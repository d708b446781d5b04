package spill

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"sort"
)

// run is a file of sorted pairs, followed by a sparse index of them. It never changes once it is
// finished.
type run struct {
	file
	pairs int64

	// samples is a sparse index. It has the first key of the blocks that are stride() apart, and
	// then the last key of the run.
	samples []uint64

	filter filter
	saved  bool // the state file of the run's table refers to this run
}

const (
	pairBytes  = 16
	blockPairs = blockBytes / pairBytes
	maxSamples = 32 << 10
)

// pairBlocks returns how many blocks the pairs of the run take.
func (r *run) pairBlocks() int64 { return (r.pairs + blockPairs - 1) / blockPairs }

// stride returns the number of blocks from one sample to the next.
func (r *run) stride() int64 { return r.pairBlocks()/maxSamples + 1 }

// pairAt decodes the ith pair in b.
func pairAt(b []byte, i int) Pair {
	b = b[i*pairBytes:][:pairBytes]
	return Pair{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}
}

// fill writes the run by merging the sources, each of which must be at its first pair. Together
// they must have exactly r.pairs pairs.
func (r *run) fill(sources []*cursor) {
	le := binary.LittleEndian
	last := uint64(0)
	nextSample := int64(0)
	for n := int64(0); n < r.pairs && r.dir.Err() == nil; n++ {
		// Take the least pair of all sources, and drop a source that has ended.
		least := 0
		for i := 1; i < len(sources); i++ {
			if sources[i].head.less(sources[least].head) {
				least = i
			}
		}
		p := sources[least].head
		if !sources[least].next() {
			sources = slices.Delete(sources, least, least+1)
		}

		// Append the pair, and record its key if a sample is due. The samples are the run's sparse
		// index.
		last = p.Key
		if n == nextSample {
			r.samples = append(r.samples, p.Key)
			nextSample = n + r.stride()*blockPairs
		}
		r.filter.add(p.Key)
		r.unwritten = le.AppendUint64(le.AppendUint64(r.unwritten, p.Key), p.Value)
		if len(r.unwritten)%(writeBlocks*blockBytes) == 0 {
			r.flush()
		}
	}

	// Append the sparse index, and pad the file to a whole block.
	r.samples = append(r.samples, last)
	r.unwritten, _ = binary.Append(r.unwritten, le, r.samples) // cannot fail for a []uint64
	r.unwritten = append(r.unwritten, make([]byte, blockBytes-len(r.unwritten)%blockBytes)...)
	r.flush()
	// The run never changes again, so free its buffer if all bytes were written.
	if len(r.unwritten) == 0 {
		r.unwritten = nil
	}
}

// readSamples loads the sparse index of a run that another process has written, and sets r.blocks.
func (r *run) readSamples() {
	// There is one sample for each stride of blocks, and one more for the last key.
	r.samples = make([]uint64, (r.pairBlocks()+r.stride()-1)/r.stride()+1)
	b := make([]byte, 8*len(r.samples))
	// The file has the pairs, then the samples, and then at least one byte of padding up to a whole
	// block.
	r.blocks = (r.pairs*pairBytes+int64(len(b)))/blockBytes + 1
	if r.readAt(b, r.pairs*pairBytes) {
		_, _ = binary.Decode(b, binary.LittleEndian, r.samples) // cannot fail, because b has the right length
	}
}

// read reads as many encoded pairs as fit into b, beginning with the pair that has the given index.
// It returns nil after a failure.
func (r *run) read(b []byte, at int64) []byte {
	b = b[:min(int64(len(b)), max(r.pairs-at, 0)*pairBytes)]
	if len(b) == 0 || !r.readAt(b, at*pairBytes) {
		return nil
	}
	return b
}

// collect appends up to batchPairs pairs to found. It begins at the pair "from", and ends with the
// key "last".
func (r *run) collect(found []Pair, from Pair, last uint64) []Pair {
	// Read nothing if the filter or the run's first and last key rule the range out.
	if !r.filter.mayHave(from.Key, last) || last < r.samples[0] || from.Key > r.samples[len(r.samples)-1] {
		return found
	}
	var room [blockBytes]byte
	before := len(found)
	// Go through the blocks from the one that seek finds. In each, skip the pairs before from.
	for block, b := r.seek(room[:], from); len(b) > 0; block++ {
		n := len(b) / pairBytes
		for i := sort.Search(n, func(i int) bool { return !pairAt(b, i).less(from) }); i < n; i++ {
			p := pairAt(b, i)
			if p.Key > last || len(found)-before == batchPairs {
				return found
			}
			// Skip duplicates. A run can have them, because a merge does not remove them.
			if len(found) == before || p != found[len(found)-1] {
				found = append(found, p)
			}
		}
		b = r.read(room[:], (block+1)*blockPairs)
	}
	return found
}

// seek finds and reads the block at which the search for a pair, the parameter "to", must begin.
// All pairs in earlier blocks are less than that pair. The sparse index narrows down the range.
// Within it, seek first interpolates from the keys, which takes one or two reads if the keys are
// hashes. After three tries it bisects.
func (r *run) seek(room []byte, to Pair) (block int64, pairs []byte) {
	// The block is between low and high, whose keys range from lowKey to highKey. r.samples is the
	// sparse index, with the first key of every stride()-th block.
	i, _ := slices.BinarySearch(r.samples[1:], to.Key)
	low := int64(i) * r.stride()
	high := min(int64(i+1)*r.stride(), r.pairBlocks()) - 1
	lowKey := min(r.samples[i], to.Key)
	highKey := r.samples[i+1]
	for try := 0; ; try++ {
		block = (low + high) / 2
		if try < 3 {
			share := float64(to.Key-lowKey) / (float64(highKey-lowKey) + 1)
			block = min(low+int64(share*float64(high-low+1)), high)
		}
		pairs = r.read(room, block*blockPairs)
		if len(pairs) == 0 {
			return block, nil
		}
		first := pairAt(pairs, 0)
		last := pairAt(pairs, len(pairs)/pairBytes-1)
		switch {
		// The block has no pair that is less than "to", so go on with the earlier blocks. In the
		// next case, all its pairs are less, so go on with the later ones.
		case block > low && !first.less(to):
			high = block - 1
			highKey = first.Key
		case block < high && last.less(to):
			low = block + 1
			lowKey = last.Key
		default:
			return block, pairs
		}
	}
}

// cursor iterates over the pairs of a run, or over pairs in memory.
type cursor struct {
	head Pair          // the current pair, once next has returned true
	rest []Pair        // the pairs in memory that follow the current pair
	more func() []Pair // returns the next pairs, or none at the end
}

// next moves to the next pair, and reports whether there is one.
func (c *cursor) next() bool {
	if len(c.rest) == 0 {
		c.rest = c.more()
		if len(c.rest) == 0 {
			return false
		}
	}
	c.head = c.rest[0]
	c.rest = c.rest[1:]
	return true
}

// cursor returns a cursor over all pairs of the run, which reads up to 64 blocks at a time.
func (r *run) cursor() *cursor {
	room := make([]byte, min(r.pairBlocks(), 64)*blockBytes)
	at := int64(0)
	var pairs []Pair
	return &cursor{more: func() []Pair {
		b := r.read(room, at)
		// Decode all pairs in b into the reused slice. The variable "at" is the index in the run at
		// which the next call goes on reading.
		for pairs = pairs[:0]; len(pairs) < len(b)/pairBytes; at++ {
			pairs = append(pairs, pairAt(b, len(pairs)))
		}
		return pairs
	}}
}

// filter is a Bloom filter over the highest HashBits bits of keys. It saves most reads for keys
// that a run lacks. An empty filter lets every key pass.
type filter []uint64

// HashBits is how many high bits of the keys should be random in a table of [Dir.OpenTable].
const HashBits = 40

// newFilter returns a filter for a number of pairs. It returns an empty filter if there are so many
// pairs that even the largest filter would let most keys pass.
func newFilter(pairs int64) filter {
	const maxWords = 3 << 20
	// With more pairs than this, the filter would have less than 2 bits for each pair. Normally it
	// has 8.
	if pairs > 32*maxWords {
		return nil
	}
	return make(filter, min(pairs/8+1, maxWords))
}

// position returns the index of the filter's word for a key, and a mask of the bits that the key
// sets in that word. These are at most three.
func (f filter) position(key uint64) (word, mask uint64) {
	key >>= 64 - HashBits
	// The word's index ascends with the key, so adding sorted keys goes through the memory in
	// order.
	word, _ = bits.Mul64(key<<(64-HashBits), uint64(len(f)))
	// Each of the key's three lowest groups of 6 bits chooses one of the word's 64 bits.
	return word, 1<<(key%64) | 1<<(key>>6%64) | 1<<(key>>12%64)
}

func (f filter) add(key uint64) {
	if len(f) > 0 {
		word, mask := f.position(key)
		f[word] |= mask
	}
}

// mayHave reports whether a key from first to last may have been added. The filter can rule that
// out only if both keys have the same highest HashBits bits.
func (f filter) mayHave(first, last uint64) bool {
	if len(f) == 0 || (first^last)>>(64-HashBits) != 0 {
		return true
	}
	word, mask := f.position(first)
	return f[word]&mask == mask
}

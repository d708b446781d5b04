package repository

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"sort"
	"sync"

	"github.com/klauspost/compress/zstd"

	"ostor/internal/fault"
)

// Entry is an element of a tree.
type Entry struct {
	Key   []byte
	Value []byte // empty if the key was removed
	Blobs []Blob // the blobs that hold the entry's contents
}

// Lacks reports whether the store had lost some of the entry's contents.
func (e *Entry) Lacks() bool {
	return slices.ContainsFunc(e.Blobs, func(b Blob) bool { return b.Ref == 0 })
}

// Blob is the reference from an entry to a blob.
type Blob struct {
	Ref Ref
	// Sum is the CRC32C of a content. It is stored outside of the content's pack, so it can verify
	// the replacement of a lost blob. Zero means unknown, as in all entries of format version 1.
	Sum uint32
}

// Doubtful reports whether data may be wrong although it is as it was written, so that
// [Repository.CheckDoubtful] must decide. When release 0.3.0 healed a blob, it could write a buffer
// that it had not filled. The only sign is that the blob has no checksum and ends in zeros.
func (b Blob) Doubtful(data []byte) bool { return b.Sum == 0 && endsInZeros(data) }

// endsInZeros reports whether the last 16 bytes of data are zero, or all of them if it is shorter.
// It is false for empty data.
func endsInZeros(data []byte) bool {
	var zeros [16]byte
	return len(data) > 0 && bytes.HasSuffix(zeros[:], data[max(len(data)-len(zeros), 0):])
}

// Cursor returns one entry at each call, in the order of the keys, and nil at the end. The entries
// stay valid after later calls.
type Cursor func() (*Entry, error)

// Run is a sorted list of entries, stored in compressed blocks. Its pages are an index of these
// blocks. A page is itself a block, with one entry for each indexed block: that block's first key
// and its number.
//
// A run never changes, so snapshots share it. The pages let a restore of one bucket begin in the
// middle.
type Run struct {
	Pages []Ref `json:"pages,omitempty"`
	Bytes int64 `json:"bytes,omitempty"` // the size of the run before compression
}

const (
	blockBytes = 256 << 10
	// maxBlock is enough for the entry of the largest object, which names 51 million blobs.
	maxBlock = 512 << 20
	// blockV2 begins each block of format version 2, whose entries have checksums. A reader of
	// version 1 takes it for the length of an impossibly long key, and fails.
	blockV2 = "\xff\xff\xff\xff\x7f\x02"
)

var (
	compressor = sync.OnceValue(func() *zstd.Encoder {
		return orPanic(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithEncoderCRC(false)))
	})
	expander = sync.OnceValue(func() *zstd.Decoder {
		return orPanic(zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxBlock)))
	})

	// ErrNames says that a tree cannot be read.
	ErrNames = fault.New(fault.Corrupt, "both copies of some names are damaged or missing")
)

// RunWriter writes one run.
type RunWriter struct {
	w             *Writer
	run           Run
	entries, page block
}

// block is a block of entries that is being filled. It stores each blob number as the difference
// from the one before, which is small for blobs that were written together.
type block struct {
	data     []byte
	firstKey []byte
	lastRef  Ref
}

// NewRun begins a run.
func (w *Writer) NewRun() *RunWriter { return &RunWriter{w: w} }

// Add appends an entry. Its key must be greater than all keys before it.
func (r *RunWriter) Add(e *Entry) error {
	r.entries.add(e)
	if len(r.entries.data) < blockBytes {
		return nil
	}
	return r.flush(blockBytes)
}

// Close ends the run. The run can be read after the next Flush of its Writer.
func (r *RunWriter) Close() (Run, error) {
	const anySize = 1 // the minimum size of a page: write the last one, however small
	err := r.flush(anySize)
	return r.run, err
}

// flush writes the current block of entries. It also writes the current page, which lists such
// blocks, if that page has reached pageBytes.
func (r *RunWriter) flush(pageBytes int) error {
	if len(r.entries.data) > 0 {
		ref, err := r.w.PutNames(r.entries.data)
		if err != nil {
			return err
		}
		r.run.Bytes += int64(len(r.entries.data))
		r.page.add(&Entry{Key: r.entries.firstKey, Blobs: []Blob{{Ref: ref}}})
		r.entries.data = r.entries.data[:0]
	}
	if len(r.page.data) < pageBytes {
		return nil
	}
	ref, err := r.w.PutNames(r.page.data)
	if err != nil {
		return err
	}
	r.run.Pages = append(r.run.Pages, ref)
	r.page.data = r.page.data[:0]
	return nil
}

// add appends an entry to the block: its key, its value, the number of its blobs, and each blob.
func (b *block) add(e *Entry) {
	if len(b.data) == 0 {
		b.data = append(b.data, blockV2...)
		b.firstKey = bytes.Clone(e.Key)
		b.lastRef = 0
	}
	b.data = binary.AppendUvarint(appendField(appendField(b.data, e.Key), e.Value), uint64(len(e.Blobs)))
	for _, blob := range e.Blobs {
		// A blob's number is stored as its difference from the previous number in the block. Only
		// contents have a checksum.
		b.data = binary.AppendVarint(b.data, int64(blob.Ref-b.lastRef))
		b.lastRef = blob.Ref
		if blob.Ref.kind() == contents {
			b.data = binary.LittleEndian.AppendUint32(b.data, blob.Sum)
		}
	}
}

// decodeBlock decodes a block of entries of either format version. It returns ErrNames if the block
// is malformed.
func decodeBlock(b []byte) (entries []Entry, err error) {
	// Only a block of version 2 begins with blockV2, and has checksums of the contents.
	b, hasSums := bytes.CutPrefix(b, []byte(blockV2))
	d := decoder{rest: b}
	ref := Ref(0)
	for d.more() {
		// An entry has its key, its value, the number of its blobs, and the blobs.
		e := Entry{Key: d.field(), Value: d.field()}
		for n := d.number(); n > 0 && !d.failed; n-- {
			// Each blob's number is stored as the difference from the previous one.
			ref += Ref(d.signed())
			blob := Blob{Ref: ref}
			if hasSums && ref.kind() == contents {
				blob.Sum = d.sum()
			}
			e.Blobs = append(e.Blobs, blob)
		}
		entries = append(entries, e)
		// Estimate the number of remaining entries from the size of the first 64, with a margin of
		// an eighth. Otherwise append would copy the entries many times.
		if len(entries) == 64 {
			decodedBytes := len(b) - len(d.rest)
			// The factor 72 is the 64 decoded entries plus the margin of an eighth.
			entries = slices.Grow(entries, 72*min(len(d.rest), blockBytes)/decodedBytes)
		}
	}
	if d.failed {
		return nil, ErrNames
	}
	return entries, nil
}

// ReadNames returns the bytes that PutNames has stored as the blob ref. It returns fault.Corrupt if
// no copy is intact.
func (r *Repository) ReadNames(ctx context.Context, ref Ref) ([]byte, error) {
	blobs, err := r.readRefs(ctx, []Ref{ref}, nil)
	if err != nil {
		return nil, err
	}
	data, err := expander().DecodeAll(blobs[0], nil)
	if err != nil || blobs[0] == nil {
		return nil, ErrNames
	}
	return data, nil
}

// readBlock reads and decodes the block of entries that is stored as the blob ref.
func (r *Repository) readBlock(ctx context.Context, ref Ref) ([]Entry, error) {
	read := func() ([]Entry, error) {
		data, err := r.ReadNames(ctx, ref)
		if err != nil {
			return nil, err
		}
		return decodeBlock(data)
	}
	// Only a repository from OpenSparse caches blocks, because only its callers never modify an
	// entry.
	if !r.sparse {
		return read()
	}
	return r.blocks.Get(ctx, ref, read)
}

// readPage reads a page of a run. Each returned entry has the first key and the number of one
// block.
func (r *Repository) readPage(ctx context.Context, ref Ref) ([]Entry, error) {
	blocks, err := r.readBlock(ctx, ref)
	if slices.ContainsFunc(blocks, func(e Entry) bool { return len(e.Blobs) != 1 }) {
		return nil, ErrNames
	}
	return blocks, err
}

// readRun returns a cursor over the entries of a run whose keys are not less than from.
func (r *Repository) readRun(ctx context.Context, run Run, from []byte) Cursor {
	// before returns how many entries have a key that is less than from.
	before := func(all []Entry) int {
		return sort.Search(len(all), func(i int) bool { return bytes.Compare(all[i].Key, from) >= 0 })
	}
	var err error
	// page returns the list of blocks in a page. After an error it returns nothing, and err is set.
	page := func(ref Ref) (blocks []Entry) {
		if err == nil {
			blocks, err = r.readPage(ctx, ref)
		}
		return blocks
	}
	pages := run.Pages
	// Find the first page by binary search, because a run with long keys can have a hundred pages.
	if len(from) > 0 && len(pages) > 1 {
		// Start at the last page that has a block which begins before the starting key, or else at
		// the first page.
		start := sort.Search(len(pages)-1, func(i int) bool { return before(page(pages[i+1])) == 0 })
		pages = pages[start:]
	}

	// The cursor refills entries from the next block, and blocks from the next page.
	var blocks, entries []Entry
	return func() (*Entry, error) {
		for err == nil && len(entries) == 0 && len(blocks)+len(pages) > 0 {
			if len(blocks) == 0 {
				blocks = page(pages[0])
				pages = pages[1:]
				// The entries from the starting key on may begin in the last block that begins
				// before that key, so keep that block.
				blocks = blocks[max(before(blocks)-1, 0):]
				continue
			}
			// An entry of a page stands for one block: it has the block's first key, and its only
			// blob is the block.
			entries, err = r.readBlock(ctx, blocks[0].Blobs[0].Ref)
			entries = entries[before(entries):]
			blocks = blocks[1:]
		}
		if len(entries) == 0 {
			return nil, err
		}
		e := &entries[0]
		entries = entries[1:]
		return e, nil
	}
}

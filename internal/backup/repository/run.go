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
	Value []byte // empty: the key was removed
	Blobs []Blob // that it needs
}

// Lacks reports whether the store had lost some of the entry's contents.
func (e *Entry) Lacks() bool {
	return slices.ContainsFunc(e.Blobs, func(b Blob) bool { return b.Ref == 0 })
}

// Blob is what an entry knows of a blob.
type Blob struct {
	Ref Ref
	// Sum is the CRC32C of a content. It outlives the pack, so it can check what replaces a lost
	// blob. Zero is unknown, as in all entries of version 1.
	Sum uint32
}

// Doubtful reports whether only [Repository.Judge] can say that some bytes are those of the blob.
// The healing of 0.3.0 could write a buffer that it had not filled, and nothing but its end shows
// that.
func (b Blob) Doubtful(data []byte) bool { return b.Sum == 0 && endsInZeros(data) }

func endsInZeros(data []byte) bool {
	var zeros [16]byte
	return len(data) > 0 && bytes.HasSuffix(zeros[:], data[max(len(data)-len(zeros), 0):])
}

// Cursor returns entries in the order of their keys, and then nil. They stay valid.
type Cursor func() (*Entry, error)

// Run is a sorted list of entries, in compressed blocks. Its pages are blocks too, with an entry
// for each other block: its first key and its number.
//
// A run never changes, so snapshots share it. The pages let a restore of one bucket begin in the
// middle.
type Run struct {
	Pages []Ref `json:"pages,omitempty"`
	Bytes int64 `json:"bytes,omitempty"` // before compression
}

const (
	blockBytes = 256 << 10
	// maxBlock is enough for the entry of the largest object, which names 51 million blobs.
	maxBlock = 512 << 20
	// blockV2 begins a block with sums. Version 1 reads it as the length of a key that no block
	// has.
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

// block is being filled. Its blob numbers are stored as differences, which are small for blobs that
// were written together.
type block struct {
	data  []byte
	first []byte // key
	ref   Ref    // the last one
}

// NewRun begins a run.
func (w *Writer) NewRun() *RunWriter { return &RunWriter{w: w} }

// Add adds an entry with a greater key than those before.
func (r *RunWriter) Add(e *Entry) error {
	r.entries.add(e)
	if len(r.entries.data) < blockBytes {
		return nil
	}
	return r.flush(blockBytes)
}

// Close ends the run. It can be read after the next Flush of its Writer.
func (r *RunWriter) Close() (Run, error) {
	err := r.flush(1)
	return r.run, err
}

// flush writes the block, and the page if it has so many bytes.
func (r *RunWriter) flush(pageBytes int) error {
	if len(r.entries.data) > 0 {
		ref, err := r.w.PutNames(r.entries.data)
		if err != nil {
			return err
		}
		r.run.Bytes += int64(len(r.entries.data))
		r.page.add(&Entry{Key: r.entries.first, Blobs: []Blob{{Ref: ref}}})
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

func (b *block) add(e *Entry) {
	if len(b.data) == 0 {
		b.data = append(b.data, blockV2...)
		b.first = bytes.Clone(e.Key)
		b.ref = 0
	}
	b.data = binary.AppendUvarint(appendField(appendField(b.data, e.Key), e.Value), uint64(len(e.Blobs)))
	for _, blob := range e.Blobs {
		b.data = binary.AppendVarint(b.data, int64(blob.Ref-b.ref))
		b.ref = blob.Ref
		if b.ref.kind() == contents {
			b.data = binary.LittleEndian.AppendUint32(b.data, blob.Sum)
		}
	}
}

func decodeBlock(b []byte) (entries []Entry, err error) {
	b, hasSums := bytes.CutPrefix(b, []byte(blockV2))
	d := decoder{rest: b}
	ref := Ref(0)
	for d.more() {
		e := Entry{Key: d.field(), Value: d.field()}
		for n := d.number(); n > 0 && !d.failed; n-- {
			ref += Ref(d.signed())
			blob := Blob{Ref: ref}
			if hasSums && ref.kind() == contents {
				blob.Sum = d.sum()
			}
			e.Blobs = append(e.Blobs, blob)
		}
		entries = append(entries, e)
		if len(entries) == 64 { // append would copy them many times
			entries = slices.Grow(entries, 72*min(len(d.rest), blockBytes)/(len(b)-len(d.rest)))
		}
	}
	if d.failed {
		return nil, ErrNames
	}
	return entries, nil
}

// ReadNames returns what was given to PutNames, or fault.Corrupt.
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

func (r *Repository) readBlock(ctx context.Context, ref Ref) ([]Entry, error) {
	read := func() ([]Entry, error) {
		data, err := r.ReadNames(ctx, ref)
		if err != nil {
			return nil, err
		}
		return decodeBlock(data)
	}
	if !r.sparse {
		return read()
	}
	return r.blocks.Get(ctx, ref, read)
}

// readPage returns an entry for each block that a page of a run names.
func (r *Repository) readPage(ctx context.Context, ref Ref) ([]Entry, error) {
	blocks, err := r.readBlock(ctx, ref)
	if slices.ContainsFunc(blocks, func(e Entry) bool { return len(e.Blobs) != 1 }) {
		return nil, ErrNames
	}
	return blocks, err
}

// readRun returns the entries from a key on.
func (r *Repository) readRun(ctx context.Context, run Run, from []byte) Cursor {
	before := func(all []Entry) int {
		return sort.Search(len(all), func(i int) bool { return bytes.Compare(all[i].Key, from) >= 0 })
	}
	var err error
	page := func(ref Ref) (blocks []Entry) {
		if err == nil {
			blocks, err = r.readPage(ctx, ref)
		}
		return blocks
	}
	pages := run.Pages
	if len(from) > 0 && len(pages) > 1 { // long keys make a hundred pages
		pages = pages[sort.Search(len(pages)-1, func(i int) bool { return before(page(pages[i+1])) == 0 }):]
	}
	var blocks, entries []Entry
	return func() (*Entry, error) {
		for err == nil && len(entries) == 0 && len(blocks)+len(pages) > 0 {
			if len(blocks) == 0 {
				blocks = page(pages[0])
				pages = pages[1:]
				blocks = blocks[max(before(blocks)-1, 0):]
				continue
			}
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

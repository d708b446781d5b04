package repository

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"lukechampine.com/blake3"

	"ostor/internal/base/checksum"
)

// Ref is the number of a blob, and never changes. From the highest bit down, a Ref has the blob's
// kind (1 bit), a serial (47 bits) and a counter (16 bits). The serial is a sequence number that a
// Writer takes from nextSerial whenever it begins a pack. The counter numbers the blobs of that
// pack. The Ref 0 stands for bytes that the store had lost.
//
// Entries refer to numbers and not to hashes, so a restore needs no index, and blobs that were
// written together are read together.
type Ref uint64

const (
	countBits = 16
	countMask = 1<<countBits - 1
	lastRef   = ^Ref(0)
)

func (r Ref) kind() kind     { return kind(r >> 63) }
func (r Ref) serial() uint64 { return uint64(r) << 1 >> (countBits + 1) }

// kind says whether a blob holds the contents of an object, or names. Everything but contents
// counts as names.
type kind uint8

const (
	contents kind = iota
	names
	kinds
)

func (k kind) dir() string   { return [...]string{"contents", "names"}[k] }
func (k kind) copies() int   { return [...]int{1, copies}[k] }
func (k kind) firstRef() Ref { return Ref(k) << 63 }
func (k kind) lastRef() Ref  { return k.firstRef() | lastRef>>1 }

// pack is a file that holds blobs. Their numbers are in the range from first to last, which may
// have gaps.
type pack struct {
	file
	first, last Ref
}

// slot is a row in the table of a pack. It says where a blob is in the file, and has nothing to do
// with the slots of name servers.
type slot struct {
	ref            Ref
	offset, length uint32 // in bytes; the length includes the tag that verifies the blob
}

// SourceID identifies the bytes of a blob by their object and position in the store, so that a
// backup can find the blob without reading these bytes again. Zero means unknown.
type SourceID [16]byte

// label describes a blob that holds bytes of an object. With the label, a later backup can find the
// blob by its source id or its hash, and need not store the same bytes again.
type label struct {
	ref      Ref
	sourceID SourceID
	hash     [hashBytes]byte
}

// blob returns the blob that a label describes. For a label of format version 1 the Sum is
// meaningless, because the hash of such a label has no CRC32C at its end.
func (l *label) blob() Blob { return Blob{l.ref, binary.LittleEndian.Uint32(l.hash[blakeBytes:])} }

// hashOf returns the hash of a blob's bytes in the current format and in format version 1. Both
// hashes use BLAKE3. They must resist collisions, because users choose the bytes, and SHA-256 would
// take almost half of a backup's CPU time.
func hashOf(data []byte) (hash, v1 [hashBytes]byte) {
	v1 = blake3.Sum256(data)
	// The current hash is that of version 1, with its last four bytes replaced by the CRC32C of
	// data.
	hash = v1
	binary.LittleEndian.PutUint32(hash[blakeBytes:], checksum.CRC32C(data))
	return hash, v1
}

const (
	hashBytes = 32
	// blakeBytes is the length of the BLAKE3 part of a hash. The last 4 bytes of a hash are the
	// blob's CRC32C.
	blakeBytes    = hashBytes - 4
	packBytes     = 16 << 20 // a pack ends with the blob that reaches this size
	packBlobs     = 1 << 14
	labelBytes    = 8 + 16 + hashBytes
	labelsPerPage = 64
	trailerBytes  = 8
)

// labelsBytes returns the size of n labels in a pack, with the tag that verifies each page of them.
func labelsBytes(n int) int64 {
	return int64(n*labelBytes + (n+labelsPerPage-1)/labelsPerPage*tagBytes)
}

// draft is a pack that is being filled in memory.
type draft struct {
	data  []byte
	slots []slot
	// labels has the source id and the hash of each blob, if the pack holds the bytes of objects.
	// A pack of names has no labels.
	labels []label
}

// add appends a blob. Its number must be higher than the numbers of the blobs before it.
func (d *draft) add(l label, data []byte) {
	d.slots = append(d.slots, slot{l.ref, uint32(len(d.data)), uint32(len(data) + tagBytes)})
	d.data = appendUnsealed(d.data, data)
	if l.ref.kind() == contents {
		d.labels = append(d.labels, l)
	}
}

func (d *draft) full() bool { return len(d.data) >= packBytes || len(d.slots) >= packBlobs }

func (d *draft) reset() {
	d.data = d.data[:0]
	d.slots = d.slots[:0]
	d.labels = d.labels[:0]
}

// writePack writes all copies of a draft, and returns the last one. It overwrites d.data. Each copy
// is encrypted or hashed anew, because that protection is bound to the name of its file.
func (r *Repository) writePack(ctx context.Context, d *draft) (p pack, err error) {
	if len(d.slots) == 0 {
		return p, nil
	}
	p.first = d.slots[0].ref
	p.last = d.slots[len(d.slots)-1].ref
	for left := p.first.kind().copies(); left > 0; left-- {
		b := d.data
		// d.seal encrypts in place, so each copy but the last needs its own bytes.
		if left > 1 {
			b = slices.Clone(b)
		}
		p.file = r.newFile(packDir(p.first, 0), fmt.Sprintf("%016x-%016x", p.first, p.last))
		if err := r.write(ctx, &p.file, d.seal(b, r.sealerOf(p.file))); err != nil {
			return p, err
		}
		r.addPack(p)
	}
	return p, nil
}

// seal returns the bytes of the pack's file. b must be d.data or a copy of it. seal protects each
// blob in b in place, by encryption or a hash, and appends the table, the labels and the trailer.
func (d *draft) seal(b []byte, s sealer) []byte {
	le := binary.LittleEndian

	// Protect the blobs, and append the table. For each blob, the table has the difference from the
	// previous blob number, and the blob's length.
	start := len(b)
	before := Ref(0)
	for _, at := range d.slots {
		s.seal(b[at.offset:][:at.length], pieceBlob, uint64(at.ref))
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(at.ref-before)), uint64(at.length))
		before = at.ref
	}
	// Append room for the table's tag, and seal the table.
	b = appendUnsealed(b, nil)
	s.seal(b[start:], pieceTable, 0)
	tableBytes := len(b) - start

	// Append the labels, in pages that can be verified on their own.
	page := uint64(0)
	for labels := range slices.Chunk(d.labels, labelsPerPage) {
		start = len(b)
		for i := range labels {
			b = le.AppendUint64(b, uint64(labels[i].ref))
			b = append(b, labels[i].sourceID[:]...)
			b = append(b, labels[i].hash[:]...)
		}
		b = appendUnsealed(b, nil)
		s.seal(b[start:], pieceLabels, page)
		page++
	}

	// The trailer has the size of the table and the number of labels.
	return le.AppendUint32(le.AppendUint32(b, uint32(tableBytes)), uint32(len(d.labels)))
}

// table returns where the blobs of a pack are, ascending by number. Nothing protects the pack's
// trailer, so table bounds the trailer's numbers before it allocates a buffer from them. A wrong
// number within the bounds is noticed when the table fails verification.
func (r *Repository) table(ctx context.Context, p pack) ([]slot, error) {
	return r.tables.Get(ctx, p.name, func() ([]slot, error) {
		// The trailer has the size of the table and the number of labels.
		var trailer [trailerBytes]byte
		if err := r.readAt(ctx, p.file, trailer[:], p.size-trailerBytes); err != nil {
			return nil, err
		}
		size := binary.LittleEndian.Uint32(trailer[:])
		labels := binary.LittleEndian.Uint32(trailer[4:])
		// A row of the table has two varints, and a pack has at most packBlobs rows and labels.
		if size > packBlobs*2*binary.MaxVarintLen64 || labels > packBlobs {
			return nil, damaged(p.file)
		}

		// The table comes after the blobs, and before the labels.
		b := make([]byte, size)
		offset := p.size - trailerBytes - labelsBytes(int(labels)) - int64(size)
		if err := r.readAt(ctx, p.file, b, offset); err != nil {
			return nil, err
		}
		b, err := r.sealerOf(p.file).open(b, pieceTable, 0)
		if err != nil {
			return nil, err
		}
		slots, ok := decodeTable(b, offset)
		if !ok {
			return nil, damaged(p.file)
		}
		return slots, nil
	})
}

// decodeTable decodes the table of a pack. It fails unless the blobs fill exactly size bytes.
func decodeTable(b []byte, size int64) (slots []slot, ok bool) {
	d := decoder{rest: b}
	ref := Ref(0)
	offset := int64(0)
	for d.more() {
		// Each row has the difference from the previous blob number, and the blob's length.
		step := Ref(d.number())
		length := d.number()
		ref += step
		// Blob numbers must grow, the blob must lie within the pack, and offsets must fit into 32
		// bits.
		if step == 0 || length > uint64(size-offset) || size >= 1<<32 {
			return nil, false
		}
		slots = append(slots, slot{ref, uint32(offset), uint32(length)})
		offset += int64(length)
	}
	return slots, !d.failed && offset == size && len(slots) > 0 && len(slots) <= packBlobs
}

// readLabels returns up to n labels of the pack f, starting with the first label of the given page.
// total is the number of labels in the whole pack.
func (r *Repository) readLabels(ctx context.Context, f file, total, page, n int) (labels []label, err error) {
	// The labels are at the end of the file, just before the trailer.
	skipped := page * labelsPerPage
	b := make([]byte, labelsBytes(min(n, total-skipped)))
	if err := r.readAt(ctx, f, b, f.size-trailerBytes-labelsBytes(total)+labelsBytes(skipped)); err != nil {
		return nil, err
	}
	s := r.sealerOf(f)
	for sealed := range slices.Chunk(b, int(labelsBytes(labelsPerPage))) {
		data, err := s.open(sealed, pieceLabels, uint64(page))
		if err != nil {
			return nil, err
		}
		for l := range slices.Chunk(data, labelBytes) {
			// A label has the blob's number (8 bytes), its source id (16 bytes) and its hash.
			labels = append(labels, label{Ref(binary.LittleEndian.Uint64(l)), SourceID(l[8:]), [hashBytes]byte(l[24:])})
		}
		page++
	}
	return labels, nil
}

// allLabels returns the labels of a pack. A pack of names has none.
func (r *Repository) allLabels(ctx context.Context, p pack) ([]label, error) {
	slots, err := r.table(ctx, p)
	if err != nil || p.first.kind() != contents {
		return nil, err
	}
	const firstPage = 0
	return r.readLabels(ctx, p.file, len(slots), firstPage, len(slots))
}

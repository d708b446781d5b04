package objserver

import (
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// Record is a decoded record of an object server's store. It is for tools that examine records
// offline.
type Record struct {
	Text    string             // description in one line
	Object  cluster.ObjectID   // zero if the record does not belong to one object
	Blocks  []Block            // blocks of an object record or continuation, in the order of the object
	Region  *pools.RegionID    // region of a region record, else nil
	InUse   pools.RegionRecord // the content of a region record
	Payload bool               // the record is the payload of an object whose blocks are not written yet
}

// Block is one block of an object.
type Block struct {
	Addr   pools.Addr
	Part   int   // index among the blocks of the object
	Offset int64 // where the block begins in the object
	Length int64
}

// Decoder decodes the records of a walk over the tree, or of a log record. They must come in the
// order of their keys, because a continuation cannot be decoded without its head. The zero Decoder
// is ready for use.
type Decoder struct {
	NoText bool // leave Record.Text of objects empty, which is many times faster

	// These fields describe the object whose record was decoded last.
	id   cluster.ObjectID
	head head
	next Block // has the fields Part and Offset for the object's next extent
}

// Decode decodes one record. It returns fault.Corrupt when the record is invalid, and
// fault.NotSupported when it has another version or an unknown table.
func (d *Decoder) Decode(key, value []byte) (r Record, err error) {
	invalid := func(what string) (Record, error) {
		return Record{}, fault.New(fault.Corrupt, "%s has the invalid key %x", what, key)
	}
	if len(key) == 0 {
		return invalid("record")
	}
	switch key[0] {
	case prefixObject:
		if len(key) == continuationKeyBytes {
			return d.continuation(key, value)
		}
		if len(key) != objectKeyBytes {
			return invalid("object record")
		}
		return d.object(key, value)
	case prefixClone:
		// The key has either only an origin's id, for the counts of its clones, or also the id of
		// one clone.
		switch len(key) {
		case clonesKeyBytes:
			c, err := decodeClones(value)
			r.Text = fmt.Sprintf("object %x has %d clones, which need its blocks %v", key[1:], c.total, c.needs)
			return r, err
		case cloneKeyBytes:
			r.Text = fmt.Sprintf("object %x has the clone %x", key[1:clonesKeyBytes], key[clonesKeyBytes:])
			sources, err := decodeSources(value)
			for _, s := range sources {
				r.Text += fmt.Sprintf(", made from %v", s.id)
			}
			return r, err
		}
		return invalid("clone")
	case prefixRegion:
		id, err := decodeRegionKey(key)
		if err != nil {
			return r, err
		}
		rec, err := pools.DecodeRegionRecord(value)
		r.Region = &id
		r.InUse = rec
		r.Text = fmt.Sprintf("region %d of %v: %d blocks in use, %d objects, %d bytes",
			id.Region, id.FileID, rec.Used(), rec.Objects, rec.LiveBytes)
		return r, err
	case prefixSearch:
		st, err := decodeSearchState(value)
		r.Text = fmt.Sprintf("search for orphans: every object up to %v was examined, all of them on %s",
			st.through, st.full.Format(time.RFC3339))
		return r, err
	case prefixTrash:
		t, err := decodeTrashed(key, value)
		r.Text = fmt.Sprintf("object %v of %d bytes is in the trash since %s: %v",
			t.Object, t.Size, t.Since.Format(time.RFC3339), t.State)
		return r, err
	case prefixPayload:
		g, id, err := decodePayloadKey(key)
		r.Object = id
		r.Payload = true
		r.Text = fmt.Sprintf("pending payload of object %v for files of generation %d: %d bytes", id, g, len(value))
		return r, err
	case prefixLast:
		// The key has the prefix, a generation (8 bytes) and a pool (1). The value is a file
		// number.
		if len(key) != lastKeyBytes || len(value) != 4 || key[9] >= pools.PoolCount {
			return invalid("last file")
		}
		r.Text = fmt.Sprintf("last unlinked file of pool %d, generation %d: %d",
			key[9], binary.BigEndian.Uint64(key[1:]), binary.LittleEndian.Uint32(value))
		return r, nil
	}
	return r, fault.UnknownTable(key[0])
}

// object decodes an object record, and remembers its head for the continuations that may follow.
func (d *Decoder) object(key, value []byte) (r Record, err error) {
	h, rest, err := decodeHead(value)
	if err != nil {
		*d = Decoder{NoText: d.NoText} // forget the previous object
		return r, err
	}
	*d = Decoder{NoText: d.NoText, id: cluster.ObjectID(key[1:]), head: h}
	r.Object = d.id
	text := ""
	if !d.NoText {
		text = fmt.Sprintf("object %v: %d bytes, crc32c %08x, created %s, small %t, %d extents",
			d.id, h.Size, h.CRC, time.UnixMilli(h.CreatedMs).UTC().Format(time.RFC3339), h.Small, h.Extents)
		if h.Striped {
			text += ", striped"
		}
		if h.Early {
			text += ", headers may be missing"
		}
		if h.Hollow {
			text += ", with hollow blocks"
		}
		switch h.Sharing {
		case isClone:
			text += fmt.Sprintf(", clone with the bytes %d+%d of object %v",
				h.Origin.Offset, h.Origin.Size, h.Origin.Object)
		case isOrigin:
			text += ", has clones"
		case isDeleted:
			text += ", deleted, has clones"
		}
	}
	if h.continuations() > 0 {
		r.Text = text + fmt.Sprintf(" in %d continuations", h.continuations())
		return r, nil
	}

	// Without continuations, all extents follow the head, and must add up to what the head says.
	// After d.extents, d.next has the number of the extents in Part, and their total size in
	// Offset.
	r.Blocks, err = d.extents(rest)
	extentsMatchHead := d.next.Offset == h.Size && d.next.Part == h.Extents
	if err == nil && !extentsMatchHead {
		err = fault.New(fault.Corrupt, "object %v: %d extents hold %d bytes, but the head says %d extents and %d bytes",
			d.id, d.next.Part, d.next.Offset, h.Extents, h.Size)
	}
	if !d.NoText {
		r.Text = text + formatBlocks(r.Blocks)
	}
	return r, err
}

// continuation decodes a record with further extents of a large object. That is possible only if
// the decoder has just seen the object's head and the earlier continuations. Otherwise the result
// has no blocks.
func (d *Decoder) continuation(key, value []byte) (r Record, err error) {
	r.Object = cluster.ObjectID(key[1:])
	n := int(binary.BigEndian.Uint16(key[objectKeyBytes:]))
	// The continuation must belong to the object whose head was decoded last, must be the next in
	// order, and must be one that the head announces.
	if r.Object != d.id || n != d.next.Part/continuationExtents || n >= d.head.continuations() {
		r.Text = fmt.Sprintf("continuation %d of object %v: %d bytes (its head was not read before)",
			n, r.Object, len(value))
		return r, nil
	}
	r.Blocks, err = d.extents(value)
	r.Text = fmt.Sprintf("continuation %d of object %v:%s", n, r.Object, formatBlocks(r.Blocks))
	return r, err
}

// extents decodes the next extents of the current object. It leaves out blocks that were freed.
func (d *Decoder) extents(b []byte) (blocks []Block, err error) {
	x := extentIterator{size: d.head.Size, offset: d.next.Offset, b: b}
	for {
		e, ok, err := x.next()
		if err != nil || !ok {
			return blocks, err
		}
		if !e.isFreed() {
			blocks = append(blocks, Block{e.Addr, d.next.Part, e.Offset, e.Length})
		}
		d.next.Part++
		d.next.Offset = x.offset
	}
}

func formatBlocks(blocks []Block) string {
	var s strings.Builder
	for _, b := range blocks {
		fmt.Fprintf(&s, " %v+%d", b.Addr, b.Length)
	}
	return s.String()
}

// PayloadRange returns the bounds [from, to) of the keys under which the engine keeps the payloads
// of small objects until they are written to blocks.
func PayloadRange() (from, to []byte) { return []byte{prefixPayload}, []byte{prefixPayload + 1} }

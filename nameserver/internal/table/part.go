package table

import (
	"encoding/binary"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// hasPieces is a flag in an encoded part. It shares a byte with the form of the ETag, and says that
// a list of pieces follows the part. A piece is a range of the part whose bytes are in one object.
const hasPieces = 0x80

// appendPart encodes the body of a part, which is the same in TagPart and in the chunks of
// TagTable.
func appendPart(b []byte, p *cluster.Part) []byte {
	md5, suffix, form := packETag(p.ETag)
	b = binary.LittleEndian.AppendUint32(b, uint32(p.Number))
	if len(p.Pieces) > 0 {
		b = append(b, form|hasPieces)
	} else {
		b = append(b, form)
	}
	b = binary.LittleEndian.AppendUint64(b, uint64(p.Offset))
	b = binary.LittleEndian.AppendUint64(b, uint64(p.Size))
	b = binary.LittleEndian.AppendUint64(b, uint64(p.Content.Server))
	b = append(b, p.Content.Object[:]...)
	b = binary.LittleEndian.AppendUint64(b, uint64(Millis(p.Modified)))
	b = appendETag(b, p.ETag, form, md5, suffix)
	b = appendChecksum(b, p.Checksum)
	if len(p.Pieces) > 0 {
		b = binary.LittleEndian.AppendUint16(b, uint16(len(p.Pieces)))
	}
	for i := range p.Pieces {
		piece := &p.Pieces[i]
		b = binary.LittleEndian.AppendUint64(b, uint64(piece.Size))
		b = binary.LittleEndian.AppendUint64(b, uint64(piece.Content.Server))
		b = append(b, piece.Content.Object[:]...)
	}
	return b
}

// part is the inverse of appendPart.
func (d *Decoder) part() (p cluster.Part) {
	p.Number = int32(d.U32())
	// The byte "form" has the form of the ETag, and the flag hasPieces.
	form := d.U8()
	pieces := form&hasPieces != 0
	form &^= hasPieces
	p.Offset = int64(d.U64())
	p.Size = int64(d.U64())
	p.Content.Server = cluster.ServiceID(d.U64())
	p.Content.Object = d.ID()
	p.Modified = FromMillis(int64(d.U64()))
	// etagMD5Parts is the highest known form of an ETag.
	if form > etagMD5Parts || p.Number < 1 || p.Number > cluster.MaxParts {
		d.bad = true
	}
	if p.Offset < 0 || p.Size < 0 || p.Offset+p.Size < 0 { // the last comparison catches an overflow
		d.bad = true
	}
	p.ETag = d.etag(form)
	p.Checksum = d.checksum(DetailAll)
	if pieces {
		p.Pieces = d.pieces(p.Size)
	}
	return p
}

// pieces decodes the pieces of a part, which are the ranges whose bytes are in separate objects.
// size is the size of the whole part. A divided part has at least two pieces.
func (d *Decoder) pieces(size int64) []cluster.Piece {
	n := int(d.U16())
	if d.bad || n < 2 || n > cluster.MaxPieces {
		d.bad = true
		return nil
	}
	pieces := make([]cluster.Piece, n)
	for i := range pieces {
		pieces[i].Size = int64(d.U64())
		pieces[i].Content.Server = cluster.ServiceID(d.U64())
		pieces[i].Content.Object = d.ID()
		size -= pieces[i].Size
	}
	if size != 0 { // the pieces must add up to the part, or a read would return the wrong bytes
		d.bad = true
	}
	return pieces
}

// EncodePart returns the value that is stored under a key of TagPart.
func EncodePart(p *cluster.Part) []byte {
	b := append(make([]byte, 0, 128), formatPart)
	return appendPart(b, p)
}

// partSizeOffset is where the size of an encoded part is: after format, number, form and offset.
const partSizeOffset = 1 + 4 + 1 + 8

// SizeOfPart returns the size of an encoded part, without decoding the rest.
func SizeOfPart(b []byte) (int64, error) {
	if len(b) < partSizeOffset+8 || b[0] != formatPart {
		return 0, fault.Undecodable("the part", b, formatPart)
	}
	return int64(binary.LittleEndian.Uint64(b[partSizeOffset:])), nil
}

// DecodePart is the inverse of EncodePart.
func DecodePart(b []byte) (cluster.Part, error) {
	d := Decoder{b: b}
	if d.U8() != formatPart {
		d.bad = true
	}
	p := d.part()
	if err := d.End(); err != nil {
		return cluster.Part{}, fault.Undecodable("the part", b, formatPart)
	}
	return p, nil
}

// A chunk of a part table has at most ChunkParts parts, so that a range read decodes little. With
// the longest checksums, that makes about 9 KiB. If the parts have pieces, the chunk ends early,
// with the part that brings it to chunkObjects objects. So it stays below store.MaxValueBytes.
const (
	ChunkParts   = 64
	chunkObjects = 256
)

// ChunkLen returns how many of the parts belong to the next chunk.
func ChunkLen(ps []cluster.Part) int {
	objects := 0
	for i := range ps {
		if i == ChunkParts || objects >= chunkObjects {
			return i
		}
		objects += max(1, len(ps[i].Pieces))
	}
	return len(ps)
}

// EncodeChunk encodes a chunk of parts. If the parts are encrypted, call SetEncrypted on the
// result.
func EncodeChunk(ps []cluster.Part) []byte {
	// The capacity is an estimate: 3 bytes for the format and the count, and 96 for each part.
	b := append(make([]byte, 0, 3+96*len(ps)), formatChunk)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(ps)))
	for i := range ps {
		b = appendPart(b, &ps[i])
	}
	return b
}

// SetEncrypted marks a new chunk as having encrypted parts, whose stored content is longer than
// their sizes.
func SetEncrypted(chunk []byte) { chunk[0] = formatEncryptedChunk }

// IsEncrypted reports whether SetEncrypted has marked a chunk.
func IsEncrypted(chunk []byte) bool { return len(chunk) > 0 && chunk[0] == formatEncryptedChunk }

// DecodeChunk appends the parts of a chunk to ps.
func DecodeChunk(b []byte, ps []cluster.Part) ([]cluster.Part, error) {
	d := Decoder{b: b}
	if format := d.U8(); format != formatChunk && format != formatEncryptedChunk {
		d.bad = true
	}
	for n := d.U16(); n > 0 && !d.bad; n-- {
		ps = append(ps, d.part())
	}
	if err := d.End(); err != nil {
		// formatEncryptedChunk is the newest format, so a higher one comes from a newer ostor.
		return nil, fault.Undecodable("a chunk of a part table", b, formatEncryptedChunk)
	}
	return ps, nil
}

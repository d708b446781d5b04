package nameserver

import (
	"encoding/binary"
	"fmt"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// head is the value of tagHead: the current version of a key.
type head struct {
	null  cluster.VersionID // the noncurrent null version; zero if there is none, or if the current version is it
	entry rawEntry
}

// newHead encodes an entry as a head. The entry itself is at b[headPrefixBytes:].
func newHead(e *cluster.Entry) []byte {
	b := make([]byte, headPrefixBytes, headPrefixBytes+entryBytes(e))
	b[0] = formatHead
	return appendEntry(b, e)
}

// setHeadNull sets head.null in an encoded head. It is called only before the head is stored.
func setHeadNull(b []byte, null cluster.VersionID) {
	binary.LittleEndian.PutUint64(b[1:], null.Generation)
	binary.LittleEndian.PutUint64(b[9:], null.Sequence)
}

// headOf returns the encoded head for an entry that is encoded already.
func headOf(entry rawEntry, null cluster.VersionID) []byte {
	b := make([]byte, headPrefixBytes, headPrefixBytes+len(entry))
	b[0] = formatHead
	setHeadNull(b, null)
	return append(b, entry...)
}

func decodeHead(b []byte) (h head, err error) {
	if len(b) < headPrefixBytes || b[0] != formatHead {
		return h, fault.Undecodable("the head", b, formatHead)
	}
	h.null.Generation = binary.LittleEndian.Uint64(b[1:])
	h.null.Sequence = binary.LittleEndian.Uint64(b[9:])
	h.entry, err = rawEntryOf(b[headPrefixBytes:])
	return h, err
}

// hasPieces is set in the form of the ETag when pieces follow a part.
const hasPieces = 0x80

// appendPart encodes the body of a part. It is the same in tagPart and in the chunks of tagTable.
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
	b = binary.LittleEndian.AppendUint64(b, uint64(millis(p.Modified)))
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

func (d *decoder) part() (p cluster.Part) {
	p.Number = int32(d.u32())
	form := d.u8()
	pieces := form&hasPieces != 0
	form &^= hasPieces
	p.Offset = int64(d.u64())
	p.Size = int64(d.u64())
	p.Content.Server = cluster.ServiceID(d.u64())
	p.Content.Object = d.id()
	p.Modified = fromMillis(int64(d.u64()))
	if form > etagMD5Parts || p.Number < 1 || p.Number > cluster.MaxParts {
		d.bad = true
	}
	if p.Offset < 0 || p.Size < 0 || p.Offset+p.Size < 0 {
		d.bad = true
	}
	p.ETag = d.etag(form)
	p.Checksum = d.checksum(detailAll)
	if pieces {
		p.Pieces = d.pieces(p.Size)
	}
	return p
}

// pieces decodes the pieces of a part of size bytes.
func (d *decoder) pieces(size int64) []cluster.Piece {
	n := int(d.u16())
	if d.bad || n < 2 || n > cluster.MaxPieces {
		d.bad = true
		return nil
	}
	pieces := make([]cluster.Piece, n)
	for i := range pieces {
		pieces[i].Size = int64(d.u64())
		pieces[i].Content.Server = cluster.ServiceID(d.u64())
		pieces[i].Content.Object = d.id()
		size -= pieces[i].Size
	}
	if size != 0 { // a read would leave out bytes
		d.bad = true
	}
	return pieces
}

func newPart(p *cluster.Part) []byte {
	b := append(make([]byte, 0, 128), formatPart)
	return appendPart(b, p)
}

// partSizeOffset is where the size of an encoded part is: after format, number, form and offset.
const partSizeOffset = 1 + 4 + 1 + 8

func sizeOfPart(b []byte) (int64, error) {
	if len(b) < partSizeOffset+8 || b[0] != formatPart {
		return 0, fault.Undecodable("the part", b, formatPart)
	}
	return int64(binary.LittleEndian.Uint64(b[partSizeOffset:])), nil
}

func decodePart(b []byte) (cluster.Part, error) {
	d := decoder{b: b}
	if d.u8() != formatPart {
		d.bad = true
	}
	p := d.part()
	if err := d.end(); err != nil {
		return cluster.Part{}, fault.Undecodable("the part", b, formatPart)
	}
	return p, nil
}

// A chunk has chunkParts parts, so that a range read decodes little. With the longest checksums
// that are about 9 KiB. It has fewer parts when they have pieces: it ends with the part that gives
// it chunkObjects objects. So it stays below store.MaxValueBytes.
const (
	chunkParts   = 64
	chunkObjects = 256
)

// chunkLen returns how many of the parts belong to the next chunk.
func chunkLen(ps []cluster.Part) int {
	objects := 0
	for i := range ps {
		if i == chunkParts || objects >= chunkObjects {
			return i
		}
		objects += max(1, len(ps[i].Pieces))
	}
	return len(ps)
}

// newChunk encodes a chunk of parts that are not encrypted. For others, setEncrypted follows.
func newChunk(ps []cluster.Part) []byte {
	b := append(make([]byte, 0, 3+96*len(ps)), formatChunk)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(ps)))
	for i := range ps {
		b = appendPart(b, &ps[i])
	}
	return b
}

// setEncrypted marks a new chunk: the stored content of its parts is longer than their sizes.
func setEncrypted(chunk []byte) { chunk[0] = formatEncryptedChunk }

func isEncrypted(chunk []byte) bool { return len(chunk) > 0 && chunk[0] == formatEncryptedChunk }

// decodeChunk appends the parts of a chunk to ps.
func decodeChunk(b []byte, ps []cluster.Part) ([]cluster.Part, error) {
	d := decoder{b: b}
	if format := d.u8(); format != formatChunk && format != formatEncryptedChunk {
		d.bad = true
	}
	for n := d.u16(); n > 0 && !d.bad; n-- {
		ps = append(ps, d.part())
	}
	if err := d.end(); err != nil {
		return nil, fault.Undecodable("a chunk of a part table", b, formatEncryptedChunk)
	}
	return ps, nil
}

func newUpload(u *cluster.Upload) []byte {
	b := append(make([]byte, 0, 17+entryBytes(&u.Template)), formatUpload)
	b = binary.LittleEndian.AppendUint64(b, uint64(millis(u.Initiated)))
	b = binary.LittleEndian.AppendUint64(b, uint64(u.Owner))
	return appendEntry(b, &u.Template)
}

// uploadTemplateOffset is where the template of an upload begins.
const uploadTemplateOffset = 1 + 8 + 8

// classOfUpload returns the storage class of an encoded upload.
func classOfUpload(b []byte) (uint8, error) {
	if len(b) < uploadTemplateOffset || b[0] != formatUpload {
		return 0, errMalformed
	}
	e, err := rawEntryOf(b[uploadTemplateOffset:])
	if err != nil {
		return 0, err
	}
	return e.class(), nil
}

// encryptsParts reports whether the parts of an encoded upload are encrypted.
func encryptsParts(b []byte) bool {
	if len(b) < uploadTemplateOffset {
		return false
	}
	e, err := rawEntryOf(b[uploadTemplateOffset:])
	return err == nil && e.encrypted()
}

func decodeUpload(b []byte, key string, id cluster.UploadID, detail entryDetail) (u cluster.Upload, err error) {
	d := decoder{b: b}
	if d.u8() != formatUpload {
		d.bad = true
	}
	u.ID, u.Key = id, key
	u.Initiated = fromMillis(int64(d.u64()))
	u.Owner = cluster.UserID(d.u64())
	if d.bad {
		return cluster.Upload{}, fault.Undecodable("the upload", b, formatUpload)
	}
	if u.Template, err = decodeEntry(b[d.off:], "", detail); err != nil {
		return cluster.Upload{}, err
	}
	return u, nil
}

func newBucket(b *cluster.Bucket) []byte {
	out := append(make([]byte, 0, 64), formatBucket, byte(b.Versioning))
	out = binary.LittleEndian.AppendUint64(out, uint64(b.ID))
	out = binary.LittleEndian.AppendUint64(out, uint64(b.Owner))
	out = binary.LittleEndian.AppendUint64(out, uint64(millis(b.Created)))
	out = binary.LittleEndian.AppendUint64(out, uint64(b.Epoch))
	return appendAttrs(appendString(out, b.Location), b.Attrs)
}

func decodeBucket(b []byte, name string) (cluster.Bucket, error) {
	d := decoder{b: b}
	if d.u8() != formatBucket {
		d.bad = true
	}
	out := cluster.Bucket{Name: name}
	out.Versioning = cluster.Versioning(d.u8())
	out.ID = cluster.BucketID(d.u64())
	out.Owner = cluster.UserID(d.u64())
	out.Created = fromMillis(int64(d.u64()))
	out.Epoch = cluster.Epoch(d.u64())
	out.Location = d.string()
	out.Attrs = d.attrs(detailAll)
	if out.Versioning > cluster.VersioningSuspended || d.end() != nil {
		return cluster.Bucket{}, fault.Undecodable(fmt.Sprintf("bucket %q", name), b, formatBucket)
	}
	return out, nil
}

// ownedValue returns the value of tagOwner for a bucket.
func ownedValue(b *cluster.Bucket) []byte {
	out := append(make([]byte, 0, 32), formatOwned)
	out = binary.LittleEndian.AppendUint64(out, uint64(b.ID))
	out = binary.LittleEndian.AppendUint64(out, uint64(millis(b.Created)))
	return appendString(out, b.Location)
}

func decodeOwned(b []byte, name string) (cluster.OwnedBucket, error) {
	d := decoder{b: b}
	if d.u8() != formatOwned {
		d.bad = true
	}
	out := cluster.OwnedBucket{Name: name, ID: cluster.BucketID(d.u64()), Created: fromMillis(int64(d.u64())),
		Location: d.string()}
	if d.end() != nil {
		return cluster.OwnedBucket{}, fault.Undecodable(fmt.Sprintf("the index entry of bucket %q", name), b,
			formatOwned)
	}
	return out, nil
}

// guard is the value of tagGuard.
type guard struct {
	deadline int64 // milliseconds since 1970, by the server's clock
	bucket   cluster.BucketID
	key      string
}

func (g guard) encode() []byte {
	b := append(make([]byte, 0, 17+len(g.key)), formatGuard)
	b = binary.LittleEndian.AppendUint64(b, uint64(g.deadline))
	b = binary.LittleEndian.AppendUint64(b, uint64(g.bucket))
	return append(b, g.key...)
}

func decodeGuard(b []byte) (guard, error) {
	if len(b) < 18 || b[0] != formatGuard || len(b) > 17+cluster.MaxKeyBytes {
		return guard{}, fault.Undecodable("the guard", b, formatGuard)
	}
	return guard{
		deadline: int64(binary.LittleEndian.Uint64(b[1:])),
		bucket:   cluster.BucketID(binary.LittleEndian.Uint64(b[9:])),
		key:      string(b[17:]),
	}, nil
}

// garbageKind is the kind of an entry in the garbage queue. The numbers are stored: append only.
type garbageKind uint8

const (
	garbageLink   garbageKind = 1 // one object of the server in the entry's key
	garbageTable  garbageKind = 2 // all parts of a part table
	garbageUpload garbageKind = 3 // all parts of an ended upload, except those of the object that it completed
	garbageBucket garbageKind = 4 // all content of a sealed bucket
)

// garbageOrigin is the place of the former reference to the link. The collector looks there for
// references that still exist. The numbers are stored: append only.
type garbageOrigin uint8

const (
	originVersion garbageOrigin = 1 // a version of the key
	// originGuard is a guard. A guard may arrive again after the create that ended it. So any
	// version or part of the key may refer to the link.
	originGuard garbageOrigin = 2
	originPart  garbageOrigin = 3 // a part of an upload of the key
)

// garbage is the value of tagGarbage.
type garbage struct {
	kind    garbageKind
	origin  garbageOrigin
	due     int64             // milliseconds since 1970: the collector does not look at it earlier
	bucket  cluster.BucketID  // bucket that had it
	id      [16]byte          // object, table or upload
	version cluster.VersionID // version that had it; zero for other origins
	key     string            // key that had it; empty for garbageBucket
}

const garbageFixedBytes = 51

func (g *garbage) encode() []byte {
	b := append(make([]byte, 0, garbageFixedBytes+len(g.key)), formatGarbage, byte(g.kind), byte(g.origin))
	b = binary.LittleEndian.AppendUint64(b, uint64(g.due))
	b = binary.LittleEndian.AppendUint64(b, uint64(g.bucket))
	b = append(b, g.id[:]...)
	b = binary.LittleEndian.AppendUint64(b, g.version.Generation)
	b = binary.LittleEndian.AppendUint64(b, g.version.Sequence)
	return append(b, g.key...)
}

func decodeGarbage(b []byte) (g garbage, err error) {
	d := decoder{b: b}
	if d.u8() != formatGarbage {
		d.bad = true
	}
	g.kind = garbageKind(d.u8())
	g.origin = garbageOrigin(d.u8())
	g.due = int64(d.u64())
	g.bucket = cluster.BucketID(d.u64())
	g.id = d.id()
	g.version = d.version()
	if g.kind < garbageLink || g.kind > garbageBucket || g.origin < originVersion || g.origin > originPart {
		d.bad = true
	}
	if d.bad || len(b) > garbageFixedBytes+cluster.MaxKeyBytes {
		return garbage{}, fault.Undecodable("the garbage entry", b, formatGarbage)
	}
	g.key = string(b[d.off:])
	return g, nil
}

// seal is the value of tagSeal. It is the last seal of a bucket, or says that it was taken back.
type seal struct {
	state sealState
	// epoch is that of the bucket's record that the seal is for. If the seal was taken back, seals
	// for this epoch and earlier ones are refused.
	epoch cluster.Epoch
}

// sealState is stored: append only.
type sealState uint8

const (
	sealedEmpty  sealState = 0 // the bucket was empty
	sealedForced sealState = 1 // the content of the bucket is garbage
	unsealed     sealState = 2 // the seal was taken back
	held         sealState = 3 // closed until the deletion is decided; nothing is removed
	neverSealed  sealState = 255
)

// sealed reports whether the content of the bucket is garbage.
func (v seal) sealed() bool { return v.state <= sealedForced }

func (v seal) encode() []byte {
	format := byte(formatSeal)
	if v.state == held {
		format = formatHold
	}
	return binary.LittleEndian.AppendUint64([]byte{format, byte(v.state)}, uint64(v.epoch))
}

func decodeSeal(b []byte) (seal, error) {
	switch {
	case len(b) == 2 && b[0] == 1 && b[1] <= byte(sealedForced): // format 1 has no epoch, which counts as 0
		return seal{state: sealState(b[1])}, nil
	case len(b) == 10 && (b[0] == formatSeal && b[1] <= byte(unsealed) || b[0] == formatHold && b[1] == byte(held)):
		return seal{sealState(b[1]), cluster.Epoch(binary.LittleEndian.Uint64(b[2:]))}, nil
	}
	return seal{}, fault.Undecodable("the seal", b, formatHold)
}

// getSeal returns the seal of a bucket. Its state is neverSealed when there is none.
func getSeal(r reader, id cluster.BucketID) (seal, error) {
	b, ok, err := r.Get(sealKey(id))
	if err != nil || !ok {
		return seal{state: neverSealed}, err
	}
	v, err := decodeSeal(b)
	if err != nil {
		return v, fmt.Errorf("nameserver: bucket %s: %w", id, err)
	}
	return v, nil
}

func newRecord(epoch cluster.Epoch, value []byte) []byte {
	b := append(make([]byte, 0, 9+len(value)), formatRecord)
	b = binary.LittleEndian.AppendUint64(b, uint64(epoch))
	return append(b, value...)
}

// decodeRecord decodes a record. The result shares no memory with b.
func decodeRecord(b []byte, name string) (cluster.Record, error) {
	if len(b) < 9 || b[0] != formatRecord {
		return cluster.Record{}, fault.Undecodable(fmt.Sprintf("record %q", name), b, formatRecord)
	}
	epoch := cluster.Epoch(binary.LittleEndian.Uint64(b[1:]))
	return cluster.Record{Name: name, Epoch: epoch, Value: append([]byte{}, b[9:]...)}, nil
}

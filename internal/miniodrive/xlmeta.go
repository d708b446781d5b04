package miniodrive

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/tinylib/msgp/msgp"

	"ostor/gateway/s3"
)

// record is a version as xl.meta has it.
type record struct {
	kind        int64
	id, dataDir string
	modified    time.Time
	meta        metadata
	lost        []string

	dataShards, blockBytes, hashKind int64
	size                             int64 // the size as stored, after compression and encryption
	// partSizes has the sizes of the parts as they are stored, and plainSizes as they were
	// uploaded.
	partNumbers, partSizes, plainSizes []int64
	inlineAt                           int64 // where the inline data begins in xl.meta; 0 = there is none
	// the inline data, if the first read of xl.meta has covered it
	inline []byte
}

// Values of record.kind and record.hashKind.
const (
	objectRecord = 1
	deleteMarker = 2
	highwayHash  = 1
)

const (
	firstRead       = 20 << 10 // large enough for the whole xl.meta of a small object
	maxRecordsBytes = 64 << 20 // three times what 10,000 versions with 2 KiB of metadata need
	newestLayout    = 3        // the newest known format of records and of their summaries
)

// readMeta returns the versions in an xl.meta, from new to old.
func readMeta(f io.ReaderAt) ([]record, error) {
	buf := buffers.Get().(*[firstRead]byte)
	defer buffers.Put(buf)
	got, err := f.ReadAt(buf[:], 0)
	if err != nil && err != io.EOF {
		return nil, err
	}
	start := buf[:got]
	file := &prefetched{from: f, first: start}

	// The file begins with four magic bytes, and a major and a minor version of 16 bits each.
	const magic = "XL2 "
	if len(start) < len(magic)+4 || !bytes.HasPrefix(start, []byte(magic)) {
		return nil, damaged("its xl.meta does not begin with %q", magic)
	}
	major := binary.LittleEndian.Uint16(start[4:])
	minor := binary.LittleEndian.Uint16(start[6:])
	if major != 1 || minor != 3 {
		return nil, unsupported("its xl.meta has version %d.%d, which this ostor does not know", major, minor)
	}

	// The records follow as one MessagePack binary of n bytes, and then their checksum.
	n, rest, err := msgp.ReadBytesHeader(start[8:])
	if err != nil || n > maxRecordsBytes {
		return nil, damaged("its xl.meta has no list of versions")
	}
	const sumBytes = 5 // the size of the checksum, a MessagePack uint32
	at := int64(len(start) - len(rest))
	b, err := file.upTo(at, int64(n)+sumBytes)
	if err != nil {
		return nil, err
	}
	// The checksum is the lower 32 bits of XXH64. It follows the type byte of MessagePack, which is
	// b[n].
	if len(b) < int(n)+sumBytes || binary.BigEndian.Uint32(b[n+1:]) != uint32(xxhash.Sum64(b[:n])) {
		return nil, damaged("its xl.meta does not match its checksum")
	}

	// The rest of the file is inline data.
	records, err := parseRecords(b[:n])
	if err != nil {
		return nil, err
	}
	return records, findInline(file, at+int64(len(b)), records)
}

// parseRecords decodes the list of versions in an xl.meta.
func parseRecords(b []byte) (all []record, err error) {
	d := &decoder{rest: b}
	// For each version, the list has a short summary and the full record. The list begins with two
	// numbers, which say in which layout the summaries and the records are written. The count of
	// the versions follows.
	summaries := d.int()
	records := d.int()
	if summaries > newestLayout || records > newestLayout {
		return nil, unsupported("its xl.meta has the layout %d.%d, which this ostor does not know", summaries, records)
	}
	for n := d.int(); n > 0 && d.err == nil; n-- {
		d.skip() // skip the summary that precedes each record
		one := &decoder{rest: d.bytes()}
		r := record{id: s3.NullVersion, meta: metadata{}}
		one.fields(func(name []byte) {
			switch string(name) {
			case "Type":
				r.kind = one.int()
			// These fields have the details of an object and of a delete marker.
			case "V2Obj", "DelObj":
				one.fields(func(name []byte) { r.read(one, name) })
			case "v": // the release of MinIO that wrote the record
				one.skip()
			default:
				r.unknown(one, name)
			}
		})
		all = append(all, r)
		if d.err == nil {
			d.err = one.err
		}
	}
	if d.err != nil {
		return nil, damaged("its xl.meta cannot be decoded: %v", d.err)
	}
	return all, nil
}

// read decodes the value of the field name of an object or a delete marker into r.
func (r *record) read(d *decoder, name []byte) {
	switch string(name) {
	case "ID":
		r.id = uuid(d.bytes())
	case "DDir":
		r.dataDir = uuid(d.bytes())
	case "MTime":
		r.modified = time.Unix(0, d.int())
	case "EcM":
		r.dataShards = d.int()
	case "EcBSize":
		r.blockBytes = d.int()
	case "CSumAlgo":
		r.hashKind = d.int()
	case "Size":
		r.size = d.int()
	case "PartNums":
		r.partNumbers = d.ints()
	case "PartSizes":
		r.partSizes = d.ints()
	case "PartASizes":
		r.plainSizes = d.ints()
	// These fields have the system's and the user's metadata. r.meta.add returns descriptions of
	// what it cannot keep.
	case "MetaSys", "MetaUsr":
		d.fields(func(name []byte) { r.lost = append(r.lost, r.meta.add(string(name), string(d.bytes()))...) })
	case "EcAlgo", "EcN", "EcIndex", "EcDist", "PartETags", "PartIdx":
		// These fields serve only erasure sets and seeking.
		d.skip()
	default:
		r.unknown(d, name)
	}
}

// unknown skips the value of an unknown field, and records the field as lost unless it is empty.
func (r *record) unknown(d *decoder, name []byte) {
	if !d.skipEmpty() {
		r.lost = append(r.lost, fmt.Sprintf("the field %.80q of its xl.meta", name))
	}
}

// uuid formats 16 bytes as a UUID. It returns s3.NullVersion if they are all zero.
func uuid(b []byte) string {
	var id [16]byte
	copy(id[:], b)
	if id == [16]byte{} {
		return s3.NullVersion
	}
	h := hex.EncodeToString(id[:])
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

// findInline sets inlineAt in each record whose bytes are stored in xl.meta itself. The parameter
// "at" is the file offset of the map from version ids to this inline data. The map has no checksum.
// If it is damaged, the versions that it does not lead to fail later, because they have no part
// files.
func findInline(file *prefetched, at int64, records []record) error {
	const headBytes = 64 // enough for a version id, its length, and the length of the data
	b, err := file.upTo(at, headBytes)
	// The first byte is the format number of the map. Only format 1 is known.
	if err != nil || len(b) == 0 || b[0] != 1 {
		return err
	}
	byID := make(map[string]*record, len(records))
	for i := range records {
		byID[records[i].id] = &records[i]
	}

	// Read the id and the size of each of the map's n entries, and skip its data. Each round begins
	// with "at" on an entry, so the loop first moves "at" past the map's header. A decoding error,
	// which is kept in "bad", only ends the search.
	n, rest, bad := msgp.ReadMapHeaderBytes(b[1:])
	for at += int64(len(b) - len(rest)); n > 0 && bad == nil; n-- {
		b, err = file.upTo(at, headBytes)
		if err != nil {
			return err
		}
		var id []byte
		var size uint32
		id, rest, bad = msgp.ReadMapKeyZC(b)
		if bad == nil {
			size, rest, bad = msgp.ReadBytesHeader(rest)
		}
		// Advance past the entry's id and size, to its data.
		at += int64(len(b) - len(rest))
		if r := byID[string(id)]; r != nil && bad == nil {
			r.inlineAt = at
			// file.first is the beginning of the file, which is in memory. Keep the data if it lies
			// there.
			if at+int64(size) <= int64(len(file.first)) {
				r.inline = bytes.Clone(file.first[at : at+int64(size)])
			}
		}
		at += int64(size)
	}
	return nil
}

// prefetched is a file whose first bytes are in memory.
type prefetched struct {
	from  io.ReaderAt
	first []byte
}

// upTo returns n bytes from offset on, or fewer at the end of the file.
func (f *prefetched) upTo(offset, n int64) ([]byte, error) {
	// If the first read was short, the whole file is in memory.
	if have := int64(len(f.first)); offset+n <= have || have < firstRead {
		return f.first[min(offset, have):min(offset+n, have)], nil
	}
	b := make([]byte, n)
	got, err := f.from.ReadAt(b, offset)
	if err == io.EOF {
		err = nil
	}
	return b[:got], err
}

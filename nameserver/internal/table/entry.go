package table

import (
	"bytes"
	"encoding/binary"
	"strconv"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Sizes and offsets of the fixed part of an entry (FORMAT.md, "Entry").
const (
	entryFlagsOffset    = 1
	entryClassOffset    = 2
	entryFormOffset     = 3
	entryPartsOffset    = 4
	entryVersionOffset  = 8
	entryModifiedOffset = 24
	entryOwnerOffset    = 32
	entrySizeOffset     = 40
	entryServerOffset   = 48
	entryObjectOffset   = 56
	entryFixedBytes     = 72

	// HeadPrefixBytes is the length of the fields that come before the entry in a head: the format,
	// and the id of the noncurrent null version.
	HeadPrefixBytes = 1 + 16
)

// Flags of an entry.
const (
	flagNull         = 1 << 0
	flagDeleteMarker = 1 << 1
	flagParts        = 1 << 2 // the object id is the id of a part table
	flagEmbedded     = 1 << 3 // the bytes are in TagData, under the object id
	flagEncrypted    = 1 << 4 // the stored content is longer than the size: see cluster.StoredBytes
	knownEntryFlags  = flagNull | flagDeleteMarker | flagParts | flagEmbedded | flagEncrypted
)

// Forms in which an ETag is stored.
const (
	etagRaw      = 0 // a length, and the bytes of the ETag
	etagMD5      = 1 // 16 bytes, for 32 lower-case hex digits
	etagMD5Parts = 2 // 16 bytes and a uint16, for 32 lower-case hex digits, "-" and a decimal number
)

const (
	MaxETagBytes     = 128
	MaxChecksumBytes = 64
)

// AppendEntry encodes everything of e except its Key and Latest.
func AppendEntry(b []byte, e *cluster.Entry) []byte {
	var flags byte
	object := e.Content.Object
	server := e.Content.Server
	if e.Null {
		flags |= flagNull
	}
	if e.DeleteMarker {
		flags |= flagDeleteMarker
	}
	// For a multipart object, the field of the object id holds the id of the part table.
	if e.PartCount > 0 {
		flags |= flagParts
		object = e.Table
		server = 0
	}
	if e.Content.Embedded() {
		flags |= flagEmbedded
	}
	if e.Encrypted {
		flags |= flagEncrypted
	}

	// The fixed part comes first, and then the fields of variable length.
	md5, suffix, form := packETag(e.ETag)
	b = append(b, formatEntry, flags, e.StorageClass, form)
	b = binary.LittleEndian.AppendUint32(b, uint32(e.PartCount))
	b = binary.LittleEndian.AppendUint64(b, e.Version.Generation)
	b = binary.LittleEndian.AppendUint64(b, e.Version.Sequence)
	b = binary.LittleEndian.AppendUint64(b, uint64(Millis(e.Modified)))
	b = binary.LittleEndian.AppendUint64(b, uint64(e.Owner))
	b = binary.LittleEndian.AppendUint64(b, uint64(e.Size))
	b = binary.LittleEndian.AppendUint64(b, uint64(server))
	b = append(b, object[:]...)
	b = appendETag(b, e.ETag, form, md5, suffix)
	b = appendChecksum(b, e.Checksum)
	b = appendHeaders(b, e.Headers)
	b = appendHeaders(b, e.UserMeta)
	return appendAttrs(b, e.Attrs)
}

// EntryBytes returns an upper bound of the encoded size of e. It is close enough to allocate once.
func EntryBytes(e *cluster.Entry) int {
	// The added numbers are upper bounds for lengths, counts, ids and flags.
	n := entryFixedBytes + 3 + len(e.ETag) + 3 + len(e.Checksum.Value) + 30
	for i := range e.Headers {
		n += len(e.Headers[i].Name) + len(e.Headers[i].Value) + 6
	}
	for i := range e.UserMeta {
		n += len(e.UserMeta[i].Name) + len(e.UserMeta[i].Value) + 6
	}
	for i := range e.Attrs {
		n += len(e.Attrs[i].Value) + 5
	}
	return n
}

// RawEntry is an encoded entry. Its methods do not check the bytes, because RawEntryOf has checked
// the entry's fixed part.
type RawEntry []byte

// RawEntryOf checks the fixed part of an encoded entry. The result shares memory with b.
func RawEntryOf(b []byte) (RawEntry, error) {
	// Refuse an entry that is too short, or has an unknown format, flag or form of ETag.
	// etagMD5Parts is the highest known form.
	if len(b) < entryFixedBytes || b[0] != formatEntry || b[entryFlagsOffset]&^knownEntryFlags != 0 ||
		b[entryFormOffset] > etagMD5Parts {
		return nil, undecodableEntry(b)
	}
	return b, nil
}

// undecodableEntry returns the error for an entry that RawEntryOf refuses. Unknown flags mean that
// a newer ostor wrote the entry, because a new kind of object gets a flag and not a new format.
func undecodableEntry(b []byte) error {
	if len(b) >= entryFixedBytes && b[0] == formatEntry && b[entryFlagsOffset]&^knownEntryFlags != 0 {
		return fault.Wrap(fault.NotSupported, fault.ErrNewer, "the entry has the flags %#x", b[entryFlagsOffset])
	}
	return fault.Undecodable("the entry", b, formatEntry)
}

func (r RawEntry) Null() bool         { return r[entryFlagsOffset]&flagNull != 0 }
func (r RawEntry) DeleteMarker() bool { return r[entryFlagsOffset]&flagDeleteMarker != 0 }
func (r RawEntry) HasParts() bool     { return r[entryFlagsOffset]&flagParts != 0 }
func (r RawEntry) Embedded() bool     { return r[entryFlagsOffset]&flagEmbedded != 0 }
func (r RawEntry) Encrypted() bool    { return r[entryFlagsOffset]&flagEncrypted != 0 }
func (r RawEntry) PartCount() int32 {
	return int32(binary.LittleEndian.Uint32(r[entryPartsOffset:]))
}
func (r RawEntry) Class() uint8 { return r[entryClassOffset] }
func (r RawEntry) Modified() time.Time {
	return FromMillis(int64(binary.LittleEndian.Uint64(r[entryModifiedOffset:])))
}
func (r RawEntry) Size() int64 { return int64(binary.LittleEndian.Uint64(r[entrySizeOffset:])) }

// StoredSize returns the size of the stored content.
func (r RawEntry) StoredSize() int64 {
	if r.Encrypted() {
		return cluster.StoredBytes(r.Size())
	}
	return r.Size()
}

func (r RawEntry) Version() cluster.VersionID {
	return cluster.VersionID{Generation: binary.LittleEndian.Uint64(r[entryVersionOffset:]),
		Sequence: binary.LittleEndian.Uint64(r[entryVersionOffset+8:])}
}

// Content returns the link to the bytes. It is zero for a multipart object, a delete marker and an
// empty object. For an embedded object, see [cluster.Link.Embedded].
func (r RawEntry) Content() (l cluster.Link) {
	if !r.HasParts() {
		l.Server = cluster.ServiceID(binary.LittleEndian.Uint64(r[entryServerOffset:]))
		copy(l.Object[:], r[entryObjectOffset:])
	}
	return l
}

// WithContent returns a copy of the entry with another link: see [cluster.Entry.MoveTo].
func (r RawEntry) WithContent(l cluster.Link) (RawEntry, error) {
	e, err := DecodeEntry(r, "", DetailAll)
	if err != nil {
		return nil, err
	}
	e.MoveTo(l)
	return AppendEntry(make([]byte, 0, EntryBytes(&e)), &e), nil
}

// WithClass returns a copy of the entry with another storage class.
func (r RawEntry) WithClass(class uint8) RawEntry {
	r = bytes.Clone(r)
	r[entryClassOffset] = class
	return r
}

// Table returns the id of the part table. It is zero when the object has no parts.
func (r RawEntry) Table() (id cluster.ObjectID) {
	if r.HasParts() {
		copy(id[:], r[entryObjectOffset:])
	}
	return id
}

// SetVersion sets the fields that the server assigns. It must not be called once the entry is
// stored.
func (r RawEntry) SetVersion(v cluster.VersionID, null bool) {
	binary.LittleEndian.PutUint64(r[entryVersionOffset:], v.Generation)
	binary.LittleEndian.PutUint64(r[entryVersionOffset+8:], v.Sequence)
	r[entryFlagsOffset] &^= flagNull
	if null {
		r[entryFlagsOffset] |= flagNull
	}
}

// Detail says how much of an entry DecodeEntry fills in.
type Detail bool

const (
	DetailAll Detail = true
	// DetailListing leaves out Encrypted, Headers, UserMeta, the value of Checksum, and the Attrs
	// that listings do not show.
	DetailListing Detail = false
)

// DecodeEntry decodes an entry. The result shares no memory with b.
func DecodeEntry(b []byte, key string, detail Detail) (e cluster.Entry, err error) {
	r, err := RawEntryOf(b)
	if err != nil {
		return e, err
	}
	e.Key = key
	e.Version = r.Version()
	e.Null = r.Null()
	e.DeleteMarker = r.DeleteMarker()
	e.StorageClass = r[entryClassOffset]
	e.PartCount = r.PartCount()
	e.Modified = r.Modified()
	e.Owner = cluster.UserID(binary.LittleEndian.Uint64(r[entryOwnerOffset:]))
	e.Size = r.Size()
	e.Content = r.Content()
	e.Table = r.Table()
	e.Encrypted = r.Encrypted() && detail == DetailAll // a listing leaves this flag out
	partsMatch := e.PartCount >= 0 && r.HasParts() == (e.PartCount > 0)
	if e.Size < 0 || !partsMatch || e.Content.Embedded() != r.Embedded() {
		return cluster.Entry{}, fault.New(fault.Corrupt, "the size, part count and flags of an entry do not match")
	}

	// Decode the fields of variable length. A listing skips the headers and the user metadata.
	d := Decoder{b: b[entryFixedBytes:]}
	e.ETag = d.etag(r[entryFormOffset])
	e.Checksum = d.checksum(detail)
	if detail == DetailAll {
		// Let all strings that are decoded from here on share one allocation.
		d.intern()
		e.Headers = d.headers()
		e.UserMeta = d.headers()
	} else {
		// Skip two lists of the same form: the headers, and then the user metadata.
		d.skipHeaders()
		d.skipHeaders()
	}
	e.Attrs = d.attrs(detail)
	if err := d.End(); err != nil {
		return cluster.Entry{}, err
	}
	return e, nil
}

// packETag finds the shortest form in which an ETag can be stored and reproduced exactly. For the
// short forms it also returns the MD5, and the number after the "-" as suffix.
func packETag(s string) (md5 [16]byte, suffix uint16, form byte) {
	// The short forms have 32 hex digits, optionally followed by "-" and 1 to 5 decimal digits.
	if len(s) < 32 || len(s) > 38 || len(s) == 33 {
		return md5, 0, etagRaw
	}
	for i := range 16 {
		hi, lo := unhex(s[2*i]), unhex(s[2*i+1])
		if hi|lo > 15 { // unhex has refused a character
			return md5, 0, etagRaw
		}
		md5[i] = hi<<4 | lo
	}
	if len(s) == 32 {
		return md5, 0, etagMD5
	}
	n, err := strconv.ParseUint(s[33:], 10, 16)
	// A leading zero or a sign would be lost when the number is printed again.
	if s[32] != '-' || s[33] == '0' || s[33] == '+' || err != nil {
		return md5, 0, etagRaw
	}
	return md5, uint16(n), etagMD5Parts
}

// unhex returns the value of a lower-case hex digit, or 255.
func unhex(c byte) byte {
	switch {
	case '0' <= c && c <= '9':
		return c - '0'
	case 'a' <= c && c <= 'f':
		return c - 'a' + 10
	}
	return 255
}

// appendETag appends an ETag in the form that packETag has chosen. md5 and suffix are the other
// results of packETag.
func appendETag(b []byte, s string, form byte, md5 [16]byte, suffix uint16) []byte {
	switch form {
	case etagMD5:
		return append(b, md5[:]...)
	case etagMD5Parts:
		return binary.LittleEndian.AppendUint16(append(b, md5[:]...), suffix)
	}
	return AppendString(b, s)
}

// AppendString appends the length and the bytes of s. Decoder.Text reads them.
func AppendString[S string | []byte](b []byte, s S) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// appendChecksum appends the algorithm, the flag Composite, the length and the value of a checksum.
// For no checksum, it appends one zero byte.
func appendChecksum(b []byte, c cluster.Checksum) []byte {
	if c.Algorithm == cluster.ChecksumNone {
		return append(b, 0)
	}
	composite := byte(0)
	if c.Composite {
		composite = 1
	}
	return append(append(b, byte(c.Algorithm), composite, byte(len(c.Value))), c.Value...)
}

func appendHeaders(b []byte, hs []cluster.Header) []byte {
	b = binary.AppendUvarint(b, uint64(len(hs)))
	for i := range hs {
		b = AppendString(AppendString(b, hs[i].Name), hs[i].Value)
	}
	return b
}

func appendAttrs(b []byte, as []cluster.Attribute) []byte {
	b = binary.AppendUvarint(b, uint64(len(as)))
	for i := range as {
		b = binary.LittleEndian.AppendUint16(b, as[i].ID)
		b = binary.AppendUvarint(b, uint64(len(as[i].Value)))
		b = append(b, as[i].Value...)
	}
	return b
}

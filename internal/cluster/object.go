package cluster

import (
	"encoding/binary"
	"time"
)

// Entry is the data that a name server keeps for a version of a key: everything about an object
// except its bytes.
type Entry struct {
	Key          string // 1 to MaxKeyBytes bytes
	Version      VersionID
	Null         bool      // this is the null version, which was written while versioning was not enabled
	Latest       bool      // this is the current version of the key; only set in results
	DeleteMarker bool      // then all fields below Owner are zero, except Attrs
	Modified     time.Time // in UTC, with milliseconds
	Owner        UserID

	Size         int64
	ETag         string // without quotes: the hex MD5 of the bytes, or the MD5 of the parts' MD5s with "-N"
	Content      Link   // zero if Size is 0 or PartCount is not; for an embedded object see Link.Embedded
	PartCount    int32  // if not 0, the bytes are in parts, which NameServer.Parts returns for Table
	Table        ObjectID
	StorageClass uint8 // 0: STANDARD
	Encrypted    bool  // the content is stored encrypted, which makes it longer; not set in listings

	Headers  []Header // such as content-type and cache-control; sorted by name
	UserMeta []Header // x-amz-meta-* headers without this prefix; sorted by name
	Checksum Checksum
	Attrs    []Attribute // sorted by id
}

// MaxListedBytes is about how much memory the entries on a page of a listing may take. A thousand
// keys of 400 bytes fit.
const MaxListedBytes = 750 << 10

// ListedBytes returns about how much memory the entry takes on a page of a listing.
func (e *Entry) ListedBytes() int {
	n := 320 + len(e.Key) + len(e.ETag)
	for i := range e.Attrs {
		n += 32 + len(e.Attrs[i].Value)
	}
	return n
}

// StoredSize returns the size of the stored content.
func (e *Entry) StoredSize() int64 {
	if e.Encrypted {
		return StoredBytes(e.Size)
	}
	return e.Size
}

// Begun returns when the upload of a version began. A long one can end under another owner.
func (e *Entry) Begun() time.Time {
	if v := GetAttribute(e.Attrs, AttrBegun); len(v) == begunBytes && v[0] == formatBegun {
		return time.UnixMilli(int64(binary.LittleEndian.Uint64(v[1:])))
	}
	id := e.Table
	if id.IsZero() && !e.Content.Embedded() {
		id = e.Content.Object
	}
	if made := id.Made(); !id.IsZero() && made.Before(e.Modified) {
		return made
	}
	return e.Modified
}

const (
	formatBegun = 1
	begunBytes  = 1 + 8 // format, milliseconds since 1970

	// LongUpload is how long an upload must take to begin under a bucket's former owner, and to end
	// after the time until which that owner's writes count as those of the next one.
	LongUpload = time.Second
)

// MoveTo gives a version another copy of its bytes. The id of the copy is newer than the upload, so
// the beginning of a long one is kept in AttrBegun.
func (e *Entry) MoveTo(content Link) {
	if begun := e.Begun(); e.Modified.Sub(begun) >= LongUpload {
		e.Attrs = SetAttribute(e.Attrs, AttrBegun,
			binary.LittleEndian.AppendUint64([]byte{formatBegun}, uint64(begun.UnixMilli())))
	}
	e.Content = content
}

// Header is the name and the value of an HTTP header. The name is in lower case.
type Header struct {
	Name  string
	Value string
}

// Bucket is the record of a bucket.
type Bucket struct {
	Name       string
	ID         BucketID
	Owner      UserID
	Created    time.Time // in UTC, with milliseconds
	Epoch      Epoch     // each update adds one
	Versioning Versioning
	Location   string
	Attrs      []Attribute // sorted by id
}

// Versioning is the versioning state of a bucket.
type Versioning uint8

// A new bucket is Unversioned. Once versioning was enabled, it can be suspended, but the bucket
// never becomes Unversioned again.
const (
	Unversioned Versioning = iota
	VersioningEnabled
	VersioningSuspended
)

// Attribute is a value that the gateway stores with an entry or a bucket, in its own encoding. Name
// servers understand only AttrTags, AttrRetention, AttrLegalHold, AttrLifecycle, AttrImported,
// AttrBegun, AttrReplica and the attributes of package replicaorder. Of AttrNotification they only
// see whether a bucket has one.
type Attribute struct {
	ID    uint16
	Value []byte
}

// The ids of attributes. They are stored: only append new ones.
const (
	AttrACL        uint16 = 1
	AttrTags       uint16 = 2
	AttrRetention  uint16 = 3 // see Retention
	AttrLegalHold  uint16 = 4 // see EncodeLegalHold
	AttrPolicy     uint16 = 5
	AttrCORS       uint16 = 6
	AttrOwnership  uint16 = 7  // of a bucket: ownership of its objects
	AttrPublic     uint16 = 8  // of a bucket: public access block
	AttrLock       uint16 = 9  // of a bucket: object lock configuration
	AttrPayer      uint16 = 10 // of a bucket: requester-pays setting
	AttrLimits     uint16 = 11 // of a bucket: its quota and other limits
	AttrOwners     uint16 = 12 // of a bucket: its former owners
	AttrLifecycle  uint16 = 13 // of a bucket: see package lifecycle
	AttrWebsite    uint16 = 14 // of a bucket: its website
	AttrEncryption uint16 = 15 // of a bucket: how new objects are encrypted
	AttrSSE        uint16 = 16 // of an entry or upload: how it is encrypted, and its key
	AttrLogging    uint16 = 17 // of a bucket: where its access logs go

	AttrAccelerate uint16 = 18 // of a bucket: status of transfer acceleration
	AttrMetrics    uint16 = 19 // of a bucket: configurations of request metrics
	AttrAnalytics  uint16 = 20 // of a bucket: configurations of storage class analysis
	AttrTiering    uint16 = 21 // of a bucket: configurations of intelligent tiering
	AttrABAC       uint16 = 22 // of a bucket: policies can ask about its tags

	AttrNotification uint16 = 23 // of a bucket: who hears of which events
	AttrReplication  uint16 = 24 // of a bucket: where its objects are copied to
	AttrInventory    uint16 = 25 // of a bucket: configurations of its inventories
	AttrReplica      uint16 = 26 // of an entry or upload: whether its copies exist, or it is one
	AttrImported     uint16 = 27 // of an entry or upload: see Imported
	AttrPrincipals   uint16 = 28 // of a bucket: the members that names in its policy mean
	AttrBegun        uint16 = 29 // of an entry: see Entry.MoveTo
	AttrAddressees   uint16 = 30 // the grantees of AttrACL that were named by e-mail address

	AttrOrder          uint16 = 31 // of an entry or upload: see replicaorder.Record
	AttrACLStamp       uint16 = 32 // of an entry, like the next three: see replicaorder.Stamp
	AttrTagsStamp      uint16 = 33
	AttrRetentionStamp uint16 = 34
	AttrLegalHoldStamp uint16 = 35
)

// IsListed reports whether listings have an attribute of an entry.
func IsListed(id uint16) bool {
	return id == AttrACL || id == AttrRetention || id == AttrLegalHold || id == AttrSSE || id == AttrReplica ||
		id == AttrImported || id == AttrBegun || id == AttrOrder
}

// GetAttribute returns the value of an attribute, nil when it is not set.
func GetAttribute(attrs []Attribute, id uint16) []byte {
	for i := range attrs {
		if attrs[i].ID == id {
			return attrs[i].Value
		}
	}
	return nil
}

// Imported says where an imported version comes from: AttrImported.
type Imported struct {
	ID string // that the version had in the other store; "" for the null version
	// Order is a time that orders the versions of a key. It can be later than Modified, which is
	// the start of an upload at Amazon S3.
	Order time.Time
}

const (
	formatImported  = 1
	importedIDBytes = 1 + 8 // before the id: format, order in milliseconds since 1970
)

// Attribute returns the attribute of an imported version.
func (i Imported) Attribute() Attribute {
	b := binary.LittleEndian.AppendUint64([]byte{formatImported}, uint64(i.Order.UnixMilli()))
	return Attribute{ID: AttrImported, Value: append(b, i.ID...)}
}

// ClientID returns the id by which clients know a version, or "" for a null version.
func (e *Entry) ClientID() string {
	if e.Null {
		return ""
	}
	if from, imported := ImportOf(e.Attrs); imported {
		return from.ID
	}
	return e.Version.String()
}

// ImportOf returns where a version comes from. ok is false for versions that were written here.
func ImportOf(attrs []Attribute) (i Imported, ok bool) {
	v := GetAttribute(attrs, AttrImported)
	if len(v) < importedIDBytes || v[0] != formatImported {
		return i, false
	}
	return Imported{ID: string(v[importedIDBytes:]),
		Order: time.UnixMilli(int64(binary.LittleEndian.Uint64(v[1:]))).UTC()}, true
}

// SetAttribute returns a copy of attrs with one value set, or removed when it is nil. The result is
// sorted by id.
func SetAttribute(attrs []Attribute, id uint16, value []byte) []Attribute {
	out := make([]Attribute, 0, len(attrs)+1)
	i := 0
	for ; i < len(attrs) && attrs[i].ID < id; i++ {
		out = append(out, attrs[i])
	}
	if value != nil {
		out = append(out, Attribute{ID: id, Value: value})
	}
	if i < len(attrs) && attrs[i].ID == id {
		i++
	}
	return append(out, attrs[i:]...)
}

// Checksum is an additional checksum of an object or a part.
type Checksum struct {
	Algorithm ChecksumAlgorithm
	Composite bool   // it is the checksum of the checksums of the parts, which S3 shows with "-N"
	Value     []byte // CRCs are big endian, as in S3
}

// ChecksumAlgorithm is the algorithm of a Checksum.
type ChecksumAlgorithm uint8

// The algorithms. The numbers are stored: only append new ones.
const (
	ChecksumNone ChecksumAlgorithm = iota
	ChecksumCRC32
	ChecksumCRC32C
	ChecksumCRC64NVME
	ChecksumSHA1
	ChecksumSHA256
	ChecksumMD5
	ChecksumSHA512
	ChecksumXXHASH3
	ChecksumXXHASH64
	ChecksumXXHASH128
)

// Upload is a running multipart upload.
type Upload struct {
	ID        UploadID
	Key       string
	Initiated time.Time
	Owner     UserID // the user that started it
	// Template has the metadata of the future object: Owner, StorageClass, Headers, UserMeta,
	// Attrs, Checksum.Algorithm and Checksum.Composite.
	Template Entry
}

// Part is a part of a running upload, or of a completed object.
type Part struct {
	Number   int32 // 1 to MaxParts
	Offset   int64 // in the completed object; 0 in a running upload
	Size     int64
	Content  Link // zero if Size is 0, or if there are Pieces
	ETag     string
	Modified time.Time
	Checksum Checksum
	Pieces   []Piece // of a part that was copied from several objects: at least 2, which are not encrypted
}

// Piece is a range of a part that one object has.
type Piece struct {
	Size    int64
	Content Link
}

// MaxPieces is the highest number of pieces of a part. It is enough for a copy of [MaxPutBytes]
// from parts of [MinPartBytes].
const MaxPieces = 1100

// Objects yields the objects that have the bytes of the part, in their order, with their sizes.
func (p *Part) Objects(yield func(l Link, size int64) bool) {
	if len(p.Pieces) == 0 {
		if !p.Content.IsZero() {
			yield(p.Content, p.Size)
		}
		return
	}
	for i := range p.Pieces {
		if !yield(p.Pieces[i].Content, p.Pieces[i].Size) {
			return
		}
	}
}

// SetObjects sets the objects that have the bytes of the part.
func (p *Part) SetObjects(pieces []Piece) {
	p.Content = Link{}
	p.Pieces = nil
	if len(pieces) == 1 {
		p.Content = pieces[0].Content
	} else if len(pieces) > 1 {
		p.Pieces = pieces
	}
}

// Condition must hold for the current version of a key, or the write fails. The server checks it
// and writes in one atomic step. Zero fields are no condition.
type Condition struct {
	IfMatch     string     // the ETag must be this; "*": there must be a current object
	IfNoneMatch string     // the ETag must not be this; "*": there must be no current object
	IfModified  *time.Time // for deletes: Modified must be this, to the second
	IfSize      *int64     // for deletes: Size must be this
}

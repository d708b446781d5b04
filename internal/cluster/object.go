package cluster

import (
	"encoding/binary"
	"time"
)

// Entry is the data that a name server keeps for a version of a key: everything about an object
// except its bytes.
type Entry struct {
	Key     string // 1 to MaxKeyBytes bytes
	Version VersionID
	Null    bool // this is the null version, which was written while versioning was not enabled
	Latest  bool // this is the current version of the key; only set in results
	// DeleteMarker says that the version is a delete marker. Then only Attrs and the fields from
	// Key to Owner are set.
	DeleteMarker bool
	Modified     time.Time // in UTC, with milliseconds
	Owner        UserID

	Size    int64
	ETag    string // without quotes: the hex MD5 of the bytes, or the MD5 of the parts' MD5s with "-N"
	Content Link   // zero if the object is empty or has parts; see also Link.Embedded
	// PartCount is the number of parts, or 0 if the object has none. To get the parts, call
	// NameServer.Parts with the field Table.
	PartCount    int32
	Table        ObjectID
	StorageClass uint8 // 0 is STANDARD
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
	const entryOverhead, attributeOverhead = 320, 32
	n := entryOverhead + len(e.Key) + len(e.ETag)
	for i := range e.Attrs {
		n += attributeOverhead + len(e.Attrs[i].Value)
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

// Begun returns when the upload of a version began. This matters because the bucket may get another
// owner during a long upload. If nothing earlier is known, Begun returns e.Modified.
func (e *Entry) Begun() time.Time {
	// The attribute, if present, has a format byte and then the time in Unix milliseconds.
	if v := GetAttribute(e.Attrs, AttrBegun); len(v) == begunBytes && v[0] == formatBegun {
		return time.UnixMilli(int64(binary.LittleEndian.Uint64(v[1:])))
	}

	// An object id contains the time at which it was made. Use the id of the table of parts, or
	// else the id of the content.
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
	begunBytes  = 1 + 8 // the size of AttrBegun: a format byte, then milliseconds since 1970

	// LongUpload is the shortest duration of an upload whose start time must be remembered. After a
	// bucket has got a new owner, writes of the former owner still count as the new owner's for a
	// short margin of time. An upload that began under the former owner and is shorter than
	// LongUpload ends within that margin.
	LongUpload = time.Second
)

// MoveTo points a version to another copy of its bytes. The method Begun takes the start of the
// upload from the id of the content, but the id of the copy is newer. So MoveTo saves the start of
// a long upload in AttrBegun.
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
	Epoch      Epoch     // each update of the record adds one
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
// AttrBegun, AttrReplica and the attributes of package replicaorder. They also check whether a
// bucket has AttrNotification, but do not read its value.
type Attribute struct {
	ID    uint16
	Value []byte
}

// The ids of attributes. They are stored: only append new ones.
const (
	AttrACL        uint16 = 1
	AttrTags       uint16 = 2
	AttrRetention  uint16 = 3 // a version's object lock retention; see Retention
	AttrLegalHold  uint16 = 4 // a version's legal hold; see EncodeLegalHold
	AttrPolicy     uint16 = 5
	AttrCORS       uint16 = 6
	AttrOwnership  uint16 = 7  // who owns the objects of a bucket
	AttrPublic     uint16 = 8  // a bucket's public access block
	AttrLock       uint16 = 9  // a bucket's object lock configuration
	AttrPayer      uint16 = 10 // a bucket's requester-pays setting
	AttrLimits     uint16 = 11 // a bucket's quota and other limits
	AttrOwners     uint16 = 12 // a bucket's former owners
	AttrLifecycle  uint16 = 13 // a bucket's lifecycle rules; see package lifecycle
	AttrWebsite    uint16 = 14 // a bucket's website configuration
	AttrEncryption uint16 = 15 // how a bucket's new objects are encrypted
	AttrSSE        uint16 = 16 // how an entry or upload is encrypted, and its key
	AttrLogging    uint16 = 17 // where a bucket's access logs go

	AttrAccelerate uint16 = 18 // a bucket's status of transfer acceleration
	AttrMetrics    uint16 = 19 // a bucket's configurations of request metrics
	AttrAnalytics  uint16 = 20 // a bucket's configurations of storage class analysis
	AttrTiering    uint16 = 21 // a bucket's configurations of intelligent tiering
	AttrABAC       uint16 = 22 // whether policies can test a bucket's tags

	AttrNotification uint16 = 23 // which targets are notified of which events in a bucket
	AttrReplication  uint16 = 24 // where a bucket's objects are copied to
	AttrInventory    uint16 = 25 // a bucket's inventory configurations
	AttrReplica      uint16 = 26 // the replication status of an entry or upload
	AttrImported     uint16 = 27 // where an entry or upload was imported from; see Imported
	AttrPrincipals   uint16 = 28 // the IAM users and roles that the names in a bucket's policy stand for
	AttrBegun        uint16 = 29 // when the upload of an entry began; see Entry.MoveTo
	AttrAddressees   uint16 = 30 // the grantees of AttrACL that were named by e-mail address

	AttrOrder          uint16 = 31 // the replicaorder.Record of an entry or upload
	AttrACLStamp       uint16 = 32 // the replicaorder.Stamp of an entry's ACL
	AttrTagsStamp      uint16 = 33 // the replicaorder.Stamp of an entry's tags
	AttrRetentionStamp uint16 = 34 // the replicaorder.Stamp of an entry's retention
	AttrLegalHoldStamp uint16 = 35 // the replicaorder.Stamp of an entry's legal hold
)

// IsListed reports whether the entries in a listing include the attribute with this id.
func IsListed(id uint16) bool {
	switch id {
	case AttrACL, AttrRetention, AttrLegalHold, AttrSSE, AttrReplica, AttrImported, AttrBegun, AttrOrder:
		return true
	}
	return false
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

// Imported says where an imported version comes from. It is stored in AttrImported.
type Imported struct {
	ID string // the id that the version had in the other store; "" for the null version
	// Order is a time that orders the versions of a key. It can be later than Entry.Modified,
	// because Amazon S3 gives a multipart object the time at which its upload began.
	Order time.Time
}

const (
	formatImported  = 1
	importedIDBytes = 1 + 8 // the bytes before the id: one for the format, eight for Order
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
	// The format byte is followed by the field Order in 8 bytes, and then by the id.
	order := time.UnixMilli(int64(binary.LittleEndian.Uint64(v[1:]))).UTC()
	return Imported{ID: string(v[importedIDBytes:]), Order: order}, true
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
	if i < len(attrs) && attrs[i].ID == id { // skip the old value
		i++
	}
	return append(out, attrs[i:]...)
}

// Checksum is an additional checksum of an object or a part.
type Checksum struct {
	Algorithm ChecksumAlgorithm
	Composite bool   // Value is the checksum of the parts' checksums, which S3 shows with "-N"
	Value     []byte // CRCs are big endian, as in S3
}

// ChecksumAlgorithm is the algorithm of a Checksum.
type ChecksumAlgorithm uint8

// The algorithms of checksums. The numbers are stored: only append new ones.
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
	Offset   int64 // where the part begins in the completed object; 0 in a running upload
	Size     int64
	Content  Link // zero if Size is 0, or if there are Pieces
	ETag     string
	Modified time.Time
	Checksum Checksum

	// Pieces is set only for a part that was copied from several objects. Then there are at least 2
	// pieces, and none is encrypted.
	Pieces []Piece
}

// Piece is a range of a part whose bytes are in one object.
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

// SetObjects sets the objects that have the bytes of the part. A single object becomes p.Content,
// and several become p.Pieces.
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
	IfMatch     string     // the ETag that the object must have; "*" demands any current object
	IfNoneMatch string     // an ETag that the object must not have; "*" forbids any current object
	IfModified  *time.Time // for deletes: the time that the entry must have, to the second
	IfSize      *int64     // for deletes: the size that the entry must have
}

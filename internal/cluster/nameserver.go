package cluster

import (
	"context"
	"strings"
	"time"
)

// NameServer keeps the names and the metadata of some of the objects. [Topology] says which ones.
//
// The directory of a key is the key up to and including its last slash. One name server has
// everything about a directory of a bucket: entries, versions, uploads and parts.
//
// Every call about objects carries the BucketID. Such a call returns fault.NoBucket while the
// bucket is closed or sealed for its deletion (see HoldBucket and SealBucket).
type NameServer interface {
	Records
	Keys

	// HoldBucket closes a bucket on this server: it refuses all reads and writes, while the caller
	// finds out whether the bucket can be deleted. It removes nothing: after UnsealBucket, uploads
	// and queued changes are as before. It returns fault.NotEmpty, and changes nothing, when the
	// bucket has an entry, a version or a delete marker here. A sealed bucket stays sealed.
	//
	// epoch comes from the bucket's record, as the caller has read it. HoldBucket returns
	// fault.Stale when UnsealBucket was called for this epoch or a later one.
	HoldBucket(ctx context.Context, id BucketID, epoch Epoch) error
	// SealBucket is HoldBucket for a deletion that is certain: it also aborts the running uploads
	// and drops the queued changes. With force it also seals a bucket that has entries, and they
	// become garbage. A bucket that is already closed on this server is sealed whatever the epoch
	// is.
	SealBucket(ctx context.Context, id BucketID, epoch Epoch, force bool) error
	// UnsealBucket reopens a bucket that was closed or sealed for this epoch or an earlier one.
	// From now on, HoldBucket and SealBucket refuse these epochs. A bucket that was closed or
	// sealed for a later epoch stays so, without an error. Uploads that a seal has aborted stay
	// aborted.
	//
	// The caller must have read a later epoch in the bucket's record. So a DeleteBucket that still
	// counts on the bucket being sealed fails with fault.Stale.
	UnsealBucket(ctx context.Context, id BucketID, epoch Epoch) error

	// List returns a page of current objects and common prefixes, sorted by the bytes of their
	// names. It leaves out keys whose current version is a delete marker.
	List(ctx context.Context, r ListRequest) (ListPage, error)
	// ListVersions returns a page of all versions, delete markers and common prefixes. They are
	// sorted by key, and the versions of a key from new to old.
	ListVersions(ctx context.Context, r ListVersionsRequest) (ListPage, error)
	// ListUploads returns running uploads, sorted by key and then by the time of their start.
	ListUploads(ctx context.Context, r ListUploadsRequest) (UploadPage, error)

	// Usage returns what each of the buckets uses on this server. The cost does not depend on the
	// number of objects. It returns fault.Busy while the server counts its names, after an
	// upgrade from 0.1.0. [ReadUsage] asks all name servers.
	Usage(ctx context.Context, r UsageRequest) ([]Usage, error)

	// TakeRates takes shares of rate limits that all gateways have in common, on requests and on
	// bandwidth. The grants have the same order as the requests in claims.
	TakeRates(ctx context.Context, claims []RateClaim) ([]RateGrant, error)

	// UnknownLinks finds orphans. Of the given objects of an object server it returns those that
	// this name server does not refer to: by a version, a part, a guard or the garbage queue. The
	// result is sorted and has no duplicates. ids has at most MaxUnknownLinks elements.
	//
	// For the duration UnknownFor, or until the next call for the same object server, the name
	// server refuses guards for the returned objects with fault.GuardGone. So when all name servers
	// of the volume have returned an object within that time, it is an orphan for ever and may be
	// deleted.
	//
	// After a restore from a backup, names may be missing. Therefore the result leaves out objects
	// that are older than the names of this server, and the call returns fault.Precondition until
	// an administrator has confirmed the names.
	//
	// It returns fault.Stale when another call for the same object server ran at the same time.
	// After an upgrade from 0.1.0, it returns fault.Unavailable while the server builds its link
	// index, which ListLinks and FindLinks need too.
	UnknownLinks(ctx context.Context, server ServiceID, ids []ObjectID) ([]ObjectID, error)
	// ListLinks returns the objects of an object server that this name server refers to and whose
	// ids are greater than after and at most last. It leaves out running writes. An object that is
	// not in the result need not be an orphan: only UnknownLinks can say that. Like UnknownLinks,
	// ListLinks returns fault.Precondition until an administrator has confirmed the names.
	ListLinks(ctx context.Context, server ServiceID, after, last ObjectID) (LinkPage, error)
	// FindLinks returns the names that refer to the given objects of an object server, in any
	// order. ids has at most MaxFindLinks elements.
	FindLinks(ctx context.Context, server ServiceID, ids []ObjectID) ([]Referrer, error)
	// RefuseGuards makes this name server refuse new guards for an object server that is being
	// removed, with fault.GuardGone. The server remembers this durably. RefuseGuards returns what
	// still refers to the object server here. So when it returns Unused, nothing here refers to the
	// object server, and nothing ever will, until somebody calls it with GuardsAllowed.
	//
	// epoch comes from the volume's descriptor that the caller has read. After a call with a later
	// epoch, RefuseGuards returns fault.Stale and changes nothing. Like UnknownLinks, it returns
	// fault.Precondition until an administrator has confirmed the names, and fault.Unavailable
	// while the server builds its index.
	RefuseGuards(ctx context.Context, server ServiceID, epoch Epoch, order GuardOrder) (ServerUse, error)
}

// Keys are the calls of a name server about single keys.
//
// They return fault.Elsewhere, and do nothing, when another name server has the key.
type Keys interface {
	// Guard announces an object that is being written. The server remembers the link until
	// CreateEntry, PutPart or DropGuard ends the guard. If the guard expires first, the link
	// becomes garbage.
	//
	// Guard may return before the guard is durable. If it is lost in a crash, CreateEntry fails,
	// and the object server later finds the bytes as an orphan and deletes them.
	Guard(ctx context.Context, g Guard) error
	// DropGuard ends guards, and their links become garbage. The gateway calls it when a write has
	// failed. It ignores unknown links.
	DropGuard(ctx context.Context, links []Link) error

	// ReserveVersion returns an id for the next version of a key, so that a gateway can name the
	// version before it exists. The id is never given out again. The call stores nothing, and an
	// unused id costs nothing. A name server before 0.6.0 returns fault.NotSupported.
	//
	// A request that has the id in its field Reserved gives that id to the new version, unless the
	// key has got a newer version meanwhile. Imports, replicas and null versions never get a
	// reserved id. So the caller must check the Version that it gets back.
	ReserveVersion(ctx context.Context, bucket BucketID, key string) (VersionID, error)

	// CreateEntry makes a new current version of a key. In the same atomic change it ends the guard
	// of the content, and the content of a replaced version becomes garbage. The server chooses
	// Version, Null and Latest, and returns them.
	//
	// Imported versions are older than all others. An entry with AttrImported is sorted among them
	// by its Imported.Order, and can be a delete marker. CreateEntry returns fault.Exists when the
	// key has a version with this imported id already. An imported null version gets fault.Exists
	// too, unless the key has no null version, or only an older imported one. The same holds for
	// all calls that create a version.
	//
	// In a bucket with versioning, a replica with AttrOrder follows the rules of package
	// replicaorder. If the replica is older than the current version, it is stored like an imported
	// version. If it repeats a stored replica, its content becomes garbage, and the call returns
	// the stored replica. A replica can be a delete marker, but a name server before 0.6.0 refuses
	// that with fault.Invalid.
	//
	// It returns fault.GuardGone when the content has no guard, fault.Precondition when the
	// condition does not hold, and fault.NotFound when IfMatch is set and there is no current
	// object.
	CreateEntry(ctx context.Context, r CreateEntryRequest) (Entry, error)
	// CreateEmbedded is CreateEntry for a small object whose bytes the name server keeps itself. So
	// the object needs no guard, no object server and only one sync. r.Entry has no Content, and
	// data has r.Entry.Size bytes, 1 to MaxEmbeddedBytes. The server keeps no reference to data.
	CreateEmbedded(ctx context.Context, r CreateEntryRequest, data []byte) (Entry, error)
	// CreateFromParts is CreateEntry for an object whose bytes are in parts. Each part that is not
	// empty needs a guard. r.Entry has no Content. The numbers of the parts must ascend. The server
	// chooses the offsets of the parts, and PartCount and Table of the entry. It returns
	// fault.NotSupported when the parts have too many pieces.
	CreateFromParts(ctx context.Context, r CreateEntryRequest, parts []Part) (Entry, error)
	// Lookup returns a version of a key, or fault.NotFound. It returns delete markers like other
	// versions; the caller must look at Entry.DeleteMarker.
	Lookup(ctx context.Context, r LookupRequest) (Entry, error)
	// ReadEntry is Lookup that also returns the bytes of an embedded object. For other objects,
	// data is nil. data must not be modified.
	ReadEntry(ctx context.Context, r LookupRequest) (e Entry, data []byte, err error)
	// UpdateEntry replaces the attributes of a version that are in r.Set; a nil value removes an
	// attribute. It returns fault.Denied when that would weaken a retention, or change the
	// encryption of a protected version (see CheckUpdate).
	//
	// If the version has AttrReplica, a change of its tags, locks or ACL also gets a
	// replicaorder.Stamp. If r.Set has a stamp that is older than the stored one, nothing changes.
	UpdateEntry(ctx context.Context, r UpdateEntryRequest) (Entry, error)
	// DeleteEntry removes a version or adds a delete marker, as S3 demands for the versioning of
	// the bucket. It is no error if there is nothing to delete. It returns fault.Denied for a
	// version that is protected by a retention or a legal hold (see CheckRemoval).
	DeleteEntry(ctx context.Context, r DeleteEntryRequest) (Deleted, error)
	// ReplaceLink gives a version or a part another copy of its bytes. In one atomic change r.New
	// replaces r.Old, the guard of r.New ends, and r.Old becomes garbage. Everything else stays as
	// it is, also the version, the ETag, the time and Entry.Begun. The caller has verified the
	// copy.
	//
	// It may be repeated. It does nothing when the key refers to r.New already. It returns
	// fault.NotFound when the key refers to neither of them, because the object was replaced or
	// deleted, and fault.GuardGone when r.New has no guard.
	ReplaceLink(ctx context.Context, r ReplaceLinkRequest) error
	// Parts returns parts of a completed multipart object in order, beginning with the part that
	// contains offset. It returns at most limit parts (1000 if limit is 0), and fewer when they
	// have many pieces.
	Parts(ctx context.Context, bucket BucketID, key string, table ObjectID, offset int64, limit int) ([]Part, error)

	// CreateUpload starts a multipart upload.
	CreateUpload(ctx context.Context, bucket BucketID, u Upload) error
	// GetUpload returns a running upload, or fault.NoUpload when there is none with this id and
	// key.
	GetUpload(ctx context.Context, bucket BucketID, key string, id UploadID) (Upload, error)
	// PutPart records a part and ends the guard of its content. It replaces a part with the same
	// number, whose content becomes garbage. It returns fault.NoUpload when the upload has ended,
	// and fault.GuardGone when the content has no guard. It returns fault.NotSupported when the
	// parts of the upload would have too many pieces.
	PutPart(ctx context.Context, bucket BucketID, key string, id UploadID, p Part) error
	// ListParts returns the parts with numbers above after, in ascending order, and whether there
	// are more. It returns at most limit parts (1000 if limit is 0).
	ListParts(ctx context.Context, bucket BucketID, key string, id UploadID, after int32, limit int) (
		parts []Part, more bool, err error)
	// CompleteUpload makes an object of the given parts, in one atomic change. Other parts of the
	// upload become garbage. It compares the parts with the records of PutPart and returns
	//
	//   - fault.InvalidPart for a part that does not exist or has another ETag,
	//   - fault.PartOrder if the numbers do not ascend,
	//   - fault.PartTooSmall if a part other than the last has less than MinPartBytes,
	//   - fault.TooLarge if the object is too large.
	//
	// It may be repeated. After a success, the same call returns the same entry, as long as that is
	// the current version. Otherwise it returns fault.NoUpload.
	CompleteUpload(ctx context.Context, r CompleteUploadRequest) (Entry, error)
	// AbortUpload ends an upload, and its parts become garbage. It returns fault.NoUpload when
	// there is none.
	AbortUpload(ctx context.Context, bucket BucketID, key string, id UploadID) error

	Changes
}

// Limits of UnknownLinks, ListLinks and FindLinks.
const (
	MaxUnknownLinks = 1 << 18
	MaxListLinks    = 1 << 16
	MaxFindLinks    = 1000
	UnknownFor      = 10 * time.Minute
)

// LinkPage is the result of ListLinks.
type LinkPage struct {
	Objects []ObjectID // in ascending order; if there are MaxListLinks of them, more may follow
	// Index identifies the state of the server's link index. It changes when objects may have lost
	// their names, for example because an administrator has confirmed the names after a restore.
	Index uint64
}

// Referrer is a name that refers to an object.
type Referrer struct {
	Object  ObjectID
	Bucket  BucketID
	Key     string
	Version VersionID // zero if the referrer is a part, even a part of a completed upload
	Part    int32     // number of the part; 0 if the object is a whole version
}

// GuardOrder tells a name server whether to accept guards for an object server.
type GuardOrder uint8

// The values of GuardOrder. They are stored and sent: only append new ones.
const (
	GuardsAllowed GuardOrder = 0
	GuardsRefused GuardOrder = 1 // new guards are refused, but running writes may finish
	GuardsEnded   GuardOrder = 2 // new guards are refused; running writes fail and become garbage
)

// ServerUse says what refers to an object server. It is a sum of the values below.
type ServerUse uint8

// The bits of ServerUse. They are sent to other versions of ostor: only append new ones.
const (
	Unused       ServerUse = 0
	UsedByGuards ServerUse = 1 // running writes refer to the object server
	UsedByLinks  ServerUse = 2 // names or the garbage queue refer to the object server
)

// Guard announces an object that is being written.
type Guard struct {
	Bucket  BucketID
	Key     string
	Content Link
	Timeout time.Duration // after how long the guard expires, by the server's clock; at most 7 days
}

// CreateEntryRequest is the request of CreateEntry. Entry.Version, Null and Latest are ignored.
type CreateEntryRequest struct {
	Bucket     BucketID
	Versioning Versioning
	Entry      Entry
	Condition  Condition
	Notes      []Note
	Reserved   VersionID // an id from ReserveVersion, or zero
}

// LookupRequest selects a version of a key: the null version if Null is set, the current version if
// Version is zero, and otherwise Version.
type LookupRequest struct {
	Bucket  BucketID
	Key     string
	Version VersionID
	Null    bool
	Bypass  bool // for UpdateEntry and DeleteEntry: the caller may bypass a governance retention
	// Imported selects a version by the id that it had in another store (see the type Imported). If
	// it is set, Version must be NoVersion.
	Imported string
}

// UpdateEntryRequest is the request of UpdateEntry.
type UpdateEntryRequest struct {
	LookupRequest
	Set   []Attribute
	Notes []Note
}

// ReplaceLinkRequest is the request of ReplaceLink.
type ReplaceLinkRequest struct {
	Bucket   BucketID
	Key      string
	Version  VersionID // the version that refers to Old; zero for a part, as in Referrer
	Old, New Link
}

// DeleteEntryRequest is the request of DeleteEntry. With Version or Null it removes that version.
// Otherwise it deletes the current object, depending on the versioning of the bucket.
type DeleteEntryRequest struct {
	LookupRequest
	Versioning Versioning
	Owner      UserID    // the owner of the delete marker, if one is added
	Modified   time.Time // the time of the delete marker, if one is added
	Condition  Condition
	Notes      []Note
}

// Deleted is the result of DeleteEntry.
type Deleted struct {
	Found        bool      // there was something to delete
	DeleteMarker bool      // a delete marker was added or removed
	Version      VersionID // the version that was added or removed; zero if none was
	Null         bool      // Version is the null version
}

// ListRequest is the request of List.
type ListRequest struct {
	Bucket    BucketID
	Prefix    string
	Delimiter string // may be empty
	// The page has only names and common prefixes greater than After. It leaves out the common
	// prefix that After belongs to, unless After ends with StillOpen.
	After string
	Limit int      // the most entries and common prefixes together; 0 means 1000
	Slots *SlotSet // the slots that the caller expects the server to have; see [Share]
}

// ListVersionsRequest is the request of ListVersions. The page begins after the version
// VersionMarker of the key KeyMarker. If VersionMarker is zero, it begins after all versions of
// KeyMarker.
type ListVersionsRequest struct {
	Bucket        BucketID
	Prefix        string
	Delimiter     string
	KeyMarker     string
	VersionMarker VersionID // the real id of the version, even if it is a null version
	Limit         int
	Slots         *SlotSet // the slots that the caller expects the server to have; see [Share]
}

// StillOpen is a suffix for the marker of a listing. It says that the page stopped inside a common
// prefix before it found an object there. So the next page may still list this common prefix.
const StillOpen = "\uE000more"

// CommonPrefix returns the common prefix that contains a key: the key up to the first delimiter
// after the prefix of the request. It returns "" when the key is listed on its own.
func CommonPrefix(key, prefix, delimiter string) string {
	rest, ok := strings.CutPrefix(key, prefix)
	if !ok || delimiter == "" {
		return ""
	}
	i := strings.Index(rest, delimiter)
	if i < 0 {
		return ""
	}
	return key[:len(prefix)+i+len(delimiter)]
}

// KeyOf returns the key at which the listing continues after a marker. It removes the suffix
// StillOpen only from a marker inside a common prefix. Any other marker is a plain key, which may
// happen to end with the same bytes.
func (r *ListRequest) KeyOf(marker string) string {
	if CommonPrefix(marker, r.Prefix, r.Delimiter) == "" {
		return marker
	}
	return strings.TrimSuffix(marker, StillOpen)
}

// ListPage is a page of a listing. Entries and Prefixes are each sorted.
//
// A page of List ends early after many deleted keys. Then it can be empty although More is set, and
// Next is greater than the last name on the page.
type ListPage struct {
	// Entries may lack Headers, UserMeta, Checksum.Value, and the Attrs for which IsListed is
	// false.
	Entries     []Entry
	Prefixes    []string
	More        bool      // another page follows
	Next        string    // if More is set: the After or KeyMarker of the next request
	NextVersion VersionID // if More is set by ListVersions: the VersionMarker of the next request
}

// ListUploadsRequest is the request of ListUploads. The page begins after the upload UploadMarker
// of the key KeyMarker. If UploadMarker is zero, it begins after all uploads of KeyMarker.
type ListUploadsRequest struct {
	Bucket       BucketID
	Prefix       string
	Delimiter    string
	KeyMarker    string
	UploadMarker UploadID
	Limit        int
	Slots        *SlotSet // the slots that the caller expects the server to have; see [Share]
}

// UploadPage is a page of uploads.
type UploadPage struct {
	Uploads    []Upload // In each upload's Template, only Owner, StorageClass and Checksum are set.
	Prefixes   []string
	More       bool
	NextKey    string
	NextUpload UploadID
}

// CompletePart selects a part for CompleteUpload. Checksum is optional.
type CompletePart struct {
	Number   int32
	ETag     string
	Checksum Checksum
}

// CompleteUploadRequest is the request of CompleteUpload.
type CompleteUploadRequest struct {
	Bucket     BucketID
	Versioning Versioning
	Key        string
	ID         UploadID
	Parts      []CompletePart
	Modified   time.Time
	ETag       string   // the object's ETag, which the caller computes from the ETags of the parts
	Checksum   Checksum // the object's checksum; zero if the upload has none
	Condition  Condition
	Notes      []Note
	Reserved   VersionID // an id from ReserveVersion, or zero
}

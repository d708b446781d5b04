package cluster

import (
	"context"
	"fmt"
	"iter"
	"time"

	"ostor/internal/base/verified"
)

// Backups has saved copies of objects, from which object servers repair damage. It is safe for
// concurrent use.
type Backups interface {
	// Find returns the saved copy of an object. It returns fault.NotFound if the backups could be
	// searched, and lack the object. A later call may still find it, for example when another
	// repository is mounted.
	Find(ctx context.Context, s Sought) (SavedObject, error)
}

// Sought describes a damaged object.
type Sought struct {
	ID ObjectID
	ObjectInfo
	NoSum bool // the object's checksum is lost too, so the field CRC32C is not valid
	Names []ObjectName
	// Anywhere lets Find also search older snapshots, and under names that are not in the field
	// Names. That search takes longer.
	Anywhere bool
	// Deprecated: Renamed means the same as Anywhere.
	Renamed bool
	// Written is when the object server got the bytes. For a clone, it is when the server got the
	// bytes of the clone's origin.
	Written time.Time
	// Since is when the damage was found. No later backup can have read the object.
	Since time.Time
}

// SavedObject is the copy of an object in a backup. Its reads return fault.NotFound if the backup
// has lost the bytes.
type SavedObject interface {
	// CRC32C returns the checksum of all bytes. known is false for a backup that release 0.3.0 has
	// made.
	CRC32C() (sum uint32, known bool)
	// ReadAt fills p with the bytes at offset. It is for callers that verify the bytes with a
	// checksum of their own.
	ReadAt(ctx context.Context, p []byte, offset int64) error
}

// VerifiedObject is a SavedObject that verifies its own bytes.
type VerifiedObject interface {
	// Load returns between 1 and n bytes, beginning at offset. It verifies them with the partial
	// checksums from which the result of CRC32C is combined.
	Load(ctx context.Context, offset int64, n int) (verified.Bytes, error)
}

// VerifiedOf returns saved as a VerifiedObject, with its checksum. It returns nil if saved cannot
// verify its bytes, or if the backup knows no checksum.
func VerifiedOf(saved SavedObject) (_ VerifiedObject, sum uint32) {
	sum, known := saved.CRC32C()
	if v, ok := saved.(VerifiedObject); ok && known {
		return v, sum
	}
	return nil, 0
}

// Content identifies the bytes of an object. Unlike an ObjectID, it stays the same when the object
// is copied or restored. The zero value means that the content is not known.
type Content struct {
	ETag   string // the ETag of the part, or of the version if it has no parts
	Offset int64  // where the object begins in its part; 0 unless the part has several objects
}

// Contents yields the link and the Content of each object that belongs to e, or to one of the given
// parts. e is a version, or an entry that represents a running upload.
func Contents(e *Entry, parts []Part) iter.Seq2[Link, Content] {
	return func(yield func(Link, Content) bool) {
		if !e.Content.IsZero() && !yield(e.Content, Content{ETag: e.ETag}) {
			return
		}
		for i := range parts {
			c := Content{ETag: parts[i].ETag}
			if c.ETag == "" && e.ETag != "" { // an import may know only the ETag of the whole version
				c.ETag = fmt.Sprint(e.ETag, "/", parts[i].Number)
			}
			for link, size := range parts[i].Objects {
				if !yield(link, c) {
					return
				}
				c.Offset += size
			}
		}
	}
}

// ObjectName is a name that refers to an object, with the details that distinguish its version from
// other versions. Fields that are not known are zero.
type ObjectName struct {
	LinkHolder
	BucketName string
	ETag       string // the ETag of the version
	Null       bool   // clients know the version as "null"
	Content    Content
	Modified   time.Time
	Encrypted  bool
}

// Path returns "bucket/key". If the name of the bucket is not known, it uses the bucket's id.
func (n ObjectName) Path() string {
	if n.BucketName == "" {
		return n.Bucket.String() + "/" + n.Key
	}
	return n.BucketName + "/" + n.Key
}

// String returns the name for people to read. Clients choose the keys, so the result must be
// escaped for a terminal.
func (n ObjectName) String() string {
	switch {
	case n.Version.IsZero() && n.Part > 0:
		return fmt.Sprintf("%s (part %d of an upload)", n.Path(), n.Part)
	case n.Version.IsZero() || n.Null:
		return n.Path()
	}
	return fmt.Sprintf("%s (version %s)", n.Path(), n.Version)
}

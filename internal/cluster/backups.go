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
	// Find returns fault.NotFound if the backups have answered, and lack the object. That can
	// change too, for example when another repository is mounted.
	Find(ctx context.Context, s Sought) (SavedObject, error)
}

// Sought describes a damaged object.
type Sought struct {
	ID ObjectID
	ObjectInfo
	NoSum bool // the store has lost the checksum too
	Names []ObjectName
	// Anywhere says that the search goes on under other names and in older snapshots, which takes
	// longer.
	Anywhere bool
	// Deprecated: Renamed means the same as Anywhere.
	Renamed bool
	// Written is when the object server got the bytes. For a clone it is the time of its origin.
	Written time.Time
	// Since is when the damage was found. No later backup can have read the object.
	Since time.Time
}

// SavedObject is the copy of an object in a backup. Its reads return fault.NotFound if the backup
// has lost the bytes.
type SavedObject interface {
	// CRC32C returns the checksum of all bytes. A backup of 0.3.0 does not know it.
	CRC32C() (sum uint32, known bool)
	// ReadAt fills p, for callers that have a checksum of their own.
	ReadAt(ctx context.Context, p []byte, offset int64) error
}

// VerifiedObject is a SavedObject that verifies its own bytes.
type VerifiedObject interface {
	// Load returns 1 to n bytes from an offset on, verified by the checksums that CRC32C joins.
	Load(ctx context.Context, offset int64, n int) (verified.Bytes, error)
}

// VerifiedOf returns a saved object with its checksum. It returns nil if the backup knows none.
func VerifiedOf(saved SavedObject) (_ VerifiedObject, sum uint32) {
	sum, known := saved.CRC32C()
	if v, ok := saved.(VerifiedObject); ok && known {
		return v, sum
	}
	return nil, 0
}

// Content says which bytes an object has, in a way that copies and restores keep. The zero value
// says nothing.
type Content struct {
	ETag   string // of the part, or of a version without parts
	Offset int64  // of a piece in its part
}

// Contents yields the objects of a version or an upload that has some parts.
func Contents(e *Entry, parts []Part) iter.Seq2[Link, Content] {
	return func(yield func(Link, Content) bool) {
		if !e.Content.IsZero() && !yield(e.Content, Content{ETag: e.ETag}) {
			return
		}
		for i := range parts {
			c := Content{ETag: parts[i].ETag}
			if c.ETag == "" && e.ETag != "" { // an import may know only the ETag of the whole
				c.ETag = fmt.Sprint(e.ETag, "/", parts[i].Number)
			}
			for l, size := range parts[i].Objects {
				if !yield(l, c) {
					return
				}
				c.Offset += size
			}
		}
	}
}

// ObjectName is a name of an object, with what tells it from others. What is not known is zero.
type ObjectName struct {
	LinkHolder
	BucketName string
	ETag       string // of the version
	Null       bool   // clients know the version as "null"
	Content    Content
	Modified   time.Time
	Encrypted  bool
}

// Path returns the bucket and the key.
func (n ObjectName) Path() string {
	if n.BucketName == "" {
		return n.Bucket.String() + "/" + n.Key
	}
	return n.BucketName + "/" + n.Key
}

// String is for people. Clients choose the keys, so it is not safe for a terminal.
func (n ObjectName) String() string {
	switch {
	case n.Version.IsZero() && n.Part > 0:
		return fmt.Sprintf("%s (part %d of an upload)", n.Path(), n.Part)
	case n.Version.IsZero() || n.Null:
		return n.Path()
	}
	return fmt.Sprintf("%s (version %s)", n.Path(), n.Version)
}

package cluster

import (
	"context"
	"fmt"
	"time"
)

// Backups has saved copies of objects, from which object servers repair damage. It is safe for
// concurrent use.
type Backups interface {
	// Find returns fault.NotFound if no backup has the object. Any other error may pass.
	Find(ctx context.Context, s Sought) (SavedObject, error)
}

// Sought describes a damaged object.
type Sought struct {
	ID ObjectID
	ObjectInfo
	Names []ObjectName
	// Renamed says that the object has lost its own name, and Names are those of its clones. The
	// search then takes longer.
	Renamed bool
	// Since is when the damage was found. No later backup can have read the object.
	Since time.Time
}

// SavedObject is the copy of an object in a backup.
type SavedObject interface {
	// ReadAt fills p. It returns fault.NotFound if the backup has lost these bytes.
	ReadAt(ctx context.Context, p []byte, offset int64) error
	// CRC32C returns the checksum of all bytes. If it is known, ReadAt returns no others.
	CRC32C() (sum uint32, known bool)
}

// ObjectName is a name of an object, with what tells it from others.
type ObjectName struct {
	LinkHolder
	BucketName string // "" = not known
	ETag       string // of the version; "" = not known
	Null       bool   // clients know the version as "null"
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

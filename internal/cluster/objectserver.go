package cluster

import (
	"context"
	"io"
)

// ObjectServer keeps the bytes of objects. An object is written once, read in ranges, and deleted.
// It never changes.
type ObjectServer interface {
	// CreateObject stores the bytes of body as object id, and returns when they are durable. size
	// is their number, from 1 to MaxStoredBytes. The memory that it needs does not depend on size.
	//
	// The object exists only if body returns io.EOF after exactly size bytes. CreateObject returns
	// fault.Truncated when body ends earlier, fault.Invalid when it is longer, and the wrapped
	// error of body when it fails otherwise. Then the space of the bytes is freed. It returns
	// fault.Exists when the id is taken, and fault.NoSpace when the file system is full.
	CreateObject(ctx context.Context, id ObjectID, size int64, body io.Reader) (ObjectInfo, error)

	// CloneObject makes object id from length bytes of object from, beginning at offset. It returns
	// when the new object is durable. The two objects share the space of their bytes, unless they
	// are small. Either can be deleted without the other.
	//
	// It returns fault.NotFound when there is no object from, fault.Invalid when the range is empty
	// or not inside it, and fault.Exists when the id is taken. An id stays taken after the object
	// was deleted, as long as clones need its bytes.
	CloneObject(ctx context.Context, id, from ObjectID, offset, length int64) (ObjectInfo, error)

	// ReadObject writes length bytes of an object to w, beginning at offset. It verifies the
	// checksum of each piece before it writes the piece. A piece has at most 1 MiB. It may keep
	// verified pieces in memory, and write them again for later calls.
	//
	// It returns fault.NotFound when there is no such object, fault.Invalid when the range is empty
	// or not inside the object, and fault.Corrupt when the bytes are damaged. Then it may have
	// written the pieces before the damage. The same holds for fault.Repairing, after which a later
	// call may get the rest. When w fails, it stops and returns the error of w.
	ReadObject(ctx context.Context, id ObjectID, offset, length int64, w io.Writer) error

	// StatObject returns the size and the checksum of an object, or fault.NotFound.
	StatObject(ctx context.Context, id ObjectID) (ObjectInfo, error)

	// DeleteObjects removes objects and frees their space. It ignores ids that do not exist, so it
	// may be repeated.
	DeleteObjects(ctx context.Context, ids []ObjectID) error
}

// Remote marks an object server that runs in another process. Such a server can stop while its
// caller keeps running.
type Remote interface{ IsRemote() }

// BufferedBody is a body for CreateObject that keeps a copy of the bytes that are read from it. A
// reader that reads directly into the body's buffer saves that copying.
type BufferedBody interface {
	// AvailableBuffer returns a buffer for the next bytes, or nil if the reader must use a buffer
	// of its own. The reader fills the buffer in order with calls of Read, and may use the bytes
	// until it calls AvailableBuffer again.
	//
	// If the buffer lies in a frame of package frames, the reader may pass its pages to a socket
	// without copying them (frames.Lend).
	AvailableBuffer() []byte
	// Delivered tells the body that the peer of the socket has read all bytes whose pages it was
	// given, except for the last ones. unread is their number.
	Delivered(unread int)
}

// KeptBody is a body for CreateObject that may be sent again after a failure.
type KeptBody interface {
	// HasCopy reports whether all bytes that were read so far can be read again.
	HasCopy() bool
}

// Locator is an object server whose files other processes of its host can read.
type Locator interface {
	// Locate returns the record of an object, which says where its bytes are. Package objserver
	// knows the record's format. The bytes of the range stay there for some seconds, even if the
	// object is deleted. If the record is nil without an error, the caller must use ReadObject. The
	// errors are the same as for ReadObject.
	Locate(ctx context.Context, id ObjectID, offset, length int64) (record []byte, err error)
}

// Pinner is an object server that says where a range of an object is, as a [Locator] does, and
// keeps these bytes for as long as the caller asks. The range and the object can have any size.
type Pinner interface {
	// Pin is like Locate, but its result has a different format, which package objserver also
	// defines. The caller chooses the id of the pin at random.
	Pin(ctx context.Context, pin PinID, id ObjectID, offset, length int64) (location []byte, err error)
	// RenewPin keeps the pinned bytes for some more seconds. It returns fault.NotFound if the pin
	// has expired.
	RenewPin(ctx context.Context, pin PinID) error
}

// PinID names a call of [Pinner.Pin].
type PinID uint64

// BatchReader is an object server in another process that sends many small objects in one reply.
type BatchReader interface {
	// ReadObjects fills p with whole objects, up to MaxBatchBytes, and returns their total length.
	// It stops early, without an error, at an object that it cannot read, and when the mount is
	// slow.
	ReadObjects(ctx context.Context, objects []SizedObject, p []byte) (int, error)
}

// ReadObjects calls the method ReadObjects of s. If s is not a BatchReader, it reads nothing and
// returns 0.
func ReadObjects(ctx context.Context, s ObjectServer, objects []SizedObject, p []byte) (int, error) {
	if b, ok := s.(BatchReader); ok {
		return b.ReadObjects(ctx, objects, p)
	}
	return 0, nil
}

// SizedObject is an object with its size.
type SizedObject struct {
	ID   ObjectID
	Size int64
}

// MaxBatchBytes is the most bytes that one call of [BatchReader.ReadObjects] returns.
const MaxBatchBytes = 512 << 10

// Sizer is an object server that knows how full it is.
type Sizer interface {
	// UsedBytes returns the size of all objects.
	UsedBytes(ctx context.Context) (int64, error)
}

// ObjectInfo describes the bytes of an object.
type ObjectInfo struct {
	Size   int64
	CRC32C uint32 // the checksum of all bytes of the object
}

// Link says where the bytes of an object are. The zero Link means that there are none, because the
// object is empty.
type Link struct {
	Server ServiceID
	Object ObjectID
}

// IsZero reports whether the link is the zero Link.
func (l Link) IsZero() bool { return l == Link{} }

// Embedded reports whether the name server keeps the bytes itself, beside the name. Only that name
// server understands the link, and [NameServer.ReadEntry] returns the bytes.
func (l Link) Embedded() bool { return l.Server == 0 && !l.Object.IsZero() }

// Limits of objects.
const (
	MaxObjectBytes = MaxParts * MaxPutBytes // the largest object that is uploaded in parts: 48.8 TiB
	MaxPutBytes    = 5 << 30                // the largest body of one PUT or one part
	MaxKeyBytes    = 1024                   // the longest key, in UTF-8
	// MaxEmbeddedBytes is the size up to which name servers keep the bytes of an object.
	// docs/design/storage.md says why it is not more.
	MaxEmbeddedBytes = 2 << 10
	MaxParts         = 10000
	MinPartBytes     = 5 << 20 // applies to every part except the last
)

// Encrypted content is stored in chunks (gateway/sse/FORMAT.md).
const (
	EncryptedChunkBytes = 64 << 10 // the stored size of a full chunk
	EncryptionBytes     = 32       // the bytes in each chunk that are not content

	// MaxStoredBytes is the size of an object of MaxPutBytes when it is encrypted.
	MaxStoredBytes = MaxPutBytes + EncryptionBytes*(MaxPutBytes/(EncryptedChunkBytes-EncryptionBytes)+1)
)

// StoredBytes returns how many bytes are stored for encrypted content of size bytes.
func StoredBytes(size int64) int64 {
	const contentPerChunk = EncryptedChunkBytes - EncryptionBytes
	chunks := (size + contentPerChunk - 1) / contentPerChunk
	return size + chunks*EncryptionBytes
}

package table

import (
	"bytes"
	"encoding/binary"
	"strings"

	"ostor/internal/cluster"
)

// The first byte of a store key names its table (FORMAT.md, "Tables"). Each comment below has the
// form "rest of the key -> value".
const (
	TagUsage      = 'a' // bucket, slot -> what the names in this slot use
	TagUsageState = 'A' // nothing -> whether the counters in TagUsage are complete
	TagBucket     = 'b' // name -> bucket
	// TagOwner is an index of TagBucket: owner, name -> what listings of buckets show.
	TagOwner = 'B'
	TagCopy  = 'c' // id of the partner, key of a record -> the copy of that partner's record
	// TagReplica has the state of the replication of records. The rest of the key is empty for the
	// server's own records, and the partner's id for the copy of that partner's records.
	TagReplica      = 'C'
	TagData         = 'd' // object id -> bytes of an embedded object
	TagGuard        = 'g' // link -> guard
	TagBackups      = 'K' // nothing -> backups that others can continue
	TagCompleteness = 'k' // nothing -> whether names may be missing
	TagChange       = 'h' // bucket, key, queue, id -> change that waits for event targets or replication
	TagWaiting      = 'H' // queue -> number of its entries in TagChange
	TagReceipt      = 'j' // id of a gateway's book of tickets -> receipt for the book's last ticket
	TagLink         = 'l' // link -> name: the link index
	TagIndexState   = 'L' // nothing -> state of the link index
	TagLifecycle    = 'e' // nothing -> progress of the daily lifecycle pass
	TagHead         = 'o' // bucket, key -> current version
	TagSlots        = 'm' // nothing -> state of slots that have moved
	TagPart         = 'p' // bucket, key, upload, number -> part of a running upload, or of an ended one that is queued
	TagGarbage      = 'q' // server, generation, sequence -> garbage entry
	TagRecord       = 'r' // name -> record of the service bucket
	TagRestore      = 'R' // nothing -> flag that release 0.1.0 has left a restore unfinished
	TagSeal         = 's' // bucket -> whether it is closed or sealed for its deletion
	TagTable        = 't' // bucket, key, table id, end offset, index -> chunk of a completed object's parts
	TagUpload       = 'u' // bucket, key, upload -> running upload
	TagVersion      = 'v' // bucket, key, inverted version id -> noncurrent version, newest first
	TagRefused      = 'x' // object server -> whether guards for it are refused
)

// Keys of the values that a name server has only once. They must not be modified.
var (
	BackupsKey      = []byte{TagBackups}
	CompletenessKey = []byte{TagCompleteness}
	IndexStateKey   = []byte{TagIndexState}
	LifecycleKey    = []byte{TagLifecycle}
	OwnReplicaKey   = []byte{TagReplica}
	SlotsKey        = []byte{TagSlots}
	UsageStateKey   = []byte{TagUsageState}
)

// Escaping keeps the byte order of object keys and marks where they end. 0x00 becomes 0x00 0xff,
// and 0x00 0x01 is the end mark.
const (
	escapeByte = 0x00
	escapedNul = 0xff
	escapedEnd = 0x01
)

const BucketPrefixBytes = 1 + 8 // the table's tag and the bucket's id

// AppendBucketPrefix appends the common prefix of the store keys of a bucket in a table.
func AppendBucketPrefix(b []byte, tag byte, bucket cluster.BucketID) []byte {
	return binary.BigEndian.AppendUint64(append(b, tag), uint64(bucket))
}

// appendEscaped appends an object key with its zero bytes escaped, but without the end mark.
func appendEscaped(b []byte, key string) []byte {
	for {
		i := strings.IndexByte(key, escapeByte)
		if i < 0 {
			return append(b, key...)
		}
		b = append(b, key[:i]...)
		b = append(b, escapeByte, escapedNul)
		key = key[i+1:]
	}
}

// AppendNamePrefix appends the common prefix of all store keys in a table whose object keys begin
// with prefix. The store keys of other object keys never begin with these bytes.
func AppendNamePrefix(b []byte, tag byte, bucket cluster.BucketID, prefix string) []byte {
	return appendEscaped(AppendBucketPrefix(b, tag, bucket), prefix)
}

// AppendName appends the tag, the bucket and the escaped object key. In TagHead that is the whole
// store key. In other tables it is the common prefix of the object key's entries.
func AppendName(b []byte, tag byte, bucket cluster.BucketID, key string) []byte {
	return append(AppendNamePrefix(b, tag, bucket, key), escapeByte, escapedEnd)
}

// NameKey returns the result of AppendName in a new slice, which has room for extra more bytes.
func NameKey(tag byte, bucket cluster.BucketID, key string, extra int) []byte {
	return AppendName(make([]byte, 0, BucketPrefixBytes+len(key)+2+extra), tag, bucket, key)
}

// VersionKey returns the store key of a noncurrent version. Newer versions sort first.
func VersionKey(bucket cluster.BucketID, key string, v cluster.VersionID) []byte {
	b := NameKey(TagVersion, bucket, key, 16)
	b = binary.BigEndian.AppendUint64(b, ^v.Generation)
	return binary.BigEndian.AppendUint64(b, ^v.Sequence)
}

// UploadKey returns the store key of a running upload.
func UploadKey(bucket cluster.BucketID, key string, id cluster.UploadID) []byte {
	return append(NameKey(TagUpload, bucket, key, 16), id[:]...)
}

// PartKey returns the store key of a part of an upload.
func PartKey(bucket cluster.BucketID, key string, id cluster.UploadID, number int32) []byte {
	b := append(NameKey(TagPart, bucket, key, 20), id[:]...)
	return binary.BigEndian.AppendUint32(b, uint32(number))
}

// PartsPrefix returns the common prefix of the store keys of an upload's parts.
func PartsPrefix(bucket cluster.BucketID, key string, id [16]byte) []byte {
	return append(NameKey(TagPart, bucket, key, 16), id[:]...)
}

// ChunkKey returns the store key of a chunk of a part table. end is where the chunk ends in the
// object, exclusive. So a forward seek to offset+1 finds the chunk that contains offset.
func ChunkKey(bucket cluster.BucketID, key string, table cluster.ObjectID, end int64, index uint32) []byte {
	b := append(NameKey(TagTable, bucket, key, 28), table[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(end))
	return binary.BigEndian.AppendUint32(b, index)
}

// ChunkRestBytes is the length of what follows the object key in the store key of a chunk: the id
// of the part table, the chunk's end offset, and its index.
const ChunkRestBytes = 16 + 8 + 4

// TablePrefix returns the common prefix of the store keys of a part table's chunks.
func TablePrefix(bucket cluster.BucketID, key string, table cluster.ObjectID) []byte {
	return append(NameKey(TagTable, bucket, key, 16), table[:]...)
}

// IsFirstOfGroup takes a store key of TagTable or TagPart. For a part table, it reports whether the
// key is that of the first chunk, whose index in the last 4 bytes is 0. For a part of an upload it
// is always true, because any part may be the first that still exists.
func IsFirstOfGroup(k []byte) bool {
	return k[0] == TagPart || binary.BigEndian.Uint32(k[len(k)-4:]) == 0
}

// ChangeRestBytes is the length of what follows the object key in the store key of a change: the
// number of the queue, and the id of the change.
const ChangeRestBytes = 1 + 16

// ChangePrefix returns the common prefix of the store keys of a key's changes in a queue.
func ChangePrefix(bucket cluster.BucketID, key string, q cluster.Queue) []byte {
	return append(NameKey(TagChange, bucket, key, ChangeRestBytes), byte(q))
}

// ChangeKey returns the store key of a change in a queue.
func ChangeKey(bucket cluster.BucketID, key string, q cluster.Queue, id cluster.VersionID) []byte {
	b := binary.BigEndian.AppendUint64(ChangePrefix(bucket, key, q), id.Generation)
	return binary.BigEndian.AppendUint64(b, id.Sequence)
}

// WaitingKey returns the store key of the number of changes that wait in a queue.
func WaitingKey(q cluster.Queue) []byte { return []byte{TagWaiting, byte(q)} }

const LinkKeyBytes = 1 + 8 + 16 // length of the keys of TagGuard and TagLink

// AppendLinkKey appends the key of a link in TagGuard or TagLink.
func AppendLinkKey(b []byte, tag byte, l cluster.Link) []byte {
	b = binary.BigEndian.AppendUint64(append(b, tag), uint64(l.Server))
	return append(b, l.Object[:]...)
}

// LinkPrefix returns the common prefix of the store keys of all links to an object server in
// TagGuard or TagLink.
func LinkPrefix(tag byte, server cluster.ServiceID) []byte {
	return binary.BigEndian.AppendUint64([]byte{tag}, uint64(server))
}

// DataKey returns the store key of the bytes of an embedded object.
func DataKey(id cluster.ObjectID) []byte {
	return append(append(make([]byte, 0, 17), TagData), id[:]...)
}

// GuardKey returns the store key of the guard of a link.
func GuardKey(l cluster.Link) []byte {
	return AppendLinkKey(make([]byte, 0, LinkKeyBytes), TagGuard, l)
}

// LinkKey returns the key of l in TagLink. The slice has room for one more byte, so that callers
// can append a zero byte to get the next possible key.
func LinkKey(l cluster.Link) []byte {
	return AppendLinkKey(make([]byte, 0, LinkKeyBytes+1), TagLink, l)
}

// LinkOfKey returns the link of a store key of TagGuard or TagLink.
func LinkOfKey(k []byte) (l cluster.Link, ok bool) {
	if len(k) != LinkKeyBytes || (k[0] != TagGuard && k[0] != TagLink) {
		return l, false
	}
	l.Server = cluster.ServiceID(binary.BigEndian.Uint64(k[1:]))
	copy(l.Object[:], k[9:])
	return l, true
}

// GarbageKey returns the store key of a garbage entry. The queue is ordered by server, so that one
// seek skips all entries of a server that is down. Server 0 has the entries that stand for many
// links.
func GarbageKey(server cluster.ServiceID, seq cluster.VersionID) []byte {
	b := make([]byte, 0, GarbageKeyBytes)
	b = binary.BigEndian.AppendUint64(append(b, TagGarbage), uint64(server))
	b = binary.BigEndian.AppendUint64(b, seq.Generation)
	return binary.BigEndian.AppendUint64(b, seq.Sequence)
}

// GarbageKeyBytes is the length of a key of TagGarbage. An entry that came from another name server
// has 8 more bytes, with that server's id.
const GarbageKeyBytes = 1 + 8 + 16

// AppendServiceID appends the id of a service to a store key.
func AppendServiceID(k []byte, id cluster.ServiceID) []byte {
	return binary.BigEndian.AppendUint64(k, uint64(id))
}

// ServerOfGarbageKey returns the object server in a key of TagGarbage.
func ServerOfGarbageKey(k []byte) (cluster.ServiceID, bool) {
	// An entry that came from another name server has that server's id, of 8 bytes, at the end of
	// its key.
	validLength := len(k) == GarbageKeyBytes || len(k) == GarbageKeyBytes+8
	if !validLength || k[0] != TagGarbage {
		return 0, false
	}
	return cluster.ServiceID(binary.BigEndian.Uint64(k[1:])), true
}

// GarbagePrefix returns the common prefix of the garbage entries of an object server.
func GarbagePrefix(server cluster.ServiceID) []byte {
	return binary.BigEndian.AppendUint64([]byte{TagGarbage}, uint64(server))
}

// RefusedKey returns the store key of the entry that says whether guards for an object server are
// refused.
func RefusedKey(server cluster.ServiceID) []byte {
	return binary.BigEndian.AppendUint64([]byte{TagRefused}, uint64(server))
}

func SealKey(bucket cluster.BucketID) []byte {
	return AppendBucketPrefix(make([]byte, 0, BucketPrefixBytes), TagSeal, bucket)
}

// StringKey returns the store key of a name in TagBucket or TagRecord.
func StringKey(tag byte, name string) []byte {
	return append(append(make([]byte, 0, 1+len(name)), tag), name...)
}

// OwnerPrefix returns the common prefix of a user's entries in TagOwner.
func OwnerPrefix(owner cluster.UserID) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 9), TagOwner), uint64(owner))
}

func OwnerKey(owner cluster.UserID, name string) []byte { return append(OwnerPrefix(owner), name...) }

const usageKeyBytes = BucketPrefixBytes + 2

// UsageKey returns the store key of the counters of a bucket in one slot.
func UsageKey(bucket cluster.BucketID, slot int) []byte {
	b := AppendBucketPrefix(make([]byte, 0, usageKeyBytes), TagUsage, bucket)
	return binary.BigEndian.AppendUint16(b, uint16(slot))
}

// SlotOfUsageKey returns the slot in a key of TagUsage.
func SlotOfUsageKey(k []byte) (slot int, ok bool) {
	if len(k) != usageKeyBytes {
		return 0, false
	}
	slot = int(binary.BigEndian.Uint16(k[BucketPrefixBytes:]))
	return slot, slot < cluster.Slots
}

// CopyReplicaKey returns the store key of the replica state that belongs to the copy of another
// name server's records. home is that server.
func CopyReplicaKey(home cluster.ServiceID) []byte {
	return binary.BigEndian.AppendUint64([]byte{TagReplica}, uint64(home))
}

// CopyPrefix returns the prefix of all store keys in the copy of another name server's records.
// home is that server.
func CopyPrefix(home cluster.ServiceID) []byte {
	return binary.BigEndian.AppendUint64([]byte{TagCopy}, uint64(home))
}

// SplitBucketKey splits a store key after the bucket id.
func SplitBucketKey(k []byte) (id cluster.BucketID, rest []byte, ok bool) {
	if len(k) < BucketPrefixBytes {
		return 0, nil, false
	}
	return cluster.BucketID(binary.BigEndian.Uint64(k[1:])), k[BucketPrefixBytes:], true
}

// SplitName splits a store key that begins with a bucket id and an object key. The result "rest" is
// the remainder, which shares memory with k.
func SplitName(k []byte) (bucket cluster.BucketID, key string, rest []byte, ok bool) {
	bucket, rest, ok = SplitBucketKey(k)
	if !ok {
		return 0, "", nil, false
	}
	key, rest, ok = unescape(rest)
	return bucket, key, rest, ok
}

// unescape decodes the escaped key at the beginning of b, and returns the bytes after its end mark.
func unescape(b []byte) (key string, rest []byte, ok bool) {
	// In an escaped key, escapeByte is always followed by a second byte: escapedEnd for the end
	// mark, or escapedNul for a zero byte of the key.
	i := bytes.IndexByte(b, escapeByte)
	if i < 0 || i+1 >= len(b) {
		return "", nil, false
	}
	// This is the fast path for a key without a zero byte, which most keys are.
	if b[i+1] == escapedEnd {
		return string(b[:i]), b[i+2:], true
	}

	// The key has escaped zero bytes, so copy it piece by piece.
	var out []byte
	for {
		i := bytes.IndexByte(b, escapeByte)
		if i < 0 || i+1 >= len(b) {
			return "", nil, false
		}
		out = append(out, b[:i]...)
		switch b[i+1] {
		case escapedEnd:
			return string(out), b[i+2:], true
		case escapedNul:
			out = append(out, 0)
		default:
			return "", nil, false
		}
		b = b[i+2:]
	}
}

// Successor returns the smallest string that is greater than all strings with the prefix b. Such a
// string always exists, because every store key begins with a tag below 0xff.
func Successor(b []byte) []byte {
	// Drop the trailing bytes that cannot be incremented, and increment the last remaining one.
	n := len(b)
	for n > 0 && b[n-1] == 0xff {
		n--
	}
	out := append([]byte(nil), b[:n]...)
	if n > 0 {
		out[n-1]++
	}
	return out
}

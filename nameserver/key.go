package nameserver

import (
	"bytes"
	"encoding/binary"
	"strings"

	"ostor/internal/cluster"
)

// The first byte of a store key names its table (FORMAT.md, "Tables").
const (
	tagUsage        = 'a' // bucket, slot -> what the names in this slot use
	tagUsageState   = 'A' // nothing -> how much of tagUsage exists
	tagBucket       = 'b' // name -> bucket
	tagOwner        = 'B' // owner, name -> what listings of buckets show: index of tagBucket
	tagCopy         = 'c' // home, key of tagBucket, tagOwner or tagRecord -> its value: copy of a partner's records
	tagReplica      = 'C' // nothing, or home -> role for the own records, or for the copy of home; see package replica
	tagData         = 'd' // object id -> bytes of an embedded object
	tagGuard        = 'g' // link -> guard
	tagBackups      = 'K' // nothing -> backups that others can continue
	tagCompleteness = 'k' // nothing -> whether names may be missing
	tagChange       = 'h' // bucket, key, queue, id -> change that somebody must hear of
	tagWaiting      = 'H' // queue -> how many entries of tagChange it has
	tagLink         = 'l' // link -> name: the link index
	tagIndexState   = 'L' // nothing -> state of the link index
	tagLifecycle    = 'e' // nothing -> how far the pass for lifecycle rules is
	tagHead         = 'o' // bucket, key -> current version
	tagSlots        = 'm' // nothing -> state of slots that have moved
	tagPart         = 'p' // bucket, key, upload, number -> part of a running upload, or of an ended one that is queued
	tagGarbage      = 'q' // server, generation, sequence -> garbage entry
	tagRecord       = 'r' // name -> record of the service bucket
	tagRestore      = 'R' // nothing -> mark of an unfinished restore by 0.1.0
	tagSeal         = 's' // bucket -> seal
	tagTable        = 't' // bucket, key, table, end, index -> chunk of the parts of a completed object
	tagUpload       = 'u' // bucket, key, upload -> running upload
	tagVersion      = 'v' // bucket, key, ^version -> noncurrent version, newest first
	tagRefused      = 'x' // object server -> order about its guards
)

// Escaping keeps the byte order of object keys and marks where they end. 0x00 becomes 0x00 0xff,
// and 0x00 0x01 is the end mark.
const (
	escapeByte = 0x00
	escapedNul = 0xff
	escapedEnd = 0x01
)

const bucketPrefixBytes = 1 + 8 // tag, bucket id

func appendBucketPrefix(b []byte, tag byte, bucket cluster.BucketID) []byte {
	return binary.BigEndian.AppendUint64(append(b, tag), uint64(bucket))
}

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

// appendNamePrefix appends the common prefix of all store keys in a table whose object keys begin
// with prefix. No other store key begins with it.
func appendNamePrefix(b []byte, tag byte, bucket cluster.BucketID, prefix string) []byte {
	return appendEscaped(appendBucketPrefix(b, tag, bucket), prefix)
}

// appendName appends the store key of an object key. For tagHead it is complete. In other tables
// several store keys begin with it.
func appendName(b []byte, tag byte, bucket cluster.BucketID, key string) []byte {
	return append(appendNamePrefix(b, tag, bucket, key), escapeByte, escapedEnd)
}

// nameKey is appendName to a new slice, which has room for extra bytes.
func nameKey(tag byte, bucket cluster.BucketID, key string, extra int) []byte {
	return appendName(make([]byte, 0, bucketPrefixBytes+len(key)+2+extra), tag, bucket, key)
}

func versionKey(bucket cluster.BucketID, key string, v cluster.VersionID) []byte {
	b := nameKey(tagVersion, bucket, key, 16)
	b = binary.BigEndian.AppendUint64(b, ^v.Generation)
	return binary.BigEndian.AppendUint64(b, ^v.Sequence)
}

func uploadKey(bucket cluster.BucketID, key string, id cluster.UploadID) []byte {
	return append(nameKey(tagUpload, bucket, key, 16), id[:]...)
}

func partKey(bucket cluster.BucketID, key string, id cluster.UploadID, number int32) []byte {
	b := append(nameKey(tagPart, bucket, key, 20), id[:]...)
	return binary.BigEndian.AppendUint32(b, uint32(number))
}

// chunkKey returns the store key of a chunk of a part table. end is where the chunk ends in the
// object, exclusive. So a forward seek to offset+1 finds the chunk that contains offset.
func chunkKey(bucket cluster.BucketID, key string, table cluster.ObjectID, end int64, index uint32) []byte {
	b := append(nameKey(tagTable, bucket, key, 28), table[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(end))
	return binary.BigEndian.AppendUint32(b, index)
}

// changePrefix returns the common prefix of the store keys of a key's changes in a queue.
func changePrefix(bucket cluster.BucketID, key string, q cluster.Queue) []byte {
	return append(nameKey(tagChange, bucket, key, changeRestBytes), byte(q))
}

func changeKey(bucket cluster.BucketID, key string, q cluster.Queue, id cluster.VersionID) []byte {
	b := binary.BigEndian.AppendUint64(changePrefix(bucket, key, q), id.Generation)
	return binary.BigEndian.AppendUint64(b, id.Sequence)
}

func waitingKey(q cluster.Queue) []byte { return []byte{tagWaiting, byte(q)} }

const linkKeyBytes = 1 + 8 + 16 // length of the keys of tagGuard and tagLink

func appendLinkKey(b []byte, tag byte, l cluster.Link) []byte {
	b = binary.BigEndian.AppendUint64(append(b, tag), uint64(l.Server))
	return append(b, l.Object[:]...)
}

func dataKey(id cluster.ObjectID) []byte {
	return append(append(make([]byte, 0, 17), tagData), id[:]...)
}

func guardKey(l cluster.Link) []byte {
	return appendLinkKey(make([]byte, 0, linkKeyBytes), tagGuard, l)
}

// linkKey returns the key of l in tagLink. It has room for one more byte.
func linkKey(l cluster.Link) []byte {
	return appendLinkKey(make([]byte, 0, linkKeyBytes+1), tagLink, l)
}

// linkOfKey returns the link of a store key of tagGuard or tagLink.
func linkOfKey(k []byte) (l cluster.Link, ok bool) {
	if len(k) != linkKeyBytes || k[0] != tagGuard && k[0] != tagLink {
		return l, false
	}
	l.Server = cluster.ServiceID(binary.BigEndian.Uint64(k[1:]))
	copy(l.Object[:], k[9:])
	return l, true
}

// garbageKey returns the store key of a garbage entry. The queue is ordered by server, so that one
// seek skips all entries of a server that is down. Server 0 has the entries that stand for many
// links.
func garbageKey(server cluster.ServiceID, seq cluster.VersionID) []byte {
	b := make([]byte, 0, garbageKeyBytes)
	b = binary.BigEndian.AppendUint64(append(b, tagGarbage), uint64(server))
	b = binary.BigEndian.AppendUint64(b, seq.Generation)
	return binary.BigEndian.AppendUint64(b, seq.Sequence)
}

// garbageKeyBytes is the length of a key of tagGarbage. Entries that came from another name server
// also have its id at their end.
const garbageKeyBytes = 1 + 8 + 16

func appendServiceID(k []byte, id cluster.ServiceID) []byte {
	return binary.BigEndian.AppendUint64(k, uint64(id))
}

func serverOfGarbageKey(k []byte) (cluster.ServiceID, bool) {
	if len(k) != garbageKeyBytes && len(k) != garbageKeyBytes+8 || k[0] != tagGarbage {
		return 0, false
	}
	return cluster.ServiceID(binary.BigEndian.Uint64(k[1:])), true
}

func garbagePrefix(server cluster.ServiceID) []byte {
	return binary.BigEndian.AppendUint64([]byte{tagGarbage}, uint64(server))
}

func refusedKey(server cluster.ServiceID) []byte {
	return binary.BigEndian.AppendUint64([]byte{tagRefused}, uint64(server))
}

func sealKey(bucket cluster.BucketID) []byte {
	return appendBucketPrefix(make([]byte, 0, bucketPrefixBytes), tagSeal, bucket)
}

func stringKey(tag byte, name string) []byte {
	return append(append(make([]byte, 0, 1+len(name)), tag), name...)
}

func ownerPrefix(owner cluster.UserID) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 9), tagOwner), uint64(owner))
}

func ownerKey(owner cluster.UserID, name string) []byte { return append(ownerPrefix(owner), name...) }

// splitBucketKey splits a store key after the bucket id.
func splitBucketKey(k []byte) (id cluster.BucketID, rest []byte, ok bool) {
	if len(k) < bucketPrefixBytes {
		return 0, nil, false
	}
	return cluster.BucketID(binary.BigEndian.Uint64(k[1:])), k[bucketPrefixBytes:], true
}

// splitName splits a store key that begins with a bucket id and an object key. rest is the
// remainder, which shares memory with k.
func splitName(k []byte) (bucket cluster.BucketID, key string, rest []byte, ok bool) {
	bucket, rest, ok = splitBucketKey(k)
	if !ok {
		return 0, "", nil, false
	}
	key, rest, ok = unescape(rest)
	return bucket, key, rest, ok
}

// unescape decodes the escaped key at the beginning of b, and returns the bytes after its end mark.
func unescape(b []byte) (key string, rest []byte, ok bool) {
	i := bytes.IndexByte(b, escapeByte)
	if i < 0 || i+1 >= len(b) {
		return "", nil, false
	}
	if b[i+1] == escapedEnd { // most keys contain no zero byte
		return string(b[:i]), b[i+2:], true
	}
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

// successor returns the smallest string that is greater than all strings with prefix b. There
// always is one, because every store key begins with a tag below 0xff.
func successor(b []byte) []byte {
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

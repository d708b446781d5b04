package discovery

import (
	"encoding/binary"
	"strings"

	"github.com/cespare/xxhash/v2"

	"ostor/internal/cluster"
)

// These hashes decide which server stores a name. They must never change, because names would then
// be searched on the wrong server. testdata/golden/v1/placement.txt has test vectors. All hashes
// are XXH64 with seed 0 over little-endian numbers.

// SlotOfKey returns the slot of a key in volumes whose buckets use all slots. All keys of a
// directory have the same slot. The directory is the part of the key up to and including its last
// slash, and "" when there is no slash. The slot is the top 12 bits of XXH64(bucket id in 8 bytes,
// directory).
func SlotOfKey(bucket cluster.BucketID, key string) int { return slot(uint64(bucket), Directory(key)) }

// Directory returns the directory of a key: the part up to and including its last slash.
func Directory(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

// KeyPlacement is the number of slots that the keys of one bucket use. 0 means that they use all
// slots. Volume.BucketSlots has the value for a volume.
type KeyPlacement int

// SlotOf returns the slot of a key. A bucket that uses n slots has n consecutive slots, modulo
// [Slots], beginning with SlotOfKey(bucket, ""). The position of the key's slot among these n is
// XXH64(bucket id in 8 bytes, directory) modulo n.
func (p KeyPlacement) SlotOf(bucket cluster.BucketID, key string) int {
	// The placement 0 lets a bucket use all slots.
	if p == 0 {
		return SlotOfKey(bucket, key)
	}
	return (p.first(bucket) + int(hash(uint64(bucket), Directory(key))%uint64(p))) % Slots
}

// first returns the first of the consecutive slots that the keys of a bucket use.
func (p KeyPlacement) first(bucket cluster.BucketID) int {
	const rootDirectory = ""
	return slot(uint64(bucket), rootDirectory)
}

// SlotsOf returns all slots that keys of a bucket can have.
func (p KeyPlacement) SlotsOf(bucket cluster.BucketID) (all cluster.SlotSet) {
	// For p = 0, the keys can have any slot.
	first := 0
	n := Slots
	if p > 0 {
		first = p.first(bucket)
		n = int(p)
	}
	for i := range n {
		all.Add((first + i) % Slots)
	}
	return all
}

// These numbers take the place of the bucket id in the hashes of buckets and records. No bucket has
// these ids, so those hashes are separate from the hashes of keys.
const (
	bucketSpace = 0
	recordSpace = 1<<64 - 1
)

// SlotOfBucket returns the slot of a bucket's record: XXH64(8 bytes of 0x00, name).
func SlotOfBucket(name string) int { return slot(bucketSpace, name) }

// SlotOfRecord returns the slot of a record of the service bucket. All records of a directory have
// the same slot, as keys have: XXH64(8 bytes of 0xFF, directory).
func SlotOfRecord(name string) int {
	return slot(recordSpace, Directory(name))
}

// slot returns the top 12 bits of the hash of a name, which select one of the 4096 slots. space is
// a bucket id, bucketSpace or recordSpace.
func slot(space uint64, name string) int { return int(hash(space, name) >> (64 - 12)) }

// hash returns XXH64 of space, as 8 bytes in little-endian order, followed by name.
func hash(space uint64, name string) uint64 {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], space)
	var d xxhash.Digest
	d.Reset()
	_, _ = d.Write(b[:])
	_, _ = d.WriteString(name)
	return d.Sum64()
}

// This line compiles only if Slots is 1<<12, as the function slot assumes.
const _ = uint(Slots-1<<12) + uint(1<<12-Slots)

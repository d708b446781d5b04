package objserver

import (
	"encoding/binary"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// The first byte of a key is the type of its record. FORMAT.md describes the keys.
const (
	// The key of the record that counts the clones of an origin, or of a record that names one of
	// these clones.
	prefixClone = 'C'
	prefixLast  = 'L' // the record of the highest number of an unlinked pool file
	// The key of an object's record, or of a continuation, which has further extents of the object.
	prefixObject  = 'O'
	prefixRegion  = 'R' // the record of the blocks in use in one region of a pool file
	prefixSearch  = 'S' // which objects the searches for orphans have examined
	prefixTrash   = 'T' // the record that says that an object is in the trash
	prefixPayload = 'V' // the payload of a small object that the sweep has not written yet
)

// The lengths of the keys. Each key begins with a prefix of one byte.
const (
	objectKeyBytes       = 1 + 16              // prefix, object id
	continuationKeyBytes = objectKeyBytes + 2  // key of the object, number of the continuation
	regionKeyBytes       = 1 + 8 + 1 + 4 + 4   // prefix, generation, pool, file number, region number
	payloadKeyBytes      = 1 + 8 + 16          // prefix, generation, object id
	lastKeyBytes         = 1 + 8 + 1           // prefix, generation, pool
	clonesKeyBytes       = 1 + 16              // prefix, id of the origin
	cloneKeyBytes        = clonesKeyBytes + 16 // key of the origin's clones record, id of the clone
)

func appendObjectKey(b []byte, id cluster.ObjectID) []byte {
	return append(append(b, prefixObject), id[:]...)
}

// appendContinuationKey appends the key of a continuation of an object record.
func appendContinuationKey(b []byte, id cluster.ObjectID, part int) []byte {
	return binary.BigEndian.AppendUint16(appendObjectKey(b, id), uint16(part))
}

// appendPayloadKey appends the key under which the payload of an object waits for the sweep.
// generation is that of the files in which its blocks are reserved.
func appendPayloadKey(b []byte, generation uint64, id cluster.ObjectID) []byte {
	return append(binary.BigEndian.AppendUint64(append(b, prefixPayload), generation), id[:]...)
}

// appendClonesKey appends the key of the clones record of an origin.
func appendClonesKey(b []byte, origin cluster.ObjectID) []byte {
	return append(append(b, prefixClone), origin[:]...)
}

// appendCloneKey appends the key that names a clone. It follows the key of the clones record.
func appendCloneKey(b []byte, origin, clone cluster.ObjectID) []byte {
	return append(appendClonesKey(b, origin), clone[:]...)
}

// decodePayloadKey decodes the key of a payload that waits for the sweep: the prefix, a generation
// (8 bytes), and the object id.
func decodePayloadKey(k []byte) (generation uint64, id cluster.ObjectID, err error) {
	if len(k) != payloadKeyBytes || k[0] != prefixPayload {
		return 0, id, fault.New(fault.Corrupt, "%x is not the key of a pending payload", k)
	}
	return binary.BigEndian.Uint64(k[1:]), cluster.ObjectID(k[9:]), nil
}

func appendRegionKey(b []byte, r pools.RegionID) []byte {
	b = binary.BigEndian.AppendUint64(append(b, prefixRegion), r.Generation)
	b = binary.BigEndian.AppendUint32(append(b, byte(r.Pool)), r.Number)
	return binary.BigEndian.AppendUint32(b, r.Region)
}

// decodeRegionKey decodes the key of a region record: the prefix, the generation (8 bytes), the
// pool (1), the file number (4), and the region number (4).
func decodeRegionKey(k []byte) (r pools.RegionID, err error) {
	if len(k) != regionKeyBytes || k[0] != prefixRegion || k[9] >= pools.PoolCount {
		return r, fault.New(fault.Corrupt, "%x is not the key of a region record", k)
	}
	be := binary.BigEndian
	r.Generation = be.Uint64(k[1:])
	r.Pool = pools.Pool(k[9])
	r.Number = be.Uint32(k[10:])
	r.Region = be.Uint32(k[14:])
	return r, nil
}

// appendLastKey appends the key of the record that has the highest number of an unlinked file, for
// one pool and generation.
func appendLastKey(b []byte, generation uint64, p pools.Pool) []byte {
	return append(binary.BigEndian.AppendUint64(append(b, prefixLast), generation), byte(p))
}

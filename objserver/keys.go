package objserver

import (
	"encoding/binary"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// The first byte of a key is the type of its record. FORMAT.md describes the keys.
const (
	prefixClone   = 'C' // clones record, or key of one clone
	prefixLast    = 'L' // highest number of an unlinked pool file
	prefixObject  = 'O' // object record or continuation
	prefixRegion  = 'R' // region record
	prefixSearch  = 'S' // search state
	prefixTrash   = 'T' // trash record
	prefixPayload = 'V' // pending payload
)

const (
	objectKeyBytes       = 1 + 16
	continuationKeyBytes = objectKeyBytes + 2
	regionKeyBytes       = 1 + 8 + 1 + 4 + 4
	payloadKeyBytes      = 1 + 8 + 16
	lastKeyBytes         = 1 + 8 + 1
	clonesKeyBytes       = 1 + 16
	cloneKeyBytes        = clonesKeyBytes + 16
)

func appendObjectKey(b []byte, id cluster.ObjectID) []byte {
	return append(append(b, prefixObject), id[:]...)
}

// appendContinuationKey appends the key of a continuation of an object record.
func appendContinuationKey(b []byte, id cluster.ObjectID, part int) []byte {
	return binary.BigEndian.AppendUint16(appendObjectKey(b, id), uint16(part))
}

// appendPayloadKey appends the key of a pending payload whose blocks are in files of a generation.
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

func appendLastKey(b []byte, generation uint64, p pools.Pool) []byte {
	return append(binary.BigEndian.AppendUint64(append(b, prefixLast), generation), byte(p))
}

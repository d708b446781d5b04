package bucketconf

import (
	"encoding/binary"

	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// The value of cluster.AttrLock has a byte for the format, a byte for the mode, a byte for the unit
// of the retention period, and the period as a uint32.
const (
	formatBucketLock = 1
	bucketLockBytes  = 7

	lockModeNone       = 0
	lockModeGovernance = 1
	lockModeCompliance = 2

	lockUnitDays  = 0
	lockUnitYears = 1
)

// EncodeLock returns the value of cluster.AttrLock: a byte each for the format, the mode and the
// unit of the retention period, followed by the period. d is nil if the bucket has no default
// retention.
func EncodeLock(d *s3.DefaultRetention) []byte {
	b := make([]byte, bucketLockBytes)
	b[0] = formatBucketLock
	if d == nil {
		return b
	}
	b[1] = lockModeGovernance
	if d.Mode == s3.Compliance {
		b[1] = lockModeCompliance
	}
	n := d.Days
	if n == nil {
		b[2] = lockUnitYears
		n = d.Years
	}
	binary.LittleEndian.PutUint32(b[3:], uint32(*n))
	return b
}

// DecodeLock decodes the value of cluster.AttrLock: a byte each for the format, the mode and the
// unit of the retention period, followed by the period. It returns nil for a lock without a default
// retention.
func DecodeLock(b []byte) (*s3.DefaultRetention, error) {
	if len(b) != bucketLockBytes || b[0] != formatBucketLock || b[1] > lockModeCompliance || b[2] > lockUnitYears {
		return nil, fault.Undecodable("gateway: the object lock of the bucket", b, formatBucketLock)
	}
	if b[1] == lockModeNone {
		return nil, nil
	}
	// b[1] is the mode, and b[2] the unit of the period.
	d := &s3.DefaultRetention{Mode: RetentionMode(b[1] == lockModeCompliance)}
	n := int64(binary.LittleEndian.Uint32(b[3:]))
	if b[2] == lockUnitDays {
		d.Days = &n
	} else {
		d.Years = &n
	}
	return d, nil
}

// RetentionMode returns S3's name for the retention mode of an object lock, COMPLIANCE or
// GOVERNANCE.
func RetentionMode(compliance bool) string {
	if compliance {
		return s3.Compliance
	}
	return s3.Governance
}

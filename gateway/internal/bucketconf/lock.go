package bucketconf

import (
	"encoding/binary"

	"ostor/gateway/s3"
	"ostor/internal/fault"
)

const (
	formatBucketLock = 1
	bucketLockBytes  = 7 // format, mode (0 none, 1 governance, 2 compliance), unit (0 days, 1 years), uint32 count
)

// EncodeLock returns the value of cluster.AttrLock.
func EncodeLock(d *s3.DefaultRetention) []byte {
	b := make([]byte, bucketLockBytes)
	b[0] = formatBucketLock
	if d == nil {
		return b
	}
	b[1] = 1
	if d.Mode == s3.Compliance {
		b[1] = 2
	}
	n := d.Days
	if n == nil {
		b[2] = 1
		n = d.Years
	}
	binary.LittleEndian.PutUint32(b[3:], uint32(*n))
	return b
}

// DecodeLock decodes the value of cluster.AttrLock. It returns nil for a lock without a
// default retention.
func DecodeLock(b []byte) (*s3.DefaultRetention, error) {
	if len(b) != bucketLockBytes || b[0] != formatBucketLock || b[1] > 2 || b[2] > 1 {
		return nil, fault.Undecodable("gateway: the object lock of the bucket", b, formatBucketLock)
	}
	if b[1] == 0 {
		return nil, nil
	}
	d := &s3.DefaultRetention{Mode: RetentionMode(b[1] == 2)}
	n := int64(binary.LittleEndian.Uint32(b[3:]))
	if b[2] == 0 {
		d.Days = &n
	} else {
		d.Years = &n
	}
	return d, nil
}

// RetentionMode returns the name of a mode in S3.
func RetentionMode(compliance bool) string {
	if compliance {
		return s3.Compliance
	}
	return s3.Governance
}

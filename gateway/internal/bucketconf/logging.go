package bucketconf

import (
	"fmt"
	"math/rand/v2"
	"time"

	"ostor/gateway/acl"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// LogTarget says where the access logs of a bucket go. It is the value of cluster.AttrLogging.
type LogTarget struct {
	Bucket, Prefix string
	Format         s3.LogKeyFormat
	Grants         acl.ACL // the permissions that other accounts get on each log object
}

const formatLogging = 1

// Encode returns the value of cluster.AttrLogging.
func (t *LogTarget) Encode() []byte {
	b := []byte{formatLogging, byte(t.Format)}
	b = appendString(b, t.Bucket)
	b = appendString(b, t.Prefix)
	if len(t.Grants) > 0 {
		b = append(b, t.Grants.Encode()...)
	}
	return b
}

// DecodeLogTarget is the inverse of Encode.
func DecodeLogTarget(b []byte) (t LogTarget, err error) {
	if len(b) < 2 || b[0] != formatLogging || b[1] > byte(s3.LogKeyByDeliveryTime) {
		return t, fault.Undecodable("gateway: the logging configuration", b, formatLogging)
	}
	t.Format = s3.LogKeyFormat(b[1])
	t.Bucket, b, err = cutString(b[2:])
	if err != nil {
		return t, err
	}
	t.Prefix, b, err = cutString(b)
	if err != nil {
		return t, err
	}
	if len(b) > 0 {
		t.Grants, err = acl.Decode(b)
		if err != nil {
			return t, fault.Wrap(fault.Corrupt, err, "gateway: the grants of the logging configuration")
		}
	}
	return t, nil
}

// NewKey returns the key for a new log object. source is the bucket whose requests are logged, and
// day is the day on which they were made. The time in the key is day if logs are partitioned by
// event time. Otherwise it is the current time, now.
func (t *LogTarget) NewKey(source *cluster.Bucket, region string, day, now time.Time) string {
	partition := ""
	if t.Format == s3.LogKeyByEventTime {
		now = day
	}
	if t.Format == s3.LogKeyByEventTime || t.Format == s3.LogKeyByDeliveryTime {
		partition = fmt.Sprintf("%s/%s/%s/%s", source.Owner, region, source.Name, now.UTC().Format("2006/01/02/"))
	}
	return fmt.Sprintf("%s%s%s%016X", t.Prefix, partition, now.UTC().Format("2006-01-02-15-04-05-"), rand.Uint64())
}

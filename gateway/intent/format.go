package intent

import (
	"fmt"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/control/format1"
	"ostor/internal/fault"
)

const (
	directory    = "/tmp/"
	bucketPrefix = directory + "bucket-"

	maxBucketName = 255
)

// deleteBucket is the only value of record.Operation, because no other operation has several steps.
const deleteBucket = "delete-bucket"

var intentKind = control.Kind{Name: "intent", Version: 1}

// record describes one attempt at an operation (internal/control/FORMAT.md, "intent").
type record struct {
	Operation string           `json:"operation"`
	Forced    bool             `json:"forced"` // finish the operation, do not undo it
	Bucket    cluster.BucketID `json:"bucket"`
	Name      string           `json:"name"`      // the name of the bucket; 1 to maxBucketName bytes
	Attempt   string           `json:"attempt"`   // random, so that the record's name is never used again
	Begun     time.Time        `json:"begun"`     // in UTC; only for display
	Takeovers int              `json:"takeovers"` // how often another gateway has taken the record over
}

// recordName returns the name under which the record is stored.
func (r *record) recordName() string { return bucketPrefix + r.Bucket.String() + "-" + r.Attempt }

func (r *record) encode() []byte { return control.Append(nil, intentKind, r) }

// decodeRecord reads the record that was found under name. It returns fault.NotSupported for a
// version or an operation that this program does not know, and fault.Corrupt for a damaged record.
func decodeRecord(name string, b []byte) (record, error) {
	// A record from an older release is converted to the present format first.
	b, err := format1.Translate(b)
	if err != nil {
		return record{}, fmt.Errorf("intent: record %s: %w", name, err)
	}
	var r record
	if err := control.Decode(b, intentKind, &r); err != nil {
		return record{}, fmt.Errorf("intent: record %s: %w", name, err)
	}
	switch {
	case r.Operation != deleteBucket:
		return record{}, fault.New(fault.NotSupported, "intent: record %s has the unknown operation %q", name,
			r.Operation)
	case r.Bucket == 0 || name != r.recordName():
		return record{}, fault.New(fault.Corrupt, "intent: record %s belongs to %s", name, r.recordName())
	case r.Name == "" || len(r.Name) > maxBucketName:
		return record{}, fault.New(fault.Corrupt, "intent: record %s: invalid name of a bucket", name)
	}
	return r, nil
}

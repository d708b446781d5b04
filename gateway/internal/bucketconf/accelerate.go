package bucketconf

import (
	"slices"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Accelerate is the document of PutBucketAccelerateConfiguration. The setting has no effect.
type Accelerate struct {
	Status string `xml:"Status"`
}

const formatAccelerate = 1

// accelerateStatuses are the valid values of Status. The second byte of cluster.AttrAccelerate is
// an index into this array.
var accelerateStatuses = [...]string{1: "Enabled", 2: "Suspended"}

func (*Accelerate) XMLRoot() string { return "AccelerateConfiguration" }

// Encode checks the document, and returns the value of cluster.AttrAccelerate.
func (a *Accelerate) Encode() ([]byte, error) {
	// Index 0 holds the empty status, which a document must not have.
	if i := slices.Index(accelerateStatuses[:], a.Status); i > 0 {
		return []byte{formatAccelerate, byte(i)}, nil
	}
	return nil, s3.ErrMalformedXML
}

// AccelerateOf returns the setting of a bucket. A bucket that never had the setting has no status.
func AccelerateOf(b *cluster.Bucket) (*Accelerate, error) {
	v := cluster.GetAttribute(b.Attrs, cluster.AttrAccelerate)
	switch {
	case v == nil:
		return &Accelerate{}, nil
	case len(v) != 2 || v[0] != formatAccelerate || int(v[1]) >= len(accelerateStatuses):
		return nil, fault.Undecodable("gateway: the accelerate configuration", v, formatAccelerate)
	}
	return &Accelerate{accelerateStatuses[v[1]]}, nil
}

// Write writes the reply of GetBucketAccelerateConfiguration.
func (a *Accelerate) Write(x *s3.XML) {
	x.Begin("AccelerateConfiguration")
	x.Optional("Status", a.Status)
	x.Close("AccelerateConfiguration")
}

package bucketconf

import (
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// ABAC is the document of PutBucketAbac. With attribute-based access control enabled, policies can
// ask about the tags of the bucket.
type ABAC struct {
	Status string `xml:"Status"`
}

const (
	abacEnabled  = "Enabled"
	abacDisabled = "Disabled"
)

func (*ABAC) XMLRoot() string { return "AbacStatus" }

// Encode checks the document, and returns the value of cluster.AttrABAC: a byte for the version and
// a byte for the status. For Disabled it returns nil, which stands for no attribute.
func (a *ABAC) Encode() ([]byte, error) {
	switch a.Status {
	case abacEnabled:
		const format, enabled = 1, 1
		return []byte{format, enabled}, nil
	case abacDisabled:
		return nil, nil
	}
	return nil, s3.ErrMalformedXML
}

// ABACOf returns the document of GetBucketAbac, which says whether a bucket has ABAC enabled.
func ABACOf(b *cluster.Bucket) *ABAC {
	if cluster.GetAttribute(b.Attrs, cluster.AttrABAC) != nil {
		return &ABAC{abacEnabled}
	}
	return &ABAC{abacDisabled}
}

// Write writes the reply of GetBucketAbac.
func (a *ABAC) Write(x *s3.XML) {
	x.Begin("AbacStatus")
	x.Text("Status", a.Status)
	x.Close("AbacStatus")
}

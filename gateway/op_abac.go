package gateway

import (
	"net/http"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// Values of the status of attribute-based access control (ABAC). With Enabled, policies can ask
// about the tags of the bucket: conditions.values.
const (
	abacEnabled  = "Enabled"
	abacDisabled = "Disabled"
)

// abacOn is the value of cluster.AttrABAC: version and status. With Disabled there is no attribute.
var abacOn = []byte{1, 1}

// abacStatus is the document of PutBucketAbac.
type abacStatus struct {
	Status string `xml:"Status"`
}

func (*abacStatus) XMLRoot() string { return "AbacStatus" }

// putBucketABAC answers PutBucketAbac.
func (g *Gateway) putBucketABAC(c *call) error {
	var doc abacStatus
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	switch doc.Status {
	case abacEnabled:
		return g.setBucketAttr(c, cluster.AttrABAC, abacOn, http.StatusOK)
	case abacDisabled:
		return g.setBucketAttr(c, cluster.AttrABAC, nil, http.StatusOK)
	}
	return s3.ErrMalformedXML
}

// getBucketABAC answers GetBucketAbac.
func (g *Gateway) getBucketABAC(c *call) error {
	status := abacDisabled
	if attr(c.bkt.Attrs, cluster.AttrABAC) != nil {
		status = abacEnabled
	}
	return c.replyXML(func(x *s3.XML) {
		x.Begin("AbacStatus")
		x.Text("Status", status)
		x.Close("AbacStatus")
	})
}

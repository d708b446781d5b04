package gateway

import (
	"net/http"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

const formatAccelerate = 1

// accelerateStatuses are the values of a setting without an effect. The second byte of
// cluster.AttrAccelerate is the index.
var accelerateStatuses = [...]string{1: "Enabled", 2: "Suspended"}

// accelerateStatus is the document of PutBucketAccelerateConfiguration.
type accelerateStatus struct {
	Status string `xml:"Status"`
}

func (*accelerateStatus) XMLRoot() string { return "AccelerateConfiguration" }

// putBucketAccelerate answers PutBucketAccelerateConfiguration.
func (g *Gateway) putBucketAccelerate(c *call) error {
	if strings.Contains(c.bucket, ".") {
		return invalidRequest("S3 Transfer Acceleration is not supported for buckets with periods (.) in their names")
	}
	var doc accelerateStatus
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	for i, status := range accelerateStatuses {
		if status == doc.Status && i > 0 {
			return g.setBucketAttr(c, cluster.AttrAccelerate, []byte{formatAccelerate, byte(i)}, http.StatusOK)
		}
	}
	return s3.ErrMalformedXML
}

// getBucketAccelerate answers GetBucketAccelerateConfiguration. A bucket that never had the setting
// has no status.
func (g *Gateway) getBucketAccelerate(c *call) error {
	status := ""
	if v := attr(c.bkt.Attrs, cluster.AttrAccelerate); v != nil {
		if len(v) != 2 || v[0] != formatAccelerate || int(v[1]) >= len(accelerateStatuses) {
			return fault.Undecodable("gateway: the accelerate configuration", v, formatAccelerate)
		}
		status = accelerateStatuses[v[1]]
	}
	return c.replyXML(func(x *s3.XML) {
		x.Begin("AccelerateConfiguration")
		x.Optional("Status", status)
		x.Close("AccelerateConfiguration")
	})
}

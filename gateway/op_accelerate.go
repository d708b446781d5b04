package gateway

import (
	"net/http"
	"strings"

	"ostor/gateway/internal/bucketconf"
	"ostor/internal/cluster"
)

// putBucketAccelerate answers PutBucketAccelerateConfiguration.
func (g *Gateway) putBucketAccelerate(c *call) error {
	if strings.Contains(c.bucket, ".") {
		return invalidRequest("S3 Transfer Acceleration is not supported for buckets with periods (.) in their names")
	}
	var doc bucketconf.Accelerate
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	value, err := doc.Encode()
	if err != nil {
		return err
	}
	return g.setBucketAttr(c, cluster.AttrAccelerate, value, http.StatusOK)
}

// getBucketAccelerate answers GetBucketAccelerateConfiguration.
func (g *Gateway) getBucketAccelerate(c *call) error {
	doc, err := bucketconf.AccelerateOf(c.bkt)
	if err != nil {
		return err
	}
	return c.replyXML(doc.Write)
}

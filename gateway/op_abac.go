package gateway

import (
	"net/http"

	"ostor/gateway/internal/bucketconf"
	"ostor/internal/cluster"
)

// putBucketABAC answers PutBucketAbac.
func (g *Gateway) putBucketABAC(c *call) error {
	var doc bucketconf.ABAC
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	value, err := doc.Encode()
	if err != nil {
		return err
	}
	return g.setBucketAttr(c, cluster.AttrABAC, value, http.StatusOK)
}

// getBucketABAC answers GetBucketAbac.
func (g *Gateway) getBucketABAC(c *call) error { return c.replyXML(bucketconf.ABACOf(c.bkt).Write) }

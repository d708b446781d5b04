package gateway

import (
	"net/http"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// ostor cannot store the annotations of S3, so no object has any. Clients still ask for them before
// they copy an object in parts.

const maxAnnotations = 1000

var errNoSuchAnnotation = &s3.Error{Code: "NoSuchAnnotation", Status: http.StatusNotFound,
	Message: "The specified annotation does not exist on this object."}

// listObjectAnnotations answers ListObjectAnnotations with an empty list.
func (g *Gateway) listObjectAnnotations(c *call) error {
	limit, err := c.query.count("max-annotation-results", maxAnnotations, maxAnnotations)
	if err != nil {
		return err
	}
	if token := c.query.get("continuation-token"); token != "" { // no reply gives out a token, so any is wrong
		return badArgument("continuation-token", token, "The continuation token provided is incorrect")
	}
	e, err := c.lookupVersion()
	if err != nil {
		return err
	}
	if c.bkt.Versioning != cluster.Unversioned {
		c.set("x-amz-object-version-id", versionID(&e))
	}
	return c.replyXML(func(x *s3.XML) {
		x.Begin("ListObjectAnnotationsOutput")
		x.Text("Annotations", "")
		x.Text("Bucket", c.bucket)
		x.Text("Key", c.key)
		x.Optional("AnnotationPrefix", c.query.get("annotation-prefix"))
		x.Int("MaxAnnotationResults", int64(limit))
		x.Int("AnnotationCount", 0)
		x.Close("ListObjectAnnotationsOutput")
	})
}

// getObjectAnnotation answers GetObjectAnnotation.
func (g *Gateway) getObjectAnnotation(c *call) error {
	if _, err := c.lookupVersion(); err != nil {
		return err
	}
	return errNoSuchAnnotation
}

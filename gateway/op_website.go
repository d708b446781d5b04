package gateway

import (
	"net/http"
	"slices"
	"strings"

	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// maxWebsiteXML is S3's limit on the size of a website configuration, in bytes.
const maxWebsiteXML = 128 << 10

// putBucketWebsite answers PutBucketWebsite.
func (g *Gateway) putBucketWebsite(c *call) error {
	var conf s3.WebsiteConfiguration
	if err := c.readDocument(maxWebsiteXML, &conf); err != nil {
		return err
	}
	if err := conf.Check(); err != nil {
		return err
	}
	value, err := bucketconf.EncodeWebsite(&conf)
	if err != nil {
		return err
	}
	return g.setBucketAttr(c, cluster.AttrWebsite, value, http.StatusOK)
}

// getBucketWebsite answers GetBucketWebsite.
func (g *Gateway) getBucketWebsite(c *call) error {
	conf, err := bucketconf.WebsiteOf(c.bkt)
	if err != nil {
		return err
	}
	return c.replyXML(conf.Write)
}

// deleteBucketWebsite answers DeleteBucketWebsite.
func (g *Gateway) deleteBucketWebsite(c *call) error {
	return g.setBucketAttr(c, cluster.AttrWebsite, nil, http.StatusNoContent)
}

// redirectHeader makes a website redirect the requests for an object. It is stored with the headers
// of the object, always as the last one.
const redirectHeader = "x-amz-website-redirect-location"

const maxRedirectBytes = 2 << 10

// checkRedirectLocation checks the value of x-amz-website-redirect-location in a write.
func checkRedirectLocation(to string) error {
	switch {
	case !strings.HasPrefix(to, "/") && !strings.HasPrefix(to, "http://") && !strings.HasPrefix(to, "https://"):
		return s3.ErrInvalidRedirectLocation
	case len(to) > maxRedirectBytes:
		return s3.ErrInvalidRedirectLocation.With(
			"The length of website redirect location cannot exceed 2,048 characters.")
	}
	return nil
}

// redirectOf returns the redirect in the headers of an object, or "".
func redirectOf(headers []cluster.Header) string {
	// writeMetadata stores the redirect as the last header.
	if n := len(headers); n > 0 && headers[n-1].Name == redirectHeader {
		return headers[n-1].Value
	}
	return ""
}

// copiedHeaders returns the headers of a copy that keeps the metadata of its source. S3 does not
// copy the redirect header, so the copy gets that header only from the request.
func copiedHeaders(source, request []cluster.Header) []cluster.Header {
	// A redirect is always the last of the headers.
	if redirectOf(source) != "" {
		source = source[:len(source)-1]
	}
	if redirectOf(request) != "" {
		source = append(slices.Clip(source), request[len(request)-1])
	}
	return source
}

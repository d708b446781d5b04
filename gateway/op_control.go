package gateway

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"ostor/gateway/s3"
)

// The endpoint also serves S3 Control, Amazon's API for accounts, as far as it is about the
// tags of buckets (op_resource_tags.go). Its requests are signed like S3 requests.
//
// Amazon gives this API host names of its own. Here its paths are also the paths of a bucket named
// v20180820, or of keys in a virtual host. The header x-amz-account-id tells them apart: S3 Control
// requires it, S3 does not have it, and the signature covers it.
//
// Clients also put the account id in front of the host name. The gateway uses neither that label
// nor the value of the header: the ARN names the bucket, and the signature names the caller.

const (
	controlPrefix = "/v20180820/"
	controlTags   = controlPrefix + "tags/" // the ARN of a bucket follows in the path
)

// controlRequest has what a request of S3 Control says, besides its bucket.
type controlRequest struct {
	tagKeys []string // the keys of the tags to remove, from the URL of UntagResource
	tags    []s3.Tag // from the document of TagResource; empty until resourceTags has read it
}

// otherControl stands for all requests of S3 Control that have no row in the table of operations.
var otherControl = &operation{name: "S3Control", record: noRecord, number: numberNotImplemented}

// These errors exist only in S3 Control.
var (
	errNoSuchResource = &s3.Error{Code: "NoSuchResource", Status: http.StatusNotFound,
		Message: "The specified resource doesn't exist."}
	errOtherControl = s3.ErrNotImplemented.With(
		"Of S3 Control, ostor has only TagResource, UntagResource and ListTagsForResource, for buckets.")
)

// findControl finds the bucket, the query and the operation of a request for S3 Control.
func (c *call) findControl() (err error) {
	c.address = address{control: &controlRequest{}}
	if arn, ok := strings.CutPrefix(c.r.URL.Path, controlTags); ok {
		c.bucket, err = bucketOfResource(arn)
		if err != nil {
			return err
		}
	}

	// Take tagKeys out of the query, because it may be repeated, which parseQuery refuses.
	var rest []string
	for part := range strings.SplitSeq(c.r.URL.RawQuery, "&") {
		escaped, ok := strings.CutPrefix(part, "tagKeys=")
		if !ok {
			rest = append(rest, part)
			continue
		}
		key, err := url.QueryUnescape(escaped)
		if err != nil {
			return s3.ErrInvalidURI
		}
		c.control.tagKeys = append(c.control.tagKeys, key)
	}
	c.query, err = parseQuery(strings.Join(rest, "&"))
	if err != nil {
		return err
	}
	// Refuse a tagKeys that is spelt so that the loop above has missed it, for example with an
	// escaped letter. The signature would cover a tag key that the handler does not see.
	if c.query.has("tagKeys") {
		return badArgument("tagKeys", c.query.get("tagKeys"), "Write tagKeys=KEY, without escapes in the name.")
	}
	c.op, err = routes.find(c.r, c.address, c.query)
	return err
}

// bucketOfResource returns the bucket that an ARN names, or "" for another kind of resource.
func bucketOfResource(arn string) (string, error) {
	fields := strings.SplitN(arn, ":", 6) // arn, partition, service, region, account, resource
	if len(fields) != 6 || fields[0] != "arn" || !strings.HasPrefix(fields[1], "aws") || fields[5] == "" {
		return "", s3.ErrInvalidURI.With("The resource must be an ARN, such as arn:aws:s3:::BUCKET.")
	}
	service, region, account, resource := fields[2], fields[3], fields[4], fields[5]
	if service != "s3" || region != "" || account != "" || strings.Contains(resource, "/") {
		return "", nil
	}
	return resource, nil
}

// notAuthorized returns AccessDenied with Amazon's message. Terraform looks for this message, and
// then falls back to GetBucketTagging and PutBucketTagging, which the caller's policies may allow.
func (c *call) notAuthorized(action string) *s3.Error {
	return s3.ErrAccessDenied.With("User: " + c.who.arn() + " is not authorized to perform: " + action +
		" on resource: arn:aws:s3:::" + c.bucket)
}

// failControl sends the error e, whose cause is err, in the format of S3 Control.
func (c *call) failControl(e *s3.Error, err error) {
	switch {
	case errors.Is(e, s3.ErrNoSuchBucket):
		e = errNoSuchResource
	case errors.Is(e, s3.ErrNotImplemented) && c.op == otherControl:
		// The request is for an operation of S3 Control that ostor does not have.
		e = errOtherControl
	// Give a plain AccessDenied the message of Amazon, which Terraform looks for.
	case e == s3.ErrAccessDenied && c.sig != nil && c.bkt != nil:
		e = c.notAuthorized(c.op.needs.Name)
	}
	c.result.code = e.Code
	doc := s3.ErrorReply{Code: e.Code, Message: e.Message, Details: s3.DetailsOf(err), RequestID: c.id,
		HostID: c.g.ids.host}
	// If the reply cannot be sent, there is no other way to tell the client.
	_ = c.replyXMLStatus(e.Status, doc.WriteControl)
}

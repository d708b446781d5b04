package s3api

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"
)

// DeleteObject deletes an object. In a bucket with versioning, it adds a delete marker.
func (c *Client) DeleteObject(ctx context.Context, bucket, key string, h http.Header) error {
	return c.call(ctx, Object{Bucket: bucket, Key: key}.request("DeleteObject", http.MethodDelete, h), nil)
}

// DeleteVersion deletes a version for ever. It sends the version id even if that is empty, so that
// the request cannot turn into a deletion of the current object.
func (c *Client) DeleteVersion(ctx context.Context, o Object) error {
	q := o.request("DeleteObject", http.MethodDelete, nil)
	q.query = url.Values{"versionId": {o.Version}}
	return c.call(ctx, q, nil)
}

// Undeleted is an object that DeleteObjects could not delete, with the reason.
type Undeleted struct {
	Object
	Code, Message string
}

// DeleteObjects deletes up to 1,000 objects or versions of a bucket, and returns those that the
// server has refused to delete.
//
// A key may have characters that XML cannot express. The encoder would replace them, and so name
// another object. Each such key gets a request of its own, which has the key in its path.
func (c *Client) DeleteObjects(ctx context.Context, bucket string, objects []Object) ([]Undeleted, error) {
	var batch []Object
	var left []Undeleted
	for _, o := range objects {
		if fitsXML(o.Key) {
			batch = append(batch, o)
			continue
		}
		o.Bucket = bucket
		err := c.call(ctx, o.request("DeleteObject", http.MethodDelete, nil), nil)
		if refusal, ok := errors.AsType[*Error](err); ok {
			left = append(left, Undeleted{o, refusal.Code, refusal.Message})
		} else if err != nil {
			return nil, err
		}
	}
	if len(batch) == 0 {
		return left, nil
	}
	leftOfBatch, err := c.deleteBatch(ctx, bucket, batch)
	return append(left, leftOfBatch...), err
}

// fitsXML reports whether XML 1.0 can express all characters of a text.
func fitsXML(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool {
		switch r {
		case '\t', '\n', '\r':
			return false
		case 0xfffe, 0xffff:
			return true
		}
		return r < ' '
	})
}

// deleteBatch sends one DeleteObjects request, and returns the objects that were not deleted. With
// Quiet, the reply lists only these.
func (c *Client) deleteBatch(ctx context.Context, bucket string, objects []Object) ([]Undeleted, error) {
	in := struct {
		Objects []Object `xml:"Object"`
		Quiet   bool
	}{objects, true}
	var out struct {
		Errors []Undeleted `xml:"Error"`
	}
	q := bucketRequest("DeleteObjects", http.MethodPost, bucket).with("delete").withDocument("Delete", in)
	err := c.call(ctx, q, &out)
	return out.Errors, err
}

package s3client

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"time"

	"ostor/internal/text/escape"
)

const regionHeader = "X-Amz-Bucket-Region"

// Refusal is a reply that is not 2xx.
type Refusal struct {
	Method, Path, Query string // these describe the request that was refused

	Status        int
	Code, Message string // empty if the reply has no error document, as for HEAD
	Region        string // the region in which the server expects the request, if it names one
	DeleteMarker  bool   // the requested version is a delete marker
	ReadError     error  // why the reply broke off, if it did

	RetryAfter time.Duration // the pause that the server asks for
	signedFor  string        // the region for which the request was signed
}

// readRefusal turns a reply that is not 2xx into a Refusal, and closes the reply's body.
func (c *Client) readRefusal(q *Request, reply *http.Response, region string) *Refusal {
	defer reply.Body.Close()
	var doc struct{ Code, Message, Region string }
	text, err := ReadText(reply)
	_ = Unmarshal(text, &doc) // without a document the status says enough
	return &Refusal{Method: q.Method, Path: q.Path(), Query: q.Query, Status: reply.StatusCode, Code: doc.Code,
		Message: Undisguised(doc.Message), Region: cmp.Or(reply.Header.Get(regionHeader), doc.Region),
		DeleteMarker: reply.Header.Get("X-Amz-Delete-Marker") == "true", ReadError: err,
		RetryAfter: parseRetryAfter(reply.Header, c.now()), signedFor: region}
}

func (e *Refusal) Error() string {
	target := e.Path
	text := cmp.Or(e.Code, http.StatusText(e.Status))
	if e.Query != "" {
		target += "?" + e.Query
	}
	if e.Message != "" {
		text += ": " + e.Message
	}
	if advice := e.Advice(); advice != "" {
		text += " (" + advice + ")"
	}
	return escape.Sprintf("%s %s: %d %s", e.Method, target, e.Status, text)
}

// ErrorCode returns the code, as errors of Amazon's SDK do.
func (e *Refusal) ErrorCode() string { return e.Code }

// Code returns the S3 error code of a refusal or of an error of Amazon's SDK, and "" for other
// errors.
func Code(err error) string {
	var coded interface{ ErrorCode() string }
	if errors.As(err, &coded) {
		return coded.ErrorCode()
	}
	return ""
}

// HasCode reports whether an error has one of these S3 error codes.
func HasCode(err error, codes ...string) bool { return slices.Contains(codes, Code(err)) }

// HasStatus reports whether err is a refusal with one of these statuses.
func HasStatus(err error, statuses ...int) bool {
	e, ok := errors.AsType[*Refusal](err)
	return ok && slices.Contains(statuses, e.Status)
}

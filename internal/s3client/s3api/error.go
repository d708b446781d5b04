package s3api

import (
	"net/http"
	"strings"

	"ostor/internal/s3client"
	"ostor/internal/text/escape"
)

// Error is an operation that the server has refused.
type Error struct {
	Operation string // the name in S3's API reference, such as GetObject
	Versioned bool   // the request has named a version
	RequestID string

	Status int
	// Code and Message come from the error document. A reply to HEAD has none, so they are made
	// from the status, such as "NotFound" and "Not Found".
	Code, Message string
}

// refusal returns the error for a reply that has refused the request. If the reply has no error
// document, the code is made from the status, such as NotFound for 404.
func (q *request) refusal(status int, got reply) *Error {
	var doc struct{ Code, Message string }
	_ = s3client.Unmarshal(got.body, &doc) // without a document the status says enough
	if doc.Code == "" && doc.Message == "" {
		doc.Message = http.StatusText(status)
		doc.Code = strings.ReplaceAll(doc.Message, " ", "")
	}
	return &Error{Operation: q.operation, Versioned: q.query.Has("versionId"),
		RequestID: got.header.Get("X-Amz-Request-Id"), Status: status, Code: doc.Code,
		Message: s3client.Undisguised(doc.Message)}
}

func (e *Error) Error() string {
	return escape.Sprintf("%s: %d %s: %s (request %s)", e.Operation, e.Status, e.Code, e.Message, e.RequestID)
}

// ErrorCode returns the code, for [s3client.HasCode].
func (e *Error) ErrorCode() string { return e.Code }

package s3

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// ErrorReply is an error document. Region is set when the client signed for another region, and
// names the right one.
type ErrorReply struct {
	Code, Message, Resource, Region, RequestID, HostID string

	Details []Detail // additional elements, in the order of S3; empty ones are left out
}

// Detail is an additional element of an error document, such as MaxSizeAllowed for EntityTooLarge.
// The client sees the value, so the value must be a limit, or data that the client sent or may
// read.
type Detail struct{ Name, Value string }

// maxDetailBytes limits the value of a Detail in an error document. Longer values are truncated,
// but a key always fits. The hex dumps of [SignatureDetails] take three characters for each byte,
// so they show a third as many bytes.
const maxDetailBytes = 6144

// Explain returns err with details for the error document. errors.Is and errors.AsType still find
// err.
func Explain(err error, details ...Detail) error { return &explained{err, details} }

type explained struct {
	error
	details []Detail
}

func (e *explained) Unwrap() error { return e.error }

// DetailsOf returns the details that [Explain] added to err, or nil.
func DetailsOf(err error) []Detail {
	if e, ok := errors.AsType[*explained](err); ok {
		return e.details
	}
	return nil
}

// Sizes returns two details for an error about a size: the actual size in an element called
// sizeName, and the allowed size in an element called limitName.
func Sizes(sizeName string, size int64, limitName string, limit int64) []Detail {
	return []Detail{{sizeName, strconv.FormatInt(size, 10)}, {limitName, strconv.FormatInt(limit, 10)}}
}

// TooLarge returns ErrEntityTooLarge for an object or part of size bytes.
func TooLarge(size, limit int64) error {
	return Explain(ErrEntityTooLarge, Sizes("ProposedSize", size, "MaxSizeAllowed", limit)...)
}

// BadArgument returns ErrInvalidArgument with the name and the value of the argument. The argument
// is a parameter, header or field as the client wrote it.
func BadArgument(name, value, message string) error {
	return Explain(ErrInvalidArgument.With(message), Detail{"ArgumentName", name}, Detail{"ArgumentValue", value})
}

// SignatureDetails returns the details that show a client with a wrong signature the text that it
// should have signed. canonical is the canonical request. It is nil for Signature Version 2, and
// when the client must not see it. Texts with a security token or a customer's encryption key are
// left out, although the client sent them, because error documents end up in logs.
func SignatureDetails(accessKey, provided string, toSign, canonical []byte) []Detail {
	text, octets := signedText(toSign)
	request, requestOctets := signedText(canonical)
	return []Detail{{"AWSAccessKeyId", accessKey}, {"StringToSign", text}, {"SignatureProvided", provided},
		{"StringToSignBytes", octets}, {"CanonicalRequest", request}, {"CanonicalRequestBytes", requestOctets}}
}

// signedText returns the beginning of b as text and in hex. It returns empty strings if b has a
// security token or an encryption key.
func signedText(b []byte) (text, octets string) {
	if lower := bytes.ToLower(b); bytes.Contains(lower, []byte("x-amz-security-token")) ||
		bytes.Contains(lower, []byte("encryption-customer-key")) {
		return "", ""
	}
	// The hex dump takes three characters for each byte.
	b = b[:min(len(b), maxDetailBytes/3)]
	return string(b), fmt.Sprintf("% x", b)
}

// ErrorTime formats t for error documents.
func ErrorTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05Z") }

// Write writes the document. Characters that XML 1.0 does not allow become U+FFFD, so that every
// client can read the document.
func (e *ErrorReply) Write(x *XML) {
	x.BeginBare("Error")
	e.writeCause(x)
	x.Optional("Region", e.Region)
	x.Text("Resource", e.Resource)
	x.Text("RequestId", e.RequestID)
	x.Text("HostId", e.HostID)
	x.Close("Error")
}

// writeCause writes the code, the message and the details.
func (e *ErrorReply) writeCause(x *XML) {
	x.Text("Code", e.Code)
	x.Text("Message", replaceInvalid(e.Message))
	for _, d := range e.Details {
		// If the truncation splits a character, the rest of that character becomes U+FFFD.
		x.Optional(d.Name, replaceInvalid(d.Value[:min(len(d.Value), maxDetailBytes)]))
	}
}

// replaceInvalid replaces characters that XML 1.0 does not allow by U+FFFD.
func replaceInvalid(s string) string {
	return strings.Map(func(r rune) rune {
		isForbiddenControl := r < ' ' && r != '\t' && r != '\n' && r != '\r'
		if isForbiddenControl || r == 0xFFFE || r == 0xFFFF {
			return utf8.RuneError
		}
		return r
	}, s)
}

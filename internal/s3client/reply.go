package s3client

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// maxDocument bounds the size of a document in a reply. A page of a listing has about 1 MB.
const maxDocument = 16 << 20

// Unpacked returns the body of a reply without the compression that a proxy has added. Do not use
// it for the content of an object, which may have a Content-Encoding of its own.
func Unpacked(reply *http.Response) (io.Reader, error) {
	switch encoding := strings.ToLower(reply.Header.Get("Content-Encoding")); encoding {
	case "gzip", "x-gzip":
		r, err := gzip.NewReader(reply.Body)
		if err == io.EOF { // the body is empty, as for HEAD
			return http.NoBody, nil
		}
		return r, fault.Wrap(fault.Unavailable, err, "unpack a reply: turn off compression in the proxy")
	case "br", "zstd", "deflate":
		return nil, fault.New(fault.Unavailable, "the reply is packed with %s: turn off compression in the proxy",
			encoding)
	}
	return reply.Body, nil
}

// ReadText returns the document in a reply.
func ReadText(reply *http.Response) ([]byte, error) {
	body, err := Unpacked(reply)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(body, maxDocument))
}

// ReadDocument decodes a 2xx reply to a request into doc, which may be nil. An error document, a
// web page, or an empty body in place of doc is an error, whatever the status says.
func ReadDocument(q *Request, reply *http.Response, doc any) error {
	text, err := ReadText(reply)
	if err != nil {
		return err
	}
	switch strings.ToLower(RootOf(text)) {
	case "error":
		// S3 may send the status 200 before it knows the result. Amazon's SDKs treat an error
		// document in such a reply as a 500.
		var e struct{ Code, Message string }
		_ = Unmarshal(text, &e)
		// If the caller expects no document, treat the reply as an error only if it has an error
		// code.
		if e.Code != "" || doc != nil {
			return &Refusal{Method: q.Method, Path: q.Path(), Status: http.StatusInternalServerError, Code: e.Code,
				Message: Undisguised(e.Message)}
		}
	case "html":
		return fault.New(fault.Unavailable, "%s %s: got a web page, not a reply of S3: check the endpoint and its "+
			"proxy", q.Method, escape.Line(q.Path()))
	}
	if doc == nil {
		return nil
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return fault.New(fault.Unavailable, "%s %s: got an empty reply, not a document of S3: check the endpoint "+
			"and its proxy", q.Method, escape.Line(q.Path()))
	}
	return Unmarshal(text, doc)
}

package gateway

import (
	"bytes"
	"errors"
	"io"

	"ostor/gateway/internal/conn"
	"ostor/gateway/internal/content"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// maxSmallXML bounds the size of most request documents, in bytes. Documents with up to a thousand
// keys or ten thousand parts have their own bounds.
const maxSmallXML = 64 << 10

// bodyState is the body of one request. The body can be read only once, so bodyState keeps the
// parts that policies and the handler both need, or that a second attempt needs again.
type bodyState struct {
	conn.Body // the raw body, as the client sends it

	opened   *s3.Body    // nil until openBody is called
	document []byte      // nil until keepDocument has read it
	tagging  *s3.Tagging // the tags of PutObjectTagging; nil until documentTags has decoded them
	small    []byte      // the verified content of a small object, which readSmall puts in a pooled buffer
	// The function "release" returns the buffer of the field "small" to its pool. It is nil if
	// there is no such buffer.
	release func()
}

// freeBuffer gives the buffer of a small body back, at the end of the request.
func (b *bodyState) freeBuffer() {
	if b.release != nil {
		b.release()
	}
}

// openBody returns the body of the request. It verifies length, digests and signatures while it is
// read, and allows at most maxBytes of content. A second call returns the same body.
func (c *call) openBody(maxBytes int64) (*s3.Body, error) {
	if c.body.opened != nil {
		return c.body.opened, nil
	}
	if err := c.gatherUnsized(); err != nil {
		return nil, err
	}
	body, err := s3.OpenBody(c.r, c.sig, maxBytes)
	if err != nil {
		return nil, err
	}

	// Reserve memory. Only the content of objects and parts may have up to cluster.MaxPutBytes, so
	// a body with a lower limit is a document.
	if isDocument := maxBytes < cluster.MaxPutBytes; isDocument {
		err = c.admitDocument(body.Size())
	} else if body.Size() > content.SmallBytes {
		err = c.reserveMemory(streamBytes)
	}
	if err != nil {
		return nil, err
	}
	c.body.opened = body
	return body, nil
}

// maxUnsizedBody bounds a body that has no length. Such a body is read into memory, because an
// object server needs the size before the bytes.
const maxUnsizedBody = content.SmallBytes

// gatherUnsized reads a body with Transfer-Encoding: chunked into memory, so that its length is
// known. A body of more than maxUnsizedBody gets MissingContentLength, which Amazon answers to
// every body without a length. A body in the encoding aws-chunked is left alone, because a header
// has its length.
func (c *call) gatherUnsized() error {
	if len(c.r.TransferEncoding) == 0 {
		return nil
	}
	awsChunked := len(c.r.Header["X-Amz-Decoded-Content-Length"]) > 0
	if c.sig != nil { // in a signed request, only the signature says how the body is encoded
		awsChunked = c.sig.Payload.Chunked()
	}
	if awsChunked {
		return nil
	}
	if err := c.keepMemory(maxUnsizedBody); err != nil {
		return err
	}
	b, err := io.ReadAll(io.LimitReader(c.r.Body, maxUnsizedBody+1))
	switch {
	case err != nil:
		return s3.ErrIncompleteBody
	case len(b) > maxUnsizedBody:
		return s3.ErrMissingContentLength
	}
	// Make the request look as if it had come with a Content-Length.
	c.req.TransferEncoding = nil
	c.req.ContentLength = int64(len(b))
	c.req.Body = io.NopCloser(bytes.NewReader(b))
	return nil
}

// lacksLength reports whether a request has no header about the length of its body. net/http treats
// such a request as one without a body, but S3 refuses it if the body is to be an object or a part.
func (c *call) lacksLength() bool {
	return c.r.ContentLength == 0 && c.r.ProtoMajor == 1 &&
		len(c.r.Header["Content-Length"]) == 0 && len(c.r.TransferEncoding) == 0
}

// wholeBody reads and verifies a small body. Without a body it returns an empty slice, after
// checking that the signature was not made for another body.
func (c *call) wholeBody(maxBytes int64) ([]byte, error) {
	body, err := c.openBody(maxBytes)
	if err != nil {
		return nil, documentError(err)
	}
	return body.ReadAll(make([]byte, body.Size()))
}

// readSmall reads and verifies the content of a small object. A second call returns the same bytes.
func (c *call) readSmall(body *s3.Body) (_ []byte, err error) {
	if c.body.release != nil { // an earlier call has taken a buffer and filled it
		return c.body.small, nil
	}
	if err := c.keepMemory(content.BufferBytes(body.Size())); err != nil {
		return nil, err
	}
	buf, release := content.Buffer(body.Size())
	c.body.release = release
	c.body.small, err = body.ReadAll(buf)
	return c.body.small, err
}

// readDocument verifies and decodes the XML body of a request.
func (c *call) readDocument(maxBytes int64, v s3.Document) error {
	// If keepDocument has already read the body, decode the bytes that it has kept.
	if c.body.document != nil {
		return s3.DecodeXML(bytes.NewReader(c.body.document), maxBytes, v)
	}
	body, err := c.openBody(maxBytes)
	if err != nil {
		return documentError(err)
	}
	return s3.DecodeXML(body, maxBytes, v)
}

// keepDocument reads a small document and keeps its bytes for readDocument. So policies and the
// handler can decode it in any order, and as often as they need.
func (c *call) keepDocument() (err error) {
	if c.body.document == nil {
		c.body.document, err = c.wholeBody(maxSmallXML)
	}
	return err
}

// documentError turns EntityTooLarge, which S3 uses for objects, into its error for a document that
// is too large.
func documentError(err error) error {
	if errors.Is(err, s3.ErrEntityTooLarge) {
		return s3.ErrMaxMessageLengthExceeded
	}
	return err
}

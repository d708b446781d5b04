package replication

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"ostor/internal/s3client"
)

// bucket sends requests to a bucket.
type bucket struct {
	client *s3client.Client // has no endpoint and no keys if the bucket is in this volume
	name   string
}

// isOutside reports whether the bucket is on another server.
func (b *bucket) isOutside() bool { return b.client.Endpoint.Host != "" }

func (b *bucket) String() string { return b.client.Endpoint.String() + "/" + b.name }

// expectBytes is the size of a body above which a request first asks whether the server accepts the
// body (Expect: 100-continue).
const expectBytes = 1 << 20

// stallTimeout is how long a request may make no progress. It is long because a server may be slow
// to answer CompleteMultipartUpload.
const stallTimeout = 5 * time.Minute

var errStalled = errors.New("the request made no progress for " + stallTimeout.String())

// hasOddSpace reports whether a text has other white space than U+0020. Servers disagree on how to
// sign that: MinIO takes U+3000 for a space, and Ceph does not take a tab for one.
func hasOddSpace(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool { return r != ' ' && unicode.IsSpace(r) })
}

// isOddMetadata reports whether a header is user metadata with unusual white space. Such headers
// stay unsigned for a server that would compute another signature for them.
func isOddMetadata(name, value string) bool {
	return strings.HasPrefix(name, "X-Amz-Meta-") && hasOddSpace(value)
}

// payload is the body of a request. Every body is sent with its MD5: the signature does not cover
// the body, and Amazon requires a digest for tags, locks, and all writes to buckets with object
// lock.
type payload struct {
	io.Reader
	size int64
	md5  []byte
}

func payloadOf(b []byte) *payload {
	sum := md5.Sum(b)
	return &payload{bytes.NewReader(b), int64(len(b)), sum[:]}
}

// do sends a request. body is nil if it has none. The caller must close the body of the reply.
//
// If body cannot be read, do returns that error, and not what the server says about half a body.
func (b *bucket) do(ctx context.Context, method, key, query string, h http.Header, body *payload) (
	*http.Response, error) {
	// Cancel the request if no bytes move for stallTimeout. end runs when the request has failed,
	// or when the reply's body is closed.
	ctx, cancel := context.WithCancelCause(ctx)
	stall := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	end := func() {
		stall.Stop()
		cancel(nil)
	}

	request := s3client.Request{Method: method, Bucket: b.name, Key: key, Query: query, Header: http.Header{}}
	maps.Copy(request.Header, h)
	sent := &watched{stall: stall}
	if body != nil {
		request.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(body.md5))
		sent.ReadCloser = io.NopCloser(body)
		request.Body = sent
		request.Size = body.size
	}
	if request.Size > expectBytes && b.isOutside() {
		request.Header.Set("Expect", "100-continue")
	}
	reply, err := b.client.Do(ctx, request)
	if err == nil {
		reply.Body = &watched{ReadCloser: reply.Body, stall: stall, closed: end}
		return reply, nil
	}

	// The request has failed. Find the error that best says why.
	defer end()
	if e, refused := errors.AsType[*s3client.Refusal](err); refused {
		err = refusal{e}
	}
	// Check the context first. The gateway in this process would report a cancelled request as a
	// mistake of the client.
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if failed := sent.err.Load(); failed != nil {
		return nil, unreadable{*failed}
	}
	return nil, err
}

// watched is a body whose bytes count as progress of its request.
type watched struct {
	io.ReadCloser
	stall  *time.Timer
	closed func() // called after Close; may be nil

	// err is the last error of Read, other than io.EOF. It is atomic because the HTTP transport can
	// still read the body after the request has returned.
	err atomic.Pointer[error]
}

// Read restarts the request's stall timer whenever bytes move, and remembers an error.
func (w *watched) Read(p []byte) (int, error) {
	n, err := w.ReadCloser.Read(p)
	if n > 0 {
		w.stall.Reset(stallTimeout)
	}
	if err != nil && err != io.EOF {
		failed := err
		w.err.Store(&failed)
	}
	return n, err
}

// Close closes the body, and then calls w.closed if that is set.
func (w *watched) Close() error {
	if w.closed != nil {
		defer w.closed()
	}
	return w.ReadCloser.Close()
}

// send sends a request whose reply has at most a small XML document. It decodes that document into
// doc, unless doc is nil, and returns the reply's headers.
func (b *bucket) send(ctx context.Context, method, key, query string, h http.Header, body *payload, doc any) (
	http.Header, error) {
	reply, err := b.do(ctx, method, key, query, h, body)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	err = s3client.ReadDocument(&s3client.Request{Method: method, Bucket: b.name, Key: key}, reply, doc)
	if e, refused := errors.AsType[*s3client.Refusal](err); refused {
		err = refusal{e}
	}
	if err != nil {
		return nil, err
	}
	return reply.Header, nil
}

// headerOf returns the value of the header with a canonical name. Unlike Header.Get, it also finds
// the headers of the gateway in this process, which spells names as S3 does.
func headerOf(h http.Header, name string) string {
	for n, values := range h {
		if http.CanonicalHeaderKey(n) == name {
			return values[0]
		}
	}
	return ""
}

// Package inprocess sends HTTP requests to a handler of the same process, without a connection.
package inprocess

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
)

// Host is the host of the requests. Every gateway answers to this name.
const Host = "localhost"

// maxReply limits the size of a reply that is kept in memory. The largest replies are listings of
// 1,000 keys.
const maxReply = 16 << 20

// Transport is an http.RoundTripper that calls Handler directly.
type Transport struct {
	Handler http.Handler
	// RemoteAddr, LocalAddr and TLS are what the handler sees of its client's connection.
	RemoteAddr string
	LocalAddr  net.Addr // may be nil
	TLS        *tls.ConnectionState
	// Stream makes the handler of each GET run on its own goroutine, and pipes its reply to the
	// caller. Closing the body of the reply waits for that goroutine. All other replies are kept in
	// memory.
	Stream bool
}

// RoundTrip implements http.RoundTripper. If the request's body fails, it returns that error.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	body := &watchedBody{ReadCloser: http.NoBody}
	if r.Body != nil {
		body.ReadCloser = r.Body
	}
	defer func() { _ = body.Close() }() // a RoundTripper must close the request's body

	// Build the request as a server would receive it.
	u, err := url.ParseRequestURI(r.URL.RequestURI())
	if err != nil {
		return nil, err
	}
	in := &http.Request{Method: r.Method, URL: u, RequestURI: r.URL.RequestURI(), Proto: "HTTP/1.1", ProtoMajor: 1,
		ProtoMinor: 1, Header: r.Header.Clone(), Body: body, ContentLength: r.ContentLength, Host: Host,
		RemoteAddr: t.RemoteAddr, TLS: t.TLS}
	in.Header.Set("Content-Length", strconv.FormatInt(r.ContentLength, 10)) // as net/http does
	if t.Stream && r.Method == http.MethodGet {
		return t.stream(r, in), nil
	}

	// Run the handler to its end, with the reply in memory.
	w := &Reply{}
	err = t.serve(r.Context(), w, in)
	switch {
	case body.err != nil:
		return nil, body.err
	case err != nil:
		return nil, err
	case w.tooLarge:
		return nil, errors.New("the reply is too large")
	}
	return w.response(r, io.NopCloser(&w.Body), int64(w.Body.Len())), nil
}

// serve runs the handler, and cancels its context when the caller's context ends.
func (t Transport) serve(caller context.Context, w *Reply, r *http.Request) (err error) {
	// Do not derive the context from the caller's. The handler would find the values of the
	// caller's own connection in it.
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer context.AfterFunc(caller, cancel)()
	if t.LocalAddr != nil {
		ctx = context.WithValue(ctx, http.LocalAddrContextKey, t.LocalAddr)
	}
	defer func() {
		if p := recover(); p != nil {
			if p != http.ErrAbortHandler { //nolint:errorlint // net/http compares it too
				panic(p)
			}
			err = io.ErrUnexpectedEOF // the handler ended a reply that it could not complete
		}
		w.WriteHeader(http.StatusOK) // does nothing if the handler has set a status
	}()
	t.Handler.ServeHTTP(w, r.WithContext(ctx))
	return nil
}

// stream runs the handler on a goroutine, and returns the reply as soon as it has a status. r is
// the caller's request, and in is the copy that the handler gets.
func (t Transport) stream(r, in *http.Request) *http.Response {
	from, to := io.Pipe()
	w := &Reply{pipe: to, begun: make(chan struct{})}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		to.CloseWithError(t.serve(r.Context(), w, in))
	}()
	<-w.begun
	size, err := strconv.ParseInt(w.Sent.Get("Content-Length"), 10, 64)
	if err != nil {
		size = -1 // the length is unknown
	}
	return w.response(r, pipeBody{from, ended}, size)
}

// pipeBody is the body of a streamed reply. Its Close waits until the handler has returned.
type pipeBody struct {
	*io.PipeReader
	ended chan struct{}
}

func (b pipeBody) Close() error {
	err := b.PipeReader.Close()
	<-b.ended
	return err
}

// watchedBody is a request body that remembers its read error.
type watchedBody struct {
	io.ReadCloser
	err error
}

func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		b.err = err
	}
	return n, err
}

// Reply is an http.ResponseWriter that keeps a reply in memory.
type Reply struct {
	Status int // 0 until the status is written

	// Sent has the headers as a client would read them, with canonical names. The gateway itself
	// spells some header names differently. The values are copies, because the gateway shares some
	// values among all its replies, and SDKs modify them.
	Sent http.Header
	Body bytes.Buffer

	header   http.Header
	tooLarge bool
	pipe     io.Writer     // if not nil, receives the body instead of Body
	begun    chan struct{} // if not nil, is closed when the status is written
}

// Header implements http.ResponseWriter.
func (w *Reply) Header() http.Header {
	if w.header == nil {
		w.header = http.Header{}
	}
	return w.header
}

// WriteHeader implements http.ResponseWriter.
func (w *Reply) WriteHeader(status int) {
	if w.Status != 0 || status < http.StatusOK { // a 1xx status is not the final one
		return
	}
	w.Status = status
	w.Sent = make(http.Header, len(w.header))
	for name, values := range w.header {
		w.Sent[http.CanonicalHeaderKey(name)] = slices.Clone(values)
	}
	if w.begun != nil {
		close(w.begun)
	}
}

// Write implements http.ResponseWriter. A reply that is kept in memory fails beyond maxReply.
func (w *Reply) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	switch {
	case w.pipe != nil:
		return w.pipe.Write(p)
	case w.Body.Len()+len(p) > maxReply:
		w.tooLarge = true
		return 0, io.ErrShortWrite
	}
	return w.Body.Write(p)
}

// response returns the status and the headers that were written, as the response to r.
func (w *Reply) response(r *http.Request, body io.ReadCloser, size int64) *http.Response {
	return &http.Response{StatusCode: w.Status, Status: http.StatusText(w.Status), Proto: "HTTP/1.1", ProtoMajor: 1,
		ProtoMinor: 1, Header: w.Sent, Body: body, ContentLength: size, Request: r}
}

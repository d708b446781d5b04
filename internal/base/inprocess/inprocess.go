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

// maxReply bounds a reply in memory. The largest are listings of 1,000 keys.
const maxReply = 16 << 20

// Transport is an http.RoundTripper.
type Transport struct {
	Handler http.Handler
	// RemoteAddr, LocalAddr and TLS are what the handler sees of its client's connection.
	RemoteAddr string
	LocalAddr  net.Addr // may be nil
	TLS        *tls.ConnectionState
	// Stream answers each GET on a goroutine, which ends when the body of the reply is closed.
	// Other replies are kept in memory.
	Stream bool
}

// RoundTrip implements http.RoundTripper. If the request's body fails, it returns that error.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	body := &watchedBody{ReadCloser: http.NoBody}
	if r.Body != nil {
		body.ReadCloser = r.Body
	}
	defer func() { _ = body.Close() }() // a RoundTripper must close it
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
	w := &Reply{}
	switch err := t.serve(r.Context(), w, in); {
	case body.err != nil:
		return nil, body.err
	case err != nil:
		return nil, err
	case w.tooLarge:
		return nil, errors.New("the reply is too large")
	}
	return w.response(r, io.NopCloser(&w.Body), int64(w.Body.Len())), nil
}

func (t Transport) serve(caller context.Context, w *Reply, r *http.Request) (err error) {
	// A context of its own, because the handler would find the caller's connection in the other.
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
		w.WriteHeader(http.StatusOK) // unless there was another status
	}()
	t.Handler.ServeHTTP(w, r.WithContext(ctx))
	return nil
}

// stream returns the reply as soon as it has a status.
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
		size = -1
	}
	return w.response(r, pipeBody{from, ended}, size)
}

type pipeBody struct {
	*io.PipeReader
	ended chan struct{}
}

func (b pipeBody) Close() error {
	err := b.PipeReader.Close()
	<-b.ended
	return err
}

// watchedBody remembers why a body has failed.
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
	Status int // 0 = none yet
	// Sent has the headers as a client reads them. The gateway writes some names in its own way.
	// The values are copies: the gateway shares some among all its replies, and SDKs write to them.
	Sent http.Header
	Body bytes.Buffer

	header   http.Header
	tooLarge bool
	pipe     io.Writer     // gets the body in place of Body; may be nil
	begun    chan struct{} // closed when there is a status; may be nil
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
	if w.Status != 0 || status < http.StatusOK { // 1xx come before the reply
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

func (w *Reply) response(r *http.Request, body io.ReadCloser, size int64) *http.Response {
	return &http.Response{StatusCode: w.Status, Status: http.StatusText(w.Status), Proto: "HTTP/1.1", ProtoMajor: 1,
		ProtoMinor: 1, Header: w.Sent, Body: body, ContentLength: size, Request: r}
}

// Package webhook sends JSON documents to URLs that the administrator has chosen.
package webhook

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"

	"ostor/internal/fault"
)

// Client sends documents to one URL.
type Client struct {
	url, token string
	http       http.Client
}

// New returns a client for a URL. token is sent as a bearer token, unless it is empty.
func New(url, token string) *Client {
	c := &Client{url: url, token: token}
	c.http.Transport = http.DefaultTransport.(*http.Transport).Clone()
	// Follow no redirect, because it would turn the request into a GET without the document.
	c.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return c
}

// refusals are the replies that say that the document is wrong, so that sending it again is
// useless.
var refusals = []int{http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType,
	http.StatusUnprocessableEntity}

// Post sends a document. It returns nil after a reply of class 2xx, fault.Invalid when the document
// was refused for good, and fault.Unavailable when a later try can succeed. The error does not
// contain the URL, which may be a secret.
func (c *Client) Post(ctx context.Context, document []byte) error {
	return c.PostWithID(ctx, "", document)
}

// PostWithID is like Post, but sends id in the header Webhook-Id. The receiver can recognise a
// repeated document by it.
func (c *Client) PostWithID(ctx context.Context, id string, document []byte) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(document))
	if err != nil {
		return fault.New(fault.Invalid, "the URL is malformed")
	}
	r.Header.Set("Content-Type", "application/json")
	if id != "" {
		r.Header.Set("Webhook-Id", id)
	}
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
	reply, err := c.http.Do(r)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok { // unwrap the error, whose text has the URL
			err = u.Err
		}
		return fault.Wrap(fault.Unavailable, err, "the webhook does not answer")
	}
	text, _ := io.ReadAll(io.LimitReader(reply.Body, 64<<10)) // reading also lets the connection be reused
	_ = reply.Body.Close()
	switch {
	case reply.StatusCode/100 == 2:
		return nil
	case reply.StatusCode/100 == 3:
		return fault.New(fault.Unavailable, "the webhook answers %s: use the URL to which it redirects", reply.Status)
	case reply.StatusCode == http.StatusBadRequest && reply.TLS == nil && wantsTLS.Match(text):
		return fault.New(fault.Unavailable, "the port of the webhook expects TLS: begin its URL with https")
	// The status says that the document is wrong, so sending it again is useless.
	case slices.Contains(refusals, reply.StatusCode):
		return fault.New(fault.Invalid, "the webhook answers %s", reply.Status)
	}
	return fault.New(fault.Unavailable, "the webhook answers %s", reply.Status)
}

// wantsTLS matches how Go, nginx, Apache and Tomcat answer plain HTTP on a port for TLS. Their
// status 400 says nothing about the document.
var wantsTLS = regexp.MustCompile(`to an HTTPS server|sent to HTTPS port|SSL-enabled server port|port requires TLS`)

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

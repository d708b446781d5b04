package rig

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// Client sends the S3 requests of one user to one gateway.
type Client struct {
	Endpoint  string // such as http://127.0.0.1:9000
	Keys      harness.Keys
	Transport *http.Transport

	t T
}

// NewClient returns a client with connections of its own, which it closes at the end of the test.
func NewClient(t T, endpoint string, keys harness.Keys) Client {
	transport := &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}
	t.Cleanup(transport.CloseIdleConnections)
	return Client{Endpoint: endpoint, Keys: keys, Transport: transport, t: t}
}

// As returns a copy of the client that signs with other keys. With empty keys, its requests are
// anonymous.
func (c Client) As(keys harness.Keys) Client {
	c.Keys = keys
	return c
}

// SDK returns a client of Amazon's SDK with the same endpoint, keys and connections.
func (c Client) SDK(options ...func(*awss3.Options)) *awss3.Client {
	const noTimeout = 0
	options = append([]func(*awss3.Options){harness.Over(c.Transport, noTimeout)}, options...)
	return harness.SDK(c.Endpoint, c.Keys, options...)
}

// Send sends a request once. q.URL is only a path, such as "/bucket/key?tagging". The request is
// signed with the client's keys, unless q has its own. Any goroutine may call Send.
func (c Client) Send(q harness.Request) (harness.Reply, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), Timeout)
	defer cancel()
	q.URL = c.Endpoint + q.URL
	q.Keys = cmp.Or(q.Keys, c.Keys)
	return q.Send(ctx, c.Transport)
}

// Try sends a request as [Client.Send] does, and also returns an error unless the reply has the
// given status.
func (c Client) Try(status int, q harness.Request) (harness.Reply, error) {
	reply, err := c.Send(q)
	if err == nil && reply.Status != status {
		err = fmt.Errorf("%s %s: got status %d, want %d: %.500q", q.Method, q.URL, reply.Status, status, reply.Body)
	}
	return reply, err
}

// Want sends a request, and fails the test unless it gets a reply with the given status.
func (c Client) Want(status int, q harness.Request) harness.Reply {
	c.t.Helper()
	reply, err := c.Try(status, q)
	must.Succeed(c.t, err)
	return reply
}

// Put creates a bucket, an object or a setting. Each header is "Name: value".
func (c Client) Put(path, body string, header ...string) harness.Reply {
	c.t.Helper()
	return c.Want(http.StatusOK, harness.Request{Method: http.MethodPut, URL: path, Body: body, Header: header})
}

// Get returns the body of an object, a listing or a setting.
func (c Client) Get(path string, header ...string) string {
	c.t.Helper()
	return c.Want(http.StatusOK, harness.Request{Method: http.MethodGet, URL: path, Header: header}).Body
}

// Delete deletes a bucket, an object or a setting.
func (c Client) Delete(path string, header ...string) harness.Reply {
	c.t.Helper()
	return c.Want(http.StatusNoContent, harness.Request{Method: http.MethodDelete, URL: path, Header: header})
}

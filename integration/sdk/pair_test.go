package sdk

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/must"
)

// pair holds our client and the SDK. A test makes each call twice. First it uses our client, whose
// request reaches the server and is recorded. Then it uses the SDK, which must send the same
// request, and gets the recorded reply.
type pair struct {
	t    *testing.T
	ours *s3api.Client
	sdk  *s3.Client

	server   func(*http.Request) (*http.Response, error) // really sends a request
	recorded []exchange                                  // the requests of our client that the SDK has not repeated yet
}

// exchange is a request, in the canonical form of describe, with its reply.
type exchange struct {
	request string
	status  int
	header  http.Header
	body    []byte
}

// newPair returns the client c together with an SDK client that has the same settings. The test
// fails if it ends before the SDK has repeated each request of c.
func newPair(t *testing.T, c s3api.Client) *pair {
	p := &pair{t: t, ours: &c, server: c.Send}
	c.Send = p.record
	p.sdk = s3.New(s3.Options{BaseEndpoint: &c.Endpoint, UsePathStyle: true, Region: c.Region,
		Credentials: credentials.NewStaticCredentialsProvider(c.Keys.AccessKey, c.Keys.SecretKey, c.Keys.SessionToken),
		Retryer:     aws.NopRetryer{}, HTTPClient: smithyhttp.ClientDoFunc(p.replay),
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired})
	t.Cleanup(func() {
		for _, e := range p.recorded {
			t.Errorf("the SDK has not sent\n%s", e.request)
		}
	})
	return p
}

// record sends a request of our client to the server, and keeps the request and its reply.
func (p *pair) record(r *http.Request) (*http.Response, error) {
	request := describe(p.t, r)
	reply, err := p.server(r)
	must.Succeed(p.t, err)
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	must.Succeed(p.t, err)
	e := exchange{request, reply.StatusCode, reply.Header, body}
	p.recorded = append(p.recorded, e)
	return e.reply(), nil
}

// replay checks that a request of the SDK equals the oldest recorded request, and returns the
// recorded reply.
func (p *pair) replay(r *http.Request) (*http.Response, error) {
	want := describe(p.t, r)
	if len(p.recorded) == 0 {
		p.t.Fatalf("our client has not sent\n%s", want)
	}
	e := p.recorded[0]
	p.recorded = p.recorded[1:]
	if e.request != want {
		p.t.Errorf("our client sends\n%s\nbut the SDK sends\n%s", e.request, want)
	}
	return e.reply(), nil
}

func (e exchange) reply() *http.Response {
	return &http.Response{StatusCode: e.status, Header: e.header.Clone(), ContentLength: int64(len(e.body)),
		Body: io.NopCloser(bytes.NewReader(e.body))}
}

// describe returns a canonical text with everything in a request that matters to the server.
func describe(t *testing.T, r *http.Request) string {
	var body []byte
	if r.ContentLength > 0 {
		var err error
		body, err = io.ReadAll(r.Body)
		must.Succeed(t, err)
		r.Body = io.NopCloser(bytes.NewReader(body))
	}

	// Leave out the headers that differ between any two requests or clients.
	h := r.Header.Clone()
	for _, name := range []string{"Authorization", "X-Amz-Date", "User-Agent", "Amz-Sdk-Invocation-Id",
		"Amz-Sdk-Request", "Expect"} {
		h.Del(name)
	}
	if h.Get("Content-Type") == "application/xml" {
		var root element
		must.Succeed(t, xml.Unmarshal(body, &root))
		body = []byte(root.String())
		// Compare only the lengths of the digests, because they depend on the order of the
		// elements. The server verifies their values.
		for _, name := range []string{"X-Amz-Content-Sha256", "X-Amz-Checksum-Crc32"} {
			h.Set(name, fmt.Sprint(len(h.Get(name)), " characters"))
		}
	}
	// For a bucket's notification configuration the checksum is optional, and only our client sends
	// it.
	if r.URL.Query().Has("notification") {
		h.Del("X-Amz-Checksum-Crc32")
	}
	var lines []string
	for name, values := range h {
		lines = append(lines, fmt.Sprintf("%s: %q", http.CanonicalHeaderKey(name), values))
	}
	slices.Sort(lines)
	return fmt.Sprintf("%s %s\n%s\n%s", r.Method, r.URL, strings.Join(lines, "\n"), body)
}

// element is any XML element.
type element struct {
	XMLName  xml.Name
	Text     string    `xml:",chardata"`
	Children []element `xml:",any"`
}

// String returns a canonical form of an XML element: it sorts the children by name, and normalises
// times. It leaves out an empty ID or MfaDelete, which means the same as a missing one.
func (e element) String() string {
	children := slices.DeleteFunc(e.Children, func(c element) bool {
		optional := c.XMLName.Local == "ID" || c.XMLName.Local == "MfaDelete"
		return optional && c.Text == ""
	})
	slices.SortStableFunc(children, func(a, b element) int { return strings.Compare(a.XMLName.Local, b.XMLName.Local) })
	if t, err := time.Parse(time.RFC3339, e.Text); err == nil {
		e.Text = t.String()
	}
	return fmt.Sprintf("%s%q%v", e.XMLName.Local, e.Text, children)
}

// operation is a method of the SDK's client.
type operation[In, Out any] func(context.Context, *In, ...func(*s3.Options)) (*Out, error)

// like repeats a call of our client with the SDK, and returns the SDK's result. ours is the error
// that our client has returned. Both calls must succeed.
func like[In, Out any](t *testing.T, ours error, call operation[In, Out], in *In, options ...func(*s3.Options)) *Out {
	t.Helper()
	must.Succeed(t, ours)
	out, err := call(t.Context(), in, options...)
	must.Succeed(t, err)
	return out
}

// failsLike repeats a failed call of our client with the SDK. ours is the error that our client has
// returned, and the SDK must report the same error.
func failsLike[In, Out any](t *testing.T, ours error, call operation[In, Out], in *In) {
	t.Helper()
	_, theirs := call(t.Context(), in)
	got, refused := errors.AsType[*s3api.Error](ours)
	want, wanted := errors.AsType[smithy.APIError](theirs)
	if !refused || !wanted {
		t.Fatalf("got %v from our client and %v from the SDK, want two refusals", ours, theirs)
	}
	op, _ := errors.AsType[*smithy.OperationError](theirs)
	reply, _ := errors.AsType[*smithyhttp.ResponseError](theirs)
	same(t, "operation", got.Operation, op.OperationName)
	same(t, "status", got.Status, reply.HTTPStatusCode())
	same(t, "code", got.Code, want.ErrorCode())
	if got.Code != "NotFound" { // The SDK has no message for NotFound.
		same(t, "message", got.Message, want.ErrorMessage())
	}
}

// same fails the test if a result of our client differs from the SDK's. The argument what names the
// result in the message.
func same[T comparable](t *testing.T, what string, ours, theirs T) {
	t.Helper()
	if ours != theirs {
		t.Errorf("%s: got %v, but the SDK has %v", what, ours, theirs)
	}
}

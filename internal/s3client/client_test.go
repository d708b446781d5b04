package s3client

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
)

// inRegion returns a client whose fake server accepts only signatures for the region eu-1, and the
// list of the requests that this server gets. follow sets FollowRegion.
func inRegion(follow bool) (*Client, *[]*http.Request) {
	var got []*http.Request
	return &Client{Endpoint: url.URL{Scheme: "http", Host: "s3.test"}, FollowRegion: follow,
		Keys: Static(Keys{AccessKey: "a", SecretKey: "s", SessionToken: "token"}),
		Send: func(r *http.Request) (*http.Response, error) {
			got = append(got, r)
			if strings.Contains(r.Header.Get("Authorization"), "/eu-1/s3/") {
				return &http.Response{StatusCode: http.StatusOK, Body: r.Body}, nil
			}
			const doc = "<Error><Code>Wrong</Code><Message>a&#x1b;b</Message></Error>"
			return &http.Response{StatusCode: http.StatusBadRequest, Header: http.Header{regionHeader: {"eu-1"}},
				Body: io.NopCloser(strings.NewReader(doc))}, nil
		}}, &got
}

// TestRefusal checks the fields and the text of the error for a refused request. The message keeps
// a control character that the server has sent, but the text escapes it.
func TestRefusal(t *testing.T) {
	t.Parallel()
	const followRegion = false
	c, got := inRegion(followRegion)
	_, err := c.Do(t.Context(), Request{Method: "GET", Bucket: "b", Key: "../k", Query: "acl="})
	e, ok := errors.AsType[*Refusal](err)
	if !ok || e.Message != "a\x1bb" || e.Region != "eu-1" || len(*got) != 1 {
		t.Fatalf("got %#v after %d requests", err, len(*got))
	}
	text := err.Error()
	if !strings.HasPrefix(text, "GET /b/../k?acl=: 400 Wrong: a") || strings.Contains(text, "\x1b") {
		t.Errorf("the error says %q", text)
	}
	if !HasCode(err, "Other", "Wrong") || !HasStatus(err, 400) || HasStatus(err, 404) || Code(io.EOF) != "" {
		t.Errorf("%v has the wrong code or status", err)
	}
}

// TestRegionIsRemembered checks that only the first call for each bucket needs a second request,
// which is signed for the right region.
func TestRegionIsRemembered(t *testing.T) {
	t.Parallel()
	const followRegion = true
	c, got := inRegion(followRegion)
	var counts []int
	for _, bucket := range []string{"one", "one", "two"} {
		reply, err := c.Do(t.Context(), Request{Method: "GET", Bucket: bucket})
		if err != nil {
			t.Fatal(err)
		}
		reply.Body.Close()
		counts = append(counts, len(*got))
	}
	if !slices.Equal(counts, []int{2, 3, 5}) {
		t.Errorf("requests so far: %v", counts)
	}
}

// TestUnsignedHeaders checks that a header which Client.Unsigned selects is sent, but not signed.
func TestUnsignedHeaders(t *testing.T) {
	t.Parallel()
	const followRegion = false
	c, got := inRegion(followRegion)
	c.Region = "eu-1"
	c.Unsigned = func(_, value string) bool { return value == "odd" }
	reply, err := c.Do(t.Context(), Request{Method: "PUT", Bucket: "b",
		Header: http.Header{"X-Amz-Meta-A": {"odd"}, "X-Amz-Meta-B": {"plain"}}})
	if err != nil {
		t.Fatal(err)
	}
	reply.Body.Close()
	h := (*got)[0].Header
	if !strings.Contains(h.Get("Authorization"), "x-amz-date;x-amz-meta-b;x-amz-security-token,") ||
		h.Get("X-Amz-Meta-A") != "odd" {
		t.Errorf("the server got %v", h)
	}
}

// TestForward checks that a forwarded request is repeated for the right region with its body, a
// hash of the body, and its escaped path.
func TestForward(t *testing.T) {
	t.Parallel()
	const followRegion = true
	c, got := inRegion(followRegion)
	r, err := http.NewRequestWithContext(t.Context(), "POST", "/users/a@b/"+Segment("c/d")+"/"+Segment("..")+"?x=1",
		strings.NewReader("body"))
	if err != nil {
		t.Fatal(err)
	}
	reply, err := c.Forward(r)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	body, _ := io.ReadAll(reply.Body) // the fake server echoes the body
	sent := (*got)[1]                 // the first request was refused for its region
	if string(body) != "body" || len(sent.Header.Get("X-Amz-Content-Sha256")) != 64 {
		t.Errorf("the server got %q with %v", body, sent.Header)
	}
	if sent.URL.String() != "http://s3.test/users/a%40b/c%2Fd/%2E%2E?x=1" {
		t.Errorf("the server got %s", sent.URL)
	}
}

package sigv4

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"ostor/gateway/s3"
)

// TestSign checks that Verify accepts a request that Sign has signed, and refuses it after a change
// to anything that the signature must cover.
func TestSign(t *testing.T) {
	t.Parallel()
	v := New(Options{Region: "eu-west-1"})
	now := time.Now()
	for name, tc := range map[string]struct {
		change func(r *http.Request)
		ok     bool
	}{
		"as signed":     {func(*http.Request) {}, true},
		"a proxy":       {func(r *http.Request) { r.Header.Set("X-Forwarded-For", "192.0.2.1") }, true},
		"another agent": {func(r *http.Request) { r.Header.Set("User-Agent", "proxy") }, true},
		"another key": {func(r *http.Request) {
			r.URL.Path += "x"
			r.URL.RawPath = ""
		}, false},
		"another query":  {func(r *http.Request) { r.URL.RawQuery = "uploads=&a=c" }, false},
		"another value":  {func(r *http.Request) { r.Header.Set("X-Amz-Meta-A", "c") }, false},
		"another header": {func(r *http.Request) { r.Header.Set("X-Amz-Acl", "public-read") }, false},
		// The signature must cover ostor's header that marks a replica too.
		"no replica": {func(r *http.Request) { r.Header.Del(s3.ReplicaHeader) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, err := http.NewRequest("POST", "http://s3.example.com/", strings.NewReader("body"))
			if err != nil {
				t.Fatal(err)
			}
			r.URL.Path = "/bucket/dir/a b+c%ä*"
			r.URL.RawQuery = "uploads=&a=b%20c"
			r.Header.Set("X-Amz-Meta-A", " b   c ")
			r.Header.Set(s3.ReplicaHeader, "true")
			r.Header.Set("User-Agent", "ostor")
			r.Host = "" // as for a request whose URL is set later
			if err := Sign(r, exampleKey, exampleSecret, "eu-west-1", now); err != nil {
				t.Fatal(err)
			}
			if path := r.URL.EscapedPath(); path != "/bucket/dir/a%20b%2Bc%25%C3%A4%2A" {
				t.Errorf("the path is sent as %s, and not as it is signed", path)
			}
			got := arrive(t, r)
			tc.change(got)
			if _, err := v.Verify(got, now, exampleLookup); (err == nil) != tc.ok {
				t.Errorf("got %v", err)
			}
		})
	}
}

// TestSignMalformed checks that Sign refuses a query with a malformed escape.
func TestSignMalformed(t *testing.T) {
	t.Parallel()
	r := &http.Request{URL: &url.URL{Path: "/", RawQuery: "%zz"}, Header: http.Header{}}
	if err := Sign(r, exampleKey, exampleSecret, "eu-west-1", time.Now()); !errors.Is(err, s3.ErrInvalidURI) {
		t.Errorf("got %v", err)
	}
}

// TestUnsignedReplica checks that a request is refused if somebody has added ReplicaHeader to it
// after it was signed.
func TestUnsignedReplica(t *testing.T) {
	t.Parallel()
	r, err := http.NewRequest("PUT", "http://s3.example.com/bucket/key", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	if err := Sign(r, exampleKey, exampleSecret, "us-east-1", now); err != nil {
		t.Fatal(err)
	}
	got := arrive(t, r)
	got.Header.Set(s3.ReplicaHeader, "true")
	if _, err := New(Options{}).Verify(got, now, exampleLookup); err == nil {
		t.Error("the request was accepted")
	}
}

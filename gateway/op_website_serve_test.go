package gateway

import (
	"testing"

	"ostor/gateway/proxies"
)

// TestHosts checks whether a Host header selects a bucket, the website of a bucket, or neither.
func TestHosts(t *testing.T) {
	t.Parallel()
	front := func(domains, websites []string) *Front {
		f, err := NewFront(domains, websites, proxies.Trusted{})
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	// s3 has the domains of the S3 API, and web those of websites.
	s3 := []string{"s3.example.com"}
	web := []string{"web.s3.example.com", "pages.example.com"}
	both := front(s3, web)
	for _, tc := range []struct {
		front   *Front
		host    string
		bucket  string
		website bool
	}{
		{both, "s3.example.com:9000", "", false},
		{both, "a.b.S3.example.com.", "a.b", false},
		{both, "a.b.web.s3.example.com:80", "a.b", true},
		{both, "web.s3.example.com", "", true},
		{both, "box.pages.example.com", "box", true},
		{both, "www.customer.test", "www.customer.test", true},
		{both, "127.0.0.1:9000", "", false},
		{both, "[::ffff:192.0.2.1]", "", false},
		{both, "localhost", "", false},
		// A host name without a dot selects neither a bucket nor a website.
		{both, "host1:9000", "", false},
		{both, "", "", false},
		// If the S3 API has no domain, an unknown host name could be the name of the endpoint
		// itself, so it does not select a website.
		{front(nil, web), "www.customer.test", "", false},
		{front(nil, web), "box.pages.example.com", "box", true},
		{front(s3, nil), "www.customer.test", "", false},
	} {
		if bucket, website := tc.front.hostedBucket(tc.host); bucket != tc.bucket || website != tc.website {
			t.Errorf("%q: got %q, %t", tc.host, bucket, website)
		}
	}

	// A domain for websites must be a host name, and must differ from those of the S3 API.
	for _, websites := range [][]string{s3, {"a/b"}, {""}} {
		if _, err := NewFront(s3, websites, proxies.Trusted{}); err == nil {
			t.Errorf("%q is accepted", websites)
		}
	}

	// isOwn reports whether a host name is that of the gateway's S3 endpoint.
	if !front(nil, web).isOwn("any.example.com") {
		t.Error("without a domain for the S3 API, an unknown host name is not the endpoint's own")
	}
	for host, want := range map[string]bool{"any.example.com": false, web[1]: false, s3[0]: true} {
		if got := both.isOwn(host); got != want {
			t.Errorf("isOwn(%q) is %t, want %t", host, got, want)
		}
	}
}

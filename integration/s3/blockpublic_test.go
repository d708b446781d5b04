package s3

import (
	"sync/atomic"
	"testing"

	"ostor/gateway"
	"ostor/integration/conform"
)

// TestNothingIsPublic switches the cluster-wide public access block on and off. While the block is
// on, no ACL, policy or website may give public access.
func TestNothingIsPublic(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	var blocked atomic.Bool
	s = s.with(gateway.Options{BlockPublic: blocked.Load, Websites: []string{conform.WebsiteDomain}})

	put := func(target, body string, header ...string) ask {
		return ask{method: "PUT", target: target, body: body, header: header}
	}
	const policy = `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",` +
		`"Resource":"arn:aws:s3:::policy/*"}}`
	// While the block is off, these requests make the buckets "acl" and "policy" public.
	publish := []ask{
		put("/acl?acl", "", "X-Amz-Acl: public-read-write"),
		put("/acl/k", "content", "X-Amz-Acl: public-read"),
		put("/acl/k?acl", "", "X-Amz-Acl: authenticated-read"),
		put("/acl/k?acl", "", "X-Amz-Acl: public-read"),
		put("/policy?policy", policy),
	}
	s.bucket("acl") // This bucket is public through ACLs alone.
	s.bucket("policy")
	s.want(200, "", put("/policy/index.html", "content"))
	s.want(200, "", put("/policy?website", "<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix>"+
		"</IndexDocument></WebsiteConfiguration>"))
	for _, a := range publish {
		if got := s.do(a); got.status/100 != 2 {
			t.Fatalf("%s: %d %s", a.target, got.status, got.body)
		}
	}

	// These requests come from outside alice's account, so they need public access.
	form := "--b\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nform\r\n" +
		"--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\nbody\r\n--b--\r\n"
	requests := []ask{
		{method: "GET", target: "/acl", anonymous: true},
		{method: "GET", target: "/acl", who: &s.bob},
		{method: "GET", target: "/acl/k", anonymous: true},
		{method: "GET", target: "/acl/k", who: &s.bob},
		{method: "PUT", target: "/acl/new", anonymous: true},
		{method: "POST", target: "/acl", anonymous: true, body: form,
			header: []string{"Content-Type: multipart/form-data; boundary=b"}},
		{method: "GET", target: "/policy/index.html", anonymous: true},
		{method: "GET", target: "/policy/index.html", who: &s.bob},
		{method: "GET", target: "/", anonymous: true, host: "policy." + conform.WebsiteDomain},
	}
	wantPublicAccess := func(allowed bool) {
		t.Helper()
		for _, a := range requests {
			got := s.do(a)
			asExpected := got.status == 403
			if allowed {
				asExpected = got.status/100 == 2
			}
			if !asExpected {
				t.Errorf("%s %s%s, blocked %t: %d %s", a.method, a.host, a.target, !allowed, got.status, got.body)
			}
		}
	}
	wantPublicAccess(true)

	// The public access block ends the existing public access, and requests that would grant more
	// are refused.
	blocked.Store(true)
	wantPublicAccess(false)
	for _, a := range publish {
		s.want(403, "AccessDenied", a)
	}
	s.want(403, "AccessDenied", put("/new", "", "X-Amz-Acl: public-read"))
	// Owners keep their access. A bucket does not report the cluster's public access block as its
	// own configuration.
	s.want(200, "", put("/acl?acl", "", "X-Amz-Acl: private"))
	s.want(200, "", put("/acl/k2", "", "X-Amz-Acl: private"))
	s.want(200, "", ask{method: "GET", target: "/acl/k"})
	s.want(200, "", ask{method: "GET", target: "/policy/index.html"})
	s.want(404, "NoSuchPublicAccessBlockConfiguration", ask{method: "GET", target: "/acl?publicAccessBlock"})
	s.want(404, "NoSuchPublicAccessBlockConfiguration", ask{method: "GET", target: "/policy?publicAccessBlock"})

	// Public access returns when the block is off. The ACL of the bucket "acl" was made private
	// above, so it is set again.
	blocked.Store(false)
	s.want(200, "", publish[0])
	wantPublicAccess(true)
}

package gateway

import (
	"strings"
	"testing"
)

// hostSite returns a site on which alice has the bucket "photos" with an object "album", and an
// empty bucket that is also called "album".
func hostSite(t *testing.T) *site {
	s := newSite(t, 1)
	for _, target := range []string{"/photos", "/photos/album", "/album"} {
		s.want(200, "", ask{method: "PUT", target: target})
	}
	return s
}

// TestBucketInUnknownHost sends requests with the bucket in the host name, under domains that the
// gateway does not know. Each must fail with the advice to use path style, and change nothing.
func TestBucketInUnknownHost(t *testing.T) {
	t.Parallel()
	s := hostSite(t)

	// Each request is meant for the bucket "photos", so its path has only a key. In path style, the
	// key "album" would be taken for the bucket of that name.
	asks := []ask{
		{method: "PUT", target: "/"}, {method: "DELETE", target: "/"}, {method: "GET", target: "/?list-type=2"},
		{method: "GET", target: "/?versioning"}, {method: "POST", target: "/?delete"},
		{method: "POST", target: "/new?uploads"}, {method: "PUT", target: "/new?partNumber=1&uploadId=1"},
		{method: "PUT", target: "/new", body: "text"}, {method: "PUT", target: "/new?x-id=PutObject"},
		{method: "PUT", target: "/new", header: []string{"X-Amz-Copy-Source: photos/album"}},
		{method: "PUT", target: "/dir/new", body: "text"}, {method: "GET", target: "/Photo.JPG"},
		{method: "GET", target: "/album?x-id=GetObject"}, {method: "DELETE", target: "/album"},
		{method: "PUT", target: "/album?acl", header: []string{"X-Amz-Acl: public-read"}},
		{method: "DELETE", target: "/album?tagging"},
	}
	// The gateway recognises these further requests as mistakes only if the host name looks like a
	// bucket followed by the name of a server, such as localhost or s3.example.org.
	more := []ask{
		{method: "PUT", target: "/new", header: []string{"Content-Type: text/plain"}},
		{method: "GET", target: "/photo.jpg", key: nobody},
	}
	for host, all := range map[string][]ask{
		"photos.example.org": asks, "photos.localhost:9000": append(more, asks...),
		"photos.s3.example.org": append(more, asks...),
	} {
		for _, a := range all {
			a.host = host
			if got := s.do(a); got.status < 400 || strings.Count(got.body, "to path style") != 1 {
				t.Errorf("%s %s at %s: got %d %s", a.method, a.target, host, got.status, got.body)
			}
		}
	}

	// No request has created a bucket or an object under the wrong reading of its path.
	s.want(404, "NoSuchBucket", ask{method: "GET", target: "/new"})
	s.want(404, "NoSuchKey", ask{method: "GET", target: "/album/new"})
}

// TestEndpointNamedLikeBucket checks that requests in path style work even if the endpoint's host
// name begins with the name of a bucket.
func TestEndpointNamedLikeBucket(t *testing.T) {
	t.Parallel()
	for _, host := range []string{"photos.example.org", "photos.localhost", "photos.s3.example.org"} {
		s := hostSite(t)
		for _, a := range []ask{
			{method: "GET", target: "/"}, {method: "PUT", target: "/new"}, {method: "PUT", target: "/new/k", body: "x"},
			{method: "GET", target: "/new/k"}, {method: "GET", target: "/new?list-type=2"},
			{method: "DELETE", target: "/new/k"}, {method: "DELETE", target: "/new?tagging"},
			{method: "DELETE", target: "/new"}, {method: "DELETE", target: "/photos/album"},
			{method: "DELETE", target: "/photos"},
		} {
			a.host = host
			if got := s.do(a); got.status > 204 {
				t.Errorf("%s %s at %s: got %d %s", a.method, a.target, host, got.status, got.body)
			}
		}
	}
}

// TestHostRevealsNoBucketOfOthers checks that the replies to bob do not depend on whether the host
// name begins with one of alice's buckets.
func TestHostRevealsNoBucketOfOthers(t *testing.T) {
	t.Parallel()
	s := hostSite(t)
	for _, host := range []string{"photos.localhost", "nothing.localhost", "photos.example.org"} {
		got := s.want(404, "NoSuchBucket", ask{method: "GET", target: "/dir/k", host: host, key: bob})
		if strings.Contains(got.body, "path style") {
			t.Errorf("%s: got %s", host, got.body)
		}
		s.want(200, "", ask{method: "PUT", target: "/bobs", host: host, key: bob})
		s.want(204, "", ask{method: "DELETE", target: "/bobs", host: host, key: bob})
	}
}

// TestHostRevealsNoKey sends a request whose path could be a bucket, or the key "album" in the
// bucket "photos" of its host name. A user who may not list "photos" must get no advice about the
// host name, because that advice would reveal that the key exists.
func TestHostRevealsNoKey(t *testing.T) {
	t.Parallel()
	s := hostSite(t)
	s.setIdentity(alice, `{"Effect":"Allow","Action":"s3:GetBucketLocation","Resource":"*"}`)
	s.want(403, "AccessDenied", ask{method: "DELETE", target: "/album?tagging", host: "photos.example.org"})
}

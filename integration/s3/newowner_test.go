package s3

import (
	"strings"
	"testing"
	"time"

	"ostor/gateway/admin"
)

// TestNewOwner gives a bucket of alice to bob. Neither alice nor carol, whom alice trusted, may do
// anything there, unless bob allows it.
func TestNewOwner(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/old", body: "x"})
	s.want(200, "", ask{method: "PUT", target: "/box?acl",
		header: []string{"X-Amz-Grant-Full-Control: id=" + s.carol.ID.String()}})
	upload := "/box/up?uploadId=" + s.want(200, "", ask{method: "POST", target: "/box/up?uploads"}).between("UploadId")
	manage[admin.Bucket](s, 200, "PATCH", "/buckets/box", `{"owner":"`+s.bob.ID.String()+`"}`)
	time.Sleep(2100 * time.Millisecond) // The gateway caches a bucket's record for a second.
	for _, a := range []ask{
		{method: "GET", target: upload}, {method: "DELETE", target: upload}, {method: "GET", target: "/box/old"},
		{method: "GET", target: "/box"}, {method: "GET", target: "/box", who: &s.carol},
		{method: "PUT", target: "/box/new", body: "x", who: &s.carol},
		{method: "DELETE", target: "/box/old", who: &s.carol},
		{method: "PUT", target: "/box?acl", who: &s.carol, header: []string{"X-Amz-Acl: public-read-write"}},
	} {
		s.want(403, "AccessDenied", a)
	}

	// Bob controls the old object and the upload, and can give alice access again.
	s.want(200, "", ask{method: "GET", target: "/box/old", who: &s.bob})
	s.want(204, "", ask{method: "DELETE", target: upload, who: &s.bob})
	s.want(200, "", ask{method: "PUT", target: "/box/new", body: "x", who: &s.bob,
		header: []string{"X-Amz-Grant-Read: id=" + s.alice.ID.String()}})
	s.want(200, "", ask{method: "GET", target: "/box/new"})
}

// TestNewOwnerDuringUpload gives a bucket to another account during a slow upload. If the upload
// succeeds, the object must belong to the new owner.
func TestNewOwnerDuringUpload(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	// With this bandwidth limit, the upload takes several seconds.
	manage[any](s, 200, "PATCH", "/users/"+s.alice.ID.String(), `{"limits":{"bytesIn":100000}}`)
	time.Sleep(1100 * time.Millisecond) // The gateway caches a bucket's record for a second.
	done := make(chan int)
	go func() {
		done <- s.do(ask{method: "PUT", target: "/box/big", body: strings.Repeat("x", 700000)}).status
	}()
	time.Sleep(300 * time.Millisecond) // Let the upload begin.
	manage[admin.Bucket](s, 200, "PATCH", "/buckets/box", `{"owner":"`+s.bob.ID.String()+`"}`)
	if <-done == 200 {
		s.newOwnerReads("/box/big")
	}
}

// TestNewOwnerCompletes lets the new owner complete an upload that the former one has begun.
func TestNewOwnerCompletes(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	up := "/box/up?uploadId=" + s.want(200, "", ask{method: "POST", target: "/box/up?uploads"}).between("UploadId")
	etag := s.want(200, "", ask{method: "PUT", target: up + "&partNumber=1", body: "x"}).header.Get("ETag")
	manage[admin.Bucket](s, 200, "PATCH", "/buckets/box", `{"owner":"`+s.bob.ID.String()+`"}`)
	time.Sleep(2500 * time.Millisecond) // The gateway caches a bucket's record for a second.
	s.want(200, "", ask{method: "POST", target: up, who: &s.bob, body: "<CompleteMultipartUpload><Part><PartNumber>1" +
		"</PartNumber><ETag>" + etag + "</ETag></Part></CompleteMultipartUpload>"})
	s.newOwnerReads("/box/up")
}

// newOwnerReads checks that bob, the new owner, can read target, and that alice cannot.
func (s *site) newOwnerReads(target string) {
	s.t.Helper()
	if got := s.do(ask{method: "GET", target: target, who: &s.bob}).status; got != 200 {
		s.t.Errorf("the new owner gets %d", got)
	}
	if got := s.do(ask{method: "GET", target: target}).status; got != 403 {
		s.t.Errorf("the former owner gets %d", got)
	}
}

package s3

import (
	"fmt"
	"strings"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
)

// TestCopyOutlivesItsSource copies an object, a part, and an object onto itself. Then the source is
// deleted or overwritten, and garbage is collected. The copy must stay readable.
func TestCopyOutlivesItsSource(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "moves large objects")
	s := newSite(t, 2, 2)
	s.bucket("box")
	// body is slightly larger than the smallest allowed part. Its first 1,000 bytes serve as a
	// source that is small enough to be embedded.
	body := strings.Repeat("copy me ", (cluster.MinPartBytes+80)/8)
	other := strings.Repeat("another ", 1000)
	put := func(key, body string) {
		t.Helper()
		s.want(200, "", ask{method: "PUT", target: "/box/" + key, body: body})
	}
	get := func(key, want string) {
		t.Helper()
		if got := s.want(200, "", ask{method: "GET", target: "/box/" + key}); got.body != want {
			t.Errorf("%s: got %d bytes, equal %v, want %d", key, len(got.body), got.body == want, len(want))
		}
	}
	for _, small := range []bool{true, false} {
		src := body
		if small {
			src = body[:1000]
		}
		for _, end := range []struct {
			name string
			do   func(key string)
		}{
			{"deleted", func(key string) { s.want(204, "", ask{method: "DELETE", target: "/box/" + key}) }},
			{"overwritten", func(key string) { put(key, other) }},
			{"copied onto itself", func(key string) {
				s.want(200, "", ask{method: "PUT", target: "/box/" + key,
					header: []string{"X-Amz-Copy-Source: /box/" + key, "X-Amz-Metadata-Directive: REPLACE"}})
			}},
		} {
			// Copy the source twice: as a whole object, and as the only part of an upload.
			key := fmt.Sprintf("src-%v-%s", small, strings.ReplaceAll(end.name, " ", "-"))
			put(key, src)
			s.want(200, "", ask{method: "PUT", target: "/box/" + key + ".copy",
				header: []string{"X-Amz-Copy-Source: /box/" + key}})
			id := s.want(200, "", ask{method: "POST", target: "/box/" + key + ".parts?uploads"}).between("UploadId")
			upload := "/box/" + key + ".parts?uploadId=" + id
			etag := s.want(200, "", ask{method: "PUT", target: upload + "&partNumber=1",
				header: []string{"X-Amz-Copy-Source: /box/" + key}}).between("ETag")

			// Delete or overwrite the source before the upload is completed.
			end.do(key)
			s.collect()
			s.want(200, "", ask{method: "POST", target: upload, body: completeXML(etag)})
			s.collect()
			get(key+".copy", src)
			get(key+".parts", src)
			if end.name == "copied onto itself" {
				get(key, src)
			}
			// The source must also stay readable when the copy is deleted.
			put(key, src)
			s.want(200, "", ask{method: "PUT", target: "/box/" + key + ".copy",
				header: []string{"X-Amz-Copy-Source: /box/" + key}})
			s.want(204, "", ask{method: "DELETE", target: "/box/" + key + ".copy"})
			s.collect()
			get(key, src)
		}
	}
}

// TestCopyLargestObject copies an object of nearly 5 GiB with 1001 parts, the last of which is
// empty. The other parts are all copies of one object, so the test needs little memory.
func TestCopyLargestObject(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "copies 1,000 parts")
	s := newSite(t, 2, 2)
	s.bucket("box")
	body := strings.Repeat("part", cluster.MinPartBytes/4)
	s.want(200, "", ask{method: "PUT", target: "/box/part", body: body})
	id := s.want(200, "", ask{method: "POST", target: "/box/large?uploads"}).between("UploadId")
	upload := "/box/large?uploadId=" + id
	etags := make([]string, 1001)
	for i := range 1000 {
		etags[i] = s.want(200, "", ask{method: "PUT", target: fmt.Sprint(upload, "&partNumber=", i+1),
			header: []string{"X-Amz-Copy-Source: /box/part"}}).between("ETag")
	}
	etags[1000] = s.want(200, "", ask{method: "PUT", target: upload + "&partNumber=1001"}).header.Get("Etag")
	s.want(200, "", ask{method: "POST", target: upload, body: completeXML(etags...)})
	s.want(204, "", ask{method: "DELETE", target: "/box/part"})

	// The copy must keep its size and its parts after the original is deleted and collected.
	s.want(200, "", ask{method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: /box/large"}})
	s.want(204, "", ask{method: "DELETE", target: "/box/large"})
	s.collect()
	size := fmt.Sprint(1000 * int64(cluster.MinPartBytes))
	if got := s.want(200, "", ask{method: "HEAD", target: "/box/copy"}).header.Get("Content-Length"); got != size {
		t.Errorf("the copy has %s bytes, want %s", got, size)
	}
	for _, part := range []int{1, 1000} {
		got := s.want(206, "", ask{method: "GET", target: fmt.Sprint("/box/copy?partNumber=", part)})
		if got.body != body || got.header.Get("X-Amz-Mp-Parts-Count") != "1001" {
			t.Errorf("part %d has %d bytes: %v", part, len(got.body), got.header)
		}
	}
}

package gateway

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"ostor/gateway/internal/content"
	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// formField returns one field of a multipart form whose boundary is "b".
func formField(name, value string) string {
	return "--b\r\nContent-Disposition: form-data; name=" + name + "\r\n\r\n" + value + "\r\n"
}

// formSite returns a site with the bucket "box", in which everybody may write.
func formSite(t *testing.T) *site {
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box", header: []string{"x-amz-acl: public-read-write"}})
	return s
}

// postForm sends a form with length as its Content-Length, or without that header if length is -1.
func (s *site) postForm(body io.Reader, length int) answer {
	r := httptest.NewRequest(http.MethodPost, "/box", body)
	r.Header.Set("Content-Type", "multipart/form-data; boundary=b")
	r.ContentLength = int64(length)
	if length < 0 {
		r.TransferEncoding = []string{"chunked"}
	}
	w := httptest.NewRecorder()
	s.gateway.ServeHTTP(w, r)
	return answer{w.Code, w.Header(), w.Body.String()}
}

// wantStored checks that the object servers have the given number of objects, and that no guard is
// left. name identifies the test case in a failure.
func (s *site) wantStored(name string, objects int) {
	s.t.Helper()
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	if len(s.cluster.bytes) != objects || len(s.cluster.guards) != 0 {
		s.t.Errorf("%s: %d objects and %d guards are left", name, len(s.cluster.bytes), len(s.cluster.guards))
	}
}

// numberedFile returns a text of size bytes whose lines all differ, so that a misplaced piece is
// noticed. Each line begins like the boundary of a form, to test the parser.
func numberedFile(size int) string {
	var b strings.Builder
	for b.Len() < size {
		// A line has 63 bytes, and shows its own offset.
		fmt.Fprintf(&b, "\r\n--bx%57d", b.Len())
	}
	// End with a dot, so that the text never ends with a piece of a boundary.
	return b.String()[:size-1] + "."
}

// TestFormsOfEverySize uploads files of several sizes by form, with and without encryption and
// Content-Length. The gateway cannot know the size of the file before the form ends, so the test
// also varies what follows the file.
func TestFormsOfEverySize(t *testing.T) {
	t.Parallel()
	s := formSite(t)
	const encryptionField = "x-amz-server-side-encryption"
	const noContentLength = -1
	usualEnd := "--b--\r\n"
	allEnds := []string{usualEnd, "--b--", "--b--\n", "--b--\r\nepilogue", formField("submit", "Upload") + usualEnd}
	for _, tc := range []struct {
		size int
		ends []string // the texts that follow the file in the form
	}{
		{1000, allEnds},
		{content.SmallBytes, []string{"--b--"}},
		{content.SmallBytes + 1, []string{usualEnd, "--b--"}},
		{content.SmallBytes + 4, allEnds},
		// Without Content-Length, the gateway stores this file in more than one temporary segment.
		{8*content.SmallBytes + 20, []string{usualEnd}},
	} {
		file := numberedFile(tc.size)
		sum := md5.Sum([]byte(file))
		fields := formField("key", "k") + formField("acl", "public-read") +
			formField("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
		for _, end := range tc.ends {
			for _, encryption := range []string{"", formField(encryptionField, "AES256")} {
				isEncrypted := encryption != ""
				form := fields + encryption + formField("file", file) + end
				for _, length := range []int{len(form), noContentLength} {
					name := fmt.Sprintf("%d bytes, end %q, length %d, encrypted %v", tc.size, end, length, isEncrypted)
					got := s.postForm(strings.NewReader(form), length)
					if got.status != 204 {
						t.Fatalf("%s: %+v", name, got)
					}

					// The file must be stored unchanged, as the only object. Without encryption,
					// its ETag is its MD5.
					etag := got.header["ETag"] //nolint:staticcheck // the gateway spells it so
					if !isEncrypted && etag[0] != fmt.Sprintf(`"%x"`, sum) {
						t.Fatalf("%s: %+v", name, got)
					}
					if read := s.do(ask{method: "GET", target: "/box/k", key: nobody}); read.body != file {
						t.Fatalf("%s: read %d other bytes, status %d", name, len(read.body), read.status)
					}
					s.wantStored(name, 1)
				}
			}
		}
	}

	// A file of unknown size is first stored in temporary segments, whose guards are dropped
	// afterwards. So the count of dropped guards shows whether segments were used. A form with
	// Content-Length and the usual end must not need them.
	if s.cluster.dropped == 0 {
		t.Error("no form needed segments")
	}
	before := s.cluster.dropped
	form := formField("key", "k") + formField("file", numberedFile(2*content.SmallBytes)) + usualEnd
	if got := s.postForm(strings.NewReader(form), len(form)); got.status != 204 || s.cluster.dropped != before {
		t.Errorf("a form that ends as usual was stored more than once: %+v", got)
	}
}

// TestBadFormsStoreNothing sends forms that break off, end wrongly, or have a wrong digest. Each
// must be refused, and leave no content or guard behind.
func TestBadFormsStoreNothing(t *testing.T) {
	t.Parallel()
	s := formSite(t)
	const noContentLength = -1
	otherMD5 := formField("Content-MD5", "rL0Y20xC+Fzt72VPzMSk2A==")
	for _, size := range []int{1000, 2 * content.SmallBytes} {
		start := formField("key", "k") + formField("file", numberedFile(size))
		form := start + formField("submit", "Upload") + "--b--\r\n"
		// check posts a body, and expects the error code and empty object servers.
		check := func(name, code string, body io.Reader, length int) {
			t.Helper()
			name = fmt.Sprintf("%s, %d bytes, length %d", name, size, length)
			if got := s.postForm(body, length); got.code() != code {
				t.Errorf("%s: got %d %s, want %s", name, got.status, got.code(), code)
			}
			s.wantStored(name, 0)
		}

		// Break the connection in the file, at its end, in the following boundary and field, and
		// before the last byte.
		for _, at := range []int{len(start) / 2, len(start) - 2, len(start) + 3, len(start) + 20, len(form) - 1} {
			for _, length := range []int{len(form), noContentLength} {
				check(fmt.Sprint("broken after ", at), "IncompleteBody",
					io.MultiReader(strings.NewReader(form[:at]), iotest.ErrReader(io.ErrUnexpectedEOF)), length)
			}
		}

		// These forms arrive completely, but have a wrong end or digest.
		for _, tc := range []struct{ name, code, form string }{
			{"no end", "MalformedPOSTRequest", start},
			{"half a boundary", "MalformedPOSTRequest", start + "--b-"},
			{"long end", "MalformedPOSTRequest", form + strings.Repeat("x", s3.MaxFormEnd)},
			{"digest", "BadDigest", otherMD5 + form},
			{"digest, no CRLF", "BadDigest", otherMD5 + start + "--b--"},
			{"digest, usual end", "BadDigest", otherMD5 + start + "--b--\r\n"},
		} {
			check(tc.name, tc.code, strings.NewReader(tc.form), len(tc.form))
			check(tc.name, tc.code, strings.NewReader(tc.form), noContentLength)
		}
	}

	// When the name server answers fault.NoBucket, the gateway runs the handler a second time. That
	// attempt must not store the unread rest of the file as if it were the whole file.
	form := formField("key", "k") + formField("file", numberedFile(2*content.SmallBytes)) + "--b--"
	s.cluster.onCreate = func() error {
		s.cluster.onCreate = nil
		return fault.NoBucket
	}
	if got := s.postForm(strings.NewReader(form), len(form)); got.status != 503 {
		t.Errorf("a second attempt: %+v", got)
	}
	s.wantStored("a second attempt", 0)
	s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/k"})
}

// TestRefusedFormEndsConnection checks that the reply to a refused form closes the connection. Only
// then does the server keep discarding the rest of the body, so that a browser which is still
// sending the file can read the error.
func TestRefusedFormEndsConnection(t *testing.T) {
	t.Parallel()
	form := formField("key", "k") + formField("x-amz-storage-class", "WRONG") +
		formField("file", numberedFile(4*content.SmallBytes)) + "--b--\r\n"
	got := formSite(t).postForm(strings.NewReader(form), len(form))
	if got.code() != "InvalidStorageClass" || got.header.Get("Connection") != "close" {
		t.Errorf("got %+v", got)
	}
}

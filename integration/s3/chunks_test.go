package s3

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	miniosigner "github.com/minio/minio-go/v7/pkg/signer"

	"ostor/gateway/s3"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// minioSHA256 adds the Close method that minio-go's signer requires of a hash.
type minioSHA256 struct{ hash.Hash }

func (minioSHA256) Close() {}

// streamed returns a PUT request with an aws-chunked body in signed chunks of 64 KiB. If trailer is
// true, a checksum follows the chunks. It also returns the encoded body in pieces: one for each
// chunk with data, and a last one with the empty chunk and any trailer.
func (s *site) streamed(target string, content []byte, trailer bool) (*http.Request, []string) {
	s.t.Helper()
	req := s.request(ask{method: "PUT", target: target})
	req.Body = io.NopCloser(bytes.NewReader(content))
	req.ContentLength = int64(len(content))
	if trailer {
		req.Trailer = http.Header{"X-Amz-Checksum-Crc32": {crc32Of(string(content))}}
	}

	// minio-go's signer reads URL.Path, and not URL.Opaque, which send needs afterwards.
	opaque := req.URL.Opaque
	req.URL.Opaque = ""
	req.URL.Path = target
	if path, query, ok := strings.Cut(target, "?"); ok {
		req.URL.Path = path
		req.URL.RawQuery = query
	}
	key := s.alice.Keys[0]
	const noToken = ""
	req = miniosigner.StreamingSignV4(req, key.AccessKey, key.Secret, noToken, "us-east-1", int64(len(content)),
		time.Now().UTC(), minioSHA256{sha256.New()})
	req.URL.Opaque = opaque
	wire, err := io.ReadAll(req.Body)
	must.Succeed(s.t, err)

	// Split the encoded body. A chunk is a header line, CRLF, the data and CRLF.
	var parts []string
	for rest := string(wire); rest != ""; {
		line, _, _ := strings.Cut(rest, "\r\n")
		size := 0
		if _, err := fmt.Sscanf(line, "%x;", &size); err != nil || size == 0 {
			parts = append(parts, rest)
			break
		}
		n := len(line) + 2 + size + 2
		parts = append(parts, rest[:n])
		rest = rest[n:]
	}
	return req, parts
}

// sendStream replaces the body of a request, and sends it with HTTP's chunked transfer encoding. It
// sends no Content-Length, because the gateway would then refuse a body shorter than
// x-amz-decoded-content-length without reading it.
func (s *site) sendStream(req *http.Request, body string) answer {
	req.Body = io.NopCloser(strings.NewReader(body))
	req.ContentLength = -1
	req.Trailer = nil
	req.TransferEncoding = nil
	return s.send(req)
}

// TestChunkAttacks tampers with the aws-chunked bodies of objects and parts. The gateway buffers
// the small bodies, and streams the large ones to the object servers while it verifies them. It
// must refuse each body, and leave no bytes behind.
func TestChunkAttacks(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 2)
	s.bucket("box")
	upload := s.want(200, "", ask{method: "POST", target: "/box/parts?uploads"}).between("UploadId")

	// An attack gets the pieces of a valid body, one for each chunk. The last piece is the empty
	// chunk. firstLine makes an attack that changes the first chunk with the function change. That
	// function gets the chunk's size in hex, and the rest of the chunk from the ";" on.
	firstLine := func(change func(size, rest string) string) func([]string) []string {
		return func(p []string) []string {
			size, rest, _ := strings.Cut(p[0], ";")
			p[0] = change(size, ";"+rest)
			return p
		}
	}
	attacks := []struct {
		name   string
		change func(parts []string) []string
		codes  string
	}{
		{"swapped", func(p []string) []string {
			p[0], p[1] = p[1], p[0]
			return p
		}, "SignatureDoesNotMatch"},
		{"doubled", func(p []string) []string { return slices.Insert(p, 0, p[0]) },
			"SignatureDoesNotMatch IncompleteBody"},
		{"first dropped", func(p []string) []string { return p[1:] }, "SignatureDoesNotMatch IncompleteBody"},
		{"last dropped", func(p []string) []string { return append(p[:len(p)-2], p[len(p)-1]) },
			"SignatureDoesNotMatch IncompleteBody"},
		// The end is the final empty chunk. "end cut" removes only its last CRLF.
		{"end dropped", func(p []string) []string { return p[:len(p)-1] }, "IncompleteBody"},
		{"end cut", func(p []string) []string {
			p[len(p)-1] = p[len(p)-1][:len(p[len(p)-1])-2]
			return p
		},
			"IncompleteBody"},
		{"something behind", func(p []string) []string { return append(p, "GET /box/evil HTTP/1.1\r\n\r\n") },
			"IncompleteBody"},
		{"end twice", func(p []string) []string { return append(p, p[len(p)-1]) }, "IncompleteBody"},
		{"byte changed", func(p []string) []string {
			// Replace the last byte of the second chunk's data, which comes before the closing
			// CRLF.
			p[1] = p[1][:len(p[1])-3] + "\x00" +
				p[1][len(p[1])-2:]
			return p
		}, "SignatureDoesNotMatch"},
		{"signature changed", firstLine(func(size, rest string) string {
			// rest[20] is a digit of the signature. It is replaced with a "0" or "1" that differs.
			return size + rest[:20] + string('0'+(rest[20]&1^1)) + rest[21:]
		}), "SignatureDoesNotMatch"},
		{"signature dropped", firstLine(func(size, rest string) string {
			return size + rest[len(";chunk-signature=")+64:]
		}), "IncompleteBody"},
		{"size with zeros", firstLine(func(size, rest string) string { return "000" + size + rest }), "IncompleteBody"},
		{"size with 0x", firstLine(func(size, rest string) string { return "0x" + size + rest }),
			"IncompleteBody SignatureDoesNotMatch"},
		{"size with +", firstLine(func(size, rest string) string { return "+" + size + rest }), "IncompleteBody"},
		{"size negative", firstLine(func(size, rest string) string { return "-" + size + rest }), "IncompleteBody"},
		{"size overflows", firstLine(func(_, rest string) string { return "ffffffffffffffff" + rest }),
			"IncompleteBody"},
		{"size too large", firstLine(func(size, rest string) string { return size + "0" + rest }), "IncompleteBody"},
		{"size too small", firstLine(func(size, rest string) string { return size[1:] + rest }),
			"IncompleteBody SignatureDoesNotMatch"},
		{"bare line feeds", func(p []string) []string {
			p[0] = strings.Replace(p[0], "\r\n", "\n", 1)
			return p
		},
			"IncompleteBody"},
		{"space before the extension", firstLine(func(size, rest string) string { return size + " " + rest }),
			"IncompleteBody"},
		{"two extensions", firstLine(func(size, rest string) string { return size + ";a=b" + rest }),
			"SignatureDoesNotMatch IncompleteBody"},
		{"plain body", func([]string) []string { return []string{"hello"} }, "IncompleteBody"},
		{"empty body", func([]string) []string { return nil }, "IncompleteBody"},
	}
	// These attacks change the last piece, which has the empty chunk and the trailer.
	onTrailers := []struct {
		name   string
		change func(end string) string
		codes  string
	}{
		{"trailer dropped", func(end string) string { return end[:strings.Index(end, "x-amz-checksum")] + "\r\n" },
			"MalformedTrailerError"},
		{"trailer changed", func(end string) string {
			i := strings.Index(end, "x-amz-checksum-crc32:") + len("x-amz-checksum-crc32:")
			// A CRC32 has 8 characters in base64.
			return end[:i] + crc32Of("another") + end[i+8:]
		}, "SignatureDoesNotMatch"},
		{"trailer's signature dropped", func(end string) string {
			return end[:strings.Index(end, "x-amz-trailer-signature")] + "\r\n"
		}, "MalformedTrailerError"},
		{"trailer's signature wrong", func(end string) string {
			i := strings.Index(end, "x-amz-trailer-signature:") + len("x-amz-trailer-signature:")
			return end[:i] + strings.Repeat("0", 64) + end[i+64:]
		}, "SignatureDoesNotMatch"},
		{"another trailer", func(end string) string {
			return strings.Replace(end, "x-amz-checksum-crc32:", "x-amz-checksum-sha1:", 1)
		}, "MalformedTrailerError"},
		{"metadata in the trailer", func(end string) string {
			return strings.Replace(end, "x-amz-trailer", "x-amz-meta-a:b\r\nx-amz-trailer", 1)
		}, "MalformedTrailerError"},
		{"acl behind the trailer", func(end string) string {
			return end[:len(end)-2] + "x-amz-acl:public-read\r\n\r\n"
		}, "MalformedTrailerError"},
	}

	tried := 0
	// A quick run tries only one attack in four.
	chosen := longtest.Sample(t, 4)
	for _, target := range []string{"/box/key", "/box/parts?partNumber=1&uploadId=" + upload} {
		// The gateway buffers the smaller size in full, and streams the larger one.
		for _, size := range []int{100_000, 300_000} {
			for _, trailer := range []bool{false, true} {
				good := content(size)
				for _, a := range attacks {
					if !chosen() {
						continue
					}
					req, parts := s.streamed(target, good, trailer)
					s.refused(fmt.Sprintf("%s of %d, trailer %v", a.name, size, trailer),
						s.sendStream(req, strings.Join(a.change(parts), "")), "PUT", strings.Fields(a.codes))
					tried++
				}
				for _, a := range onTrailers {
					if !trailer {
						break
					}
					req, parts := s.streamed(target, good, true)
					parts[len(parts)-1] = a.change(parts[len(parts)-1])
					s.refused(fmt.Sprintf("%s of %d", a.name, size), s.sendStream(req, strings.Join(parts, "")), "PUT",
						strings.Fields(a.codes))
					tried++
				}
			}
		}
	}

	// The attacks must have left no object, no part and no bytes.
	s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/key"})
	got := s.want(200, "", ask{method: "GET", target: "/box/parts?uploadId=" + upload})
	if strings.Contains(got.body, "<Part>") {
		t.Errorf("a part was stored: %s", got.body)
	}
	s.nothingLeft()

	// Without an attack, the same kinds of body are accepted.
	for _, trailer := range []bool{false, true} {
		req, parts := s.streamed("/box/key", content(300_000), trailer)
		if got := s.sendStream(req, strings.Join(parts, "")); got.status != 200 {
			t.Errorf("the valid body: got %d %s", got.status, got.body)
		}
		if got := s.want(200, "", ask{method: "GET", target: "/box/key"}); got.body != string(content(300_000)) {
			t.Errorf("the valid body was stored with other content")
		}
	}
	t.Logf("%d bodies", tried)
}

// TestAnnouncedLengths announces impossible lengths. The gateway must refuse them before it reads
// the body.
func TestAnnouncedLengths(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	// The body has 5 bytes. 5368709121 is one byte more than the 5 GiB that a PUT may have.
	for _, decoded := range []string{"-1", "+5", "0x5", "5368709121", "99999999999999999999", "", "5 5", "6"} {
		a := ask{method: "PUT", target: "/box/key", body: "hello",
			header: []string{"X-Amz-Content-Sha256: " + s3.StreamingUnsigned, "X-Amz-Trailer: x-amz-checksum-crc32",
				"X-Amz-Decoded-Content-Length: " + decoded}}
		want := "InvalidArgument"
		if decoded == "6" || decoded == "5368709121" { // more than the Content-Length
			want = "IncompleteBody"
		}
		// The first of the ways to sign is version 4 in the header.
		s.refused("a decoded length of "+decoded, s.send(ways[0].sign(s, a, &s.alice, time.Now())), "PUT",
			[]string{want})
	}

	// This request is anonymous, and sends no body. It fails for lack of rights while the bucket is
	// private, and for its length once the bucket is public.
	const tooLarge = "PUT /box/key HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5368709121\r\n" +
		"Expect: 100-continue\r\n\r\n"
	status, body := s.raw(tooLarge)
	if status != 403 || !strings.Contains(body, "AccessDenied") {
		t.Errorf("5 GiB from an unknown user: got %d %s", status, body)
	}
	s.want(200, "", ask{method: "PUT", target: "/box?acl", header: []string{"X-Amz-Acl: public-read-write"}})
	status, body = s.raw(tooLarge)
	if status != 400 || !strings.Contains(body, "EntityTooLarge") {
		t.Errorf("more than 5 GiB: got %d %s", status, body)
	}
	s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/key"})
}

package sigv4

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"ostor/gateway/s3"
)

// hashOf returns the SHA-256 of s in hex.
func hashOf(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:])
}

// TestMinioRequests verifies each kind of signature that minio-go makes, and reads the signed body.
func TestMinioRequests(t *testing.T) {
	t.Parallel()
	v := New(Options{Region: "eu-west-1"})
	now := time.Now()
	const noToken = "" // the requests have no session token
	body := strings.Repeat("0123456789", 20000)
	tests := []struct {
		name string
		sign func(r *http.Request) *http.Request
	}{
		{"header", func(r *http.Request) *http.Request {
			r.Header.Set("X-Amz-Content-Sha256", hashOf(body))
			return signer.SignV4(*r, exampleKey, exampleSecret, noToken, "eu-west-1")
		}},
		{"unsigned payload", func(r *http.Request) *http.Request {
			r.Header.Set("X-Amz-Content-Sha256", s3.UnsignedPayload)
			return signer.SignV4(*r, exampleKey, exampleSecret, noToken, "eu-west-1")
		}},
		{"presigned", func(r *http.Request) *http.Request {
			const validSeconds = 600
			return signer.PreSignV4(*r, exampleKey, exampleSecret, noToken, "eu-west-1", validSeconds)
		}},
		{"signed chunks", func(r *http.Request) *http.Request {
			return signer.StreamingSignV4(r, exampleKey, exampleSecret, noToken, "eu-west-1", int64(len(body)),
				now.UTC(), newSHA256())
		}},
		{"signed trailer", func(r *http.Request) *http.Request {
			r.Trailer = http.Header{"X-Amz-Checksum-Crc32c": {s3.SumChecksum(s3.ChecksumCRC32C, []byte(body)).Text(0)}}
			return signer.StreamingSignV4(r, exampleKey, exampleSecret, noToken, "eu-west-1", int64(len(body)),
				now.UTC(), newSHA256())
		}},
		{"unsigned trailer", func(r *http.Request) *http.Request {
			r.Header.Set("X-Amz-Content-Sha256", s3.StreamingUnsigned)
			trailer := http.Header{"X-Amz-Checksum-Crc64nvme": {s3.SumChecksum(s3.ChecksumCRC64NVME,
				[]byte(body)).Text(0)}}
			return signer.SignV4Trailer(*r, exampleKey, exampleSecret, noToken, "eu-west-1", trailer)
		}},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			r, err := http.NewRequest("PUT", "http://s3.example.com/bucket/dir/a%20b%2Bc%C3%A4",
				strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			signed := tc.sign(r)
			signed.Trailer = nil // minio-go has already written the trailer into the body
			// Encoding may have changed the length of the body, so read it and set the real length.
			content, err := io.ReadAll(signed.Body)
			if err != nil {
				t.Fatal(err)
			}
			signed.Body = io.NopCloser(bytes.NewReader(content))
			signed.ContentLength = int64(len(content))
			got := arrive(t, signed)
			sig, err := v.Verify(got, now, exampleLookup)
			if err != nil {
				t.Fatalf("Verify: %v\n%v", err, got.Header)
			}
			const maxBytes = 1 << 30
			b, err := s3.OpenBody(got, sig, maxBytes)
			if err != nil {
				t.Fatalf("OpenBody: %v", err)
			}
			if text, err := io.ReadAll(b); err != nil || string(text) != body {
				t.Errorf("read %d bytes, %v", len(text), err)
			}
		})
	}
}

// TestPathStyles checks that a client may sign the path in Amazon's encoding or as it sends it.
func TestPathStyles(t *testing.T) {
	t.Parallel()
	v := New(Options{})
	for _, path := range []string{"/a%2Fb", "/a%2fb", "/caf%C3%a9", "/(x)%7E"} {
		// Sign the path as it is sent, and then in Amazon's encoding, for which "" stands.
		for _, canonical := range []string{path, ""} {
			r, err := http.ReadRequest(bufio.NewReader(strings.NewReader("GET " + path +
				" HTTP/1.1\r\nHost: h\r\nX-Amz-Date: 20130524T000000Z\r\n" +
				"X-Amz-Content-Sha256: UNSIGNED-PAYLOAD\r\n\r\n")))
			if err != nil {
				t.Fatal(err)
			}
			if canonical == "" {
				const keepSlash = true
				canonical = string(appendEncoded(nil, r.URL.Path, keepSlash))
			}
			signByHand(r, canonical)
			if _, err := v.Verify(r, exampleTime, exampleLookup); err != nil {
				t.Errorf("%s signed as %s: %v", path, canonical, err)
			}
		}
	}

	// A signature over an empty path must not be valid for /key.
	r := request(t, "GET /key HTTP/1.1\nHost: h\nX-Amz-Date: 20130524T000000Z\n"+
		"X-Amz-Content-Sha256: UNSIGNED-PAYLOAD\n", "")
	signByHand(r, "")
	if _, err := v.Verify(r, exampleTime, exampleLookup); !errors.Is(err, s3.ErrSignatureDoesNotMatch) {
		t.Errorf("signed without a path: %v", err)
	}
}

// TestNoBody checks a request whose client has signed Content-Length: 0, but which arrives without
// that header, as it does through FastCGI.
func TestNoBody(t *testing.T) {
	t.Parallel()
	r := request(t, "PUT /key HTTP/1.1\nHost: h\nX-Amz-Date: 20130524T000000Z\n"+
		"X-Amz-Content-Sha256: UNSIGNED-PAYLOAD\n", "")
	signByHand(r, "/key", "content-length:0")
	if _, err := New(Options{}).Verify(r, exampleTime, exampleLookup); err != nil {
		t.Error(err)
	}
}

// signByHand signs a request without a query, as if it had the given path. It builds the canonical
// request as Amazon's documentation says, without the code under test. The parameter "first" has
// additional header lines as "name:value", which must sort before "host".
func signByHand(r *http.Request, path string, first ...string) {
	headers := append(first, "host:"+r.Host, "x-amz-content-sha256:UNSIGNED-PAYLOAD", "x-amz-date:20130524T000000Z")
	names := make([]string, len(headers))
	for i, line := range headers {
		names[i], _, _ = strings.Cut(line, ":")
	}
	signed := strings.Join(names, ";")
	text := r.Method + "\n" + path + "\n\n" + strings.Join(headers, "\n") + "\n\n" + signed + "\nUNSIGNED-PAYLOAD"
	key := signingKey(exampleSecret, "20130524", "us-east-1", serviceS3)
	var mac [sha256.Size]byte
	hmacSHA256(&mac, key[:], []byte(
		"AWS4-HMAC-SHA256\n20130524T000000Z\n20130524/us-east-1/s3/aws4_request\n"+hashOf(text)))
	r.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 "+
		"Credential=%s/20130524/us-east-1/s3/aws4_request,"+
		"SignedHeaders=%s,Signature=%x", exampleKey, signed, mac))
}

// TestDateHeader signs requests that have a Date header instead of x-amz-date, in all formats that
// clients use.
func TestDateHeader(t *testing.T) {
	t.Parallel()
	key := signingKey(exampleSecret, "20130524", "us-east-1", serviceS3)
	for _, date := range []string{
		"Fri, 24 May 2013 00:00:00 GMT", "Fri, 24 May 2013 00:00:00 -0000", "Fri, 24 May 2013 02:00:00 +0200",
		"20130524T000000Z", "2013-05-24T00:00:00Z",
	} {
		r := request(t, "GET / HTTP/1.1\nHost: h\nDate: "+date+"\nX-Amz-Content-Sha256: UNSIGNED-PAYLOAD\n", "")
		// The canonical request has the date as it is sent, but the string to sign always has the
		// short form of ISO 8601.
		text := strings.Join([]string{
			"GET", "/", "", "date:" + date, "host:h", "x-amz-content-sha256:UNSIGNED-PAYLOAD", "",
			"date;host;x-amz-content-sha256", "UNSIGNED-PAYLOAD",
		}, "\n")
		var mac [sha256.Size]byte
		toSign := "AWS4-HMAC-SHA256\n20130524T000000Z\n20130524/us-east-1/s3/aws4_request\n" + hashOf(text)
		hmacSHA256(&mac, key[:], []byte(toSign))
		r.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/20130524/us-east-1/s3/aws4_request, "+
			"SignedHeaders=date;host;x-amz-content-sha256, Signature=%x", exampleKey, mac))
		if _, err := New(Options{}).Verify(r, exampleTime, exampleLookup); err != nil {
			t.Errorf("%s: %v", date, err)
		}
	}
}

// TestRegions checks which options accept a request that is signed for us-east-1.
func TestRegions(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		o  Options
		ok bool
	}{{Options{}, true}, {Options{Region: "us-east-1"}, true}, {Options{Region: "eu-west-1"}, false},
		{Options{Region: "eu-west-1", AnyRegion: true}, true}} {
		_, err := New(tc.o).Verify(signed(t, "GET", "/", "", nil), exampleTime, exampleLookup)
		if (err == nil) != tc.ok {
			t.Errorf("%+v: %v", tc.o, err)
		}
	}
}

// TestKeyCache checks that the cache returns the right keys and does not exceed its limit.
func TestKeyCache(t *testing.T) {
	t.Parallel()
	var c keyCache
	for i := range 3 * maxKeys {
		// Cycle through one more key than the two generations can hold, so that keys are evicted.
		id := fmt.Sprint(i % (2*maxKeys + 1))
		want := signingKey("secret"+id, "20130524", "r", serviceS3)
		if got := c.get(id, "secret"+id, "20130524", "r", serviceS3); got.key != want {
			t.Fatalf("key %s is wrong", id)
		}
		if n := len(c.young) + len(c.old); n > 2*maxKeys {
			t.Fatalf("%d keys in the cache", n)
		}
	}
}

// TestKeyCacheKeeps checks that a key in use stays in the cache, and that a cached key is not used
// for another secret.
func TestKeyCacheKeeps(t *testing.T) {
	t.Parallel()
	var c keyCache
	get := func(id, secret string) *cachedKey { return c.get(id, secret, "20130524", "r", serviceS3) }
	first := get("a", "secret")

	// The key "a" is used twice in each generation, while other keys turn the cache over twice.
	for i := range 2 * maxKeys {
		if i%(maxKeys/2) == 0 && get("a", "secret") != first {
			t.Fatalf("the key was derived again after %d others", i)
		}
		get(fmt.Sprint(i), "")
	}

	// Fill the cache until "a" is only in the old generation. Then ask for it with another secret.
	for range maxKeys {
		if c.young[keyID{"a", "20130524", "r", serviceS3}] == nil {
			break
		}
		get(fmt.Sprint(len(c.young), "x"), "")
	}
	if got := get("a", "other"); got.key != signingKey("other", "20130524", "r", serviceS3) {
		t.Error("the key belongs to an old secret")
	}
}

// FuzzVerify checks that no request is accepted when its sender does not know the secret.
func FuzzVerify(f *testing.F) {
	const date = "20130524T000000Z"
	f.Add("AWS4-HMAC-SHA256 "+credential+"SignedHeaders=host;x-amz-content-sha256;x-amz-date,Signature="+
		strings.Repeat("0", 64), "a=b&c", "/a%2F", date, s3.UnsignedPayload)
	f.Add("", "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=a%2F20130524%2Fus-east-1%2Fs3%2Faws4_request&"+
		"X-Amz-Date=20130524T000000Z&X-Amz-Expires=1&X-Amz-SignedHeaders=host&"+
		"X-Amz-Signature="+strings.Repeat("0", 64), "/", "", "")
	f.Add("AWS4-HMAC-SHA256 Credential=,SignedHeaders=,Signature=", "%", "", date, s3.StreamingPayload)
	v := New(Options{AnyRegion: true})
	f.Fuzz(func(t *testing.T, auth, query, path, date, payload string) {
		r, err := http.NewRequest("GET", "http://h/", nil)
		if err != nil {
			t.Skip()
		}
		r.URL.Path = path
		r.URL.RawQuery = query
		for name, value := range map[string]string{"X-Amz-Date": date, "X-Amz-Content-Sha256": payload,
			"Authorization": auth} {
			if value != "" {
				r.Header.Set(name, value)
			}
		}
		sig, err := v.Verify(r, exampleTime, exampleLookup)
		if err == nil {
			t.Errorf("accepted %+v without the secret", sig)
			return
		}
		if _, ok := errors.AsType[*s3.Error](err); !ok {
			t.Errorf("%v is not an S3 error", err)
		}
	})
}

// FuzzTamper changes a signed request. If it is still accepted, everything that the signature
// covers must be unchanged.
func FuzzTamper(f *testing.F) {
	f.Add("GET", "/dir/k%20ey", "/dir/k ey", "prefix=a%2Fb&acl=", "X-Amz-Meta-A", "b", false)
	f.Add("PUT", "/dir/k%20ey", "/dir/k ey", "acl=&prefix=a/b", "X-Amz-Copy-Source", "/box/secret", true)
	v := New(Options{})
	f.Fuzz(func(t *testing.T, method, rawPath, path, query, name, value string, presigned bool) {
		const target = "/dir/k%20ey?acl&prefix=a%2Fb"
		meta := func(r *http.Request) { r.Header.Set("X-Amz-Meta-A", "b") }
		r := signed(t, "GET", target, "", meta)
		if presigned {
			// The URL is valid for 60 seconds.
			r = presignedRequest(t, "GET", target, "60", meta)
		}
		if _, err := v.Verify(r, exampleTime, exampleLookup); err != nil {
			t.Fatalf("as signed: %v", err)
		}
		before := r.Header.Clone()
		wantPath := r.URL.Path
		wantQuery := r.URL.Query()

		// Change the request, but keep the parameters of a presigned signature.
		r.Method = method
		r.URL.Path = path
		r.URL.RawPath = rawPath
		if _, signature, ok := strings.Cut(r.URL.RawQuery, "&X-Amz-"); ok {
			query += "&X-Amz-" + signature
		}
		r.URL.RawQuery = query
		name = http.CanonicalHeaderKey(name)
		if name != "" && name != "Authorization" {
			r.Header.Set(name, value)
		}
		if _, err := v.Verify(r, exampleTime, exampleLookup); err != nil {
			return
		}

		// The changed request was accepted, so it must mean the same as the signed request.
		if method != "GET" && method != "" {
			t.Errorf("accepted the method %s", method)
		}
		got, err := url.ParseQuery(query)
		if err == nil {
			for key := range wantQuery {
				if len(got[key]) != 1 || got.Get(key) != wantQuery.Get(key) {
					t.Errorf("accepted the query %q for %v", query, wantQuery)
				}
			}
		}
		if len(got) > len(wantQuery) {
			t.Errorf("accepted the query %q for %v", query, wantQuery)
		}
		// The client may have signed the raw path. That path must then name the same object.
		sent, err := url.PathUnescape(rawPath)
		sameRawPath := err == nil && sent == wantPath
		if path != wantPath && !sameRawPath {
			t.Errorf("accepted the path %q, %q for %q", path, rawPath, wantPath)
		}
		// No x-amz-* header may have been added or changed, apart from a few harmless ones. Add
		// these to the map "before" first, so that the comparison accepts them.
		for key, values := range r.Header {
			for param := range wantQuery {
				if presigned && strings.EqualFold(param, key) {
					// A header may repeat a signed query parameter.
					before.Set(key, wantQuery.Get(param))
				}
			}
			if presigned && key == payloadHeader {
				// The header may repeat UNSIGNED-PAYLOAD, with which the URL was signed.
				before.Set(key, s3.UnsignedPayload)
			}
			isChanged := strings.Join(values, ",") != strings.Join(before[key], ",")
			onlySpaceDiffers := strings.TrimSpace(value) == before.Get(key)
			if strings.HasPrefix(key, "X-Amz-") && isChanged && !onlySpaceDiffers {
				t.Errorf("accepted %s: %q", key, values)
			}
		}
	})
}

// FuzzSignedChunks changes a body with signed chunks. If it is still accepted, its content must be
// unchanged.
func FuzzSignedChunks(f *testing.F) {
	// A seed has the content, the size of its chunks, the offset of the change, the bits to flip,
	// the number of bytes to drop, and whether the body has a trailer.
	f.Add([]byte("some content"), 5, 3, byte(1), 0, true)
	f.Add([]byte("some content"), 5, 0, byte(0), 0, true)
	f.Add([]byte("some content"), 5, 40, byte(0), 20, false)
	const minChunkBytes = 8192 // Only the last chunk with data may be smaller.
	f.Add(bytes.Repeat([]byte("x"), 2*minChunkBytes+1), minChunkBytes, 0, byte(0), 0, true)
	key := signingKey(exampleSecret, "20130524", "us-east-1", serviceS3)
	a := authorization{date: "20130524", region: "us-east-1", service: "s3", time: "20130524T000000Z"}
	f.Fuzz(func(t *testing.T, content []byte, step, at int, flip byte, drop int, trailer bool) {
		if step < 1 || at < 0 || drop < 0 || len(content) > 1<<15 {
			t.Skip()
		}

		// Build a signed body. sign returns the first line of a chunk with the given data.
		signer := newChain(key, &a)
		sign := func(data []byte) string {
			sum := sha256.Sum256(data)
			signer.VerifyChunk(&sum, nil) // fails, but leaves the right signature in signer.last
			return fmt.Sprintf("%x;chunk-signature=%x\r\n", len(data), signer.last)
		}
		var wire []byte
		for rest := content; len(rest) > 0; {
			n := min(step, len(rest))
			wire = append(wire, sign(rest[:n])...)
			wire = append(wire, rest[:n]...)
			wire = append(wire, "\r\n"...)
			rest = rest[n:]
		}
		wire = append(wire, sign(nil)...) // the empty last chunk
		o := s3.BodyOptions{Size: int64(len(content)), Payload: s3.PayloadChunked}
		if trailer {
			o.Payload = s3.PayloadChunkedTrailer
			o.Trailer = s3.ChecksumCRC32
			line := "x-amz-checksum-crc32:" + s3.SumChecksum(s3.ChecksumCRC32, content).Text(0)
			sum := sha256.Sum256([]byte(line + "\n"))
			signer.VerifyTrailer(&sum, nil) // also leaves the right signature in signer.last
			wire = append(wire, fmt.Sprintf("%s\r\nx-amz-trailer-signature:%x\r\n", line, signer.last)...)
		}
		wire = append(wire, "\r\n"...)

		// Flip bits in the byte whose offset is the parameter "at". Then remove bytes from that
		// offset on.
		changed := bytes.Clone(wire)
		if at < len(changed) {
			changed[at] ^= flip
			changed = append(changed[:at], changed[min(len(changed), at+drop):]...)
		}

		// Read the changed body with a new verifier.
		o.Chunks = newChain(key, &a)
		got, err := io.ReadAll(s3.NewBody(bytes.NewReader(changed), o))
		hasValidSizes := step >= minChunkBytes || step >= len(content)
		switch {
		case err == nil && !bytes.Equal(got, content):
			t.Fatalf("accepted %q for %q", got, content)
		case err != nil && hasValidSizes && bytes.Equal(changed, wire):
			t.Fatalf("%v for a body as it was signed", err)
		case err != nil:
			if _, ok := errors.AsType[*s3.Error](err); !ok {
				t.Fatalf("%v is not an S3 error", err)
			}
		}
	})
}

func BenchmarkVerifyHeader(b *testing.B) {
	v := New(Options{})
	r := signed(b, "PUT", "/bucket/dir/key-000001?x-id=PutObject", "body", func(r *http.Request) {
		r.Header.Set("Content-Type", "application/octet-stream")
		r.Header.Set("X-Amz-Checksum-Crc32", "AAAAAA==")
		r.Header.Set("X-Amz-Sdk-Checksum-Algorithm", "CRC32")
		r.Header.Set("Amz-Sdk-Request", "attempt=1; max=3")
	})
	b.ReportAllocs()
	for b.Loop() {
		if _, err := v.Verify(r, exampleTime, exampleLookup); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkVerifyPresigned(b *testing.B) {
	v := New(Options{})
	r := presignedRequest(b, "GET", "/bucket/dir/key-000001", "60", nil)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := v.Verify(r, exampleTime, exampleLookup); err != nil {
			b.Fatal(err)
		}
	}
}

// sha256Hasher implements the hash interface of minio-go.
type sha256Hasher struct{ hash.Hash }

func (sha256Hasher) Close() {}

func newSHA256() sha256Hasher { return sha256Hasher{sha256.New()} }

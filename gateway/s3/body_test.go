package s3

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"ostor/internal/testkit/testseed"
)

// put returns a PUT request with the body text, as net/http passes it to a server. headers has
// names and values in turn.
func put(text string, headers ...string) *http.Request {
	r := &http.Request{Method: "PUT", Header: http.Header{}, ContentLength: int64(len(text)),
		Body: io.NopCloser(strings.NewReader(text))}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	return r
}

func b64(b []byte) string { return base64.StdEncoding.EncodeToString(b) }

// TestBody opens and reads anonymous requests with valid and invalid digests, checksums and
// trailers. Each must give the expected error, or else the right size and ETag.
func TestBody(t *testing.T) {
	t.Parallel()
	const text = "Welcome to Amazon S3."
	const shaText = "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072"
	sum := md5.Sum([]byte(text))
	crc := SumChecksum(ChecksumCRC32, []byte(text)).Text(0)
	// chunked returns an unsigned aws-chunked body with one chunk of text, and the given trailer.
	chunked := func(text, trailer string) string {
		return fmt.Sprintf("%x\r\n%s\r\n0\r\n%s\r\n", len(text), text, trailer)
	}
	tests := []struct {
		name    string
		body    string
		headers []string
		want    error // the error of OpenBody or of Read; nil for a valid request
	}{
		{"plain", text, nil, nil},
		{"empty", "", nil, nil},
		{"empty with its hash", "", []string{"X-Amz-Content-Sha256",
			"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"}, nil},
		{"empty with another hash", "", []string{"X-Amz-Content-Sha256", shaText}, ErrXAmzContentSHA256Mismatch},
		{"empty with another MD5", "", []string{"Content-Md5", b64(sum[:])}, ErrBadDigest},
		{"unsigned", text, []string{"X-Amz-Content-Sha256", UnsignedPayload}, nil},
		{"sha256", text, []string{"X-Amz-Content-Sha256", shaText}, nil},
		{"sha256 of another", text + "x", []string{"X-Amz-Content-Sha256", shaText}, ErrXAmzContentSHA256Mismatch},
		{"sha256 malformed", text, []string{"X-Amz-Content-Sha256", shaText[1:]}, ErrInvalidArgument},
		{"sha256 and more", text, []string{"X-Amz-Content-Sha256", shaText + "00"}, ErrInvalidArgument},
		{"sha256 not hex", text, []string{"X-Amz-Content-Sha256", "z" + shaText[1:]}, ErrInvalidArgument},
		{"MD5", text, []string{"Content-Md5", b64(sum[:])}, nil},
		{"MD5 of another", text + "x", []string{"Content-Md5", b64(sum[:])}, ErrBadDigest},
		{"MD5 in hex", text, []string{"Content-Md5", hex.EncodeToString(sum[:])}, ErrInvalidDigest},
		{"MD5 short", text, []string{"Content-Md5", b64(sum[:15])}, ErrInvalidDigest},
		{"MD5 empty", text, []string{"Content-Md5", ""}, ErrInvalidDigest},
		{"MD5 twice", text, []string{"Content-Md5", b64(sum[:]), "Content-Md5", b64(sum[:])}, ErrInvalidDigest},
		{"checksum", text, []string{"X-Amz-Checksum-Crc32", crc}, nil},
		{"checksum and its name", text, []string{"X-Amz-Checksum-Crc32", crc, "X-Amz-Sdk-Checksum-Algorithm", "CRC32"},
			nil},
		{"checksum and another name", text, []string{"X-Amz-Checksum-Crc32", crc, "X-Amz-Sdk-Checksum-Algorithm",
			"SHA1"}, ErrInvalidRequest},
		{"checksum's name only", text, []string{"X-Amz-Sdk-Checksum-Algorithm", "CRC32"}, ErrInvalidRequest},
		{"checksum's name unknown", text, []string{"X-Amz-Sdk-Checksum-Algorithm", "CRC33"}, ErrInvalidRequest},
		{"checksum of another", text + "x", []string{"X-Amz-Checksum-Crc32", crc}, ErrBadDigest},
		{"checksum malformed", text, []string{"X-Amz-Checksum-Crc32", "????"}, ErrBadDigest},
		{"checksum short", text, []string{"X-Amz-Checksum-Crc32", "AAAA"}, ErrBadDigest},
		{"checksum composite", text, []string{"X-Amz-Checksum-Crc32", crc + "-1"}, ErrBadDigest},
		{"checksum empty", text, []string{"X-Amz-Checksum-Crc32", ""}, ErrBadDigest},
		{"checksum unknown", text, []string{"X-Amz-Checksum-Crc33", "AAAAAA=="}, ErrInvalidRequest},
		{"two checksums", text, []string{"X-Amz-Checksum-Crc32", crc, "X-Amz-Checksum-Sha1",
			SumChecksum(ChecksumSHA1, []byte(text)).Text(0)}, ErrInvalidRequest},
		{"a checksum twice", text, []string{"X-Amz-Checksum-Crc32", crc, "X-Amz-Checksum-Crc32", crc},
			ErrInvalidRequest},
		{"checksum requests that are no values", text, []string{"X-Amz-Checksum-Mode", "ENABLED",
			"X-Amz-Checksum-Algorithm", "CRC32", "X-Amz-Checksum-Type", "FULL_OBJECT"}, nil},
		{"trailer without one", text, []string{"X-Amz-Trailer", "x-amz-checksum-crc32"}, ErrInvalidRequest},
		{"signed chunks of an anonymous request", "0\r\n\r\n", []string{"X-Amz-Content-Sha256", StreamingPayload,
			"X-Amz-Decoded-Content-Length", "0"}, ErrInvalidRequest},
		{"signed chunks of SigV4A", "", []string{"X-Amz-Content-Sha256", "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD"},
			ErrNotImplemented},
		{"too large", strings.Repeat("x", 1<<20+1), nil, ErrEntityTooLarge},

		// These bodies are aws-chunked. The argument of unsigned is the decoded length, and text
		// has 21 bytes.
		{"trailer", chunked(text, "x-amz-checksum-crc32:"+crc+"\r\n"), unsigned("21"), nil},
		{"trailer in capitals and with space", chunked(text, "X-Amz-Checksum-CRC32 : "+crc+"\t\r\n"), unsigned("21"),
			nil},
		{"trailer of another", chunked(text, "x-amz-checksum-crc32:AAAAAA==\r\n"), unsigned("21"), ErrBadDigest},
		{"trailer malformed", chunked(text, "x-amz-checksum-crc32:AAAA\r\n"), unsigned("21"), ErrBadDigest},
		// The SDK for C++ ends an empty body with two chunks of size 0, which is accepted only for
		// an empty body.
		{"empty with two ends", chunked("", "x-amz-checksum-crc32:AAAAAA==\r\n"), unsigned("0"), nil},
		{"empty with two ends and another checksum", chunked("", "x-amz-checksum-crc32:"+crc+"\r\n"), unsigned("0"),
			ErrBadDigest},
		{"two ends after data", chunked(text, "\r\n0\r\nx-amz-checksum-crc32:"+crc+"\r\n"), unsigned("21"),
			ErrMalformedTrailer},
		{"trailer absent", chunked(text, ""), unsigned("21"), ErrMalformedTrailer},
		{"trailer without colon", chunked(text, "x-amz-checksum-crc32\r\n"), unsigned("21"), ErrMalformedTrailer},
		{"trailer not announced", chunked(text, "x-amz-checksum-sha1:AAAAAA==\r\n"), unsigned("21"),
			ErrMalformedTrailer},
		{"trailer with a signature in an unsigned body",
			chunked(text, "x-amz-checksum-crc32:"+crc+"\r\nx-amz-trailer-signature:"+strings.Repeat("0", 64)+"\r\n"),
			unsigned("21"), ErrMalformedTrailer},
		{"trailer too long", chunked(text, "x-amz-checksum-crc32:"+strings.Repeat("A", 5000)+"\r\n"), unsigned("21"),
			ErrIncompleteBody},
		{"trailer with an empty value, and again", chunked(text, "x-amz-checksum-crc32:\r\nx-amz-checksum-crc32:"+crc+
			"\r\n"), unsigned("21"), ErrMalformedTrailer},
		{"trailer twice", chunked(text, strings.Repeat("x-amz-checksum-crc32:"+crc+"\r\n", 2)), unsigned("21"),
			ErrMalformedTrailer},
		// The list from unsigned is cut to [:4] to leave out X-Amz-Trailer, and to [:2] to leave
		// out the decoded length too.
		{"no announcement and no trailer", chunked(text, ""), unsigned("21")[:4], nil},
		{"no announcement, but a trailer", chunked(text, "x-amz-checksum-crc32:"+crc+"\r\n"), unsigned("21")[:4],
			ErrMalformedTrailer},
		{"announcement of metadata", chunked(text, ""), append(unsigned("21")[:4:4], "X-Amz-Trailer", "x-amz-meta-a"),
			ErrInvalidRequest},
		{"announcement and header", chunked(text, ""), append(unsigned("21"), "X-Amz-Checksum-Crc32", crc),
			ErrInvalidRequest},
		{"decoded length absent", chunked(text, ""), unsigned("21")[:2], ErrMissingContentLength},
		{"decoded length too small", chunked(text, "x-amz-checksum-crc32:"+crc+"\r\n"), unsigned("20"),
			ErrIncompleteBody},
		{"decoded length too large", chunked(text, "x-amz-checksum-crc32:"+crc+"\r\n"), unsigned("22"),
			ErrIncompleteBody},
		{"decoded length larger than the encoded", chunked(text, ""), unsigned("21000"), ErrIncompleteBody},
		{"decoded length negative", chunked(text, ""), unsigned("-1"), ErrInvalidArgument},
		{"decoded length signed", chunked(text, ""), unsigned("+21"), ErrInvalidArgument},
		{"decoded length overflows", chunked(text, ""), unsigned("99999999999999999999"), ErrInvalidArgument},
		{"decoded length twice", chunked(text, ""), append(unsigned("21"), "X-Amz-Decoded-Content-Length", "21"),
			ErrInvalidArgument},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			const maxBytes = 1 << 20
			b, err := OpenBody(put(tc.body, tc.headers...), nil, maxBytes)
			var got []byte
			if err == nil {
				got, err = io.ReadAll(b)
			}
			if !errors.Is(err, tc.want) {
				t.Fatalf("read %q, error %v, want %v", got, err, tc.want)
			}
			if err != nil {
				// If Read has failed, and not OpenBody, the next Read must fail in the same way.
				if b != nil {
					if _, again := b.Read(make([]byte, 1)); !errors.Is(again, tc.want) {
						t.Errorf("the next Read returned %v, want the same error", again)
					}
				}
				return
			}
			if n := b.Size(); n != int64(len(got)) || b.ETag() != hexMD5(got) {
				t.Errorf("size %d, ETag %s for %q", n, b.ETag(), got)
			}
		})
	}
}

// unsigned returns the headers of a STREAMING-UNSIGNED-PAYLOAD-TRAILER request, as names and values
// in turn. The three headers give the payload mode, the decoded length, and the announcement of a
// CRC32 in the trailer. Tests slice the list to leave out the last headers.
func unsigned(decoded string) []string {
	return []string{"X-Amz-Content-Sha256", StreamingUnsigned, "X-Amz-Decoded-Content-Length", decoded, "X-Amz-Trailer",
		"x-amz-checksum-crc32"}
}

func hexMD5(b []byte) string {
	sum := md5.Sum(b)
	return hex.EncodeToString(sum[:])
}

// TestChunkGrammar checks that aws-chunked bodies are parsed strictly. A body that another parser
// could read differently must be refused.
func TestChunkGrammar(t *testing.T) {
	t.Parallel()
	const incomplete = "IncompleteBody"
	// end is all that follows the data in a valid body: the last chunk and the trailer.
	end := "\r\n0\r\nx-amz-checksum-crc32:" + SumChecksum(ChecksumCRC32, []byte("0123456789")).Text(0) + "\r\n\r\n"
	// In the table, want is a part of the error's text, or empty for a valid body.
	for _, tc := range []struct{ name, body, want string }{
		{"one chunk", "a\r\n0123456789" + end, ""},
		{"capitals", "A\r\n0123456789" + end, ""},
		{"two chunks", "4\r\n0123\r\n6\r\n456789" + end, ""},
		{"leading zero", "0a\r\n0123456789" + end, "plain"},
		{"two zeros", "a\r\n0123456789" + strings.Replace(end, "\n0\r", "\n00\r", 1), "plain"},
		{"0x", "0xa\r\n0123456789" + end, "plain"},
		{"plus", "+a\r\n0123456789" + end, "plain"},
		{"minus", "-a\r\n0123456789" + end, "plain"},
		{"underscore", "0_a\r\n0123456789" + end, "plain"},
		{"space before", " a\r\n0123456789" + end, "plain"},
		{"space after the size", "a \r\n0123456789" + end, "plain"},
		{"empty size", "\r\n0123456789" + end, "plain"},
		{"overflow", "10000000000000000a\r\n0123456789" + end, "too large"},
		{"overflow to negative", "ffffffffffffffff\r\n0123456789" + end, "too large"},
		{"63 bits", "7fffffffffffffff\r\n0123456789" + end, "longer than x-amz-decoded-content-length"},
		{"extension", "a;foo=bar\r\n0123456789" + end, "extension"},
		{"empty extension", "a;\r\n0123456789" + end, "extension"},
		{"signature where there is none", "a;chunk-signature=" + strings.Repeat("0", 64) + "\r\n0123456789" + end,
			"extension"},
		{"bare LF after the size", "a\n0123456789" + end, "CR LF"},
		{"bare CR after the size", "a\r0123456789" + end, "plain"},
		{"LF CR LF after the size", "a\n\r\n0123456789" + end, "plain"},
		{"bare LF after the data", "a\r\n0123456789" + strings.Replace(end, "\r\n", "\n", 1), "longer than its size"},
		{"data longer than the size", "9\r\n0123456789" + end, "longer than its size"},
		{"data shorter than the size", "b\r\n0123456789" + end, "longer than x-amz-decoded-content-length"},
		{"data shorter than announced", "9\r\n012345678" + end, "shorter than x-amz-decoded-content-length"},
		{"one more chunk", "a\r\n0123456789\r\n1\r\n0" + end, "longer than x-amz-decoded-content-length"},
		{"no end", "a\r\n0123456789\r\n", incomplete},
		{"no trailer", "a\r\n0123456789\r\n0\r\n", incomplete},
		{"end without empty line", "a\r\n0123456789" + end[:len(end)-2], incomplete},
		{"half of the empty line", "a\r\n0123456789" + end[:len(end)-1], incomplete},
		{"junk after the end", "a\r\n0123456789" + end + "junk", "after its end"},
		{"a second body after the end", "a\r\n0123456789" + end + "a\r\n0123456789" + end, "after its end"},
		{"line without end", strings.Repeat("a", 10000), "too long"},
		{"nothing", "", incomplete},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			// The result must not depend on how the reader divides the bytes, and when it reports
			// EOF.
			sources := map[string]io.Reader{
				"whole":               strings.NewReader(tc.body),
				"byte by byte":        iotest.OneByteReader(strings.NewReader(tc.body)),
				"with the last bytes": iotest.DataErrReader(strings.NewReader(tc.body)),
			}
			for name, src := range sources {
				b := NewBody(src, BodyOptions{Size: 10, Payload: PayloadUnsignedTrailer, Trailer: ChecksumCRC32})
				got, err := io.ReadAll(b)
				if tc.want == "" {
					if err != nil || string(got) != "0123456789" {
						t.Errorf("%s: got %q, %v", name, got, err)
					}
					continue
				}
				if err == nil || !strings.Contains(err.Error(), tc.want) {
					t.Errorf("%s: got %q, %v, want %s", name, got, err, tc.want)
				}
			}
		})
	}
}

// TestSignedChunkGrammar checks where the signatures of chunks and trailers must stand, and how
// long they must be. Their values are not verified here.
func TestSignedChunkGrammar(t *testing.T) {
	t.Parallel()
	const text = "0123456789"
	zeros := strings.Repeat("0", 64)
	sig := ";chunk-signature=" + zeros
	body := "a" + sig + "\r\n" + text + "\r\n0" + sig + "\r\n"
	field := "x-amz-checksum-crc32:" + SumChecksum(ChecksumCRC32, []byte(text)).Text(0) + "\r\n"
	trailer := field + "x-amz-trailer-signature:" + zeros + "\r\n"
	for _, tc := range []struct {
		name, body string
		payload    PayloadMode
		want       error
	}{
		{"no trailer", body + "\r\n", PayloadChunked, nil},
		{"a trailer that must not be", body + trailer + "\r\n", PayloadChunked, ErrIncompleteBody},
		{"trailer", body + trailer + "\r\n", PayloadChunkedTrailer, nil},
		{"trailer without its signature", body + field + "\r\n", PayloadChunkedTrailer, ErrMalformedTrailer},
		// trailer[len(field):] is the line with the trailer's signature.
		{"signature of the trailer first", body + trailer[len(field):] + field + "\r\n", PayloadChunkedTrailer,
			ErrMalformedTrailer},
		{"two signatures", body + trailer + trailer[len(field):] + "\r\n", PayloadChunkedTrailer, ErrMalformedTrailer},
		{"short signature", strings.Replace(body, zeros, zeros[1:], 1) + "\r\n", PayloadChunked,
			ErrSignatureDoesNotMatch},
		{"long signature", strings.Replace(body, zeros, zeros+"0", 1) + "\r\n", PayloadChunked,
			ErrSignatureDoesNotMatch},
		{"signature without its name", strings.Replace(body, "chunk-signature=", "", 1) + "\r\n", PayloadChunked,
			ErrIncompleteBody},
	} {
		o := BodyOptions{Size: int64(len(text)), Payload: tc.payload, Chunks: acceptAll{}}
		if tc.payload.Trailing() {
			o.Trailer = ChecksumCRC32
		}
		got, err := io.ReadAll(NewBody(strings.NewReader(tc.body), o))
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: got %q, %v, want %v", tc.name, got, err, tc.want)
		}
		if err == nil && string(got) != text {
			t.Errorf("%s: got %q, want %q", tc.name, got, text)
		}
	}
}

// TestBodyCut checks that Read returns the cause, and not io.EOF, when a body ends early, fails or
// stalls.
func TestBodyCut(t *testing.T) {
	t.Parallel()
	broken := errors.New("connection reset")
	for _, tc := range []struct {
		name string
		src  io.Reader
		want error
	}{
		{"short", strings.NewReader("12345"), ErrIncompleteBody},
		{"cut by net/http", io.MultiReader(strings.NewReader("12345"), iotest.ErrReader(io.ErrUnexpectedEOF)),
			ErrIncompleteBody},
		{"broken", io.MultiReader(strings.NewReader("12345"), iotest.ErrReader(broken)), ErrIncompleteBody},
		{"broken, the cause", io.MultiReader(strings.NewReader("12345"), iotest.ErrReader(broken)), broken},
		{"too slow", io.MultiReader(strings.NewReader("12345"), iotest.ErrReader(os.ErrDeadlineExceeded)),
			ErrRequestTimeout},
	} {
		b := NewBody(tc.src, BodyOptions{Size: 10})
		if got, err := b.ReadAll(make([]byte, 10)); !errors.Is(err, tc.want) || got != nil {
			t.Errorf("%s: got %q, %v, want %v", tc.name, got, err, tc.want)
		}
	}

	// An aws-chunked body that breaks off at any position is an error. So is a read error after its
	// last byte.
	wire := "a\r\n0123456789\r\n0\r\nx-amz-checksum-crc32:" +
		SumChecksum(ChecksumCRC32, []byte("0123456789")).Text(0) + "\r\n\r\n"
	for cause, want := range map[error]*Error{
		io.EOF: ErrIncompleteBody, io.ErrUnexpectedEOF: ErrIncompleteBody, &net.OpError{Err: broken}: ErrIncompleteBody,
		os.ErrDeadlineExceeded: ErrRequestTimeout, ErrEntityTooLarge: ErrEntityTooLarge,
	} {
		for at := range len(wire) + 1 {
			src := io.MultiReader(strings.NewReader(wire[:at]), iotest.ErrReader(cause))
			b := NewBody(src, BodyOptions{Size: 10, Payload: PayloadUnsignedTrailer, Trailer: ChecksumCRC32})
			_, err := io.ReadAll(b)
			if at == len(wire) && cause == io.EOF { // the body is complete
				if err != nil {
					t.Errorf("whole: %v", err)
				}
				continue
			}
			if got, _ := errors.AsType[*Error](err); got == nil || got.Code != want.Code || errors.Is(err, io.EOF) {
				t.Errorf("%v after %d bytes: got %v, want %v", cause, at, err, want)
			}
		}
	}

	// Bytes after the announced length do not belong to the body.
	b := NewBody(strings.NewReader("1234567890next"), BodyOptions{Size: 10})
	if got, err := io.ReadAll(b); err != nil || string(got) != "1234567890" {
		t.Errorf("got %q, %v", got, err)
	}
}

// TestBodyProperty sends random content in random pieces, with and without aws-chunked. Body must
// return the content and its checksums, and must find a flipped bit.
func TestBodyProperty(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	rnd := rand.New(rand.NewPCG(seed, 0))
	for i := range 400 {
		text := make([]byte, rnd.IntN(10000))
		for j := range text {
			text[j] = byte(rnd.Uint32())
		}

		// Send a random checksum either in a trailer, or in a header together with a Content-MD5.
		a := ChecksumAlgorithm(rnd.IntN(len(checksums)))
		sum := SumChecksum(a, text)
		o := BodyOptions{Size: int64(len(text))}
		wire := text
		if a != ChecksumNone && rnd.IntN(2) == 0 {
			o.Payload = PayloadUnsignedTrailer
			o.Trailer = a
			wire = encodeChunks(rnd, text, a.Header()+":"+sum.Text(0)+"\r\n")
		} else {
			o.Checksum = sum
			digest := md5.Sum(text)
			o.MD5 = digest[:]
		}

		// The undamaged body must give the content, its ETag and its checksum.
		b := NewBody(&pieces{rnd: rnd, b: wire}, o)
		got, err := b.ReadAll(make([]byte, 0, len(text)+1))
		if err != nil || !bytes.Equal(got, text) || b.ETag() != hexMD5(text) ||
			!bytes.Equal(b.Checksum().Value, sum.Value) {
			t.Fatalf("SEED=%d, round %d: %d bytes with %v: %v", seed, i, len(text), a, err)
		}
		if len(wire) == 0 {
			continue
		}

		// With a flipped bit, the body must fail. It may succeed only if the content is still
		// right, as when a hex digit in a chunk's size changes its case.
		damaged := bytes.Clone(wire)
		damaged[rnd.IntN(len(damaged))] ^= 1 << rnd.IntN(8)
		b = NewBody(&pieces{rnd: rnd, b: damaged}, o)
		if got, err := b.ReadAll(make([]byte, 0, len(text)+1)); err == nil && !bytes.Equal(got, text) {
			t.Fatalf("SEED=%d, round %d: a flipped bit in %d bytes with %v was not found", seed, i, len(text), a)
		}
	}
}

// encodeChunks returns text as an unsigned aws-chunked body with chunks of random sizes.
func encodeChunks(rnd *rand.Rand, text []byte, trailer string) []byte {
	var b bytes.Buffer
	for len(text) > 0 {
		n := 1 + rnd.IntN(len(text))
		fmt.Fprintf(&b, "%x\r\n%s\r\n", n, text[:n])
		text = text[n:]
	}
	b.WriteString("0\r\n" + trailer + "\r\n")
	return b.Bytes()
}

// pieces is a reader that returns b in pieces of random length.
type pieces struct {
	rnd *rand.Rand
	b   []byte
}

// Read returns a random number of the remaining bytes, at least one.
func (p *pieces) Read(q []byte) (int, error) {
	if len(p.b) == 0 {
		return 0, io.EOF
	}
	n := copy(q, p.b[:1+p.rnd.IntN(len(p.b))])
	p.b = p.b[n:]
	return n, nil
}

// TestCompute checks that Compute adds a checksum to a body that has none, and never replaces the
// checksum of the client.
func TestCompute(t *testing.T) {
	t.Parallel()
	// The client has sent no checksum, so the body computes the one that is asked for.
	b := NewBody(strings.NewReader("x"), BodyOptions{Size: 1})
	if err := b.Compute(ChecksumSHA256); err != nil {
		t.Fatal(err)
	}
	if b.Digested() {
		t.Fatal("Digested takes a computed checksum for one that the client sent")
	}
	if _, err := b.ReadAll(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if got, want := b.Checksum().Text(0), SumChecksum(ChecksumSHA256, []byte("x")).Text(0); got != want {
		t.Errorf("got %s, want %s", got, want)
	}

	// The client has sent a CRC32, so Compute accepts that algorithm and no other.
	b = NewBody(strings.NewReader("x"), BodyOptions{Size: 1, Checksum: SumChecksum(ChecksumCRC32, []byte("x"))})
	if !b.Digested() || b.Compute(ChecksumCRC32) != nil || !errors.Is(b.Compute(ChecksumSHA1), ErrInvalidRequest) {
		t.Error("Compute replaces the checksum of the client")
	}
}

// TestRandomETag checks that RandomETag gives each body a different ETag that does not look like an
// MD5, and that MultipartETag accepts such ETags. If the client has sent an MD5, that MD5 must stay
// the ETag.
func TestRandomETag(t *testing.T) {
	t.Parallel()
	// read reads a body of one byte after calling RandomETag, and returns its ETag.
	read := func(o BodyOptions) string {
		o.Size = 1
		b := NewBody(strings.NewReader("x"), o)
		b.RandomETag()
		if _, err := b.ReadAll(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		etag := b.ETag()
		if again := b.ETag(); again != etag {
			t.Errorf("one body has the ETags %s and %s", etag, again)
		}
		return etag
	}
	one := read(BodyOptions{})
	two := read(BodyOptions{})
	if one == two || IsMD5(one) || IsMD5(two) {
		t.Errorf("got %s and %s", one, two)
	}
	const wantLen = 2*md5.Size + len("-2")
	if got, err := MultipartETag([]string{one, two}); err != nil || len(got) != wantLen ||
		!strings.HasSuffix(got, "-2") {
		t.Errorf("got %s, %v", got, err)
	}
	sum := md5.Sum([]byte("x"))
	if got := read(BodyOptions{MD5: sum[:]}); got != hex.EncodeToString(sum[:]) {
		t.Errorf("with a Content-MD5 the ETag is %s", got)
	}
	if got := read(BodyOptions{Checksum: SumChecksum(ChecksumMD5, []byte("x"))}); got != hex.EncodeToString(sum[:]) {
		t.Errorf("with a checksum MD5 the ETag is %s", got)
	}
}

// TestContentEncoding checks that aws-chunked is removed from the encodings, and all others are
// kept.
func TestContentEncoding(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		headers []string
		want    string
	}{
		{[]string{"gzip"}, "gzip"},
		{[]string{"aws-chunked"}, ""},
		{[]string{"aws-chunked,gzip"}, "gzip"},
		{[]string{"gzip, aws-chunked"}, "gzip"},
		{[]string{"aws-chunked", "br"}, "br"},
		{nil, ""},
	} {
		h := http.Header{}
		for _, v := range tc.headers {
			h.Add("Content-Encoding", v)
		}
		if got := ContentEncoding(h); got != tc.want {
			t.Errorf("%q: got %q, want %q", tc.headers, got, tc.want)
		}
	}
}

// acceptAll accepts every signature, so that the fuzzer reaches the code after the signature
// checks.
type acceptAll struct{}

func (acceptAll) VerifyChunk(*[sha256.Size]byte, []byte) bool   { return true }
func (acceptAll) VerifyTrailer(*[sha256.Size]byte, []byte) bool { return true }

// TestSmallSignedChunks checks that a signed chunk below 8192 bytes is refused if another chunk
// with data follows it. The limit exists because verifying a signature takes as long as hashing
// many bytes.
func TestSmallSignedChunks(t *testing.T) {
	t.Parallel()
	sig := ";chunk-signature=" + strings.Repeat("0", 64)
	for size, want := range map[int]error{1: ErrInvalidChunkSize, 8191: ErrInvalidChunkSize, 8192: nil} {
		// The body has a chunk of size bytes, a chunk of one byte, and the empty last chunk.
		wire := fmt.Sprintf("%x%s\r\n%s\r\n1%s\r\na\r\n0%s\r\n\r\n", size, sig, strings.Repeat("a", size), sig, sig)
		b := NewBody(strings.NewReader(wire), BodyOptions{Size: int64(size) + 1, Payload: PayloadChunked,
			Chunks: acceptAll{}})
		_, err := io.Copy(io.Discard, b)
		if !errors.Is(err, want) {
			t.Errorf("a chunk of %d bytes before the last one: got %v, want %v", size, err, want)
		}
		if want != nil && !slices.Contains(DetailsOf(err), Detail{"Chunk", "2"}) {
			t.Errorf("after a chunk of %d bytes: the details %v do not name chunk 2", size, DetailsOf(err))
		}
	}
}

// FuzzChunks reads any bytes in every form of aws-chunked. An accepted body must have the announced
// length and checksum. The result must not depend on the size of the reads.
func FuzzChunks(f *testing.F) {
	sig := ";chunk-signature=" + strings.Repeat("0", 64)
	modes := []PayloadMode{PayloadUnsignedTrailer, PayloadChunked, PayloadChunkedTrailer}
	// A seed has the body, its decoded length, the size of each read, and an index into modes.
	f.Add([]byte("a\r\n0123456789\r\n0\r\nx-amz-checksum-crc32:poTDaQ==\r\n\r\n"), int64(10), 7, byte(0))
	f.Add([]byte("ffffffffffffffff\r\n"), int64(-1), 1, byte(0))
	f.Add([]byte("0\r\n\r\n"), int64(0), 4096, byte(0))
	f.Add([]byte("a"+sig+"\r\n0123456789\r\n0"+sig+"\r\n\r\n"), int64(10), 7, byte(1))
	f.Add([]byte("a"+sig+"\r\n0123456789\r\n0"+sig+
		"\r\nx-amz-checksum-crc32:poTDaQ==\n\r\nx-amz-trailer-signature:"+
		strings.Repeat("0", 64)+"\r\n\r\n"), int64(10), 1, byte(2))
	f.Fuzz(func(t *testing.T, wire []byte, size int64, piece int, mode byte) {
		if size < 0 || size > 1<<20 || piece < 1 || piece > 1<<16 {
			t.Skip("the input is outside of the target's range")
		}
		o := BodyOptions{Size: size, Payload: modes[int(mode)%len(modes)]}
		if o.Payload.Trailing() {
			o.Trailer = ChecksumCRC32
		}
		if o.Payload != PayloadUnsignedTrailer {
			o.Chunks = acceptAll{}
		}
		// read reads the body with a buffer of piece bytes. Its error is io.EOF for an accepted
		// body.
		read := func(src io.Reader, piece int) ([]byte, *Body, error) {
			b := NewBody(src, o)
			var got []byte
			buf := make([]byte, piece)
			for {
				n, err := b.Read(buf)
				got = append(got, buf[:n]...)
				if err != nil {
					return got, b, err
				}
			}
		}
		got, b, err := read(bytes.NewReader(wire), piece)
		other, _, err2 := read(iotest.HalfReader(bytes.NewReader(wire)), 4096)
		if (err == io.EOF) != (err2 == io.EOF) {
			t.Fatalf("in pieces of %d: %v; at once: %v", piece, err, err2)
		}
		if err != io.EOF {
			if _, ok := errors.AsType[*Error](err); !ok {
				t.Fatalf("%v is not an S3 error", err)
			}
			return
		}
		if int64(len(got)) != size || !bytes.Equal(got, other) {
			t.Fatalf("accepted %d bytes and %d for %d", len(got), len(other), size)
		}
		if o.Trailer != ChecksumNone && b.Checksum().Text(0) != SumChecksum(ChecksumCRC32, got).Text(0) {
			t.Fatalf("accepted %q with another checksum", got)
		}
	})
}

// benchmarkBody measures how fast a Body with the options o reads and hashes size bytes.
func benchmarkBody(b *testing.B, size int, o BodyOptions) {
	text := make([]byte, size)
	o.Size = int64(size)
	buf := make([]byte, min(size, 1<<20))
	b.SetBytes(int64(size))
	b.ReportAllocs()
	r := bytes.NewReader(text)
	for b.Loop() {
		r.Reset(text)
		body := NewBody(r, o)
		for {
			_, err := body.Read(buf)
			if err == io.EOF {
				break
			}
			if err != nil {
				b.Fatal(err)
			}
		}
	}
}

func BenchmarkBody4KiB(b *testing.B)  { benchmarkBody(b, 4<<10, BodyOptions{}) }
func BenchmarkBody16MiB(b *testing.B) { benchmarkBody(b, 16<<20, BodyOptions{}) }
func BenchmarkBody4KiBCRC64(b *testing.B) {
	benchmarkBody(b, 4<<10, BodyOptions{Checksum: SumChecksum(ChecksumCRC64NVME, make([]byte, 4<<10))})
}

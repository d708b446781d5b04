package s3

import (
	"bufio"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"hash/crc32"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/minio/crc64nvme"

	"ostor/internal/base/checksum"
)

// Body reads the body of a request and verifies it. It returns io.EOF only when exactly Size bytes
// came and every check that the client asked for succeeded: the signature of the payload or of its
// chunks, Content-MD5, and the checksum in a header or trailer. A caller that commits only after
// io.EOF therefore never commits a damaged body. Every other error is an *Error or wraps one.
//
// A Body is not safe for concurrent use. Its results are valid after io.EOF.
type Body struct {
	src     io.Reader
	chunks  *chunkReader // nil when the body is not aws-chunked
	size    int64
	left    int64 // decoded bytes that have not been read yet
	err     error // the first error or io.EOF; all later calls of Read return it
	payload PayloadMode

	wantSHA256 [sha256.Size]byte // the hash that the client sent, if payload is PayloadHashed
	wantMD5    [md5.Size]byte
	hasMD5     bool
	want       []byte // the checksum that the client sent; nil when it sent none

	algorithm ChecksumAlgorithm // the checksum algorithm of the fields "want" and "value"
	md5       hash.Hash         // nil if the ETag is random; see RandomETag
	sha256    hash.Hash         // nil if neither the signature nor the checksum needs SHA-256
	other     hash.Hash         // computes the checksum, unless that is a CRC, MD5 or SHA-256
	crc32     uint32
	crc64     uint64

	sumMD5    [md5.Size]byte // the body's MD5, or random bytes if the ETag is random
	sumSHA256 [sha256.Size]byte
	value     []byte // the computed checksum

	// owesMD5 is set if no check needed the MD5, so that sumMD5 is still empty at the end of the
	// body. The method ETag then computes the sum. That lets the caller store the last bytes while
	// they are still being hashed.
	owesMD5 bool
}

// BodyOptions describes a body. [OpenBody] fills the options from a request. For a browser upload
// with a POST form, the gateway fills them itself.
type BodyOptions struct {
	Size    int64 // the length of the decoded body, which must be known
	Payload PayloadMode
	SHA256  [sha256.Size]byte // the expected hash, if Payload is PayloadHashed
	Chunks  ChunkVerifier     // nil unless the body has signed chunks
	MD5     []byte            // the decoded Content-MD5 header; nil when there is none

	// Checksum comes from an x-amz-checksum-* header. If it has an Algorithm but no Value, the Body
	// computes the checksum and compares it with nothing.
	Checksum Checksum

	// Trailer is the algorithm of the checksum that will follow the body in a trailer.
	Trailer ChecksumAlgorithm
}

// NewBody returns a Body that reads from src.
func NewBody(src io.Reader, o BodyOptions) *Body {
	b := &Body{
		src: src, size: o.Size, left: o.Size, payload: o.Payload, wantSHA256: o.SHA256,
		want: o.Checksum.Value, algorithm: o.Checksum.Algorithm, md5: md5.New(),
	}
	if o.MD5 != nil {
		b.hasMD5 = true
		copy(b.wantMD5[:], o.MD5)
	}
	// An aws-chunked body is read through a decoder, which also verifies the signatures of chunks.
	if o.Payload.Chunked() {
		c := &chunkReader{
			src: bufio.NewReader(src), verify: o.Chunks, want: o.Size,
			trailer: o.Payload.Trailing(), announce: o.Trailer,
		}
		if c.verify != nil {
			c.sha = sha256.New()
		}
		b.chunks = c
		b.src = c
		if o.Trailer != ChecksumNone {
			b.algorithm = o.Trailer
		}
	}
	b.startHashes()
	return b
}

// startHashes creates the hashes that the signature and the checksum need. It keeps the hashes that
// exist already.
func (b *Body) startHashes() {
	needsSHA256 := b.payload == PayloadHashed || b.algorithm == ChecksumSHA256
	if needsSHA256 && b.sha256 == nil {
		b.sha256 = sha256.New()
	}
	if b.other == nil {
		b.other = newHash(b.algorithm)
	}
}

// OpenBody returns the Body of a request. sig is the verified signature of the request, or nil when
// the request is anonymous. OpenBody reads nothing, so the server has not sent "100 Continue" yet.
//
// Errors: ErrMissingContentLength; ErrEntityTooLarge for more than maxBytes; ErrInvalidDigest for a
// malformed Content-MD5; ErrBadDigest for a malformed checksum; ErrInvalidRequest for checksum
// headers that contradict each other; ErrIncompleteBody, ErrInvalidArgument and
// ErrMalformedTrailer.
func OpenBody(r *http.Request, sig *Signature, maxBytes int64) (*Body, error) {
	var o BodyOptions
	// Find out how the payload is signed and encoded.
	if sig != nil {
		o.Payload = sig.Payload
		o.SHA256 = sig.SHA256
		o.Chunks = sig.Chunks
	} else {
		var err error
		o.Payload, o.SHA256, err = ParsePayload(r.Header.Get("X-Amz-Content-Sha256"))
		if err != nil {
			return nil, err
		}
	}
	// Signed chunks can be verified only with o.Chunks, which comes from the request's signature.
	// So the request must have both or neither.
	hasSignedChunks := o.Payload == PayloadChunked || o.Payload == PayloadChunkedTrailer
	canVerifyChunks := o.Chunks != nil
	if hasSignedChunks != canVerifyChunks {
		return nil, ErrInvalidRequest.With("A body with signed chunks needs a request that is signed with AWS " +
			"Signature Version 4 in the Authorization header.")
	}

	// Determine the length of the decoded body.
	o.Size = r.ContentLength
	if o.Payload.Chunked() {
		var err error
		o.Size, err = decodedLength(r)
		if err != nil {
			return nil, err
		}
	} else if len(r.TransferEncoding) > 0 {
		o.Size = -1 // with a Transfer-Encoding, Content-Length does not count
	}
	switch {
	case o.Size < 0:
		return nil, ErrMissingContentLength
	case o.Size > maxBytes:
		return nil, TooLarge(o.Size, maxBytes)
	}

	// Read the digests that the client wants to have verified.
	if v, ok := r.Header["Content-Md5"]; ok {
		sum, err := base64.StdEncoding.Strict().DecodeString(v[0])
		if err != nil || len(sum) != md5.Size || len(v) != 1 {
			return nil, Explain(ErrInvalidDigest, Detail{"Content-MD5", v[0]})
		}
		o.MD5 = sum
	}
	if err := o.readChecksum(r.Header); err != nil {
		return nil, err
	}
	return NewBody(r.Body, o), nil
}

// decodedLength reads x-amz-decoded-content-length, which must be a decimal number. It returns -1
// when the header is missing.
func decodedLength(r *http.Request) (int64, error) {
	v := r.Header["X-Amz-Decoded-Content-Length"]
	if len(v) == 0 {
		return -1, nil
	}
	n, err := strconv.ParseInt(v[0], 10, 64)
	if err != nil || len(v) != 1 || hasSign(v[0]) {
		return 0, ErrInvalidArgument.With("x-amz-decoded-content-length is not a number of bytes.")
	}
	if r.ContentLength >= 0 && r.ContentLength < n {
		return 0, ErrIncompleteBody.With("x-amz-decoded-content-length is larger than the Content-Length of the " +
			"encoded body.")
	}
	return n, nil
}

// hasSign reports whether a number begins with "+" or "-". strconv accepts a sign, which the
// numbers in headers must not have.
func hasSign(number string) bool {
	return strings.HasPrefix(number, "+") || strings.HasPrefix(number, "-")
}

// ContentEncoding returns the content encoding to store with an object. It leaves out aws-chunked,
// which describes the transfer and not the object.
func ContentEncoding(h http.Header) string {
	v := strings.Join(h["Content-Encoding"], ",")
	if !strings.Contains(v, "aws-chunked") {
		return v
	}
	var keep []string
	for coding := range strings.SplitSeq(v, ",") {
		coding = strings.TrimSpace(coding)
		if coding != "" && coding != "aws-chunked" {
			keep = append(keep, coding)
		}
	}
	return strings.Join(keep, ",")
}

// readChecksum reads the checksum that the client sends: one x-amz-checksum-* header, or a trailer
// that x-amz-trailer announces. x-amz-sdk-checksum-algorithm must name the same algorithm.
func (o *BodyOptions) readChecksum(h http.Header) error {
	// Look for a checksum in a header.
	found := false
	for name, v := range h {
		if !strings.HasPrefix(name, "X-Amz-Checksum-") {
			continue
		}
		switch name {
		case "X-Amz-Checksum-Type", "X-Amz-Checksum-Algorithm", "X-Amz-Checksum-Mode":
			continue // these headers carry no checksum value
		}
		a, ok := ChecksumOfHeader(strings.ToLower(name))
		if !ok {
			return ErrInvalidRequest.With("The checksum algorithm of a header is not supported.")
		}
		if found || len(v) != 1 {
			return ErrInvalidRequest.With("Expecting a single x-amz-checksum- header. Multiple checksum Types are " +
				"not allowed.")
		}
		found = true
		c, _, err := ParseChecksum(a, v[0])
		if err != nil {
			return err
		}
		if c.Composite {
			return invalidChecksum(a)
		}
		o.Checksum = c
	}

	// Look for the announcement of a checksum in a trailer.
	if v, ok := h["X-Amz-Trailer"]; ok {
		if !o.Payload.Trailing() {
			return ErrInvalidRequest.With("x-amz-trailer needs a payload with a trailer.")
		}
		a, ok := ChecksumOfHeader(strings.ToLower(strings.TrimSpace(v[0])))
		if len(v) != 1 || !ok {
			return ErrInvalidRequest.With("The value specified in the x-amz-trailer header is not supported")
		}
		if found {
			return ErrInvalidRequest.With("Expecting a single x-amz-checksum- header. Multiple checksum Types are " +
				"not allowed.")
		}
		o.Trailer = a
	} else if o.Payload == PayloadChunkedTrailer {
		return ErrMalformedTrailer.With("The payload has a trailer that x-amz-trailer does not announce.")
	}

	// If the SDK names an algorithm, it must be that of the header or trailer.
	if v := h.Get("X-Amz-Sdk-Checksum-Algorithm"); v != "" {
		a, err := ParseChecksumAlgorithm(v)
		if err != nil {
			return err
		}
		// At most one of the two is set, and ChecksumNone is 0, so max selects the one that is set.
		given := max(o.Checksum.Algorithm, o.Trailer)
		switch {
		case given == ChecksumNone:
			return ErrInvalidRequest.With("x-amz-sdk-checksum-algorithm specified, but no corresponding " +
				"x-amz-checksum-* or x-amz-trailer headers were found.")
		case given != a:
			return ErrInvalidRequest.With("Value for x-amz-sdk-checksum-algorithm header is invalid.")
		}
	}
	return nil
}

// Size returns the length of the decoded body. It is known before anything is read.
func (b *Body) Size() int64 { return b.size }

// Digested reports whether the client sent a Content-MD5 or a checksum. Some operations are refused
// if both are missing.
func (b *Body) Digested() bool {
	hasChecksumTrailer := b.chunks != nil && b.chunks.announce != ChecksumNone
	return b.hasMD5 || b.want != nil || hasChecksumTrailer
}

// Algorithm returns the algorithm of the checksum that the client sent or that Compute asked for.
func (b *Body) Algorithm() ChecksumAlgorithm { return b.algorithm }

// Compute makes the Body compute a checksum. Call it before the first Read. It returns
// ErrInvalidRequest when the client sent a checksum of another algorithm.
func (b *Body) Compute(a ChecksumAlgorithm) error {
	switch b.algorithm {
	case a:
		return nil
	case ChecksumNone:
		b.algorithm = a
		b.startHashes()
		return nil
	}
	return ErrInvalidRequest.With("Checksum Type mismatch occurred, expected checksum Type: " +
		strings.ToLower(a.String()) + ", actual checksum Type: " + strings.ToLower(b.algorithm.String()))
}

// RandomETag makes the ETag random, which saves computing the MD5 of the body. Call it after
// Compute, and before the first Read. If a Content-MD5 or a checksum needs the MD5 anyway,
// RandomETag does nothing, and the MD5 stays the ETag.
func (b *Body) RandomETag() {
	if !b.verifiesMD5() {
		b.md5 = nil
	}
}

// verifiesMD5 reports whether the MD5 of the body is needed for a Content-MD5 or a checksum.
func (b *Body) verifiesMD5() bool { return b.hasMD5 || b.algorithm == ChecksumMD5 }

// UseMD5 makes the Body compute its MD5 with h, which must be an unused hash. UseMD5 does nothing
// if bytes have been read already, or if the Body needs no MD5.
func (b *Body) UseMD5(h hash.Hash) {
	nothingRead := b.left == b.size
	if b.md5 != nil && nothingRead {
		b.md5 = h
	}
}

// hashStep is the size of the pieces in which a Body feeds its hashes. A piece is small enough to
// stay in the CPU cache while all hashes read it.
const hashStep = 32 << 10

// Read implements io.Reader. It returns the last bytes together with io.EOF, or together with the
// error of a check that failed.
func (b *Body) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	if len(p) == 0 && b.left > 0 {
		return 0, nil
	}
	n := 0
	if b.left > 0 {
		if int64(len(p)) > b.left {
			p = p[:b.left]
		}
		var err error
		n, err = b.src.Read(p)
		b.hash(p[:n])
		b.left -= int64(n)
		isCleanEnd := err == io.EOF && b.left <= 0
		if err != nil && !isCleanEnd {
			b.err = bodyError(err)
			return n, b.err
		}
	}
	if b.left == 0 {
		b.err = b.finish()
	}
	return n, b.err
}

// ReadAll reads the whole body into buf and returns it. buf must have room for Size bytes. It is
// meant for small bodies and for documents.
func (b *Body) ReadAll(buf []byte) ([]byte, error) {
	buf = buf[:b.size]
	for n := 0; ; {
		m, err := b.Read(buf[n:])
		n += m
		if err == io.EOF {
			return buf, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// hash feeds p to all hashes and CRCs that are in use.
func (b *Body) hash(p []byte) {
	// Hash p in pieces that stay in the CPU cache while all hashes read them.
	for len(p) > 0 {
		q := p[:min(len(p), hashStep)]
		p = p[len(q):]
		if b.md5 != nil {
			b.md5.Write(q)
		}
		if b.sha256 != nil {
			b.sha256.Write(q)
		}
		switch b.algorithm {
		case ChecksumCRC32:
			b.crc32 = crc32.Update(b.crc32, crc32.IEEETable, q)
		case ChecksumCRC32C:
			b.crc32 = checksum.Update(b.crc32, q)
		case ChecksumCRC64NVME:
			b.crc64 = crc64nvme.Update(b.crc64, q)
		default:
			if b.other != nil {
				b.other.Write(q)
			}
		}
	}
}

// finish does all checks after the last byte of the content. It returns io.EOF when they succeed.
func (b *Body) finish() error {
	// An aws-chunked body ends with an empty chunk and perhaps a trailer. One more Read makes the
	// decoder consume and verify them, and must return io.EOF.
	if b.chunks != nil {
		var one [1]byte
		_, err := b.src.Read(one[:])
		if err == nil {
			return malformedChunk("it is longer than x-amz-decoded-content-length")
		}
		if err != io.EOF {
			return err
		}
		if b.chunks.announce != ChecksumNone {
			c, _, err := ParseChecksum(b.algorithm, b.chunks.value)
			if err != nil || c.Composite {
				return invalidChecksum(b.algorithm)
			}
			// b.want is the checksum that the client has sent, here in the trailer.
			b.want = c.Value
		}
	}

	// Finish the hashes and CRCs. b.value gets the checksum of the algorithm b.algorithm.
	switch {
	case b.md5 == nil: // the ETag is random
		rand.Read(b.sumMD5[:]) // never fails
	case b.verifiesMD5():
		b.md5.Sum(b.sumMD5[:0])
	default: // only the ETag needs the MD5, so the method ETag computes it
		b.owesMD5 = true
	}
	if b.sha256 != nil {
		b.sha256.Sum(b.sumSHA256[:0])
	}
	switch b.algorithm {
	case ChecksumCRC32, ChecksumCRC32C:
		b.value = binary.BigEndian.AppendUint32(nil, b.crc32)
	case ChecksumCRC64NVME:
		b.value = binary.BigEndian.AppendUint64(nil, b.crc64)
	case ChecksumMD5:
		b.value = b.sumMD5[:]
	case ChecksumSHA256:
		b.value = b.sumSHA256[:]
	default:
		if b.other != nil {
			b.value = b.other.Sum(nil)
		}
	}

	// Compare the computed sums with the sums that the client sent.
	switch {
	case b.payload == PayloadHashed && subtle.ConstantTimeCompare(b.sumSHA256[:], b.wantSHA256[:]) == 0:
		return Explain(ErrXAmzContentSHA256Mismatch,
			Detail{"ClientComputedContentSHA256", hex.EncodeToString(b.wantSHA256[:])},
			Detail{"S3ComputedContentSHA256", hex.EncodeToString(b.sumSHA256[:])})
	case b.hasMD5 && b.sumMD5 != b.wantMD5:
		return Explain(ErrBadDigest.With("The Content-MD5 you specified did not match what we received."),
			Detail{"ExpectedDigest", base64.StdEncoding.EncodeToString(b.wantMD5[:])},
			Detail{"CalculatedDigest", base64.StdEncoding.EncodeToString(b.sumMD5[:])})
	case b.want != nil && string(b.want) != string(b.value):
		return ErrBadDigest.With("The " + b.algorithm.String() +
			" you specified did not match the calculated checksum.")
	}
	return io.EOF
}

// ETag returns the ETag of an object with this body, without quotes. That is the MD5 of the body in
// hex, unless [Body.RandomETag] has made the ETag random.
func (b *Body) ETag() string {
	sum := b.sumMD5[:]
	// owesMD5 says that the MD5 is not summed up yet. Further down, a nil b.md5 marks a random
	// ETag.
	if b.owesMD5 {
		sum = b.md5.Sum(nil)
	}
	etag := hex.EncodeToString(sum)
	if b.md5 == nil {
		etag += randomSuffix
	}
	return etag
}

// Checksum returns the computed checksum, or the zero Checksum when there is none.
func (b *Body) Checksum() Checksum { return Checksum{Algorithm: b.algorithm, Value: b.value} }

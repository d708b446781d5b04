package s3

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"strconv"
	"strings"
)

// chunkReader decodes an aws-chunked body (SigV4 guide, "Transferring payload in multiple chunks"):
//
//	chunk:   size in hex [";chunk-signature=" 64 hex digits] CRLF data CRLF
//	end:     a chunk of size 0 without data, then the announced field of the trailer, if any:
//	         "name:value" CRLF, ["x-amz-trailer-signature:" 64 hex digits CRLF] and CRLF
//
// Invariants:
//
//  1. It returns io.EOF only when every signature was right, exactly want bytes came, and the
//     source ended after the last CRLF.
//  2. The framing is strict, so a body cannot be read in two ways. Sizes have no leading zeros,
//     signs, prefixes or spaces, and lines end with CRLF. There are two exceptions. A line of the
//     trailer may have one LF before its CRLF: minio-go sends that LF, because it is part of the
//     canonical trailer. And the SDK for C++ may repeat the last chunk; see skipSecondEnd.
//
// Its caller is Body, which does not call Read again after an error.
type chunkReader struct {
	src    *bufio.Reader
	verify ChunkVerifier // nil when the chunks are not signed
	sha    hash.Hash     // hashes the data of the current chunk; nil when the chunks are not signed
	want   int64         // decoded bytes of the whole body that are still to come
	left   int64         // unread bytes of the current chunk

	trailer  bool                  // a trailer may follow
	announce ChecksumAlgorithm     // the checksum that x-amz-trailer announces for the trailer
	value    string                // the checksum in the trailer, once it has been read
	sum      [sha256.Size]byte     // a buffer for the hash of the current chunk
	sig      [2 * sha256.Size]byte // the signature of the current chunk, in hex
	chunks   int                   // the number of chunks that have begun
	size     int64                 // the size of the current chunk
}

// minSignedChunk is the smallest size of a signed chunk that is not the last one, as in S3. Tiny
// chunks would be costly: verifying one signature takes as long as hashing 1000 bytes.
const minSignedChunk = 8192

// malformedChunk returns the error for any fault in the framing of an aws-chunked body. The code is
// IncompleteBody, as at Amazon.
func malformedChunk(what string) error {
	return ErrIncompleteBody.With("The aws-chunked body is malformed: " + what + ".")
}

// Read implements io.Reader. It returns io.EOF only after it has verified the whole body: see
// invariant 1 of chunkReader.
func (c *chunkReader) Read(p []byte) (int, error) {
	// Between two chunks, read the first line of the next one.
	if c.left == 0 {
		size, err := c.header()
		if err != nil {
			return 0, err
		}
		// A chunk of size 0 ends the body.
		if size == 0 {
			return 0, c.end()
		}
		// c.want is the number of bytes that the whole body still lacks.
		if size > c.want {
			return 0, malformedChunk("it is longer than x-amz-decoded-content-length")
		}
		// If the chunks are signed, only the last chunk with data may be small. Another chunk with
		// data follows here, so check the previous chunk, whose size is still in c.size.
		if c.verify != nil && c.chunks > 1 && c.size < minSignedChunk {
			return 0, Explain(ErrInvalidChunkSize, Detail{"Chunk", strconv.Itoa(c.chunks)},
				Detail{"BadChunkSize", strconv.FormatInt(c.size, 10)})
		}
		c.left = size
		c.size = size
	}

	// Read data of the current chunk, and verify the chunk after its last byte.
	n, err := c.src.Read(p[:min(int64(len(p)), c.left)])
	if err != nil {
		return 0, bodyError(err)
	}
	c.left -= int64(n)
	c.want -= int64(n)
	if c.sha != nil {
		c.sha.Write(p[:n])
	}
	if c.left == 0 {
		err = c.checkChunk()
	}
	return n, err
}

// header reads the first line of a chunk and returns the size of the chunk.
func (c *chunkReader) header() (int64, error) {
	// The data of the previous chunk is followed by a CRLF, which has not been read yet.
	if c.chunks > 0 {
		if err := c.newline("a chunk is longer than its size"); err != nil {
			return 0, err
		}
	}
	c.chunks++
	line, err := c.line()
	if err != nil {
		return 0, err
	}
	digits, extension, extended := strings.Cut(line, ";")
	const sizeBits = 63 // so that the size fits into an int64
	size, err := strconv.ParseUint(digits, 16, sizeBits)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return 0, malformedChunk("a chunk's size is too large")
	case err != nil || (len(digits) > 1 && digits[0] == '0'):
		return 0, malformedChunk("a chunk's size is not a plain hexadecimal number")
	}
	// Without a verifier, the chunks are unsigned.
	if c.verify == nil {
		if extended {
			return 0, malformedChunk("an unsigned chunk has an extension")
		}
		return int64(size), nil
	}

	// Keep the signature of the chunk until its data has been hashed.
	signature, ok := strings.CutPrefix(extension, "chunk-signature=")
	if !ok {
		return 0, malformedChunk("a chunk has no signature")
	}
	if len(signature) != len(c.sig) {
		return 0, ErrSignatureDoesNotMatch.With("The signature of a chunk does not have 64 digits.")
	}
	copy(c.sig[:], signature)
	c.sha.Reset()
	return int64(size), nil
}

// checkChunk verifies the signature of the current chunk after its last byte.
func (c *chunkReader) checkChunk() error {
	if c.verify == nil {
		return nil
	}
	c.sha.Sum(c.sum[:0])
	if !c.verify.VerifyChunk(&c.sum, c.sig[:]) {
		return ErrSignatureDoesNotMatch.With("The signature of a chunk does not match.")
	}
	return nil
}

// end reads the rest of the body after the line of the last chunk. It returns io.EOF when
// everything is right.
func (c *chunkReader) end() error {
	// The last chunk has no data, but in a signed body it has a signature.
	if err := c.checkChunk(); err != nil {
		return err
	}
	if c.want != 0 {
		return ErrIncompleteBody.With("The body is shorter than x-amz-decoded-content-length.")
	}

	var err error
	if c.trailer {
		c.skipSecondEnd()
		err = c.readTrailer()
	} else {
		err = c.newline("there is something after the last chunk")
	}
	if err != nil {
		return err
	}

	// The source must end here.
	_, err = c.src.ReadByte()
	if err == nil {
		return malformedChunk("there is something after its end")
	}
	if err != io.EOF {
		return bodyError(err)
	}
	return io.EOF
}

// skipSecondEnd skips the second chunk of size 0 that the SDK for C++ (1.11.488) writes between an
// empty, unsigned body and its checksum.
func (c *chunkReader) skipSecondEnd() {
	const again = "\r\n0\r\n"
	isEmptyBody := c.chunks == 1 // the chunk of size 0 was the first one
	if !isEmptyBody || c.verify != nil || c.announce == ChecksumNone {
		return
	}
	if b, err := c.src.Peek(len(again)); err == nil && string(b) == again {
		_, _ = c.src.Discard(len(again)) // cannot fail: Peek has buffered the bytes
	}
}

// readTrailer reads the trailer: the checksum that x-amz-trailer has announced, the trailer's
// signature if the body is signed, and an empty line.
func (c *chunkReader) readTrailer() error {
	if c.announce != ChecksumNone {
		var err error
		c.value, err = c.field(c.announce.Header())
		if err != nil {
			return err
		}
	}
	if c.verify != nil {
		signature, err := c.field("x-amz-trailer-signature")
		if err != nil {
			return err
		}
		// The trailer's signature covers the SHA-256 of the checksum's line, in this canonical
		// spelling.
		canonical := sha256.Sum256([]byte(c.announce.Header() + ":" + c.value + "\n"))
		if !c.verify.VerifyTrailer(&canonical, []byte(signature)) {
			return ErrSignatureDoesNotMatch.With("The signature of the trailer does not match.")
		}
	}
	// An empty line must end the trailer.
	line, err := c.line()
	if line != "" {
		return ErrMalformedTrailer.With("The trailer has a field that x-amz-trailer did not announce, or has it twice.")
	}
	return err
}

// field reads a line "name:value" of the trailer. It returns the value without a final LF and
// without spaces around it.
func (c *chunkReader) field(name string) (string, error) {
	line, err := c.line()
	if err != nil {
		return "", err
	}
	got, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ":")
	value = strings.Trim(value, " \t")
	if !strings.EqualFold(strings.TrimRight(got, " \t"), name) || value == "" {
		return "", ErrMalformedTrailer.With("The next line of the trailer must have the field " + name + ".")
	}
	return value, nil
}

// line returns the next line without its CRLF. If the line ends with LF CR LF, the first LF stays
// in the result.
func (c *chunkReader) line() (string, error) {
	b, err := c.src.ReadSlice('\n')
	if err == bufio.ErrBufferFull {
		return "", malformedChunk("a line is too long")
	}
	if err != nil {
		return "", bodyError(err)
	}
	line, ok := strings.CutSuffix(string(b), "\r\n")
	// A line that ends with a bare LF is valid only if a CRLF follows at once.
	if !ok {
		err = c.newline("a line does not end with CR LF")
	}
	return line, err
}

// newline reads a CRLF. If other bytes come, it returns an error with the explanation in the
// argument "what".
func (c *chunkReader) newline(what string) error {
	b, err := c.src.Peek(2)
	if err != nil {
		return bodyError(err)
	}
	if string(b) != "\r\n" {
		return malformedChunk(what)
	}
	_, err = c.src.Discard(2)
	return err
}

// timeout is implemented by both net.Error and os.ErrDeadlineExceeded.
type timeout interface{ Timeout() bool }

// bodyError returns the S3 error for a body that could not be read to its end.
func bodyError(err error) error {
	if _, ok := errors.AsType[*Error](err); ok {
		return err
	}
	var t timeout
	switch {
	case err == io.EOF: // io.EOF is not wrapped, so no caller can mistake it for a clean end
		return ErrIncompleteBody
	case errors.As(err, &t) && t.Timeout():
		return fmt.Errorf("%w: %w", ErrRequestTimeout, err)
	}
	return fmt.Errorf("%w: %w", ErrIncompleteBody, err)
}

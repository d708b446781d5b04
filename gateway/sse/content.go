package sse

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// The parts of a stored chunk: salt, encrypted content, tag.
const (
	chunkBytes   = cluster.EncryptedChunkBytes
	saltBytes    = 16
	tagBytes     = 16
	contentBytes = chunkBytes - saltBytes - tagBytes // the content of a full chunk
)

// These constants do not compile unless salt and tag together have the size
// cluster.EncryptionBytes.
const (
	_ = uint(cluster.EncryptionBytes - saltBytes - tagBytes)
	_ = uint(saltBytes + tagBytes - cluster.EncryptionBytes)
)

// Content is what is encrypted together: the bytes of an object, or of one part.
type Content struct {
	Key  Key
	Part int32 // 0 for an object without parts
	Size int64 // the size of the plain content, at least 1
}

// newCipher returns the cipher for the chunks that have this salt. Its key is derived from the
// object's key, the part number and the size. So a chunk of another object, part or size fails to
// decrypt.
func (c *Content) newCipher(salt []byte) cipher.AEAD {
	info := append(make([]byte, 0, 32), "ostor content "...)
	info = binary.LittleEndian.AppendUint32(info, uint32(c.Part))
	info = binary.LittleEndian.AppendUint64(info, uint64(c.Size))
	return deriveCipher(c.Key[:], salt, string(info))
}

// deriveCipher returns AES-256-GCM with a key that it derives from a secret. The secret is a random
// key already, so HKDF's extract step is skipped (RFC 5869, 3.3).
func deriveCipher(secret, salt []byte, info string) cipher.AEAD {
	key, err := hkdf.Expand(sha256.New, secret, info+string(salt), keyBytes)
	if err != nil {
		panic(err) // happens only if the requested key is too long
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(err) // happens only for a key of a length that AES does not take
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		panic(err) // happens only for a cipher with another block size than AES
	}
	return aead
}

// nonce is the number of a chunk. That is unique enough, because each salt has its own cipher.
type nonce [12]byte

// of sets the nonce to the number of a chunk, and returns its bytes.
func (n *nonce) of(chunk int64) []byte {
	binary.LittleEndian.PutUint64(n[:], uint64(chunk))
	return n[:]
}

// lengthOf returns how many plain bytes the chunk with this number has. The result is 0 or less
// behind the last chunk.
func (c *Content) lengthOf(chunk int64) int { return int(min(c.Size-chunk*contentBytes, contentBytes)) }

// Encrypt returns a reader of the stored form of body, which must have exactly c.Size bytes. The
// reader passes on the errors of body. It returns the last chunk only after body has returned
// io.EOF. So if body verifies a digest at its end, wrong content never has a complete stored form.
func (c Content) Encrypt(body io.Reader) io.Reader {
	r := &encrypter{c: c, body: body}
	rand.Read(r.salt[:]) // never fails: crypto/rand, Go 1.24
	r.aead = c.newCipher(r.salt[:])
	return r
}

// encrypter is the reader that Content.Encrypt returns.
type encrypter struct {
	c    Content
	body io.Reader
	salt [saltBytes]byte
	aead cipher.AEAD
	nonce
	next int64  // number of the next chunk
	rest []byte // the part of the previous chunk that did not fit into the caller's buffer
	buf  []byte // the backing array of the field "rest"
	err  error
}

// Read implements io.Reader. It returns the stored form of the content, which it encrypts chunk by
// chunk. The method "chunk" encrypts the next chunk, and sets r.err at the end of the content or
// after an error.
func (r *encrypter) Read(p []byte) (int, error) {
	n := 0
	for {
		// First hand out what is left of the previous chunk.
		m := copy(p[n:], r.rest)
		r.rest = r.rest[m:]
		n += m
		if n == len(p) || r.err != nil {
			break
		}
		if len(p)-n >= chunkBytes { // a whole chunk fits, so encrypt it in the caller's buffer
			n += len(r.chunk(p[n:]))
			continue
		}
		// Otherwise encrypt the chunk in r.buf. The next round of the loop hands out as much as
		// fits.
		if r.buf == nil {
			r.buf = make([]byte, min(chunkBytes, cluster.StoredBytes(r.c.Size)))
		}
		r.rest = r.chunk(r.buf)
	}

	// An error waits for the next call if this one has bytes to return.
	if n > 0 || len(p) == 0 {
		return n, nil
	}
	return 0, r.err
}

// chunk encrypts the next chunk into b, which has room for it. At the end of the content, or after
// an error, it sets r.err and returns nil.
func (r *encrypter) chunk(b []byte) []byte {
	length := r.c.lengthOf(r.next)
	if length <= 0 {
		r.err = io.EOF
		return nil
	}
	copy(b, r.salt[:])
	content := b[saltBytes:][:length]
	_, r.err = io.ReadFull(r.body, content)
	if r.err == io.EOF {
		r.err = io.ErrUnexpectedEOF
	}
	// Before the last chunk is returned, the body must have ended without an error.
	if r.err == nil && r.next*contentBytes+int64(length) == r.c.Size {
		r.err = expectEnd(r.body)
	}
	if r.err != nil {
		return nil
	}
	// Encrypt in place, so that b has the salt, the encrypted content and the tag.
	sealed := r.aead.Seal(content[:0], r.nonce.of(r.next), content, nil)
	r.next++
	return b[:saltBytes+len(sealed)]
}

var errLonger = errors.New("sse: the content is longer than announced")

// expectEnd returns nil when body ends here.
func expectEnd(body io.Reader) error {
	var b [1]byte
	// A reader may return no bytes and no error, so try several times.
	for range 100 {
		switch n, err := body.Read(b[:]); {
		case n > 0:
			return errLonger
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		}
	}
	return io.ErrNoProgress
}

// Seal returns the stored form of a content that fits into one chunk.
func (c Content) Seal(content []byte) []byte {
	// Begin with a random salt, from which the cipher is derived, and append the content as chunk
	// 0.
	b := make([]byte, 0, cluster.StoredBytes(c.Size))
	b = b[:saltBytes]
	rand.Read(b)
	var n nonce
	return c.newCipher(b).Seal(b, n.of(0), content, nil)
}

// Stored returns the position and the size of the stored chunks that are needed to read a range of
// the plain content. The range must not be empty.
func (c *Content) Stored(offset, length int64) (from, size int64) {
	first := offset / contentBytes
	last := (offset + length - 1) / contentBytes
	from = first * chunkBytes
	return from, min((last+1)*chunkBytes, cluster.StoredBytes(c.Size)) - from
}

// Decrypt returns a writer that decrypts a range of the content, and writes the plain bytes to w.
// The caller must write to it the stored bytes that Stored(offset, length) locates. The writer
// passes on only verified bytes, and returns fault.Corrupt for a wrong chunk.
func (c Content) Decrypt(w io.Writer, offset, length int64) io.Writer {
	return &decrypter{c: c, w: w, next: offset / contentBytes, skip: int(offset % contentBytes), left: length}
}

// decrypter is the writer that Content.Decrypt returns.
type decrypter struct {
	c    Content
	w    io.Writer
	salt [saltBytes]byte
	aead cipher.AEAD
	nonce
	next int64  // number of the next chunk
	skip int    // how many bytes of the next chunk lie before the requested range
	left int64  // bytes of the range that are not written yet
	part []byte // the beginning of a chunk that has not arrived completely
}

// buffers hold the content of a chunk until it is written.
var buffers = sync.Pool{New: func() any { return new([contentBytes]byte) }}

// Write cuts the stored bytes into chunks, and decrypts each one that is complete.
func (d *decrypter) Write(p []byte) (int, error) {
	buf := buffers.Get().(*[contentBytes]byte)
	defer buffers.Put(buf)
	for rest := p; len(rest) > 0; {
		// d.next is the number of the next chunk. A stored chunk consists of the salt, the
		// encrypted content and the tag.
		size := saltBytes + d.c.lengthOf(d.next) + tagBytes
		// d.left is the number of bytes that the range still needs. A chunk without content lies
		// beyond the end of the object.
		if d.left == 0 || size <= saltBytes+tagBytes {
			return 0, errors.New("sse: more bytes than the range needs")
		}

		// A chunk that arrives in pieces is collected in d.part. A whole one is used without a
		// copy.
		var chunk []byte
		if len(d.part) > 0 || len(rest) < size {
			if d.part == nil {
				d.part = make([]byte, 0, size)
			}
			n := min(size-len(d.part), len(rest))
			d.part = append(d.part, rest[:n]...)
			rest = rest[n:]
			if len(d.part) < size {
				break
			}
			chunk = d.part
			d.part = d.part[:0]
		} else {
			chunk, rest = rest[:size], rest[size:]
		}
		// Decrypt the chunk, and write those of its bytes that lie within the requested range.
		if err := d.open(buf[:0], chunk); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// open decrypts a chunk into b, and writes the bytes that lie within the requested range to d.w.
func (d *decrypter) open(b, chunk []byte) error {
	// The salt of the first chunk gives the cipher. All later chunks must have the same salt.
	if salt := [saltBytes]byte(chunk); d.aead == nil || salt != d.salt {
		if d.aead != nil {
			return fault.New(fault.Corrupt, "sse: chunk %d belongs to other content", d.next)
		}
		d.salt = salt
		d.aead = d.c.newCipher(salt[:])
	}
	content, err := d.aead.Open(b, d.nonce.of(d.next), chunk[saltBytes:], nil)
	if err != nil {
		return fault.New(fault.Corrupt, "sse: chunk %d is damaged, or belongs to other content", d.next)
	}
	// Cut off what lies before the range, which only the first chunk can have, and what lies after
	// the range.
	content = content[d.skip:]
	content = content[:min(int64(len(content)), d.left)]
	d.next++
	d.skip = 0
	d.left -= int64(len(content))
	written, err := d.w.Write(content)
	if err == nil && written < len(content) {
		err = io.ErrShortWrite
	}
	return err
}

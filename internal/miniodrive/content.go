package miniodrive

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"os"
	"strings"

	"github.com/klauspost/compress/s2"
	"github.com/minio/highwayhash"
)

// Open returns the bytes of the version as a client gets them. The reader starts at the beginning
// of the part that contains offset, and from is that position.
func (v *Version) Open(offset int64) (r io.ReadCloser, from int64, err error) {
	if v.Err != nil {
		return nil, 0, v.Err
	}
	c := &content{version: v, parts: v.Parts}
	for len(c.parts) > 1 && from+c.parts[0].Size <= offset {
		from += c.parts[0].Size
		c.parts = c.parts[1:]
	}
	if v.wantMD5 {
		c.md5 = md5.New()
	}
	return c, from, nil
}

// Check returns an error if the version cannot be read. It checks metadata and file sizes, and
// reads no content.
func (v *Version) Check() error {
	if v.Err != nil {
		return v.Err
	}
	for _, p := range v.Parts {
		// Skip empty parts, inline data (which has an offset in xl.meta) and plain files (which
		// have no blocks with hashes). The walk has seen their files already.
		if p.stored == 0 || p.offset > 0 || v.blockBytes == 0 {
			continue
		}
		st, err := os.Stat(p.file)
		if err != nil {
			return classify(err)
		}
		if st.Size() < v.withHashes(p.stored) {
			return damaged("%s is too short", p.file)
		}
	}
	return nil
}

// Verify is like Check, but also reads all bytes. Of a file in a Folder it reads only the first
// byte.
func (v *Version) Verify() error {
	if err := v.Check(); err != nil {
		return err
	}
	r, _, err := v.Open(0)
	if err != nil {
		return err
	}
	defer r.Close()
	all := io.Reader(r)
	if v.inFolder {
		all = io.LimitReader(r, 1)
	}
	_, err = io.Copy(io.Discard, all)
	return err
}

// withHashes returns the space that size bytes of data take in a file, where each block has a hash
// before it.
func (v *Version) withHashes(size int64) int64 {
	if v.blockBytes == 0 || size == 0 {
		return size
	}
	// The division counts the blocks, and rounds up for a partial one at the end.
	return size + ((size-1)/v.blockBytes+1)*highwayhash.Size
}

// content reads the parts of a version, one after the other. If a part is damaged, the error comes
// in place of the part's last bytes, so that nobody gets a complete but wrong part (rule 2 in
// doc.go).
type content struct {
	version *Version
	parts   []Part
	file    *os.File  // the file of the open part; nil if that part is in memory
	plain   io.Reader // the decoded bytes of parts[0]; nil until that part is opened
	left    int64     // how many bytes of the open part are not read yet
	md5     hash.Hash // nil unless the bytes must be checked against the ETag
	err     error
}

// Read returns the next bytes of the object. After an error, every later call returns the same
// error.
func (c *content) Read(p []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.read(p)
	c.err = err
	if err == nil || err == io.EOF {
		return n, err
	}
	// A PathError comes from the operating system. Any other error comes from a decoder, and means
	// that the bytes are damaged.
	if _, ofSystem := err.(*os.PathError); !ofSystem && !IsUnreadable(err) {
		err = damaged("%s: %v", c.parts[0].file, err)
	}
	c.err = classify(err)
	return 0, c.err
}

// read does the work of Read, and returns errors as they come.
func (c *content) read(p []byte) (int, error) {
	// Skip empty parts, and open the next part if none is open. c.plain reads the decoded bytes of
	// the open part, and c.left is how many of them remain.
	for c.plain == nil && len(c.parts) > 0 && c.parts[0].Size == 0 {
		c.parts = c.parts[1:]
	}
	if len(c.parts) == 0 {
		return 0, io.EOF
	}
	if c.plain == nil {
		if err := c.openPart(); err != nil {
			return 0, err
		}
	}
	n, err := c.plain.Read(p[:min(int64(len(p)), c.left)])
	c.left -= int64(n)
	if c.md5 != nil {
		c.md5.Write(p[:n])
	}
	switch {
	case err != nil && err != io.EOF:
		return 0, err
	case c.left == 0:
		return n, c.endPart()
	case err == io.EOF:
		return 0, io.ErrUnexpectedEOF
	}
	return n, nil
}

// openPart opens the first of c.parts, and stacks the readers that check its hashes, decrypt it and
// decompress it.
func (c *content) openPart() (err error) {
	v := c.version
	p := &c.parts[0]
	c.left = p.Size
	if p.inMemory != nil {
		c.plain = bytes.NewReader(p.inMemory)
	} else {
		c.file, _, err = openFile(p.file)
		if err != nil {
			return err
		}
		c.plain = io.NewSectionReader(c.file, p.offset, v.withHashes(p.stored))
	}
	if v.blockBytes > 0 {
		sum, err := highwayhash.New(bitrotKey)
		if err != nil {
			return err
		}
		c.plain = &blocks{from: c.plain, blockBytes: v.blockBytes, left: p.stored, hash: sum}
	}
	if v.objectKey != nil {
		c.plain, err = v.decrypt(c.plain, p.Number)
		if err != nil {
			return err
		}
	}
	if v.compressed {
		c.plain = s2.NewReader(c.plain, s2.ReaderAllocBlock(4<<10)) // the buffer grows for larger blocks
	}
	return nil
}

// endPart reads past the last byte of a part, so that each decoder checks the end of its stream.
// Then it moves on to the next part.
func (c *content) endPart() error {
	if n, err := io.ReadFull(c.plain, make([]byte, 1)); n > 0 {
		return damaged("part %d is longer than its size", c.parts[0].Number)
	} else if err != io.EOF {
		return err
	}
	if c.md5 != nil && !strings.EqualFold(hex.EncodeToString(c.md5.Sum(nil)), c.version.ETag) {
		return damaged("%s does not have the MD5 of its ETag. If the file is right as it is, touch it", c.parts[0].file)
	}
	c.parts = c.parts[1:]
	c.plain = nil
	return c.Close()
}

func (c *content) Close() error {
	if c.file != nil {
		_ = c.file.Close() // closing a read-only file loses nothing
		c.file = nil
	}
	return nil
}

// bitrotKey is the HighwayHash key of all drives.
var bitrotKey = []byte("\x4b\xe7\x34\xfa\x8e\x23\x8a\xcd\x26\x3e\x83\xe6\xbb\x96\x85\x52" +
	"\x04\x0f\x93\x5d\xa3\x9f\x44\x14\x97\xe0\x9d\x13\x22\xde\x36\xa0")

// blocks reads MinIO's bitrot-protected data, in which each block follows its hash, and verifies
// the hashes. It needs no buffer, because it hashes the bytes in the caller's buffer.
type blocks struct {
	from       io.Reader
	blockBytes int64
	// "left" counts all unread bytes of data, and leftInside only those of the current block.
	left, leftInside int64
	hash             hash.Hash
	want, got        [highwayhash.Size]byte
}

func (b *blocks) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.EOF
	}
	// A new block begins with its hash.
	if b.leftInside == 0 {
		if err := readFull(b.from, b.want[:]); err != nil {
			return 0, err
		}
		b.leftInside = min(b.left, b.blockBytes)
		b.hash.Reset()
	}
	// Read little enough that the bytes are still in the processor's cache when they are hashed.
	const cached = 128 << 10
	p = p[:min(int64(len(p)), b.leftInside, cached)]
	if err := readFull(b.from, p); err != nil {
		return 0, err
	}
	b.hash.Write(p)
	b.left -= int64(len(p))
	b.leftInside -= int64(len(p))
	if b.leftInside == 0 && !bytes.Equal(b.hash.Sum(b.got[:0]), b.want[:]) {
		return 0, errBitrot
	}
	return len(p), nil
}

var errBitrot = errors.New("a block does not match its bitrot hash")

// readFull is io.ReadFull for bytes that must be there.
func readFull(r io.Reader, p []byte) error {
	_, err := io.ReadFull(r, p)
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

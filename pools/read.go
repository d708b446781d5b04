package pools

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"ostor/fsbackend"
	"ostor/internal/base/checksum"
	"ostor/internal/base/verified"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Cache says whether a read may use the page cache.
type Cache bool

// The ways to read.
const (
	Cached Cache = true
	// Direct bypasses the page cache: see fsbackend.ReadDirectAt. Such a read may overwrite the
	// bytes after the end of the buffer, up to the next multiple of fsbackend.DirectAlign within
	// the buffer's capacity.
	Direct Cache = false
)

// ReadFunc returns the function that reads in this way.
func (c Cache) ReadFunc() fsbackend.ReadFunc {
	if c == Cached {
		return fsbackend.File.ReadAt
	}
	return readWholePages
}

// Load fills b with the bytes of a block from offset off on, verifies them, and returns them. The
// block belongs to object o, and the caller keeps it busy.
//
// The parameter "off" is a multiple of ChunkBytes. b ends at the end of a chunk or of the payload.
// crcs has the checksums of the chunks from off on, 4 bytes each, little endian.
//
// Load returns a *fault.Corruption when bytes are missing or do not match their checksum. Then the
// content of b is undefined.
func (p *Pools) Load(c Cache, a Addr, o cluster.ObjectID, off int64, b, crcs []byte) (verified.Bytes, error) {
	return p.LoadBy(c.ReadFunc(), a, o, off, b, crcs)
}

// LoadBy is like Load, but makes its first attempt with the read function in the parameter "first".
// If that gives the wrong bytes, it reads them again from the storage.
func (p *Pools) LoadBy(first fsbackend.ReadFunc, a Addr, o cluster.ObjectID, off int64, b, crcs []byte) (
	verified.Bytes, error) {
	f, h, err := p.openForRead(a.FileID)
	if err != nil {
		return verified.Bytes{}, err
	}
	return p.read(f, h, first, a, o, off, b, crcs)
}

// Read is like Load through the page cache, but returns only the error. It is for callers that
// check a block.
func (p *Pools) Read(a Addr, o cluster.ObjectID, off int64, b, crcs []byte) error {
	_, err := p.Load(Cached, a, o, off, b, crcs)
	return err
}

// ReadDirect is like Read, but bypasses the page cache.
func (p *Pools) ReadDirect(a Addr, o cluster.ObjectID, off int64, b, crcs []byte) error {
	_, err := p.Load(Direct, a, o, off, b, crcs)
	return err
}

// readWholePages reads b with direct I/O. As far as the capacity of b allows, it rounds the length
// up to the alignment that direct I/O needs.
func readWholePages(f fsbackend.File, b []byte, off int64) (int, error) {
	// the bytes that len(b) lacks to the next multiple of DirectAlign
	padding := -len(b) & (fsbackend.DirectAlign - 1)
	pages := b[:min(cap(b), len(b)+padding)]
	n, err := fsbackend.ReadDirectAt(f, pages, off)
	return min(n, len(b)), err
}

// read fills b from offset off of block a, and verifies it against crcs. It makes its first attempt
// with the read function in the parameter "first". If that gives the wrong bytes, which may come
// from a stale cache, it reads them again from the storage itself.
func (p *Pools) read(f *file, h fsbackend.File, first fsbackend.ReadFunc, a Addr, o cluster.ObjectID, off int64,
	b, crcs []byte) (verified.Bytes, error) {
	at := f.geo.BlockOffset(a.Pool, a.Block) + off
	if a.Block >= f.geo.Blocks() {
		return verified.Bytes{}, f.corrupt(a, o, at, "a block of the file", "number "+strconv.Itoa(int(a.Block)))
	}
	return fsbackend.ReadVerifiedBy(first, func(readAt fsbackend.ReadFunc) (verified.Bytes, error) {
		if err := p.readPayload(f, h, readAt, a, o, at, b); err != nil {
			return verified.Bytes{}, err
		}
		data, wrong := verified.Chunks(b, crcs)
		if wrong != nil {
			return data, f.wrongChecksum(a, o, at+int64(wrong.Offset), wrong.Want, wrong.Got)
		}
		return data, nil
	})
}

// ReadSums reads and verifies the whole payload that header h describes. It appends the checksums
// of the chunks to dst, in the form of an object record, and continues the checksum *whole over the
// payload. buf is used for reading. Its length is a multiple of ChunkBytes.
//
// It returns a *fault.Corruption when the payload does not match the header. Then *whole is
// undefined.
func (p *Pools) ReadSums(dst []byte, whole *uint32, a Addr, h Header, buf []byte) ([]byte, error) {
	f, handle, err := p.openForRead(a.FileID)
	if err != nil {
		return dst, err
	}
	// ReadVerified may make a second attempt, which must start from the same state.
	before := *whole
	length := len(dst)
	return fsbackend.ReadVerified(func(readAt fsbackend.ReadFunc) ([]byte, error) {
		*whole = before
		return p.readSums(dst[:length], whole, f, handle, readAt, a, h, buf)
	})
}

// readSums is one attempt of ReadSums, with the function readAt. It appends the checksum of each
// chunk to dst, continues the object's checksum *whole, and compares the payload's checksum with
// that in h.
func (p *Pools) readSums(dst []byte, whole *uint32, f *file, handle fsbackend.File, readAt fsbackend.ReadFunc,
	a Addr, h Header, buf []byte) ([]byte, error) {
	at := f.geo.BlockOffset(a.Pool, a.Block)
	var crc uint32
	for off := int64(0); off < int64(h.Length); {
		b := buf[:min(int64(len(buf)), int64(h.Length)-off)]
		if err := p.readPayload(f, handle, readAt, a, h.Object, at+off, b); err != nil {
			return dst, err
		}
		for c := range slices.Chunk(b, ChunkBytes) {
			sum := checksum.CRC32C(c)
			dst = binary.LittleEndian.AppendUint32(dst, sum)
			crc = AppendChunkCRC(crc, sum, c)
			*whole = AppendChunkCRC(*whole, sum, c)
		}
		off += int64(len(b))
	}
	if crc != h.CRC {
		return dst, f.wrongChecksum(a, h.Object, at, h.CRC, crc)
	}
	return dst, nil
}

// readPayload fills b from offset off of the file. It does not verify the bytes.
func (p *Pools) readPayload(f *file, h fsbackend.File, readAt fsbackend.ReadFunc, a Addr, o cluster.ObjectID,
	off int64, b []byte) error {
	p.n.preads.Add(1)
	p.n.readBytes.Add(int64(len(b)))
	short, err := readFull(h, readAt, b, off)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "pools: read %s at %d", f.name, off)
	}
	if short {
		return f.corrupt(a, o, off, strconv.Itoa(len(b))+" bytes", "end of file")
	}
	return nil
}

func (f *file) wrongChecksum(a Addr, o cluster.ObjectID, off int64, want, got uint32) error {
	return f.corrupt(a, o, off, fmt.Sprintf("crc %08x", want), fmt.Sprintf("crc %08x", got))
}

func (f *file) corrupt(a Addr, o cluster.ObjectID, off int64, want, got string) error {
	return &fault.Corruption{
		File: f.name, Offset: off, What: fmt.Sprintf("block %d of object %v", a.Block, o), Want: want, Got: got,
	}
}

// Header reads the header of a block. ok is false when the block was never written. It returns a
// *fault.Corruption when the bytes are not a header of this block.
//
// This host may have old bytes in its page cache if an earlier owner ran on another host. So if
// expected is not nil and returns false for the header, Header reads it again from the storage. If
// expected is nil, Header always reads files of earlier generations from the storage.
func (p *Pools) Header(a Addr, expected func(Header) bool) (hd Header, ok bool, err error) {
	f, h, err := p.openForRead(a.FileID)
	if err != nil {
		return hd, false, err
	}
	// Try the page cache first if the header can be judged by expected, or if the file is one that
	// this owner writes.
	if expected != nil || f.writable {
		hd, ok, err = p.readHeader(f, h, fsbackend.File.ReadAt, a)
		if err == nil && ok {
			if expected == nil || expected(hd) {
				return hd, ok, nil
			}
		}
	}
	return p.readHeader(f, h, fsbackend.File.ReadUncachedAt, a)
}

// readHeader reads and decodes the header of block a with the function readAt. ok is false, without
// an error, if the block was never written.
func (p *Pools) readHeader(f *file, h fsbackend.File, readAt fsbackend.ReadFunc,
	a Addr) (hd Header, ok bool, err error) {
	var b [headerBytes]byte
	off := f.geo.HeaderOffset(a.Pool, a.Block)
	p.n.preads.Add(1)
	short, err := readFull(h, readAt, b[:], off)
	if err != nil {
		return hd, false, fault.Wrap(fault.Unavailable, err, "pools: read %s at %d", f.name, off)
	}
	if short {
		return hd, false, nil
	}
	hd, ok, err = decodeHeader(b[:], p.opts.Service, a)
	if fault.IsNewer(err) {
		return hd, false, fmt.Errorf("%s+%d: %w", f.name, off, err)
	}
	if err != nil {
		err = &fault.Corruption{
			File: f.name, Offset: off, What: fmt.Sprintf("header of block %d", a.Block),
			Want: "its header", Got: err.Error(),
		}
	}
	return hd, ok, err
}

// HeaderOffset returns the offset of a block's header in its file, for messages. It returns 0 when
// there is no such file.
func (p *Pools) HeaderOffset(a Addr) int64 {
	f, err := p.file(a.FileID)
	if err != nil {
		return 0
	}
	return f.geo.HeaderOffset(a.Pool, a.Block)
}

// openForRead returns a file and its handle. It returns fault.Corrupt when the file is missing or
// damaged as a whole, and fault.Unavailable when it cannot be opened.
func (p *Pools) openForRead(id FileID) (*file, fsbackend.File, error) {
	f, err := p.file(id)
	if err != nil {
		return nil, nil, err
	}
	h, err := p.handle(f)
	switch {
	case err == nil:
		return f, h, nil
	case errors.Is(err, fault.Corrupt):
		return nil, nil, err
	}
	return nil, nil, fault.Wrap(fault.Unavailable, err, "pools: open %s", f.name)
}

package spill

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"ostor/internal/fault"
)

// file is bytes that only grow. Their beginning is on the disk in sealed blocks, and the rest in
// memory. Reads are safe for concurrent use.
type file struct {
	dir      *Dir
	name     string // in dir.Path; "" = none
	gcm      cipher.AEAD
	expected int64 // bytes, if that is known

	disk      *os.File // nil before the first block
	in        string   // its directory
	blocks    int64
	unwritten []byte
	refusal   error // why the disk takes no more
}

const (
	// A lookup reads and opens a whole block, so they are small.
	sealedBytes  = 1024
	blockBytes   = sealedBytes - 16
	writeBlocks  = 256
	maxUnwritten = 32 << 20 // while there is no room on a disk
)

// newGCM returns the cipher of one file. No name is used twice, so a block's number is its nonce.
func newGCM(secret []byte, name string) cipher.AEAD {
	key := hmac.New(sha256.New, secret)
	key.Write([]byte("ostor spill 1 " + name)) // files of another layout do not open
	block, _ := aes.NewCipher(key.Sum(nil))    // the length is right
	gcm, _ := cipher.NewGCM(block)
	return gcm
}

func (f *file) size() int64 { return f.blocks*blockBytes + int64(len(f.unwritten)) }

// flush writes the whole blocks. They stay in memory if the disk refuses them.
func (f *file) flush() {
	if f.disk == nil && f.refusal == nil {
		f.refusal = f.create()
	}
	if f.refusal == nil {
		f.refusal = f.write()
	}
	if len(f.unwritten) > maxUnwritten {
		f.dir.fail(f.dir.unusable(f.refusal))
	}
}

func (f *file) create() (err error) {
	d := f.dir
	f.disk, err = d.create(f.name, f.expected)
	if err == nil {
		f.in = d.Path
		return nil
	}
	if f.name != "" && f.expected > maxUnwritten/2 {
		d.warning.Store(new(d.unusable(err)))
	}
	f.name = ""
	f.in = d.Spare
	f.disk, _ = d.createUnnamed(d.Spare, f.expected)
	if f.disk == nil {
		return err
	}
	return nil
}

func (f *file) write() error {
	if err := f.dir.checkRoom(f.in, int64(len(f.unwritten))); err != nil {
		return err
	}
	n := len(f.unwritten) / blockBytes
	b := borrow(n)
	defer buffers.Put(b)
	for i := range n {
		f.gcm.Seal(b.data[i*sealedBytes:][:0], b.nonceOf(f.blocks+int64(i)), f.unwritten[i*blockBytes:][:blockBytes],
			nil)
	}
	if _, err := f.disk.WriteAt(b.data, f.blocks*sealedBytes); err != nil {
		return err
	}
	f.blocks, f.unwritten = f.blocks+int64(n), slices.Delete(f.unwritten, 0, n*blockBytes)
	return nil
}

// readAt fills p, or fails the Dir.
func (f *file) readAt(p []byte, offset int64) (ok bool) {
	first := offset / blockBytes
	end := min((offset+int64(len(p))+blockBytes-1)/blockBytes, f.blocks)
	if first < end {
		b := borrow(int(end - first))
		defer buffers.Put(b)
		if _, err := f.disk.ReadAt(b.data, first*sealedBytes); err != nil {
			return f.damaged(err)
		}
		for sealed := range slices.Chunk(b.data, sealedBytes) {
			data, err := f.gcm.Open(sealed[:0], b.nonceOf(offset/blockBytes), sealed, nil)
			if err != nil {
				return f.damaged(err)
			}
			n := copy(p, data[offset%blockBytes:])
			p = p[n:]
			offset += int64(n)
		}
	}
	if len(p) > 0 {
		copy(p, f.unwritten[offset-f.blocks*blockBytes:])
	}
	return true
}

func (f *file) damaged(cause error) (ok bool) {
	f.dir.fail(fault.Wrap(fault.Unavailable, ErrDamaged, "%s: %v", f.in, cause))
	f.remove()
	return false
}

func (f *file) remove() {
	if f.name != "" {
		_ = os.Remove(filepath.Join(f.dir.Path, f.name)) // otherwise the next sweep does
	}
}

func (f *file) close() {
	if f.disk != nil {
		_ = f.disk.Close() // what is saved was synced
	}
}

// buffer has room for sealed blocks.
type buffer struct {
	data  []byte
	nonce [12]byte
}

var buffers = sync.Pool{New: func() any { return &buffer{} }}

func borrow(blocks int) *buffer {
	b := buffers.Get().(*buffer)
	b.data = slices.Grow(b.data[:0], blocks*sealedBytes)[:blocks*sealedBytes]
	return b
}

func (b *buffer) nonceOf(block int64) []byte {
	binary.LittleEndian.PutUint64(b.nonce[:], uint64(block))
	return b.nonce[:]
}

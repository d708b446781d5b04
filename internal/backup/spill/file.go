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

// file is an append-only sequence of bytes. Its beginning is on the disk in encrypted blocks, and
// the rest is in memory. Reads are safe for concurrent use.
type file struct {
	dir      *Dir
	name     string // the name in dir.Path; "" = the file has no name
	gcm      cipher.AEAD
	expected int64 // the final size in bytes, if it is known

	disk      *os.File // nil before the first block is written
	in        string   // the directory in which the file is: dir.Path or dir.Spare
	blocks    int64    // how many blocks are on the disk
	unwritten []byte   // the end of the file, which is not on the disk yet
	refusal   error    // why no more blocks can be written to the disk
}

const (
	// Blocks are small, because a lookup must read and decrypt a whole block.
	sealedBytes = 1024             // the size of a block on the disk
	blockBytes  = sealedBytes - 16 // the data in a block, without the tag of AES-GCM
	writeBlocks = 256              // how many blocks of a run are written at once

	// maxUnwritten is how many bytes of a file may stay in memory while no disk has room.
	maxUnwritten = 32 << 20
)

// newGCM returns the cipher of one file, whose key is derived from the file's name. No name is used
// twice, so the number of a block can serve as its nonce.
func newGCM(secret []byte, name string) cipher.AEAD {
	key := hmac.New(sha256.New, secret)
	// The prefix has a version, so that files with another layout fail to decrypt.
	key.Write([]byte("ostor spill 1 " + name))
	block, _ := aes.NewCipher(key.Sum(nil)) // cannot fail, because the key has a valid length
	gcm, _ := cipher.NewGCM(block)
	return gcm
}

func (f *file) size() int64 { return f.blocks*blockBytes + int64(len(f.unwritten)) }

// flush writes all complete blocks. If the disk refuses them, they stay in memory, up to
// maxUnwritten bytes.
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

// create creates the file in dir.Path. If that fails, it creates an unnamed file in dir.Spare.
func (f *file) create() (err error) {
	d := f.dir
	f.disk, err = d.create(f.name, f.expected)
	if err == nil {
		f.in = d.Path
		return nil
	}
	// Warn if a large file cannot be saved, because the next process must then build it again.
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

// write encrypts the complete blocks in f.unwritten, and appends them to the file on the disk.
func (f *file) write() error {
	if err := f.dir.checkRoom(f.in, int64(len(f.unwritten))); err != nil {
		return err
	}
	n := len(f.unwritten) / blockBytes
	b := borrow(n)
	defer buffers.Put(b)
	for i := range n {
		// Encrypt block i into its place in b. The block's number in the file gives its nonce.
		f.gcm.Seal(b.data[i*sealedBytes:][:0], b.nonceOf(f.blocks+int64(i)), f.unwritten[i*blockBytes:][:blockBytes],
			nil)
	}
	if _, err := f.disk.WriteAt(b.data, f.blocks*sealedBytes); err != nil {
		return err
	}
	f.blocks += int64(n)
	f.unwritten = slices.Delete(f.unwritten, 0, n*blockBytes)
	return nil
}

// readAt fills p with the bytes at offset. If it cannot, it records the failure in the Dir and
// returns false.
func (f *file) readAt(p []byte, offset int64) (ok bool) {
	// Read and decrypt the blocks that are on the disk, from first to end-1.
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
	// The rest is still in memory.
	if len(p) > 0 {
		copy(p, f.unwritten[offset-f.blocks*blockBytes:])
	}
	return true
}

// damaged records a failed read in the Dir, and removes the file, so that no later process uses it.
// It always returns false, for readAt.
func (f *file) damaged(cause error) (ok bool) {
	f.dir.fail(fault.Wrap(fault.Unavailable, ErrDamaged, "%s: %v", f.in, cause))
	f.remove()
	return false
}

func (f *file) remove() {
	if f.name != "" {
		_ = os.Remove(filepath.Join(f.dir.Path, f.name)) // if this fails, Table.sweep removes the file later
	}
}

func (f *file) close() {
	if f.disk != nil {
		_ = f.disk.Close() // an error loses nothing, because saved files were synced
	}
}

// buffer has room for encrypted blocks, and for the nonce of one.
type buffer struct {
	data  []byte
	nonce [12]byte
}

var buffers = sync.Pool{New: func() any { return &buffer{} }}

// borrow takes a buffer for this many blocks from the pool. The caller must put it back.
func borrow(blocks int) *buffer {
	b := buffers.Get().(*buffer)
	b.data = slices.Grow(b.data[:0], blocks*sealedBytes)[:blocks*sealedBytes]
	return b
}

// nonceOf returns the nonce for the block with this number. It is valid until the next call.
func (b *buffer) nonceOf(block int64) []byte {
	binary.LittleEndian.PutUint64(b.nonce[:], uint64(block))
	return b.nonce[:]
}

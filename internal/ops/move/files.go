package move

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"sync"

	"github.com/cespare/xxhash/v2"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// partialSuffix marks a file that is being written.
const partialSuffix = ".copying"

const (
	chunkBytes = 4 << 20  // the size of one read
	holeBytes  = 64 << 10 // the shortest run of zeroes that becomes a hole in a copy
)

var (
	chunks = sync.Pool{New: func() any { return new([chunkBytes]byte) }}
	zeroes [holeBytes]byte
)

// digest identifies the content of a file.
type digest struct {
	size int64
	sum  uint64
}

// copyFile copies a file under a temporary name, syncs the copy and reads it back. Only then does
// the copy get the name f.to. copyFile stores the digest of the content in f.read.
func (p *pass) copyFile(ctx context.Context, f *file) error {
	partial := f.to + partialSuffix
	out, err := p.Target.Create(partial)
	if err != nil {
		return err
	}
	// Pools and trees have holes where blocks are free, and their copies keep these holes. A log
	// must have all of its space allocated.
	keepsHoles := matches(f.from, poolFiles, treeFiles)
	f.read, err = readAll(ctx, p.Source, f.from, func(chunk []byte, offset int64) error {
		if p.progress != nil {
			p.progress(int64(len(chunk)))
		}
		if keepsHoles {
			return writeWithHoles(out, chunk, offset)
		}
		_, err := out.WriteAt(chunk, offset)
		return err
	})
	// Set the length, because nothing was written for a hole at the end.
	if err == nil && keepsHoles {
		err = out.Truncate(f.read.size)
	}
	if err == nil {
		err = out.Sync()
	}
	if err := errors.Join(err, out.Close()); err != nil {
		return err
	}
	if err := verify(ctx, p.Target, p.To, partial, f.read); err != nil {
		return err
	}
	return p.Target.Rename(partial, f.to)
}

// writeWithHoles writes a chunk without its long runs of zeroes.
func writeWithHoles(out fsbackend.File, chunk []byte, offset int64) error {
	start := 0 // the first byte that is neither written nor skipped yet
	for at := 0; at+holeBytes <= len(chunk); at += holeBytes {
		if !bytes.Equal(chunk[at:at+holeBytes], zeroes[:]) {
			continue
		}
		if start < at {
			if _, err := out.WriteAt(chunk[start:at], offset+int64(start)); err != nil {
				return err
			}
		}
		start = at + holeBytes
	}
	if start == len(chunk) {
		return nil
	}
	_, err := out.WriteAt(chunk[start:], offset+int64(start))
	return err
}

// verify reads a file without using the caches, and returns fault.Corrupt unless it has the wanted
// content. root is the path of fsys, for the message.
func verify(ctx context.Context, fsys fsbackend.FS, root, name string, want digest) error {
	got, err := readAll(ctx, fsys, name, func([]byte, int64) error { return nil })
	if err == nil && got != want {
		return fault.New(fault.Corrupt, "%s in %v has other bytes than were copied: check that file system", name, root)
	}
	return err
}

// readAll reads a file to its end without using the caches of this host. It passes each chunk and
// its offset to use, and returns the digest of the file.
func readAll(ctx context.Context, fsys fsbackend.FS, name string, use func([]byte, int64) error) (digest, error) {
	in, err := fsys.OpenRead(name)
	if err != nil {
		return digest{}, err
	}
	defer in.Close()
	buffer := chunks.Get().(*[chunkBytes]byte)
	defer chunks.Put(buffer)
	hash := xxhash.New()
	var offset int64
	for ctx.Err() == nil {
		n, err := in.ReadUncachedAt(buffer[:], offset)
		isEnd := errors.Is(err, io.EOF)
		if err != nil && !isEnd {
			return digest{}, err
		}
		if n > 0 {
			if err := use(buffer[:n], offset); err != nil {
				return digest{}, err
			}
		}
		_, _ = hash.Write(buffer[:n]) // a hash never fails
		offset += int64(n)
		if isEnd {
			return digest{offset, hash.Sum64()}, nil
		}
	}
	return digest{}, ctx.Err()
}

// writeFile writes a small file durably and atomically.
func writeFile(fsys fsbackend.FS, name string, content []byte) error {
	partial := name + partialSuffix
	if err := fsbackend.RemoveIfExists(fsys, partial); err != nil {
		return err
	}
	f, err := fsys.Create(partial)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := fsys.Rename(partial, name); err != nil {
		return err
	}
	return fsys.SyncDir(parentOf(name))
}

// renameIfExists renames a file or a directory durably. A missing source is no error, because an
// earlier attempt may have renamed it.
func renameIfExists(fsys fsbackend.FS, from, to string) error {
	if err := fsys.Rename(from, to); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsys.SyncDir(parentOf(to))
}

// parentOf is path.Dir for the names of an FS, whose root is "".
func parentOf(name string) string {
	if dir := path.Dir(name); dir != "." {
		return dir
	}
	return ""
}

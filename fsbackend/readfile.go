package fsbackend

import (
	"errors"
	"io"
	"io/fs"

	"ostor/internal/fault"
)

// ReadFile returns the content of a small file from the storage, without the caches of this host.
// It returns fs.ErrNotExist when there is no such file, and fault.Corrupt when the file is longer
// than limit bytes.
func ReadFile(fsys FS, name string, limit int64) ([]byte, error) {
	return ReadFileBy(File.ReadUncachedAt, fsys, name, limit)
}

// ReadFileBy is ReadFile with a given read function. Use it with [ReadVerified].
func ReadFileBy(readAt ReadFunc, fsys FS, name string, limit int64) ([]byte, error) {
	f, err := fsys.OpenRead(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, fault.New(fault.Corrupt, "%s is %d bytes long: want at most %d", name, size, limit)
	}
	b := make([]byte, size)
	n, err := readAt(f, b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return b[:n], nil
}

// ReadFunc reads from a file like [File.ReadAt].
type ReadFunc func(f File, p []byte, off int64) (n int, err error)

// ReadVerified calls read, which reads bytes with the function that it gets and verifies them.
//
// The first call reads through this host's cache. If it reports damage (fault.Corrupt), the cache
// may hold old bytes, so ReadVerified calls read again with uncached reads. If both calls report
// damage, it returns the first error. If the second call fails in another way, there may or may not
// be damage, and ReadVerified returns the second error.
func ReadVerified[T any](read func(ReadFunc) (T, error)) (T, error) {
	return ReadVerifiedBy(File.ReadAt, read)
}

// ReadVerifiedBy is like ReadVerified, but its first attempt uses the given ReadFunc instead of
// File.ReadAt.
func ReadVerifiedBy[T any](first ReadFunc, read func(ReadFunc) (T, error)) (T, error) {
	v, err := read(first)
	if err == nil || !errors.Is(err, fault.Corrupt) {
		return v, err
	}
	// The cache may have returned old bytes, so read again without it.
	if uncached, e := read(File.ReadUncachedAt); e == nil || !errors.Is(e, fault.Corrupt) {
		return uncached, e
	}
	// Both attempts have found damage. Report the first error.
	return v, err
}

// Exists reports whether there is a file or directory with this name.
func Exists(fsys FS, name string) (bool, error) {
	_, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

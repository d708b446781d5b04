package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// dropCachedPages removes the synced pages of all files below dir from the page cache.
func dropCachedPages(dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var f *os.File
			f, err = os.Open(path)
			if err == nil {
				const fromStart, toEnd = 0, 0
				err = errors.Join(unix.Fadvise(int(f.Fd()), fromStart, toEnd, unix.FADV_DONTNEED), f.Close())
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the server has removed the file
		}
		return err
	})
}

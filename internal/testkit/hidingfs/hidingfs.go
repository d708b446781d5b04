// Package hidingfs simulates a mount that does not meet our requirements, because it hides
// overwrites.
package hidingfs

import (
	"path"
	"strings"
	"time"

	"ostor/fsbackend"
)

// Mount returns the old bytes of overwritten files until a given time, even to reads that bypass
// the cache. That breaks the promise of ReadUncachedAt. Only files that are opened with OpenRead
// are affected.
type Mount struct {
	fsbackend.FS
	Earlier fsbackend.FS // the file system that has the old bytes of the files
	Prefix  string       // only files whose base name has this prefix are affected
	Until   time.Time    // from this time on, reads return the new bytes
}

// OpenRead implements fsbackend.FS.
func (h *Mount) OpenRead(name string) (fsbackend.File, error) {
	f, err := h.FS.OpenRead(name)
	if err != nil || !strings.HasPrefix(path.Base(name), h.Prefix) {
		return f, err
	}
	return hidingFile{f, h}, nil
}

type hidingFile struct {
	fsbackend.File
	mount *Mount
}

func (f hidingFile) ReadUncachedAt(p []byte, off int64) (int, error) { return f.ReadAt(p, off) }

func (f hidingFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if time.Now().Before(f.mount.Until) {
		f.readEarlier(p[:n], off)
	}
	return n, err
}

// readEarlier overwrites p with the old bytes of the file. Where the old file had no bytes, p stays
// unchanged.
func (f hidingFile) readEarlier(p []byte, off int64) {
	old, err := f.mount.Earlier.OpenRead(f.Name())
	if err != nil {
		return
	}
	defer old.Close()
	_, _ = old.ReadAt(p, off)
}

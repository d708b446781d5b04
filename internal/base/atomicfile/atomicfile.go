// Package atomicfile writes files of a host, such as its identity, certificates and backups, whole
// or not at all. When a function returns nil, the content and the name survive a power cut. Files
// on the mount go through fsbackend.FS instead.
//
// The content goes to a temporary file beside the target, with ".part-" in its name. Only a crash
// leaves that file behind, and the next Replace or Create removes it once it is a day old.
//
// A call that has failed may still happen later (package fsbackend, "Failed calls"), but never
// undoes a later Replace that has succeeded.
package atomicfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ostor/fsbackend"
)

// hidden begins the name of a temporary file, because nginx includes all other files of a
// directory. A large one is not hidden: somebody should notice it.
const hidden = "."

// maxStem is the number of characters of a name that its temporary file repeats. With 4 bytes for
// each, the rest still fits into the 255 bytes of a file name.
const maxStem = 56

// Replace writes a file that may exist. Under root, the file gets the owner of its directory.
func Replace(name string, data []byte, mode fs.FileMode) error {
	return replace(name, content(data, mode), os.Rename)
}

// replaceTries bounds how often a Replace begins again, because concurrent ones have cancelled it.
const replaceTries = 100

func replace(name string, fill func(*os.File) error, rename func(from, to string) error) (err error) {
	for range replaceTries {
		err = write(name, hidden, fill, func(from, to string) error { return supersede(from, to, rename) })
		if !errors.Is(err, errCancelled) {
			break
		}
	}
	return err
}

var errCancelled = errors.New("another process keeps replacing the file")

// supersede renames a temporary file to its target. A rename that has failed could happen later,
// and bring old content back. So the file first gets a name with ".ready-", and each call removes
// the other files with such names: without its source, a rename cannot happen.
func supersede(from, to string, rename func(from, to string) error) error {
	dir := filepath.Dir(to)
	stem := fmt.Sprintf("%s%.*s.ready-", hidden, maxStem, filepath.Base(to))
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !isTemporary(e.Name(), stem) {
			continue
		}
		if err := os.Remove(filepath.Join(dir, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	ready := filepath.Join(dir, stem+from[strings.LastIndexByte(from, '-')+1:])
	if err := rename(from, ready); err != nil {
		return err
	}
	err = rename(ready, to)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", errCancelled, err)
	}
	if err != nil {
		_ = os.Remove(ready) // otherwise the next call does it
	}
	return err
}

// isTemporary reports whether a name is a stem and a number.
func isTemporary(name, stem string) bool {
	number, ok := strings.CutPrefix(name, stem)
	return ok && number != "" && strings.Trim(number, "0123456789") == ""
}

// Create writes a new file that only its owner can read, and returns fs.ErrExist if the name is
// taken. Under root, the file gets the owner of its directory.
func Create(name string, data []byte) error {
	return write(name, hidden, content(data, 0o600), os.Link)
}

// Stream is Create for content of any size, which fill writes. The file belongs to the caller.
func Stream(name string, fill func(io.Writer) error) error {
	return write(name, "", func(f *os.File) error { return fill(f) }, os.Link)
}

func content(data []byte, mode fs.FileMode) func(*os.File) error {
	return func(f *os.File) error {
		_, err := f.Write(data)
		if err == nil && mode != 0o600 { // CreateTemp has set that mode
			err = f.Chmod(mode)
		}
		return errors.Join(err, fsbackend.InheritOwner(f.Name()))
	}
}

// write fills a temporary file, and gives it its name with publish.
func write(name, prefix string, fill func(*os.File) error, publish func(from, to string) error) error {
	dir := filepath.Dir(name)
	stem := fmt.Sprintf("%s%.*s.part-", prefix, maxStem, filepath.Base(name))
	if prefix == hidden {
		removeAbandoned(dir, stem)
	}
	f, err := os.CreateTemp(dir, stem+"*")
	if err != nil {
		return err
	}
	err = fill(f)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err == nil {
		err = publish(f.Name(), name)
	}
	_ = os.Remove(f.Name()) // a rename has removed it already
	if err != nil {
		return err
	}
	return fsbackend.SyncHostDir(dir)
}

// removeAbandoned removes the temporary files that crashes have left, which can hold keys. A recent
// one may belong to another writer.
func removeAbandoned(dir, stem string) {
	entries, _ := os.ReadDir(dir) // the write reports a directory that does not work
	for _, e := range entries {
		if !isTemporary(e.Name(), stem) {
			continue
		}
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > 24*time.Hour {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

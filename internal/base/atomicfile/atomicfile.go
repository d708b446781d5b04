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

// hidden is the prefix of a temporary file's name. Without it, nginx would read the file, because
// nginx includes all visible files of a configuration directory. Stream does not hide its temporary
// file: it can be large, so somebody should notice if a crash leaves it behind.
const hidden = "."

// maxStem is how many characters of the target's name appear in the name of its temporary file.
// Even with 4 bytes per character, the whole name fits into the 255 bytes of a file name.
const maxStem = 56

// Replace writes a file, and replaces it if it exists. If the process runs as root, the file gets
// the owner of its directory.
func Replace(name string, data []byte, mode fs.FileMode) error {
	return replace(name, content(data, mode), os.Rename)
}

// replaceTries limits how often Replace starts over after a concurrent Replace has removed its
// temporary file.
const replaceTries = 100

// replace is Replace with functions that fill and rename the temporary file, so that tests can make
// a rename fail. It starts over if a concurrent call has removed its temporary file.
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

// supersede renames a temporary file to its target, and cancels all earlier renames to that target.
//
// A rename that has reported a failure could still happen later, and bring old content back. To
// prevent that, the file first gets a name with ".ready-", and each call removes the other files
// with such names. A late rename then fails, because its source is gone.
func supersede(from, to string, rename func(from, to string) error) error {
	dir := filepath.Dir(to)

	// Cancel the earlier renames by removing their sources.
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

	// Rename in two steps. The ".ready-" name keeps the random number of the temporary file.
	number := from[strings.LastIndexByte(from, '-')+1:]
	ready := filepath.Join(dir, stem+number)
	if err := rename(from, ready); err != nil {
		return err
	}
	err = rename(ready, to)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", errCancelled, err)
	}
	if err != nil {
		// If the removal fails, the next call of supersede removes the file.
		_ = os.Remove(ready)
	}
	return err
}

// isTemporary reports whether name consists of stem followed by digits.
func isTemporary(name, stem string) bool {
	number, ok := strings.CutPrefix(name, stem)
	return ok && number != "" && strings.Trim(number, "0123456789") == ""
}

// Create writes a new file that only its owner can read, and returns fs.ErrExist if the name is
// taken. If the process runs as root, the file gets the owner of its directory.
func Create(name string, data []byte) error {
	return write(name, hidden, content(data, 0o600), os.Link)
}

// Stream is like Create for content of any size, which fill writes. The file is owned by the user
// of the process, even if that is root.
func Stream(name string, fill func(io.Writer) error) error {
	const visible = "" // the name of the temporary file gets no prefix
	return write(name, visible, func(f *os.File) error { return fill(f) }, os.Link)
}

// content returns a fill function for write that stores data, and sets the file's mode and owner.
func content(data []byte, mode fs.FileMode) func(*os.File) error {
	return func(f *os.File) error {
		_, err := f.Write(data)
		if err == nil && mode != 0o600 { // CreateTemp has set 0600 already
			err = f.Chmod(mode)
		}
		return errors.Join(err, fsbackend.InheritOwner(f.Name()))
	}
}

// write fills and syncs a temporary file whose name starts with prefix. Then it calls publish,
// which renames or links that file to name.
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
	_ = os.Remove(f.Name()) // fails harmlessly if publish has renamed the file
	if err != nil {
		return err
	}
	return fsbackend.SyncHostDir(dir)
}

// removeAbandoned removes the temporary files that crashes have left, because they can contain
// secret keys. It spares files that are less than a day old, which may belong to another writer.
func removeAbandoned(dir, stem string) {
	entries, _ := os.ReadDir(dir) // if the directory is broken, the write that follows reports it
	for _, e := range entries {
		if !isTemporary(e.Name(), stem) {
			continue
		}
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > 24*time.Hour {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

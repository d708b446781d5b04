package accesslog

import (
	"bytes"
	"cmp"
	"errors"
	"hash/fnv"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// part is an open file of a log, with at least one line. A rotation does not disturb its reader.
type part struct {
	*os.File
	id    uint64 // the hash of the first line, which identifies the file even after a rename
	size  int64
	begin time.Time // the time of the first line, or zero if that is not known
}

// rotated matches the suffixes that ostor and logrotate add to the name of a rotated file. It does
// not match compressed files.
var rotated = regexp.MustCompile(`^[.-]\d[\d-]*$`)

const (
	maxParts = 128      // limits the work of searching a log that somebody else rotates
	maxLine  = 32 << 10 // the longest line, even if every byte that the client has chosen needs an escape
)

// openParts opens the files of a log, and returns them with the newest first. The caller closes
// them, also after an error. buffer must have room for a line. The error is fs.ErrNotExist if the
// log has no file.
func openParts(path string, buffer []byte) (all []part, _ error) {
	// add opens a file and appends it to all, unless it has no complete line yet.
	add := func(name string) error {
		p, err := openPart(name, buffer)
		if p.File == nil {
			return err
		}
		// A file that was rotated just now is found twice, under its old and its new name.
		if slices.ContainsFunc(all, func(q part) bool { return q.id == p.id }) {
			return p.Close()
		}
		all = append(all, p)
		return nil
	}

	// Open the current file before listing the directory, so that a rotation in between hides no
	// file.
	currentErr := add(path)
	if currentErr != nil && !errors.Is(currentErr, fs.ErrNotExist) {
		return all, currentErr
	}

	// A missing current file is an error only if there are no rotated files either.
	older, err := rotatedFiles(path)
	if err != nil {
		return all, err
	}
	if len(older) == 0 {
		return all, currentErr
	}
	for _, info := range older[:min(len(older), maxParts)] {
		err := add(filepath.Join(filepath.Dir(path), info.Name()))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return all, err
		}
	}
	return all, nil
}

// rotatedFiles returns the rotated files of a log, the newest first.
func rotatedFiles(path string) (files []fs.FileInfo, _ error) {
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		suffix, isOurs := strings.CutPrefix(e.Name(), filepath.Base(path))
		if !isOurs || !rotated.MatchString(suffix) {
			continue
		}
		if info, err := e.Info(); err == nil { // an error means that the file was just removed
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int {
		return cmp.Or(b.ModTime().Compare(a.ModTime()), strings.Compare(b.Name(), a.Name()))
	})
	return files, nil
}

var errNoFile = errors.New("it is no regular file")

// openPart opens one file of a log. If the file has no complete line yet, the File of the result is
// nil.
func openPart(name string, buffer []byte) (part, error) {
	info, err := os.Stat(name)
	// Refuse anything but a regular file. Reading a pipe would take lines from its reader.
	if err == nil && !info.Mode().IsRegular() {
		return part{}, &fs.PathError{Op: "read", Path: name, Err: errNoFile}
	}
	f, err := os.Open(name)
	if err != nil {
		return part{}, err
	}
	info, err = f.Stat()
	if err != nil {
		return part{}, errors.Join(err, f.Close())
	}

	// The first line gives the file its id and its start time.
	n, err := f.ReadAt(buffer[:maxLine], 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return part{}, errors.Join(err, f.Close())
	}
	first, _, isWhole := bytes.Cut(buffer[:n], []byte("\n"))
	// The file ends before its first line does. Close it, and return no error.
	if !isWhole && n < maxLine {
		return part{}, f.Close()
	}
	hash := fnv.New64a()
	_, _ = hash.Write(first) // it cannot fail
	p := part{File: f, id: hash.Sum64(), size: info.Size()}
	if l := new(line); l.read(string(first)) == requestLine {
		p.begin = l.end
	}
	return p, nil
}

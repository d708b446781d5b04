package accesslog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// MinSize is the smallest size limit of a log. With it, the longest line still fits into one of the
// log's files.
const MinSize = 1 << 20

const (
	parts        = 16 // the number of files into which a log is divided; a rotation drops the oldest
	numberDigits = 9  // the digits of the number at the end of a rotated file's name
)

// File appends lines to a log. Somebody may rename or remove the file at any time, and the next
// write then creates a new one. Only one goroutine may use a File, but other processes may write
// the same log.
type File struct {
	path string
	size int64    // the limit for all files of the log together; 0 if somebody else rotates it
	f    *os.File // nil as long as the file could not be opened
	torn bool     // the last write may have left a part of a line
}

// Open opens a log. If size is not 0, the log creates its directory, and rotates itself to stay
// within that size. Open returns a File even with an error, and each write then tries to open the
// file again.
func Open(path string, size int64) (*File, error) {
	l := &File{path: path, size: size}
	return l, l.open()
}

// open opens or creates the file at the log's path. It closes the previous file only on success.
func (l *File) open() error {
	mode := os.O_WRONLY
	// l.size is the limit of the log's size. The limit is 0 if somebody else rotates the log.
	if l.size > 0 {
		mode = os.O_RDWR // endLine must be able to read the file's last byte
		if err := os.MkdirAll(filepath.Dir(l.path), 0o750); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(l.path, mode|os.O_APPEND|os.O_CREATE, 0o640)
	if err != nil {
		return err
	}
	_ = l.Close() // an error does not matter, because nothing is buffered
	l.f = f
	return nil
}

// current returns the FileInfo of the open file. It returns nil if no file is open, or if the log's
// path does not lead to that file any more.
func (l *File) current() fs.FileInfo {
	if l.f == nil {
		return nil
	}
	named, err := os.Stat(l.path)
	if err != nil {
		return nil
	}
	opened, err := l.f.Stat()
	if err != nil || !os.SameFile(named, opened) {
		return nil
	}
	return opened
}

// Write appends whole lines.
func (l *File) Write(lines []byte) (written int, err error) {
	if l.size == 0 {
		return l.writeUnbounded(lines)
	}
	for written < len(lines) {
		if l.current() == nil {
			if err := l.open(); err != nil {
				return written, err
			}
		}
		n, err := l.writeLocked(lines[written:])
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// writeUnbounded appends to a log that somebody else rotates. If the file was renamed and no new
// one can be created, it goes on writing to the old file.
func (l *File) writeUnbounded(lines []byte) (int, error) {
	if l.current() == nil {
		if err := l.open(); err != nil && l.f == nil {
			return 0, err
		}
	}

	// End the half line that the last write has left, so that it does not spoil the next one.
	if l.torn {
		if _, err := l.f.WriteString("\n"); err != nil {
			return 0, err
		}
	}
	n, err := l.f.Write(lines)
	l.torn = n > 0 && lines[n-1] != '\n'
	return n, err
}

// writeLocked takes the file lock, and appends the lines that fit into the open file. If not even
// one line fits, it rotates the log. It writes nothing if another process has rotated the log
// meanwhile.
func (l *File) writeLocked(lines []byte) (int, error) {
	// On a file system without locks, the log is still written. Only its bound is less exact.
	_ = syscall.Flock(int(l.f.Fd()), syscall.LOCK_EX)
	defer func() { _ = syscall.Flock(int(l.f.Fd()), syscall.LOCK_UN) }()
	info := l.current()
	if info == nil {
		return 0, nil
	}
	if !info.Mode().IsRegular() { // such as /dev/stdout, which must not be renamed
		return l.f.Write(lines)
	}

	// Find the whole lines that fit into this file. One byte is kept for the newline that endLine
	// may add.
	room := min(max(l.size/parts-info.Size()-1, 0), int64(len(lines)))
	fitting := bytes.LastIndexByte(lines[:room], '\n') + 1
	if fitting == 0 && info.Size() > 0 {
		return 0, l.rotate()
	}
	if fitting == 0 {
		return 0, fmt.Errorf("a line does not fit into a log of %d bytes", l.size)
	}
	if err := l.endLine(info.Size()); err != nil {
		return 0, err
	}
	return l.f.Write(lines[:fitting])
}

// endLine appends a newline if a full disk or a crash has left half a line, so that the next line
// is not spoiled too.
func (l *File) endLine(size int64) error {
	if size == 0 {
		return nil
	}
	var last [1]byte
	if _, err := l.f.ReadAt(last[:], size-1); err != nil || last[0] == '\n' {
		return err
	}
	_, err := l.f.WriteString("\n")
	return err
}

// rotate renames the current file to a name with the next number. It then removes the oldest files,
// until a new file can fill up without exceeding the log's size.
func (l *File) rotate() error {
	numbers, err := l.numbers()
	if err != nil {
		return err
	}
	next := 1
	if len(numbers) > 0 {
		next = numbers[len(numbers)-1] + 1
	}
	if err := os.Rename(l.path, l.partName(next)); err != nil {
		return err
	}

	// Add up the sizes from the newest file to the oldest, and remove each file beyond the limit.
	// The sum starts with the room for the new file, which is one part of the log's size.
	total := l.size / parts
	for _, number := range slices.Backward(append(numbers, next)) {
		info, err := os.Stat(l.partName(number))
		if err == nil {
			total += info.Size()
		}
		if total <= l.size {
			continue
		}
		if err := os.Remove(l.partName(number)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// partName returns the path of the rotated file with the given number.
func (l *File) partName(number int) string {
	return fmt.Sprintf("%s.%0*d", l.path, numberDigits, number)
}

// numbers returns the numbers in the names of the rotated files, the oldest first. The files that
// other programs have rotated are not among them.
func (l *File) numbers() (numbers []int, _ error) {
	entries, err := os.ReadDir(filepath.Dir(l.path))
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		digits, isPart := strings.CutPrefix(e.Name(), filepath.Base(l.path)+".")
		if number, err := strconv.Atoi(digits); isPart && err == nil && len(digits) == numberDigits {
			numbers = append(numbers, number)
		}
	}
	return numbers, nil
}

// Close closes the file.
func (l *File) Close() error {
	if l.f == nil {
		return nil
	}
	return l.f.Close()
}

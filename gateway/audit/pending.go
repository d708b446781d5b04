package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"

	"ostor/fsbackend"
)

const pendingName = "pending"

// pendingWrite is a write of lines that has not succeeded yet. On a shared mount, a write that
// fails may still happen later, and would then overwrite the lines that were written at its offset
// since. So before any process of the host writes new lines, it repeats the failed write, with the
// same bytes at the same offset. The late write then changes nothing.
//
// To tell the other processes, the file pendingName has the write as one line of JSON. The file is
// empty at other times.
type pendingWrite struct {
	File   string `json:"file"`
	Offset int64  `json:"offset"`
	Lines  []byte `json:"lines"`
}

// writeLines appends lines to the newest file, durably. It first records the write in the file
// "pending", so that the next writer can repeat the write if it fails.
func (l *Log) writeLines(pending fsbackend.File, lines []byte) error {
	w := &pendingWrite{File: l.tail.name, Offset: l.tail.end, Lines: lines}
	record, err := encode(w)
	if err != nil {
		return err
	}
	// The record needs no sync, because only processes of this host read it.
	if _, err := pending.WriteAt(append(record, '\n'), 0); err != nil {
		return err
	}
	err = w.writeTo(l.tail.file)
	if fsbackend.MayStillHappen(err) {
		l.unsettled = w
		return err
	}
	_ = pending.Truncate(0) // If the record stays, the next writer only repeats the write.
	return err
}

func (w *pendingWrite) writeTo(f fsbackend.File) error {
	if _, err := f.WriteAt(w.Lines, w.Offset); err != nil {
		return err
	}
	return f.Datasync()
}

// finishPending repeats the failed writes that may still happen: the one that this process
// remembers, and the one recorded in the file "pending". That file alone is not enough, because an
// earlier write to it may take effect late, and erase the record.
func (l *Log) finishPending(pending fsbackend.File) error {
	if err := l.repeat(l.unsettled); err != nil {
		return err
	}
	l.unsettled = nil
	recorded, err := readPending(pending)
	if err != nil {
		return err
	}
	return l.repeat(recorded)
}

// readPending returns the write that is recorded in the file, or nil if the file has no whole
// record.
func readPending(pending fsbackend.File) (*pendingWrite, error) {
	size, err := pending.Size()
	if err != nil || size == 0 {
		return nil, err
	}
	content := make([]byte, min(size, maxRecord))
	if _, err := pending.ReadAt(content, 0); err != nil && err != io.EOF {
		return nil, err
	}
	// The record is one line of JSON.
	record, _, _ := bytes.Cut(content, []byte("\n"))
	w := new(pendingWrite)
	if json.Unmarshal(record, w) != nil || w.Offset < 0 {
		return nil, nil //nolint:nilerr // The lines are not written before their record is whole.
	}
	return w, nil
}

// maxRecord bounds the memory for reading a damaged record of a pending write. Real records have
// some kilobytes.
const maxRecord = 16 * maxLine

// repeat performs a pending write again, unless the log has moved on to another file or has other
// lines at that offset. It does nothing if w is nil.
func (l *Log) repeat(w *pendingWrite) error {
	if w == nil {
		return nil
	}
	names, err := files(l.fs, l.dir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(names) == 0 || names[len(names)-1] != w.File {
		return nil
	}
	f, err := l.open(w.File)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	fits, err := w.fits(f)
	if err != nil || !fits {
		return err
	}
	return w.writeTo(f)
}

// fits reports whether the write would leave no gap in a file, and overwrite no other lines.
func (w *pendingWrite) fits(f fsbackend.File) (bool, error) {
	size, err := f.Size()
	if err != nil || size < w.Offset {
		return false, err
	}
	found := make([]byte, len(w.Lines))
	if _, err := f.ReadUncachedAt(found, w.Offset); err != nil && err != io.EOF {
		return false, err
	}
	// Each byte in the file must either equal the byte to be written, or be 0, which means that it
	// is unwritten.
	for i, b := range found {
		if b != 0 && b != w.Lines[i] {
			return false, nil
		}
	}
	return true, nil
}

package backupfile

import (
	"encoding/binary"
	"io"

	"ostor/internal/base/checksum"
)

// Writer writes a backup. The checksum of each frame continues the previous checksum, so that a
// reader notices when a frame is missing or out of order.
type Writer struct {
	w       io.Writer
	frame   []byte // the frame that is being filled: room for its head, and then entries
	sum     uint32 // running checksum of the header and the frames that were written
	Entries uint64 // number of entries and ranges that were written
	Bytes   uint64 // total size of the keys and values that were written
	last    []byte // the last key that was written; Keep leaves out the prefix that it shares
}

// NewWriter writes the header of a backup, and returns a writer for its entries. The backup is
// complete after Close.
func NewWriter(w io.Writer, h Header) (*Writer, error) {
	b := h.encode()
	if _, err := w.Write(b); err != nil {
		return nil, err
	}
	return &Writer{w: w, frame: make([]byte, frameHeadBytes, maxFrame), sum: checksum.CRC32C(b)}, nil
}

// Add writes an entry. Its key must be greater than all keys so far.
func (w *Writer) Add(k, v []byte) error {
	w.frame = append(binary.AppendUvarint(w.frame, uint64(len(k))), k...)
	w.frame = append(binary.AppendUvarint(w.frame, uint64(len(v))), v...)
	w.last = append(w.last[:0], k...)
	return w.added(len(k) + len(v))
}

// Keep writes a range, which says that the entries from the key first to the key last are the same
// as in the base.
func (w *Writer) Keep(first, last []byte) error {
	w.frame = append(w.frame, 0) // a key of length 0 introduces a range, because no entry has an empty key
	// Each key is stored as the length of the prefix that it shares with the key before it, and the
	// remaining bytes.
	for _, k := range [...][]byte{first, last} {
		shared := 0
		for shared < min(len(k), len(w.last)) && k[shared] == w.last[shared] {
			shared++
		}
		w.frame = binary.AppendUvarint(w.frame, uint64(shared))
		w.frame = append(binary.AppendUvarint(w.frame, uint64(len(k)-shared)), k[shared:]...)
		w.last = append(w.last[:0], k...)
	}
	return w.added(len(first) + len(last))
}

// added counts an entry or a range with the given size, and writes the frame once it is full.
func (w *Writer) added(bytes int) error {
	w.Entries++
	w.Bytes += uint64(bytes)
	if len(w.frame) >= flushBytes {
		return w.Flush()
	}
	return nil
}

// Flush ends the frame, unless it is empty.
func (w *Writer) Flush() error { return w.flush(0) }

// flush writes the frame unless it is empty. The parameter "last" is the flag lastFrame if this
// frame ends the backup, and otherwise 0.
func (w *Writer) flush(last uint32) error {
	n := len(w.frame) - frameHeadBytes
	if n == 0 {
		return nil
	}

	// Fill in the head: the length in 4 bytes, and a checksum over that length and the entries.
	binary.LittleEndian.PutUint32(w.frame, uint32(n)|last)
	w.sum = checksum.Update(checksum.Update(w.sum, w.frame[:4]), w.frame[frameHeadBytes:])
	binary.LittleEndian.PutUint32(w.frame[4:], w.sum)
	_, err := w.w.Write(w.frame)
	w.frame = w.frame[:frameHeadBytes]
	return err
}

// Close writes the remaining entries, and the last frame.
func (w *Writer) Close() error {
	if err := w.Flush(); err != nil {
		return err
	}
	w.frame = binary.LittleEndian.AppendUint64(w.frame, w.Entries)
	w.frame = binary.LittleEndian.AppendUint64(w.frame, w.Bytes)
	w.frame = append(w.frame, endMagic...)
	return w.flush(lastFrame)
}

package backupfile

import (
	"encoding/binary"
	"errors"
	"io"

	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// Reader reads a backup entry by entry.
type Reader struct {
	r     io.Reader
	sum   uint32 // running checksum of the header and the frames that were read
	at    int64  // offset of the next frame in the file
	buf   []byte
	frame []byte // entries of the frame that were not read yet
	ended bool

	Header Header

	// Key and Value are the current entry, valid until the next call of Next. If Kept is set, the
	// reader is at a range and not at an entry: all entries of the base from Key to Last are
	// unchanged. Otherwise Last equals Key.
	Key, Value []byte
	Kept       bool
	Last       []byte

	Entries uint64 // number of entries and ranges that were read
	Bytes   uint64 // total size of the keys and values that were read
}

// NewReader reads the header of a backup, and returns a reader for its entries.
func NewReader(r io.Reader) (*Reader, error) {
	h, sum, length, err := readHeader(r)
	if err != nil {
		return nil, err
	}
	return &Reader{r: r, Header: h, sum: sum, at: length, buf: make([]byte, maxFrame)}, nil
}

// Next moves to the next entry. If more is false and err is nil, all entries were read and the
// whole backup is valid.
func (d *Reader) Next() (more bool, err error) {
	// d.frame has the unread entries of the current frame. If there are none, read the next frame.
	for len(d.frame) == 0 {
		if d.ended {
			return false, nil
		}
		if err := d.readFrame(); err != nil {
			return false, err
		}
	}
	// An entry is a key and a value, each with its length in front.
	k, rest, keyOK := CutBytes(d.frame)
	// In an incremental backup, which has a base, an empty key introduces a range of keys that have
	// not changed.
	if keyOK && len(k) == 0 && d.Header.Base != (ID{}) {
		return true, d.readKept(rest)
	}
	v, rest, valueOK := CutBytes(rest)
	if !keyOK || !valueOK || !d.mayFollow(k) {
		return false, d.damaged("malformed entry")
	}
	d.frame = rest
	d.Key = k
	d.Value = v
	d.Kept = false
	d.Last = append(d.Last[:0], k...)
	d.Entries++
	d.Bytes += uint64(len(k) + len(v))
	return true, nil
}

// mayFollow reports whether k can be the next key: it must not be empty, and keys must ascend.
func (d *Reader) mayFollow(k []byte) bool {
	if len(k) == 0 {
		return false
	}
	return d.Entries == 0 || string(k) > string(d.Last)
}

// readKept reads a range of keys whose entries are the same as in the base. Each of its two keys is
// encoded as the number of bytes that it shares with the key before it, and the rest.
func (d *Reader) readKept(b []byte) error {
	var keys [2][]byte // the first and the last key of the range
	before := d.Last
	for i := range keys {
		shared, w := binary.Uvarint(b)
		if w <= 0 || shared > uint64(len(before)) {
			return d.damaged("malformed range")
		}
		k, rest, ok := CutBytes(b[w:])
		if !ok {
			return d.damaged("malformed range")
		}
		keys[i] = append(append(make([]byte, 0, int(shared)+len(k)), before[:shared]...), k...)
		b = rest
		before = keys[i]
	}
	if !d.mayFollow(keys[0]) || string(keys[1]) < string(keys[0]) {
		return d.damaged("malformed range")
	}
	// Make the range the reader's current item. d.frame keeps the unread rest of the frame.
	d.frame = b
	d.Key = keys[0]
	d.Value = nil
	d.Kept = true
	d.Last = keys[1]
	d.Entries++
	d.Bytes += uint64(len(keys[0]) + len(keys[1]))
	return nil
}

// readFrame reads the next frame. The last one has no entries.
func (d *Reader) readFrame() error {
	head := d.buf[:frameHeadBytes]
	if _, err := io.ReadFull(d.r, head); err != nil {
		return torn(d.at, err)
	}

	// The head has the length, with the flag for the last frame, and then the checksum. The
	// checksum continues that of the previous frame, and covers the length and the payload.
	n := binary.LittleEndian.Uint32(head)
	want := binary.LittleEndian.Uint32(head[4:])
	last := n&lastFrame != 0
	sum := checksum.Update(d.sum, head[:4])
	n &^= lastFrame
	validLength := n > 0 && n <= maxFrame
	if last {
		validLength = n == endBytes
	}
	if !validLength {
		return d.damaged("impossible length")
	}
	b := d.buf[:n]
	if _, err := io.ReadFull(d.r, b); err != nil {
		return torn(d.at, err)
	}
	sum = checksum.Update(sum, b)
	if sum != want {
		return d.damaged("checksum does not match")
	}
	if last {
		d.ended = true
		return d.checkEnd(b)
	}
	d.sum = sum
	d.frame = b
	d.at += frameHeadBytes + int64(n)
	return nil
}

// checkEnd compares the last frame with the entries before it, and makes sure that nothing follows
// it.
func (d *Reader) checkEnd(b []byte) error {
	// The last frame has the number of entries, their total size, and the end mark.
	entries := binary.LittleEndian.Uint64(b)
	bytes := binary.LittleEndian.Uint64(b[8:])
	if entries != d.Entries || bytes != d.Bytes || string(b[16:]) != endMagic {
		return d.damaged("the last frame does not match the entries before it")
	}
	if n, err := io.ReadFull(d.r, d.buf[:1]); n > 0 || !errors.Is(err, io.EOF) {
		return d.damaged("there are bytes after the end")
	}
	return nil
}

func (d *Reader) damaged(what string) error {
	return fault.New(fault.Corrupt, "the backup is damaged in the frame at byte %d: %s", d.at, what)
}

// torn converts the error of a failed read at an offset. If the read has hit the end of the file,
// the backup is incomplete, and the result is fault.Corrupt.
func torn(at int64, err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fault.New(fault.Corrupt, "the backup is incomplete: it ends at byte %d or soon after", at)
	}
	return err
}

// CutBytes reads a uvarint length and that many bytes from the beginning of b. The result "rest" is
// what follows.
func CutBytes(b []byte) (p, rest []byte, ok bool) {
	n, w := binary.Uvarint(b)
	if w <= 0 || n > uint64(len(b)-w) {
		return nil, nil, false
	}
	return b[w : w+int(n)], b[w+int(n):], true
}

// HasEnd reports whether a file of the given size ends as a complete backup does.
func HasEnd(r io.ReaderAt, size int64) bool {
	b := make([]byte, len(endMagic))
	_, err := r.ReadAt(b, size-int64(len(b)))
	return err == nil && string(b) == endMagic
}

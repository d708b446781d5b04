package nameserver

import (
	"encoding/binary"
	"errors"
	"io"
	"time"

	"ostor/internal/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Sizes of a backup (FORMAT.md, "Backup").
const (
	backupVersion     = 1 // everything, as Server.Backup writes it
	partVersion       = 2 // a part of a chain, as Server.BackupSince writes it
	backupHeaderBytes = 48
	partHeaderBytes   = 40       // of version 2, after the other header
	backupFrameBytes  = 8        // length and checksum, before the entries of each frame
	backupEndBytes    = 20       // payload of the last frame
	backupFlushBytes  = 64 << 10 // a frame is written when its entries have this size
	maxBackupFrame    = backupFlushBytes + 128<<10
)

// backupLast is a bit in the length of the last frame.
const backupLast = 1 << 31

// backupEnd are the last bytes of a backup.
const backupEnd = "end."

var backupMagic = [8]byte{'o', 's', 't', 'o', 'r', 'B', 'A', 'K'}

// BackupHeader says which name server a backup is from.
type BackupHeader struct {
	Service    cluster.ServiceID
	Generation uint64   // of the owner that wrote it; no version in the backup has a later one
	CreatedMs  int64    // Unix time, for people
	ID         BackupID // zero: no backup can continue this one
	Base       BackupID // the backup that this one continues; zero: it has everything
}

// BackupID is the random name of a backup that others can continue.
type BackupID [16]byte

// Created returns when the backup was created.
func (h BackupHeader) Created() time.Time { return time.UnixMilli(h.CreatedMs).UTC() }

func (h BackupHeader) encode() []byte {
	b := make([]byte, backupHeaderBytes, backupHeaderBytes+partHeaderBytes)
	le := binary.LittleEndian
	copy(b, backupMagic[:])
	le.PutUint16(b[8:], backupVersion)
	if h.ID != (BackupID{}) {
		le.PutUint16(b[8:], partVersion)
	}
	le.PutUint64(b[16:], uint64(h.Service))
	le.PutUint64(b[24:], h.Generation)
	le.PutUint64(b[32:], uint64(h.CreatedMs))
	le.PutUint32(b[44:], checksum.CRC32C(b[:44]))
	if h.ID != (BackupID{}) {
		b = append(append(b, h.ID[:]...), h.Base[:]...)
		b = append(b, 0, 0, 0, 0)
		b = le.AppendUint32(b, checksum.CRC32C(b))
	}
	return b
}

// readBackupHeader also returns the checksum from which that of the first frame continues, and the
// length of the header.
func readBackupHeader(r io.Reader) (h BackupHeader, sum uint32, length int64, err error) {
	b := make([]byte, backupHeaderBytes+partHeaderBytes)
	head, part := b[:backupHeaderBytes], b[backupHeaderBytes:]
	if _, err := io.ReadFull(r, head); err != nil {
		return h, 0, 0, tornBackup(0, err)
	}
	if h, err = decodeBackupHeader(head); err != nil {
		return h, 0, 0, err
	}
	le := binary.LittleEndian
	if le.Uint16(b[8:]) == backupVersion {
		return h, checksum.CRC32C(head), backupHeaderBytes, nil
	}
	if _, err := io.ReadFull(r, part); err != nil {
		return h, 0, 0, tornBackup(backupHeaderBytes, err)
	}
	if le.Uint32(part[36:]) != checksum.CRC32C(b[:len(b)-4]) {
		return h, 0, 0, fault.New(fault.Corrupt, "the checksum of the backup's header does not match")
	}
	h.ID, h.Base = BackupID(part), BackupID(part[16:])
	if h.ID == (BackupID{}) || le.Uint32(part[32:]) != 0 {
		return h, 0, 0, errBackupFlags
	}
	return h, checksum.CRC32C(b), int64(len(b)), nil
}

var errBackupFlags = fault.Wrap(fault.NotSupported, fault.ErrNewer, "the backup has unknown flags")

// ReadBackupHeader reads only the header of a backup.
func ReadBackupHeader(r io.Reader) (BackupHeader, error) {
	h, _, _, err := readBackupHeader(r)
	return h, err
}

func decodeBackupHeader(b []byte) (h BackupHeader, err error) {
	le := binary.LittleEndian
	if len(b) != backupHeaderBytes || [8]byte(b) != backupMagic {
		return h, fault.New(fault.Corrupt, "the file is not a backup of a name server")
	}
	if le.Uint32(b[44:]) != checksum.CRC32C(b[:44]) {
		return h, fault.New(fault.Corrupt, "the checksum of the backup's header does not match")
	}
	reservedIsZero := le.Uint32(b[10:]) == 0 && le.Uint16(b[14:]) == 0 && le.Uint32(b[40:]) == 0
	if v := le.Uint16(b[8:]); v != backupVersion && v != partVersion {
		return h, fault.UnknownVersion("the backup", v)
	}
	if !reservedIsZero {
		return h, errBackupFlags
	}
	return BackupHeader{Service: cluster.ServiceID(le.Uint64(b[16:])), Generation: le.Uint64(b[24:]),
		CreatedMs: int64(le.Uint64(b[32:]))}, nil
}

// backupWriter writes a backup. The checksum of each frame continues that of the frame before, so
// that a reader notices when one is missing or out of order.
type backupWriter struct {
	w       io.Writer
	frame   []byte // its head, then entries
	sum     uint32
	entries uint64
	bytes   uint64 // of keys and values
	last    []byte // the last key, for keep
}

func newBackupWriter(w io.Writer, h BackupHeader) (*backupWriter, error) {
	b := h.encode()
	if _, err := w.Write(b); err != nil {
		return nil, err
	}
	return &backupWriter{w: w, frame: make([]byte, backupFrameBytes, maxBackupFrame), sum: checksum.CRC32C(b)}, nil
}

func (w *backupWriter) add(k, v []byte) error {
	w.frame = append(binary.AppendUvarint(w.frame, uint64(len(k))), k...)
	w.frame = append(binary.AppendUvarint(w.frame, uint64(len(v))), v...)
	w.last = append(w.last[:0], k...)
	return w.added(len(k) + len(v))
}

// keep writes that the base has the same entries from the key first to the key last.
func (w *backupWriter) keep(first, last []byte) error {
	w.frame = append(w.frame, 0) // no entry has an empty key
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

func (w *backupWriter) added(bytes int) error {
	w.entries++
	w.bytes += uint64(bytes)
	if len(w.frame) >= backupFlushBytes {
		return w.flush(0)
	}
	return nil
}

// flush writes the frame unless it is empty. last is backupLast for the last frame, otherwise 0.
func (w *backupWriter) flush(last uint32) error {
	n := len(w.frame) - backupFrameBytes
	if n == 0 {
		return nil
	}
	binary.LittleEndian.PutUint32(w.frame, uint32(n)|last)
	w.sum = checksum.Update(checksum.Update(w.sum, w.frame[:4]), w.frame[backupFrameBytes:])
	binary.LittleEndian.PutUint32(w.frame[4:], w.sum)
	_, err := w.w.Write(w.frame)
	w.frame = w.frame[:backupFrameBytes]
	return err
}

// close writes the remaining entries, and the last frame.
func (w *backupWriter) close() error {
	if err := w.flush(0); err != nil {
		return err
	}
	w.frame = binary.LittleEndian.AppendUint64(w.frame, w.entries)
	w.frame = binary.LittleEndian.AppendUint64(w.frame, w.bytes)
	w.frame = append(w.frame, backupEnd...)
	return w.flush(backupLast)
}

// ReadBackup reads a backup, and calls fn for each entry in ascending order of keys. k and v are
// valid only during the call. It stops at the first error of fn.
//
// It returns fault.Corrupt with the offset when the backup is damaged, torn, or has extra bytes at
// the end. The entries before that offset were correct. But only after a nil error has fn seen all
// entries. It returns fault.Invalid when the backup continues another one: see MergeBackups.
func ReadBackup(r io.Reader, fn func(k, v []byte) error) (h BackupHeader, err error) {
	d, err := newBackupReader(r)
	if err != nil {
		return BackupHeader{}, err
	}
	if d.header.Base != (BackupID{}) {
		return d.header, fault.New(fault.Invalid, "the backup has only the changes since an earlier one: restore it "+
			"from its directory, with --backup-dir")
	}
	for {
		more, err := d.next()
		if err != nil || !more {
			return d.header, err
		}
		if err := fn(d.key, d.value); err != nil {
			return d.header, err
		}
	}
}

// HasBackupEnd reports whether the last bytes of a file of some size are those of a backup. A file
// that was cut has others.
func HasBackupEnd(r io.ReaderAt, size int64) bool {
	b := make([]byte, len(backupEnd))
	_, err := r.ReadAt(b, size-int64(len(b)))
	return err == nil && string(b) == backupEnd
}

// VerifyBackup reads a backup, also one that continues another one, and verifies it.
func VerifyBackup(r io.Reader) (report BackupReport, err error) {
	d, err := newBackupReader(r)
	for more := err == nil; more; {
		more, err = d.next()
	}
	if err != nil {
		return report, err
	}
	return BackupReport{BackupHeader: d.header, Entries: int64(d.entries), Bytes: int64(d.bytes)}, nil
}

// backupReader reads a backup entry by entry.
type backupReader struct {
	r      io.Reader
	header BackupHeader
	sum    uint32
	at     int64 // offset of the frame
	buf    []byte
	frame  []byte // entries of the frame that were not read yet
	ended  bool

	// The entry, valid until next. When kept is set, it stands for all entries of the base from key
	// to last.
	key, value []byte
	kept       bool
	last       []byte
	entries    uint64
	bytes      uint64
}

func newBackupReader(r io.Reader) (*backupReader, error) {
	h, sum, length, err := readBackupHeader(r)
	if err != nil {
		return nil, err
	}
	return &backupReader{r: r, header: h, sum: sum, at: length, buf: make([]byte, maxBackupFrame)}, nil
}

// next moves to the next entry. more is false after the last one, when the whole backup is valid.
func (d *backupReader) next() (more bool, err error) {
	for len(d.frame) == 0 {
		if d.ended {
			return false, nil
		}
		if err := d.readFrame(); err != nil {
			return false, err
		}
	}
	k, rest, ok := cutBackupBytes(d.frame)
	if ok && len(k) == 0 && d.header.Base != (BackupID{}) {
		return true, d.readKept(rest)
	}
	v, rest, ok2 := cutBackupBytes(rest)
	if !ok || !ok2 || len(k) == 0 || d.entries > 0 && string(k) <= string(d.last) {
		return false, d.damaged("malformed entry")
	}
	d.frame, d.key, d.value, d.kept = rest, k, v, false
	d.last = append(d.last[:0], k...)
	d.entries++
	d.bytes += uint64(len(k) + len(v))
	return true, nil
}

// readKept reads a range of keys that the base has.
func (d *backupReader) readKept(b []byte) error {
	var keys [2][]byte
	before := d.last
	for i := range keys {
		shared, w := binary.Uvarint(b)
		if w <= 0 || shared > uint64(len(before)) {
			return d.damaged("malformed range")
		}
		k, rest, ok := cutBackupBytes(b[w:])
		if !ok {
			return d.damaged("malformed range")
		}
		keys[i] = append(append(make([]byte, 0, int(shared)+len(k)), before[:shared]...), k...)
		b, before = rest, keys[i]
	}
	if len(keys[0]) == 0 || d.entries > 0 && string(keys[0]) <= string(d.last) || string(keys[1]) < string(keys[0]) {
		return d.damaged("malformed range")
	}
	d.frame, d.key, d.value, d.kept, d.last = b, keys[0], nil, true, keys[1]
	d.entries++
	d.bytes += uint64(len(keys[0]) + len(keys[1]))
	return nil
}

// readFrame reads the next frame. The last one has no entries.
func (d *backupReader) readFrame() error {
	head := d.buf[:backupFrameBytes]
	if _, err := io.ReadFull(d.r, head); err != nil {
		return tornBackup(d.at, err)
	}
	n := binary.LittleEndian.Uint32(head)
	want := binary.LittleEndian.Uint32(head[4:])
	last := n&backupLast != 0
	sum := checksum.Update(d.sum, head[:4])
	if n &^= backupLast; n == 0 || n > maxBackupFrame || last && n != backupEndBytes {
		return d.damaged("impossible length")
	}
	b := d.buf[:n]
	if _, err := io.ReadFull(d.r, b); err != nil {
		return tornBackup(d.at, err)
	}
	if sum = checksum.Update(sum, b); sum != want {
		return d.damaged("checksum does not match")
	}
	if last {
		d.ended = true
		return d.checkEnd(b)
	}
	d.sum, d.frame = sum, b
	d.at += backupFrameBytes + int64(n)
	return nil
}

// checkEnd compares the last frame with the entries before it, and makes sure that nothing follows
// it.
func (d *backupReader) checkEnd(b []byte) error {
	entries, bytes := binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])
	if entries != d.entries || bytes != d.bytes || string(b[16:]) != backupEnd {
		return d.damaged("the last frame does not match the entries before it")
	}
	if n, err := io.ReadFull(d.r, d.buf[:1]); n > 0 || !errors.Is(err, io.EOF) {
		return d.damaged("there are bytes after the end")
	}
	return nil
}

func (d *backupReader) damaged(what string) error {
	return fault.New(fault.Corrupt, "the backup is damaged in the frame at byte %d: %s", d.at, what)
}

// tornBackup returns the error for a read at an offset that has failed. At the end of the file the
// backup is torn.
func tornBackup(at int64, err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fault.New(fault.Corrupt, "the backup is incomplete: it ends at byte %d or soon after", at)
	}
	return err
}

// cutBackupBytes reads a length and that many bytes.
func cutBackupBytes(b []byte) (p, rest []byte, ok bool) {
	n, w := binary.Uvarint(b)
	if w <= 0 || n > uint64(len(b)-w) {
		return nil, nil, false
	}
	return b[w : w+int(n)], b[w+int(n):], true
}

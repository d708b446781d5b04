package lease

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"strconv"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// The format of claims and releases. Sizes are in bytes. See FORMAT.md.
const (
	magic        = "OSTLEASE"
	version      = 1
	headerBytes  = 80
	crcBytes     = 4
	maxInfoBytes = 1024

	maxRecordBytes = 64 << 10 // No version of the format may have longer records.
)

const (
	kindClaim   uint16 = 1
	kindRelease uint16 = 2
)

// nonce is a random value that tells a claim from any other claim with the same name.
type nonce [16]byte

// record is the content of a claim or release. See FORMAT.md.
type record struct {
	kind       uint16
	service    uint64
	generation uint64
	host       uint64
	boot       uint64
	nonce      nonce
	n          time.Duration // the owner's unit of time, from which successors compute their wait
	wall       time.Time     // time of day at which the record was written, for messages
	info       string        // describes the owner, for messages
}

// encode returns the record in the format of FORMAT.md. It truncates r.info to maxInfoBytes.
func (r *record) encode() []byte {
	info := r.info[:min(len(r.info), maxInfoBytes)]
	b := make([]byte, 0, headerBytes+len(info)+crcBytes)
	b = append(b, magic...)
	b = binary.LittleEndian.AppendUint16(b, version)
	b = binary.LittleEndian.AppendUint16(b, r.kind)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(info)))
	b = binary.LittleEndian.AppendUint64(b, r.service)
	b = binary.LittleEndian.AppendUint64(b, r.generation)
	b = binary.LittleEndian.AppendUint64(b, r.host)
	b = binary.LittleEndian.AppendUint64(b, r.boot)
	b = append(b, r.nonce[:]...)
	b = binary.LittleEndian.AppendUint64(b, uint64(r.n))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.wall.UnixNano()))
	b = append(b, info...)
	return binary.LittleEndian.AppendUint32(b, checksum.CRC32C(b))
}

// decode decodes and verifies a claim or release. FORMAT.md has the offsets of the fields. The
// errors do not contain the name of the file.
func decode(b []byte) (record, error) {
	if len(b) < headerBytes+crcBytes {
		return record{}, fmt.Errorf("%d bytes, want at least %d", len(b), headerBytes+crcBytes)
	}
	if string(b[:8]) != magic {
		return record{}, fmt.Errorf("magic %q, want %q", b[:8], magic)
	}
	if v := binary.LittleEndian.Uint16(b[8:]); v != version {
		// With a valid checksum, this is a record of another version. Otherwise it is damaged.
		if body := b[:len(b)-crcBytes]; checksum.CRC32C(body) == binary.LittleEndian.Uint32(b[len(body):]) {
			return record{}, fault.UnknownVersion("the lease record", v)
		}
		return record{}, fmt.Errorf("version %d, want %d", v, version)
	}
	infoBytes := binary.LittleEndian.Uint32(b[12:])
	if infoBytes > maxInfoBytes || len(b) != headerBytes+int(infoBytes)+crcBytes {
		return record{}, fmt.Errorf("%d bytes, which does not match an info of %d bytes", len(b), infoBytes)
	}
	body := b[:len(b)-crcBytes]
	if got, want := checksum.CRC32C(body), binary.LittleEndian.Uint32(b[len(body):]); got != want {
		return record{}, fmt.Errorf("checksum %08x, want %08x", got, want)
	}
	r := record{
		kind:       binary.LittleEndian.Uint16(b[10:]),
		service:    binary.LittleEndian.Uint64(b[16:]),
		generation: binary.LittleEndian.Uint64(b[24:]),
		host:       binary.LittleEndian.Uint64(b[32:]),
		boot:       binary.LittleEndian.Uint64(b[40:]),
		nonce:      nonce(b[48:64]),
		n:          time.Duration(binary.LittleEndian.Uint64(b[64:])),
		wall:       time.Unix(0, int64(binary.LittleEndian.Uint64(b[72:]))).UTC(),
		info:       string(body[headerBytes:]),
	}
	return r, r.validate()
}

// validate checks that the fields of a decoded record have possible values.
func (r *record) validate() error {
	switch {
	case r.kind != kindClaim && r.kind != kindRelease:
		return fmt.Errorf("unknown kind %d", r.kind)
	case r.generation == 0:
		return errors.New("generation is 0")
	case r.n <= 0 || r.n > time.Hour:
		return fmt.Errorf("the timeout N is %v, want more than 0 and at most 1h", r.n)
	}
	return nil
}

// serviceID returns the service's id, which is the last part of its directory's name in
// hexadecimal. It returns 0 if that part is not an id.
func serviceID(dir string) uint64 {
	id, _ := strconv.ParseUint(path.Base(dir), 16, 64)
	return id
}

// readRecord reads a record from a file and checks that it is the expected one. It returns
// fs.ErrNotExist if there is no file, fault.ErrNewer for a later version, and fault.Corrupt if it
// is unreadable or another record.
func readRecord(fsys fsbackend.FS, name string, kind uint16, service, generation uint64) (record, error) {
	b, err := fsbackend.ReadFile(fsys, name, maxRecordBytes)
	// ReadFile reports a file that is too long as corrupt. Then b is empty, and decode fails below.
	if err != nil && !errors.Is(err, fault.Corrupt) {
		return record{}, err
	}
	r, err := decode(b)
	if fault.IsNewer(err) {
		return record{}, fmt.Errorf("%s: %w", name, err)
	}
	isExpected := r.kind == kind && r.service == service && r.generation == generation
	if err == nil && !isExpected {
		err = fmt.Errorf("kind %d, service %016x, generation %d; want kind %d, service %016x, generation %d",
			r.kind, r.service, r.generation, kind, service, generation)
	}
	if err != nil {
		return record{}, &fault.Corruption{File: name, What: "lease record", Want: "a record of FORMAT.md",
			Got: err.Error()}
	}
	return r, nil
}

// errEmptyRecord is wrapped in the error of writeRecord when the file was created, but a full disk
// has refused its content.
var errEmptyRecord = errors.New("the file stays empty")

// writeRecord creates a file with a record, and makes its content and name durable. The file stays
// open. It returns fs.ErrExist if the name exists. After any other error the file may exist, too.
func writeRecord(fsys fsbackend.FS, name string, r *record) (fsbackend.File, error) {
	b := r.encode()
	h, err := fsys.Create(name)
	if err != nil {
		return nil, err
	}
	_, err = h.WriteAt(b, 0)
	if errors.Is(err, fault.NoSpace) {
		// Tell the caller that the file exists without its content.
		err = fault.Wrap(fault.NoSpace, fmt.Errorf("%w: %w", errEmptyRecord, err), "")
	} else if err == nil {
		err = h.Sync()
		if err == nil {
			err = fsys.SyncDir(path.Dir(name))
		}
	}
	if err != nil {
		_ = h.Close()
		return nil, err
	}
	return h, nil
}

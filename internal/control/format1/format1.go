// Package format1 reads the control files of ostor 0.1.0. That release had a format of its own for
// volume descriptors, owner files, heartbeats, settings, users and intents (FORMAT.md). All its
// other files have formats that their packages still read.
//
// [Translate] turns such a file into version 1 of its kind in package control, in memory. The
// package that owns the kind then decodes it and checks its values, as for any other file.
// Nothing on the mount is converted. So no crash can interrupt a conversion, and a full or
// read-only storage can be opened, as can a backup. An old file disappears when the next change
// replaces it.
//
// Only one file is written in an old format: the [Fence], which keeps programs of 0.1.0 out of a
// volume that a later release has served. The package does no I/O.
package format1

import (
	"bytes"
	"fmt"
	"time"

	"ostor/internal/control"
)

// format is the format of one kind of file.
type format struct {
	magic string
	kind  string // the name of the kind in package control
	// read returns a struct with the fields of version 1 of the kind.
	read func(b []byte) (any, error)
}

var formats = [...]format{
	{"OSTORVOL", "volume", readVolume},
	{"ostor-owner ", "owner", readOwner},
	{"ostor-heartbeat ", "heartbeat", readHeartbeat},
	{"ostor-settings ", "settings", readSettings},
	{"OUSR", "user", readUser},
	{"OINT", "intent", readIntent},
}

// maxBytes is the size of the largest file that 0.1.0 read.
const maxBytes = 1 << 20

// Translate returns the control file with the same content as b, if b is a file of release 0.1.0.
// It returns any other bytes as they are. Its errors are control.ErrCut, control.ErrChecksum,
// control.ErrVersion and control.ErrContent.
func Translate(b []byte) ([]byte, error) {
	for _, f := range formats {
		isCutInMagic := len(b) > 0 && len(b) < len(f.magic) && f.magic[:len(b)] == string(b)
		if isCutInMagic {
			return nil, control.ErrCut
		}
		if !bytes.HasPrefix(b, []byte(f.magic)) {
			continue
		}
		if len(b) > maxBytes {
			return nil, impossible("size")
		}
		fields, err := f.read(b)
		if err != nil {
			return nil, err
		}
		return control.Append(nil, control.Kind{Name: f.kind, Version: 1}, fields), nil
	}
	return b, nil
}

// Kind returns the kind of the file of 0.1.0 that begins with start, and "" for other files.
func Kind(start []byte) string {
	for _, f := range formats {
		if bytes.HasPrefix(start, []byte(f.magic)) {
			return f.kind
		}
	}
	return ""
}

// impossible returns the error for a file with a correct checksum that 0.1.0 cannot have written.
func impossible(what string) error {
	return fmt.Errorf("impossible %s in a file of ostor 0.1.0: %w", what, control.ErrContent)
}

// verdict remembers the first error of a reader, so that the reader need not stop after each field.
type verdict struct{ err error }

// check records an error if ok is false. what names the field that is impossible.
func (v *verdict) check(ok bool, what string) {
	if !ok && v.err == nil {
		v.err = impossible(what)
	}
}

// version records an error unless n is 1. Version 0 is damage, and a higher version is from a newer
// ostor.
func (v *verdict) version(n uint64) {
	v.check(n != 0, "version")
	if n != 1 && v.err == nil {
		v.err = fmt.Errorf("it has version %d: %w", n, control.ErrVersion)
	}
}

// timeOf returns a time that is given in milliseconds since 1970, and whether JSON can express it.
func timeOf(milliseconds int64) (t time.Time, ok bool) {
	t = time.UnixMilli(milliseconds).UTC()
	return t, t.Year() >= 0 && t.Year() <= 9999
}

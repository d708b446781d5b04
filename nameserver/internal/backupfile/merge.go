package backupfile

import (
	"bytes"
	"io"

	"ostor/internal/fault"
)

// Merge reads a backup that has everything, and then the backups that continue it. It writes a
// backup that has everything as of the last one.
func Merge(w io.Writer, chain []io.Reader) error {
	var all entries
	var h Header
	for i, r := range chain {
		d, err := NewReader(r)
		if err != nil {
			return err
		}
		if d.Header.Base != h.ID || i > 0 && (h.ID == ID{} || d.Header.Service != h.Service) {
			return fault.New(fault.Corrupt, "a part of the backup does not continue the one before it")
		}
		h = d.Header
		if i == 0 {
			all = d.entry
		} else {
			all = d.over(all)
		}
	}
	h.ID = ID{}
	h.Base = ID{}
	bw, err := NewWriter(w, h)
	if err != nil {
		return err
	}
	for {
		k, v, err := all()
		if err != nil {
			return err
		}
		if k == nil {
			return bw.Close()
		}
		if err := bw.Add(k, v); err != nil {
			return err
		}
	}
}

// entries returns the next entry, in ascending order of keys. k is nil after the last one. The
// slices are valid until the next call.
type entries func() (k, v []byte, err error)

// entry is the entries of a backup that has everything.
func (d *Reader) entry() (k, v []byte, err error) {
	more, err := d.Next()
	if err != nil || !more {
		return nil, nil, err
	}
	return d.Key, d.Value, nil
}

// over returns the entries of a backup that continues base.
func (d *Reader) over(base entries) entries {
	var k, v []byte // of the base; nil before its first entry
	inside := false // k is in the range that d keeps, and was returned
	return func() (_, _ []byte, err error) {
		if inside && !bytes.Equal(k, d.Last) {
			k, v, err = base()
			if err == nil && (k == nil || bytes.Compare(k, d.Last) > 0) {
				err = d.unfit()
			}
			return k, v, err
		}
		inside = false
		more, err := d.Next()
		if err != nil || !more {
			return nil, nil, err
		}
		if !d.Kept {
			return d.Key, d.Value, nil
		}
		for k == nil || bytes.Compare(k, d.Key) < 0 {
			k, v, err = base()
			if err != nil {
				return nil, nil, err
			}
			if k == nil {
				return nil, nil, d.unfit()
			}
		}
		if !bytes.Equal(k, d.Key) {
			return nil, nil, d.unfit()
		}
		inside = true
		return k, v, nil
	}
}

// unfit returns the error for a range whose first or last key the base does not have.
func (d *Reader) unfit() error {
	return d.damaged("it does not fit to the backup that it continues")
}

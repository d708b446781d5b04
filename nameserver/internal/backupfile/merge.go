package backupfile

import (
	"bytes"
	"io"

	"ostor/internal/fault"
)

// Merge reads a full backup, and then the backups that continue it. It writes a full backup with
// the state of the last one.
func Merge(w io.Writer, chain []io.Reader) error {
	// Each call of the function "all" returns the next merged entry, or a nil key at the end.
	var all entries
	var h Header
	for i, r := range chain {
		d, err := NewReader(r)
		if err != nil {
			return err
		}
		fits := d.Header.Base == ID{} // the chain begins with a full backup
		// Each later backup must continue the one before it.
		if i > 0 {
			fits = d.Header.continues(h)
		}
		if !fits {
			return fault.New(fault.Corrupt, "a part of the backup does not continue the one before it")
		}
		h = d.Header
		// Stack the iterators: each backup applies its changes to the entries of all earlier ones.
		if i == 0 {
			all = d.entry
		} else {
			all = d.over(all)
		}
	}

	// Write the merged entries as a full backup that nothing can continue.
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

// continues reports whether h is the header of a backup that continues the backup with the header
// base.
func (h Header) continues(base Header) bool {
	return base.ID != ID{} && h.Base == base.ID && h.Service == base.Service
}

// entries is an iterator: each call returns the next entry, in ascending order of keys. k is nil
// after the last entry. The slices are valid until the next call.
type entries func() (k, v []byte, err error)

// entry returns the next entry of a full backup. It is an iterator of the type entries.
func (d *Reader) entry() (k, v []byte, err error) {
	more, err := d.Next()
	if err != nil || !more {
		return nil, nil, err
	}
	return d.Key, d.Value, nil
}

// over applies the incremental backup that d reads to the entries of its base. The resulting
// iterator yields d's own entries. For each kept range, which d marks as unchanged, it yields the
// base's entries.
func (d *Reader) over(base entries) entries {
	var k, v []byte // the base's current entry; nil before its first entry
	// The variable "inside" says that the key k lies in a kept range of d, and has been returned
	// already.
	inside := false
	return func() (_, _ []byte, err error) {
		// Inside a kept range, return the base's entries up to the range's last key, d.Last. The
		// base must have both the first and the last key of a range. d.unfit returns the error for
		// a base that lacks one.
		if inside && !bytes.Equal(k, d.Last) {
			k, v, err = base()
			if err != nil {
				return k, v, err
			}
			if k == nil || bytes.Compare(k, d.Last) > 0 {
				return k, v, d.unfit()
			}
			return k, v, nil
		}

		// Outside of a range, go on with d's next entry.
		inside = false
		more, err := d.Next()
		if err != nil || !more {
			return nil, nil, err
		}
		if !d.Kept {
			return d.Key, d.Value, nil
		}

		// A kept range begins. Advance the base to its first key.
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

package inspect

import (
	"encoding/binary"
	"fmt"
	"os"

	"ostor/fsbackend/redolog"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/nameserver"
	"ostor/objserver"
)

// log inspects a segment of a redo log.
func (in *inspector) log(f *file) error {
	// Check the segment's header. A header of zeros marks a segment that is not in use.
	b, err := readStart(f.abs, redolog.HeaderBytes)
	if err != nil {
		return err
	}
	if len(b) < redolog.HeaderBytes {
		in.damage(f.abs, int64(len(b)), "log segment", fmt.Sprintf("%d bytes at least", redolog.MinSegmentBytes),
			fmt.Sprintf("%d bytes", len(b)))
		return nil
	}
	if zero(b[:redolog.SegmentHeaderBytes]) {
		in.line(f.abs, noOffset, "segment", field{"state", "not in use"})
		return nil
	}
	h, err := redolog.DecodeSegmentHeader(b)
	if err != nil {
		// This is damage. No crash leaves half a header, because a sector is written whole or not
		// at all.
		in.refused(f.abs, noOffset, "segment header", "a valid header", err)
		return nil
	}
	if !zero(b[redolog.SegmentHeaderBytes:]) {
		in.damage(f.abs, redolog.SegmentHeaderBytes, "segment header", "zeroes behind it", "something else")
	}
	// For a file outside of a service's directory, only the header shows its generation and number.
	home := f.generation
	if f.svc == nil {
		home = h.Home
		f.number = h.Number
	}
	const crcOffset = 12
	in.Items++
	in.line(f.abs, noOffset, "segment", field{"home", h.Home}, field{"number", h.Number}, field{"sequence", h.Sequence},
		field{"bytes", h.SizeBytes}, field{"generation", h.Generation},
		field{"first_lsn", h.First}, crcField(binary.LittleEndian.Uint32(b[crcOffset:])))

	// Print and verify the records. off is the offset of the current record in the file.
	dir := f.dir
	if f.svc != nil {
		dir = genDir(f)
	}
	off := int64(redolog.HeaderBytes)
	seg, err := redolog.Inspect(f.fs, dir, redolog.SegmentName(f.number), home, func(r *redolog.Record) error {
		in.Items++
		in.record(f, off, r)
		off += int64(redolog.RecordBytes(len(r.Payload)))
		return in.ctx.Err()
	})
	if err != nil && f.svc != nil && seg.Valid {
		// A segment that was about to be reused may be torn. Read it again, and this time allow
		// damage up to the LSN of the tree's root, because only later records are needed.
		if s := in.load(f.svc); s != nil && s.Manifest != nil {
			const noLimit = 0
			if again := seg.Read(f.fs, noLimit, s.Root.LSN, nil); again == nil {
				in.note(f.abs, seg.End, "torn or damaged, but the tree has all its records: "+err.Error())
				return nil
			}
		}
	}
	if err != nil {
		in.failed(f.base(), f.abs, "log segment", err)
		return nil
	}
	// Inspect the bytes after the last valid record.
	return in.tail(f, &seg)
}

// record prints a record of the redo log with its puts and deletes, and verifies their values.
func (in *inspector) record(f *file, off int64, r *redolog.Record) {
	// A decoded record does not have its checksum, so read that from the file for the output.
	crc := field{"crc", "?"}
	if !in.opts.Check {
		const crcOffset, crcBytes = 4, 4
		if sum, err := readPart(f.abs, off+crcOffset, crcBytes); err == nil && len(sum) == crcBytes {
			crc = crcField(binary.LittleEndian.Uint32(sum))
		}
	}
	in.line(f.abs, off, "record", field{"lsn", r.LSN}, field{"generation", r.Generation}, field{"durable", r.Durable},
		field{"lazy", r.Lazy}, field{"bytes", len(r.Payload)}, crc)
	d := newDecoder(f)
	err := store.DumpBatch(r, func(key, value []byte, deleted bool) {
		if deleted {
			in.line(f.abs, off, "  delete", field{"key", quoted(key)})
			return
		}
		text, err := d.describe(key, value)
		if err != nil {
			in.refused(f.abs, off, fmt.Sprintf("value of key %q in the record of LSN %d", key, r.LSN),
				"a record of its table", err)
			return
		}
		in.line(f.abs, off, "  put", entryFields(key, len(value), text)...)
	})
	if err != nil {
		in.refused(f.abs, off, fmt.Sprintf("record of LSN %d", r.LSN), "a batch", err)
	}
}

// entryFields returns the fields of the line for a key and its value. text describes the value, or
// is "".
func entryFields(key []byte, valueBytes int, text string) []field {
	fields := []field{{"key", quoted(key)}, {"bytes", valueBytes}}
	if text != "" {
		fields = append(fields, field{"is", text})
	}
	return fields
}

// tail inspects the bytes after the last valid record. An invalid record there is damage if its
// generation has ended cleanly. Otherwise a crash may have torn it, which is only worth a note.
func (in *inspector) tail(f *file, seg *redolog.Segment) error {
	if !seg.Valid {
		return nil
	}
	b, err := readPart(f.abs, seg.End, redolog.RecordHeaderBytes)
	if err != nil {
		return err
	}
	in.line(f.abs, seg.End, "end", field{"last_lsn", seg.Last})
	// Bytes that do not begin like the next record are unused, or left from an earlier use of the
	// segment.
	lsn, generation, ok := redolog.PeekRecord(b)
	if !ok || lsn != seg.Last+1 {
		return nil
	}
	if f.svc != nil && f.svc.released(generation) {
		in.damage(f.abs, seg.End, fmt.Sprintf("record of LSN %d", seg.Last+1),
			"a valid record: its generation ended cleanly", "one whose checksum does not match")
		return nil
	}
	in.note(f.abs, seg.End, fmt.Sprintf("the record of LSN %d, the last one, is torn (or damaged): it does not count",
		seg.Last+1))
	return nil
}

// decoder describes the entries in the engine of a service.
type decoder struct {
	kind cluster.ServiceType
	obj  objserver.Decoder
}

// newDecoder returns a decoder for the entries in a file. Outside of a service's directory, it
// cannot describe them.
func newDecoder(f *file) *decoder {
	if f.svc == nil {
		return &decoder{}
	}
	return &decoder{kind: f.svc.id.Type()}
}

// describe returns the meaning of an entry as text, or "" if the kind of the service is not known.
func (d *decoder) describe(key, value []byte) (string, error) {
	switch d.kind {
	case cluster.TypeName:
		return nameserver.Describe(key, value)
	case cluster.TypeObject:
		r, err := d.obj.Decode(key, value)
		return r.Text, err
	}
	return "", nil
}

// released says whether a generation's owner ended cleanly.
func (s *service) released(g uint64) bool {
	_, err := os.Stat(s.note(g, "release"))
	return err == nil
}

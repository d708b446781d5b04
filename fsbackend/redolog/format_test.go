package redolog

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files of the current version anew")

// goldenSegment returns an encoded segment with two records.
func goldenSegment() []byte {
	h := SegmentHeader{Home: 1, Number: 3, Sequence: 7, SizeBytes: MinSegmentBytes, Generation: 2, First: 41}
	b := h.append(nil)
	b = append(b, make([]byte, HeaderBytes-len(b))...)
	for i, p := range [][]byte{[]byte("first record"), []byte("second")} {
		start := len(b)
		b = append(b, make([]byte, RecordHeaderBytes)...)
		// The second record is lazy.
		putRecordHeader(b[start:], &Record{LSN: 41 + uint64(i), Generation: 2, Durable: 40, Lazy: i == 1}, len(p))
		b = append(b, p...)
		// Pad the record with zeros up to its aligned size.
		b = append(b, make([]byte, RecordBytes(len(p))-RecordHeaderBytes-len(p))...)
		sealRecord(b[start:], h.seed())
	}
	return b
}

// TestGolden checks that the encoder still produces the golden segment, and that this segment can
// be read.
func TestGolden(t *testing.T) {
	t.Parallel()
	name := filepath.Join("testdata", "golden", "v1", "segment")
	if *rewrite {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, goldenSegment(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if got := goldenSegment(); !bytes.Equal(got, want) {
		t.Errorf("the encoding changed: %d bytes, golden %d", len(got), len(want))
	}

	// Read the golden bytes back as segment 3 of generation 1.
	fsys := newFS(t)
	putSegment(t, fsys, 3, want, MinSegmentBytes)
	var got []Record
	s, err := Inspect(fsys, testDir, SegmentName(3), 1, func(r *Record) error {
		c := *r
		c.Payload = bytes.Clone(r.Payload)
		got = append(got, c)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if s.Header.Sequence != 7 || s.Last != 42 || s.End != int64(len(want)) {
		t.Errorf("segment: got %+v", s)
	}
	if len(got) != 2 {
		t.Fatalf("got %d records, want 2", len(got))
	}
	if r := got[0]; string(r.Payload) != "first record" || r.Lazy {
		t.Errorf("first record: got %+v", r)
	}
	if r := got[1]; string(r.Payload) != "second" || !r.Lazy || r.Durable != 40 || r.Generation != 2 {
		t.Errorf("second record: got %+v", r)
	}
}

// putSegment creates the file of segment n, with size bytes that begin with content.
func putSegment(t testing.TB, fsys *memfs.FS, n uint64, content []byte, size int64) {
	t.Helper()
	f, err := fsys.Create(testDir + "/" + SegmentName(n))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(content, 0); err != nil {
		t.Fatal(err)
	}
}

// TestFlippedBits checks that a header or record with a flipped bit is never valid.
func TestFlippedBits(t *testing.T) {
	t.Parallel()
	golden := goldenSegment()
	for off := range golden {
		if off == SegmentHeaderBytes {
			continue
		}
		b := bytes.Clone(golden)
		b[off] ^= 1 << (off % 8)

		// Read the damaged bytes as segment 3 of generation 1, and count its records.
		fsys := newFS(t)
		putSegment(t, fsys, 3, b, MinSegmentBytes)
		n := 0
		s, err := Inspect(fsys, testDir, SegmentName(3), 1, func(r *Record) error {
			if p := string(r.Payload); p != "first record" && p != "second" {
				t.Errorf("offset %d: payload %q", off, p)
			}
			n++
			return nil
		})

		// Damage to the segment's header or to a record must be noticed. Padding has no checksum,
		// so damage there may go unnoticed.
		within := func(start, length int) bool { return off >= start && off < start+length }
		inHeader := off < SegmentHeaderBytes
		inFirst := within(HeaderBytes, RecordHeaderBytes+len("first record"))
		inSecond := within(HeaderBytes+RecordBytes(len("first record")), RecordHeaderBytes+len("second"))
		inRecord := inFirst || inSecond
		switch {
		case err != nil && !errors.Is(err, fault.Corrupt) && !errors.Is(err, fault.NotSupported):
			t.Errorf("offset %d: %v", off, err)
		case inHeader && s.Valid:
			t.Errorf("offset %d: a damaged header is valid", off)
		case inRecord && err == nil && n > 1:
			t.Errorf("offset %d: %d records after damage", off, n)
		}
	}
}

// FuzzDecodeRecord checks that each record that decodeRecord accepts is plausible, and encodes to
// the same bytes again.
func FuzzDecodeRecord(f *testing.F) {
	// The golden segment has the sequence number 7, the home generation 1 and the file number 3.
	f.Add(goldenSegment()[HeaderBytes:], uint64(7))
	f.Fuzz(func(t *testing.T, b []byte, sequence uint64) {
		h := SegmentHeader{Home: 1, Number: 3, Sequence: sequence}
		r, size, ok := decodeRecord(b, h.seed())
		if !ok {
			return
		}
		if size > len(b) || size < RecordHeaderBytes+len(r.Payload) {
			t.Errorf("record %+v has the impossible size %d, in %d bytes", r, size, len(b))
		}
		if r.LSN == 0 || r.Durable >= r.LSN {
			t.Errorf("record %+v has impossible LSNs", r)
		}
		again := make([]byte, RecordBytes(len(r.Payload)))
		putRecordHeader(again, &r, len(r.Payload))
		copy(again[RecordHeaderBytes:], r.Payload)
		sealRecord(again, h.seed())
		if n := RecordHeaderBytes + len(r.Payload); !bytes.Equal(again[:n], b[:n]) {
			t.Error("encoding the decoded record gives other bytes")
		}
	})
}

// FuzzSegment reads arbitrary bytes as a segment. Its records must have consecutive LSNs, and the
// only errors may be damage or an unknown version.
func FuzzSegment(f *testing.F) {
	f.Add(goldenSegment())
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > 1<<20 {
			return
		}
		fsys := newFS(t)
		putSegment(t, fsys, 3, b, max(MinSegmentBytes, int64(len(b))))
		last := uint64(0)
		_, err := Inspect(fsys, testDir, SegmentName(3), 1, func(r *Record) error {
			if last != 0 && r.LSN != last+1 {
				t.Errorf("record %d follows %d", r.LSN, last)
			}
			last = r.LSN
			return nil
		})
		if err != nil && !errors.Is(err, fault.Corrupt) && !errors.Is(err, fault.NotSupported) {
			t.Errorf("got %v", err)
		}
	})
}

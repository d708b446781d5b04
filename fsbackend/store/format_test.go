package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/redolog"
	"ostor/internal/base/checksum"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files of the current version anew")

// goldenManifest returns the manifest that is stored in the golden file. Its base ends at LSN 1000,
// and its two sealed segments have the records 1001 to 1020 and 1021 to 1050.
func goldenManifest() *Manifest {
	m := &Manifest{Generation: 9, Home: 8, First: 1051, Base: btree.Root{Generation: 5, TxID: 3, LSN: 1000}}
	for i := range uint64(2) {
		m.Sealed = append(m.Sealed, redolog.Segment{Number: 4 + i, SizeBytes: 1 << 20, Valid: true, End: 8192,
			Last: 1020 + 30*i, CRC: 0xabcdef01,
			Header: redolog.SegmentHeader{Home: 5 + i, Number: 4 + i, Sequence: 12, SizeBytes: 1 << 20, Generation: 6,
				First: 1001 + 20*i}})
	}
	return m
}

// goldenBatch returns the batch that is stored in the golden file.
func goldenBatch() []entry {
	return []entry{{key: []byte("a key"), value: []byte("a value")}, {key: []byte{0, 255}, value: []byte{}},
		{key: []byte("gone"), deleted: true},
		{key: bytes.Repeat([]byte("k"), 200), value: bytes.Repeat([]byte("v"), 300)}}
}

// TestGolden compares the encoding of a manifest and of a batch with the golden files, and decodes
// these files. It also checks that truncated and damaged copies are refused.
func TestGolden(t *testing.T) {
	t.Parallel()
	dir := filepath.Join("testdata", "golden", "v1")
	for name, encoded := range map[string][]byte{"manifest": goldenManifest().Append(nil),
		"batch": appendBatch(nil, goldenBatch())} {
		file := filepath.Join(dir, name)
		if *rewrite {
			if err := os.MkdirAll(dir, 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, encoded, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(encoded, want) {
			t.Errorf("%s: the encoding changed", name)
		}
		switch name {
		case "manifest":
			m, err := DecodeManifest(want)
			if !IsManifest(want) || IsManifest(want[1:]) {
				t.Error("a manifest is not recognised by its first bytes")
			}
			if err != nil || !reflect.DeepEqual(m, goldenManifest()) {
				t.Errorf("manifest: got %+v, %v", m, err)
			}
			// Damage each byte in turn, and cut the manifest off before each byte.
			for i := range want {
				b := bytes.Clone(want)
				b[i] ^= 1 << (i % 8)
				if _, err := DecodeManifest(b); !errors.Is(err, fault.Corrupt) && !errors.Is(err, fault.NotSupported) {
					t.Errorf("flipped byte %d: got %v", i, err)
				}
				if _, err := DecodeManifest(want[:i]); !errors.Is(err, fault.Corrupt) {
					t.Errorf("first %d bytes: got %v", i, err)
				}
			}
		case "batch":
			ops, err := decodeBatch(want)
			if err != nil || !reflect.DeepEqual(ops, goldenBatch()) {
				t.Errorf("batch: got %+v, %v", ops, err)
			}
			for i := range want {
				if _, err := decodeBatch(want[:i]); !errors.Is(err, fault.Corrupt) {
					t.Errorf("first %d bytes of the batch: got %v", i, err)
				}
			}
		}
	}
}

// TestDecodeBatchLimits checks that decodeBatch accepts batches at each limit, and refuses batches
// just beyond it with fault.Corrupt.
func TestDecodeBatchLimits(t *testing.T) {
	t.Parallel()
	one := func(e entry) []byte { return appendBatch(nil, []entry{e}) }
	for name, tc := range map[string]struct {
		b  []byte
		ok bool
	}{
		"empty batch":        {[]byte{batchVersion, 0}, true},
		"version 0":          {[]byte{0, 0}, false},
		"huge count":         {binary.AppendUvarint([]byte{batchVersion}, 1<<60), false},
		"unknown operation":  {[]byte{batchVersion, 1, 3, 1, 'k', 0}, false},
		"one byte more":      {[]byte{batchVersion, 0, 0}, false},
		"empty key":          {one(entry{deleted: true}), false},
		"longest key":        {one(entry{key: make([]byte, MaxKeyBytes), deleted: true}), true},
		"key too long":       {one(entry{key: make([]byte, MaxKeyBytes+1), deleted: true}), false},
		"no value":           {[]byte{batchVersion, 1, opPut, 1, 'k'}, false},
		"longest value":      {one(entry{key: []byte("k"), value: make([]byte, MaxVolatileBytes)}), true},
		"value is too large": {one(entry{key: []byte("k"), value: make([]byte, MaxVolatileBytes+1)}), false},
	} {
		var want error
		if !tc.ok {
			want = fault.Corrupt
		}
		if _, err := decodeBatch(tc.b); !errors.Is(err, want) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// TestManifestLimits checks that DecodeManifest accepts manifests at each limit, and refuses
// manifests just beyond it, although their checksums are right.
func TestManifestLimits(t *testing.T) {
	t.Parallel()
	// The cases change the golden manifest. It is of generation 9, and its last sealed segment has
	// the records 1021 to 1050.
	for name, tc := range map[string]struct {
		change func(m *Manifest, seg *redolog.Segment) // seg is the last sealed segment of m
		ok     bool
	}{
		"golden": {func(*Manifest, *redolog.Segment) {}, true},
		"no generation": {func(m *Manifest, _ *redolog.Segment) {
			m.Generation = 0
			m.Home = 0
			m.Sealed = nil
		}, false},
		"no home":    {func(m *Manifest, _ *redolog.Segment) { m.Home = 0 }, false},
		"own home":   {func(m *Manifest, _ *redolog.Segment) { m.Home = 9 }, true},
		"later home": {func(m *Manifest, _ *redolog.Segment) { m.Home = 10 }, false},
		"first LSN 0": {func(m *Manifest, _ *redolog.Segment) {
			m.First = 0
			m.Base = btree.Root{}
			m.Sealed = nil
		}, false},
		"first LSN is used":         {func(m *Manifest, _ *redolog.Segment) { m.First = 1050 }, false},
		"gap before the first LSN":  {func(m *Manifest, _ *redolog.Segment) { m.First = 2000 }, true},
		"segment without a home":    {func(_ *Manifest, s *redolog.Segment) { s.Header.Home = 0 }, false},
		"segment of the generation": {func(_ *Manifest, s *redolog.Segment) { s.Header.Home = 9 }, false},
		"segment from LSN 0":        {func(_ *Manifest, s *redolog.Segment) { s.Header.First = 0 }, false},
		"segment after a gap":       {func(_ *Manifest, s *redolog.Segment) { s.Header.First = 1022 }, false},
		"empty segment":             {func(_ *Manifest, s *redolog.Segment) { s.Last = 1020 }, true},
		"segment ends too early":    {func(_ *Manifest, s *redolog.Segment) { s.Last = 1019 }, false},
		"segment is only a header":  {func(_ *Manifest, s *redolog.Segment) { s.End = redolog.HeaderBytes }, true},
		"half a header":             {func(_ *Manifest, s *redolog.Segment) { s.End = redolog.HeaderBytes - 1 }, false},
		"full segment":              {func(_ *Manifest, s *redolog.Segment) { s.End = s.SizeBytes }, true},
		"end after the file":        {func(_ *Manifest, s *redolog.Segment) { s.End = s.SizeBytes + 1 }, false},
		"largest file":              {func(_ *Manifest, s *redolog.Segment) { s.SizeBytes = 1 << 40 }, true},
		"file is too large":         {func(_ *Manifest, s *redolog.Segment) { s.SizeBytes = 1<<40 + 1 }, false},
	} {
		m := goldenManifest()
		tc.change(m, &m.Sealed[1])
		var want error
		if !tc.ok {
			want = fault.Corrupt
		}
		if _, err := DecodeManifest(m.Append(nil)); !errors.Is(err, want) {
			t.Errorf("%s: got %v", name, err)
		}
	}

	// Change one byte in each field. The offsets are those of FORMAT.md.
	for name, tc := range map[string]struct {
		at   int
		want error
	}{
		"magic": {0, fault.Corrupt}, "version": {8, fault.NotSupported}, "checksum": {12, fault.Corrupt},
		"length": {16, fault.Corrupt}, "length of the root": {48, fault.Corrupt}, "root": {60, fault.Corrupt},
		"number of segments": {148, fault.Corrupt}, "first unknown field": {152 + 64, fault.Corrupt},
		"second unknown field": {152 + 76, fault.Corrupt},
	} {
		b := goldenManifest().Append(nil)
		b[tc.at]++
		// Repair the checksum, so that the changed field is the only fault.
		if name != "checksum" {
			le32(b[12:], checksum.CRC32C(b[16:]))
		}
		if _, err := DecodeManifest(b); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}

// TestManifestBase checks that a manifest without a tree has zeros in place of the root, and that a
// manifest with a damaged root is refused.
func TestManifestBase(t *testing.T) {
	t.Parallel()
	m := Manifest{Generation: 9, Home: 9, First: 2000}
	b := m.Append(nil)
	const rootStart, rootEnd = 52, 148 // offsets of the base root (FORMAT.md)
	if got, err := DecodeManifest(b); err != nil || !allZero(b[rootStart:rootEnd]) || !got.Base.IsZero() {
		t.Errorf("no tree: %+v, %v", got, err)
	}

	// Change a byte inside the root, and repair the checksum of the manifest.
	m.Base = goldenManifest().Base
	b = m.Append(nil)
	b[60]++
	le32(b[12:], checksum.CRC32C(b[16:]))
	if _, err := DecodeManifest(b); !errors.Is(err, fault.Corrupt) {
		t.Errorf("damaged root: %v", err)
	}
}

// torn is a file system on which one way of reading returns zeroes: reads through this host's cache
// if cache is set, and otherwise reads past the cache.
type torn struct {
	fsbackend.FS
	cache bool
}

// tornFile is an open file of a [torn] file system. If the field "cache" is set, its cached reads
// return zeroes. Otherwise its uncached reads do.
type tornFile struct {
	fsbackend.File
	cache bool
}

func (f torn) OpenRead(name string) (fsbackend.File, error) {
	h, err := f.FS.OpenRead(name)
	return tornFile{h, f.cache}, err
}

func (f tornFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if f.cache {
		clear(p)
	}
	return n, err
}

// ReadUncachedAt returns zeroes in place of the file's bytes, unless the field "cache" is set.
func (f tornFile) ReadUncachedAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadUncachedAt(p, off)
	if !f.cache {
		clear(p)
	}
	return n, err
}

// TestManifestReadTwice checks that ReadManifest succeeds if either the cached or the uncached read
// returns the whole manifest.
func TestManifestReadTwice(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	if err := (&Manifest{Generation: 1, Home: 1, First: 1}).write(fsys, testDir); err != nil {
		t.Fatal(err)
	}
	for _, cache := range []bool{false, true} {
		if _, err := ReadManifest(torn{fsys, cache}, testDir, 1); err != nil {
			t.Errorf("torn in the cache: %v: %v", cache, err)
		}
	}
}

// FuzzDecodeBatch checks that decodeBatch refuses input as corrupt, or returns operations that
// survive another round of encoding and decoding.
func FuzzDecodeBatch(f *testing.F) {
	f.Add(appendBatch(nil, goldenBatch()))
	// This seed is a batch of version 1 without operations.
	f.Add([]byte{1, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		ops, err := decodeBatch(b)
		if err != nil {
			if !errors.Is(err, fault.Corrupt) {
				t.Errorf("got %v", err)
			}
			return
		}
		again, err := decodeBatch(appendBatch(nil, ops))
		if err != nil || !reflect.DeepEqual(ops, again) {
			t.Errorf("encoded again: %v", err)
		}
	})
}

// FuzzDecodeManifest checks that DecodeManifest refuses input with a known error, or returns a
// manifest that encodes to the same bytes.
func FuzzDecodeManifest(f *testing.F) {
	f.Add(goldenManifest().Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		// Repair the header of 24 bytes (magic, version, length and checksum), so that the fuzzer
		// gets past its checks.
		if len(b) > 24 {
			b = bytes.Clone(b)
			copy(b, manifestMagic[:])
			le32(b[8:], manifestVersion)
			le32(b[16:], uint32(len(b)))
			le32(b[20:], 0)
			le32(b[12:], checksum.CRC32C(b[16:]))
		}
		m, err := DecodeManifest(b)
		if err != nil {
			if !errors.Is(err, fault.Corrupt) && !errors.Is(err, fault.NotSupported) {
				t.Errorf("got %v", err)
			}
			return
		}
		if !bytes.Equal(m.Append(nil), b) {
			t.Error("encoding the decoded manifest gives other bytes")
		}
	})
}

// le32 writes v to the start of b in little-endian order.
func le32(b []byte, v uint32) { binary.LittleEndian.PutUint32(b, v) }

// rawPayload is the payload of a log record.
type rawPayload []byte

func (p rawPayload) PayloadBytes() int             { return len(p) }
func (p rawPayload) AppendPayload(b []byte) []byte { return append(b, p...) }

// TestUnknownBatchInLog has a valid log record with a batch that this version cannot read. Open
// must say so, and not leave the batch out.
func TestUnknownBatchInLog(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	s := mustOpen(t, smallOptions(fsys, &fake.Owner{Gen: 1}))
	mustUpdate(t, s, put("a", "1"))

	// Append an empty batch of the next version directly to the log.
	const lazy = false
	s.mu.Lock()
	lsn, err := s.redo.Append(rawPayload{batchVersion + 1, 0}, lazy)
	s.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	if err := s.redo.Wait(t.Context(), lsn); err != nil {
		t.Fatal(err)
	}
	s.abandon()
	if _, err := Open(t.Context(), smallOptions(fsys, &fake.Owner{Gen: 2})); !fault.IsNewer(err) {
		t.Errorf("open: %v, want the error about a newer ostor", err)
	}
}

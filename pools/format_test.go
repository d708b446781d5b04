package pools

import (
	"bytes"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
)

var rewrite = flag.Bool("rewrite", false, "replace the golden files by the present output")

const testService = cluster.ServiceID(0x1000000000000007)

func goldenSystem() System {
	return System{testService, FileID{42, 5, 3}, DefaultGeometry(5), 1_700_000_000_123}
}

func goldenHeader() (Header, Addr) {
	id, _ := cluster.ParseObjectID("00112233445566778899aabbccddeeff")
	h := Header{Object: id, SizeBytes: 10_000_000, Offset: 8 << 20, Part: 1, Length: 100_000, CRC: 0xdeadbeef}
	return h, Addr{FileID{42, 5, 3}, 777}
}

func goldenRecord() RegionRecord {
	return RegionRecord{Objects: 2, LiveBytes: 300_000, Mask: []byte{0b101, 0, 0x80, 1}}
}

// golden returns the content of a golden file, and fails the test if got differs from it.
func golden(t *testing.T, name string, got []byte) []byte {
	t.Helper()
	path := filepath.Join("testdata", "golden", "v1", name)
	if *rewrite {
		if err := os.WriteFile(path, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%s: encoded bytes differ from the golden file", name)
	}
	return want
}

// TestGolden checks that a system block, a header and a region record are encoded as in the golden
// files, and are decoded from these again.
func TestGolden(t *testing.T) {
	sys, err := DecodeSystem(golden(t, "system", goldenSystem().Encode()))
	if err != nil || sys != goldenSystem() {
		t.Errorf("system: got %+v, %v", sys, err)
	}
	h, a := goldenHeader()
	b := make([]byte, headerBytes)
	h.encode(b, testService, a)
	got, ok, err := decodeHeader(golden(t, "header", b), testService, a)
	if err != nil || !ok || got != h {
		t.Errorf("header: got %+v, %v, %v", got, ok, err)
	}
	h.Hollow = true
	h.encode(b, testService, a)
	if got, ok, err := decodeHeader(golden(t, "../v2/header", b), testService, a); err != nil || !ok || got != h {
		t.Errorf("header of a hollow block: got %+v, %v, %v", got, ok, err)
	}
	r, err := DecodeRegionRecord(golden(t, "region", goldenRecord().Append(nil)))
	// The mask of goldenRecord has the blocks 0, 2, 23 and 24.
	maskOK := r.Used() == 4 && r.Has(0) && !r.Has(1) && r.Has(24) && !r.Has(9999)
	if err != nil || r.Objects != 2 || r.LiveBytes != 300_000 || !maskOK {
		t.Errorf("region: got %+v, %v", r, err)
	}
}

// TestDamage checks that the decoders refuse a header or system block with any one bit flipped.
// They must also refuse a header that belongs to another block, file or service.
func TestDamage(t *testing.T) {
	h, a := goldenHeader()
	hb := make([]byte, headerBytes)
	h.encode(hb, testService, a)
	for i := range len(hb) * 8 {
		b := bytes.Clone(hb)
		b[i/8] ^= 1 << (i % 8)
		if _, ok, err := decodeHeader(b, testService, a); ok || !errors.Is(err, fault.Corrupt) {
			t.Fatalf("header with bit %d flipped: %v, %v", i, ok, err)
		}
	}
	sb := goldenSystem().Encode()
	for i := range len(sb) * 8 {
		b := bytes.Clone(sb)
		b[i/8] ^= 1 << (i % 8)
		if _, err := DecodeSystem(b); !errors.Is(err, fault.Corrupt) {
			t.Fatalf("system block with bit %d flipped: %v", i, err)
		}
	}
	// The header belongs to block 777 of file 3, in pool 5 of generation 42. Each address differs
	// in one of these.
	others := map[string]Addr{
		"block":      {a.FileID, 776},
		"file":       {FileID{42, 5, 4}, 777},
		"pool":       {FileID{42, 4, 3}, 777},
		"generation": {FileID{41, 5, 3}, 777},
	}
	for what, o := range others {
		if _, ok, err := decodeHeader(hb, testService, o); ok || !errors.Is(err, fault.Corrupt) {
			t.Errorf("header read at another %s: %v, %v", what, ok, err)
		}
	}
	if _, ok, err := decodeHeader(hb, testService+1, a); ok || !errors.Is(err, fault.Corrupt) {
		t.Errorf("header of another service: %v, %v", ok, err)
	}
	if _, ok, err := decodeHeader(make([]byte, headerBytes), testService, a); ok || err != nil {
		t.Errorf("header of zeros: %v, %v", ok, err)
	}
}

// TestGeometry checks the default layout of each pool: blocks are aligned, nothing overlaps, and
// headers and padding add at most 3 % to a file.
func TestGeometry(t *testing.T) {
	for k := range Pool(PoolCount) {
		g := DefaultGeometry(k)
		if err := g.Validate(); err != nil {
			t.Fatal(err)
		}
		end := int64(SystemBytes) // where the previous block ends
		for b := range g.Blocks() {
			h := g.HeaderOffset(k, b)
			off := g.BlockOffset(k, b)
			if b%g.BlocksPerRegion == 0 && h < end {
				t.Fatalf("%v: header table of block %d at %d begins before %d", k, b, h, end)
			}
			// A block is aligned to its size, or to 1 MiB if it is larger. It lies behind its
			// header and behind the previous block.
			if off%min(k.BlockBytes(), 1<<20) != 0 || off < h+headerBytes || off < end {
				t.Fatalf("%v: block %d at %d, header at %d, end so far %d", k, b, off, h, end)
			}
			end = off + k.BlockBytes()
		}
		if got := g.regionOffset(k, g.Regions); got != end {
			t.Fatalf("%v: the last region ends at %d, the last block at %d", k, got, end)
		}
		payload := int64(g.Blocks()) * k.BlockBytes()
		if float64(end) > 1.03*float64(payload) || payload > maxFilePayloadBytes {
			t.Errorf("%v: the file has %d bytes for %d bytes of payload", k, end, payload)
		}
		if len(RegionRecord{Mask: make([]byte, (g.BlocksPerRegion+7)/8)}.Append(nil)) > MaxRegionRecordBytes {
			t.Errorf("%v: region record is too long", k)
		}
	}
}

func TestFileNames(t *testing.T) {
	id := FileID{42, 5, 3} // generation, pool, number
	if got, ok := parseFileName(42, id.base()); !ok || got != id {
		t.Errorf("got %v, %v", got, ok)
	}
	// The first four names have a pool that does not exist, too few digits in the pool or in the
	// number, and the number 0.
	for _, bad := range []string{
		"pool-12.000001", "pool-1.000001", "pool-01.1", "pool-01.000000",
		"pool-01", "tree-000001", "pool-01.00000a", "pool-01.9999999999999",
	} {
		if id, ok := parseFileName(1, bad); ok {
			t.Errorf("%q was parsed as %v", bad, id)
		}
	}
	if id, ok := parseFileName(1, "pool-01.1234567"); !ok || id.Number != 1234567 {
		t.Errorf("seven digits: got %v, %v", id, ok)
	}
}

// TestAppendChunkCRC checks that combining the checksums of the chunks gives the checksum of all
// bytes.
func TestAppendChunkCRC(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 3))
	for range 50 {
		b := make([]byte, rng.IntN(4*ChunkBytes))
		for i := range b {
			b[i] = byte(rng.Uint32())
		}
		var got uint32
		for i := 0; i < len(b); i += ChunkBytes {
			c := b[i:min(i+ChunkBytes, len(b))]
			got = AppendChunkCRC(got, checksum.CRC32C(c), c)
		}
		if want := checksum.CRC32C(b); got != want {
			t.Fatalf("%d bytes: got %08x, want %08x", len(b), got, want)
		}
	}
}

// FuzzDecode checks that whatever a decoder accepts is encoded to the same bytes again.
func FuzzDecode(f *testing.F) {
	h, a := goldenHeader()
	b := make([]byte, headerBytes)
	h.encode(b, testService, a)
	f.Add(b)
	f.Add(goldenSystem().Encode())
	f.Add(goldenRecord().Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := DecodeSystem(b); err == nil && !bytes.Equal(s.Encode(), b) {
			t.Errorf("system block %+v is encoded to different bytes", s)
		}
		if h, ok, err := decodeHeader(b, testService, a); err == nil && ok {
			c := make([]byte, headerBytes)
			h.encode(c, testService, a)
			if !bytes.Equal(b, c) {
				t.Errorf("header %+v is encoded to different bytes", h)
			}
		}
		if r, err := DecodeRegionRecord(b); err == nil && !bytes.Equal(r.Append(nil), b) {
			t.Errorf("region record %+v is encoded to different bytes", r)
		}
	})
}

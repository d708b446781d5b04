package btree

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files of the current format version anew")

const goldenDir = "testdata/golden/v1"

// goldenFS writes the tree of the golden files. It has a branch root, leaves with a common prefix,
// a long value, freed pages, and pages of an older generation.
func goldenFS(t *testing.T) (fs *memfs.FS, names []string) {
	fs = newFS(t)
	long := strings.Repeat("long ", 2000)
	base := Root{}
	// Each of two generations applies two batches, which overwrite some of the earlier keys.
	for g := uint64(1); g <= 2; g++ {
		tr := openTree(t, fs, func(o *Options) {
			o.Home = g
			o.Base = base
		})
		for step := range 2 {
			edits := make(map[string]*string)
			for i := range 60 {
				v := fmt.Sprintf("value %d of step %d in generation %d ", i, step, g) + strings.Repeat("v", 200)
				edits[fmt.Sprintf("bucket/key-%03d", (i*(step+1)+int(g)*37)%150)] = &v
			}
			edits[fmt.Sprintf("bucket/long-%d", g)] = &long
			if err := tr.Apply(t.Context(), g*10+uint64(step), sorted(edits)); err != nil {
				t.Fatal(err)
			}
		}
		base = tr.Root()
		if err := tr.Close(); err != nil {
			t.Fatal(err)
		}
		names = append(names, makeFileKey(g, 1).name(testDir))
	}
	return fs, append(names, ringName(testDir, 2))
}

// goldenName returns the path of the golden file for a file of the tree.
func goldenName(name string) string {
	return filepath.Join(goldenDir, strings.ReplaceAll(strings.TrimPrefix(name, testDir+"/gen/"), "/", "-"))
}

// contents returns all bytes of a file.
func contents(t *testing.T, fs fsbackend.FS, name string) []byte {
	f, err := fs.OpenRead(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	size, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil {
		t.Fatal(err)
	}
	return b
}

// TestGoldenEncode checks that the current version writes the golden files byte for byte.
func TestGoldenEncode(t *testing.T) {
	fs, names := goldenFS(t)
	for _, name := range names {
		got := contents(t, fs, name)
		if *rewrite {
			if err := os.MkdirAll(goldenDir, 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(goldenName(name), got, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(goldenName(name))
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got, want) {
			at := 0
			for at < min(len(got), len(want)) && got[at] == want[at] {
				at++
			}
			t.Errorf("%s differs from its golden file at offset %d (page %d); lengths %d and %d", name, at,
				at/PageBytes, len(got), len(want))
		}
	}
}

// TestGoldenDecode checks that the golden files can be read.
func TestGoldenDecode(t *testing.T) {
	// Copy the golden files into a service directory.
	fs := newFS(t)
	for g := uint64(1); g <= 2; g++ {
		if err := fs.MkdirAll(fsbackend.GenerationDir(testDir, g)); err != nil {
			t.Fatal(err)
		}
	}
	tree1 := makeFileKey(1, 1).name(testDir)
	tree2 := makeFileKey(2, 1).name(testDir)
	for _, name := range []string{tree1, tree2, ringName(testDir, 2)} {
		b, err := os.ReadFile(goldenName(name))
		if err != nil {
			t.Fatal(err)
		}
		f, err := fs.Create(name)
		if err == nil {
			_, err = f.WriteAt(b, 0)
		}
		err = errors.Join(err, f.Close())
		if err != nil {
			t.Fatal(err)
		}
	}

	// goldenFS has applied four batches, the last one with LSN 21.
	root, ok, err := NewestRoot(fs, testDir, 2)
	if err != nil || !ok || root.LSN != 21 || root.TxID != 4 {
		t.Fatalf("newest root %+v, %v, %v", root, ok, err)
	}
	r, err := Inspect(t.Context(), fs, testDir, root)
	if err != nil {
		t.Fatal(err)
	}
	if r.Entries < 100 || r.Branches == 0 || r.OverflowPages == 0 || r.Files != 2 {
		t.Errorf("golden tree shows too little: %+v", r)
	}
}

// TestRootEncoding checks that a root survives encoding, and that damaged and truncated roots are
// refused.
func TestRootEncoding(t *testing.T) {
	want := Root{
		Generation: 3,
		TxID:       99,
		LSN:        1 << 60,
		Page:       3<<40 | 2<<16 | 17, // generation 3, file 2, page 17
		Directory:  2<<40 | 9<<16 | 65000,
		Entries:    5,
		Pages:      8,
		Height:     2,
		pageCRC:    0x01020304,
		dirCRC:     0xfffefdfc,
	}
	// Append to a buffer that is not empty, and drop its first byte again.
	b := want.Append([]byte("x"))[1:]
	if len(b) != RootBytes {
		t.Fatalf("%d bytes, want %d", len(b), RootBytes)
	}
	if got, err := DecodeRoot(b); err != nil || got != want {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	if got, err := DecodeRoot(Root{}.Append(nil)); err != nil || !got.IsZero() {
		t.Errorf("zero root: %+v, %v", got, err)
	}

	// Damage each byte, and cut the root off at each length.
	for i := range b {
		for _, bit := range []byte{1, 0x80} {
			bad := bytes.Clone(b)
			bad[i] ^= bit
			if _, err := DecodeRoot(bad); err == nil {
				t.Errorf("byte %d flipped by %#x: accepted", i, bit)
			}
		}
		if _, err := DecodeRoot(b[:i]); !errors.Is(err, fault.Corrupt) {
			t.Errorf("%d bytes: %v, want corrupt", i, err)
		}
	}
}

// TestTornRootSlots damages one copy of the newest root, and then both copies. NewestRoot must
// return the newest root that still has a valid copy.
func TestTornRootSlots(t *testing.T) {
	t.Parallel()
	fs := newFS(t)
	tr := openTree(t, fs, nil)
	v := "v"
	// Write 20 roots, so that the ring wraps around. The newest has transaction 20.
	for i := range 20 {
		if err := tr.Apply(t.Context(), uint64(i), sorted(map[string]*string{fmt.Sprint(i): &v})); err != nil {
			t.Fatal(err)
		}
	}
	newest := tr.Root()
	f, err := fs.Open(ringName(testDir, 1))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	slot := int64(slotOf(newest.TxID)) * RingSlotBytes
	for _, step := range []struct {
		name string
		off  int64 // the sector to be damaged, as an offset in the root's slot; -1 for none
		want TxID
	}{{"whole", -1, 20}, {"first copy", 0, 20}, {"both copies", RingCopyOffset, 19}} {
		if step.off >= 0 {
			if _, err := f.WriteAt(bytes.Repeat([]byte{0xa5}, 512), slot+step.off); err != nil {
				t.Fatal(err)
			}
		}
		r, ok, err := NewestRoot(fs, testDir, 1)
		if err != nil || !ok || r.TxID != step.want {
			t.Fatalf("%s: newest root %+v, %v, %v; want transaction %d", step.name, r, ok, err, step.want)
		}
	}

	// A slot of the ring is invalid if its root belongs to another generation or to another slot.
	// Of the 8 slots, transaction 28 has the same one as transaction 20, and transaction 21 has the
	// next.
	other := newest
	other.Generation = 2
	other.TxID = 28
	for i, r := range []Root{other, {Generation: 1, TxID: 21}} {
		if _, err := f.WriteAt(encodeSlot(r), slot); err != nil {
			t.Fatal(err)
		}
		slots, err := ReadRing(fs, testDir, 1)
		if err != nil || slots[slotOf(newest.TxID)].Err == nil {
			t.Errorf("stranger %d in the slot accepted: %v", i, err)
		}
	}

	// Generation 7 has no file with roots. NewestRoot then finds no root, and returns no error.
	if _, ok, err := NewestRoot(fs, testDir, 7); ok || err != nil {
		t.Errorf("no ring: %v, %v", ok, err)
	}
}

// FuzzDecodeRoot checks that each root that DecodeRoot accepts survives encoding and decoding.
func FuzzDecodeRoot(f *testing.F) {
	f.Add(Root{Generation: 1, TxID: 2, LSN: 3}.Append(nil))
	f.Add(Root{Generation: 1, TxID: 2, Page: 1 << 40, Entries: 1, Height: 1}.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := DecodeRoot(b); err == nil {
			if again, err := DecodeRoot(r.Append(nil)); err != nil || again != r {
				t.Errorf("%+v became %+v, %v", r, again, err)
			}
		}
	})
}

// FuzzDecodePage reads every entry of the pages that decodePage accepts. It gives each input a
// valid magic number, address and checksum, so that the fuzzer gets past these checks.
func FuzzDecodePage(f *testing.F) {
	// The seeds are the pages of the golden files.
	for _, name := range []string{"0000000001-tree-001", "0000000002-tree-001"} {
		b, err := os.ReadFile(filepath.Join(goldenDir, name))
		if err != nil {
			f.Fatal(err)
		}
		for ; len(b) >= PageBytes; b = b[PageBytes:] {
			f.Add(bytes.TrimRight(b[:PageBytes], "\x00"), []byte("bucket/key-050"))
		}
	}
	f.Fuzz(func(t *testing.T, head, key []byte) {
		b := make([]byte, PageBytes)
		if copy(b, head) < pageHeaderBytes {
			return
		}
		// Set the magic number, the address (page 7 in generation 1, little-endian), and the
		// checksum.
		copy(b, []byte("OBT1"))
		seal(b)
		id := PageID(1)<<40 | 7
		copy(b[8:], []byte{7, 0, 0, 0, 0, 1, 0, 0})
		seal(b)
		p, _, _ := decodePage(b, id)
		if p == nil {
			return
		}
		if p.kind != kindLeaf && p.kind != kindBranch {
			return
		}

		// Reading and searching an accepted page must stay within its entries.
		items := p.items(nil, nil)
		if len(items) != p.n {
			t.Fatalf("%d items of %d", len(items), p.n)
		}
		if p.kind == kindBranch {
			if i := p.route(key); i < 0 || i >= p.n {
				t.Fatalf("route to %d of %d", i, p.n)
			}
		} else if i, _ := p.seek(key); i < 0 || i > p.n {
			t.Fatalf("seek to %d of %d", i, p.n)
		}
	})
}

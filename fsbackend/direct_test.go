package fsbackend

import (
	"bytes"
	"errors"
	"io"
	"os"
	"testing"
	"unsafe"
)

// TestWriteDirectAt mixes direct and buffered writes that overlap. All readers must see the result.
func TestWriteDirectAt(t *testing.T) {
	t.Parallel()
	fsys, err := NewOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	counted, n := Count(fsys)
	f, err := counted.Create("f")
	if err != nil {
		t.Fatal(err)
	}

	// want is the expected content of the file. write performs a write and records it there.
	want := make([]byte, 64<<10)
	write := func(writeAt func([]byte, int64) (int, error), b []byte, off int) {
		t.Helper()
		if n, err := writeAt(b, int64(off)); n != len(b) || err != nil {
			t.Fatalf("write of %d bytes at %d: %d, %v", len(b), off, n, err)
		}
		copy(want[off:], b)
	}
	direct := func(b []byte, off int64) (int, error) { return WriteDirectAt(f, b, off) }
	big := AlignedBuffer(32 << 10)
	if a := uintptr(unsafe.Pointer(&big[0])); a%DirectAlign != 0 {
		t.Fatalf("AlignedBuffer returned address %#x", a)
	}
	fill := func(b []byte, v byte) []byte { return append(b[:0], bytes.Repeat([]byte{v}, len(b))...) }

	// Each of the six writes has its own byte value, so that a lost write shows.
	write(f.WriteAt, fill(make([]byte, 64<<10), 1), 0)
	write(direct, fill(big, 2), 8<<10)
	write(f.WriteAt, fill(make([]byte, 5000), 3), 20<<10) // buffered, over a direct write
	write(direct, fill(big[:4096], 4), 20<<10)
	write(direct, fill(big[1:4000], 5), 50<<10) // memory and length are not aligned
	write(direct, fill(big[:4096], 6), 100)     // the offset is not aligned
	if err := f.Datasync(); err != nil {
		t.Fatal(err)
	}

	// Read the file back through the same descriptor and through a new one.
	got := make([]byte, len(want))
	if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the same descriptor reads other bytes (%v)", err)
	}
	got, err = os.ReadFile(fsys.(*osFS).path + "/f")
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("another descriptor reads other bytes (%v)", err)
	}
	if n.Writes.Load() != 6 {
		t.Errorf("%d writes were counted, want 6", n.Writes.Load())
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := direct(big, 0); err == nil {
		t.Error("a direct write to a closed file succeeded")
	}
}

// TestReadUncachedAt compares ReadUncachedAt with ReadAt for all kinds of ranges. The file ends
// within a page.
func TestReadUncachedAt(t *testing.T) {
	t.Parallel()
	fsys, err := NewOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	f, err := fsys.Create("f")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	want := make([]byte, 3<<20+1234)
	for i := range want {
		want[i] = byte(i * i >> 7) // an arbitrary pattern
	}
	// The write is not synced, because uncached reads must see dirty pages too.
	if _, err := f.WriteAt(want, 0); err != nil {
		t.Fatal(err)
	}
	end := len(want)
	for _, r := range []struct{ off, n int }{
		{0, 1}, {0, 4096}, {4095, 2}, {1, 2 << 20}, {0, end}, {0, end + 1}, {end - 1, 1}, {end - 1, 9},
		{end, 1}, {end + 8192, 5}, {100, 0},
	} {
		uncached := make([]byte, r.n)
		cached := make([]byte, r.n)
		n, err := f.ReadUncachedAt(uncached, int64(r.off))
		wantN, _ := f.ReadAt(cached, int64(r.off))
		// A read must return io.EOF exactly if it is short.
		isShort := n < r.n
		if n != wantN || !bytes.Equal(uncached[:n], cached[:wantN]) || isShort != errors.Is(err, io.EOF) {
			t.Errorf("%d bytes at %d: got %d, %v; ReadAt returns %d", r.n, r.off, n, err, wantN)
		}
	}
	if _, err := f.ReadUncachedAt(make([]byte, 1), -1); err == nil {
		t.Error("no error for a negative offset")
	}
}

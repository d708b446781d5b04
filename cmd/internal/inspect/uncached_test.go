package inspect

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// TestUncachedReads checks that reads which bypass the page cache return the file's bytes, at all
// kinds of offsets and sizes.
func TestUncachedReads(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	rng := rand.New(rand.NewPCG(1, 2))
	want := make([]byte, 3*sequentialBytes+777)
	for i := range want {
		want[i] = byte(rng.Uint32())
	}
	if err := os.WriteFile(filepath.Join(dir, "f"), want, 0o600); err != nil {
		t.Fatal(err)
	}
	fs, err := openDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	f, err := fs.OpenRead("f")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, ok := f.(*uncachedFile); !ok {
		t.Fatalf("the file system of %s has no reads around the cache", dir)
	}
	// check reads n bytes at off. A read beyond the end must return the remaining bytes and io.EOF.
	check := func(off, n int) {
		t.Helper()
		p := make([]byte, n)
		k, err := f.ReadAt(p, int64(off))
		left := want[min(off, len(want)):]
		var wantErr error
		if len(left) < n {
			wantErr = io.EOF
		}
		if k != min(n, len(left)) || !bytes.Equal(p[:k], left[:k]) || err != wantErr {
			t.Errorf("%d bytes at %d: got %d, %v", n, off, k, err)
		}
	}
	// Read at the edges of the file and of a page. Each pair is an offset and a length.
	for _, at := range [][2]int{{0, 1}, {0, len(want)}, {0, len(want) + 1}, {len(want) - 1, 1}, {len(want), 1},
		{len(want) + 5000, 10}, {4095, 2}} {
		check(at[0], at[1])
	}
	// Read sequentially, as logs are read.
	for off := 0; off < len(want); off += 10000 {
		check(off, 10000)
	}
	// Read at random offsets, with lengths of all magnitudes.
	for range 500 {
		check(rng.IntN(len(want)+10), 1+rng.IntN(1<<rng.IntN(20)))
	}
}

package fsbackend

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
)

// TestReadDirect reads bytes that are only in the page cache so far, up to an odd end of the file.
func TestReadDirect(t *testing.T) {
	t.Parallel()
	plain, err := NewOS(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	fsys, counted := Count(plain)
	f, err := fsys.Create("file")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	data := make([]byte, 5*DirectAlign+77)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	if _, err := f.WriteAt(data, 0); err != nil {
		t.Fatal(err)
	}
	cases := [][2]int{{0, 2 * DirectAlign}, {4 * DirectAlign, 2 * DirectAlign}, {6 * DirectAlign, DirectAlign}, {1, 99}}
	for _, c := range cases {
		b := AlignedBuffer(c[1])
		want := data[min(c[0], len(data)):min(c[0]+c[1], len(data))]
		n, err := ReadDirectAt(f, b, int64(c[0]))
		if !bytes.Equal(b[:n], want) || errors.Is(err, io.EOF) != (n < len(b)) || n == len(b) && err != nil {
			t.Errorf("%d bytes at %d: got %d and %v, want %d", c[1], c[0], n, err, len(want))
		}
	}
	if n := counted.Reads.Load(); n != int64(len(cases)) {
		t.Errorf("%d reads were counted", n)
	}
}

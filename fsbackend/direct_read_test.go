package fsbackend

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
)

// TestReadDirect checks that direct reads see bytes that have not been synced yet. The file ends
// within a page.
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
	cases := []struct{ off, n int }{
		{0, 2 * DirectAlign},
		{4 * DirectAlign, 2 * DirectAlign}, // across the end of the file
		{6 * DirectAlign, DirectAlign},     // beyond the end of the file
		{1, 99},                            // not aligned
	}
	for _, c := range cases {
		b := AlignedBuffer(c.n)
		want := data[min(c.off, len(data)):min(c.off+c.n, len(data))]
		var wantErr error
		if len(want) < c.n {
			wantErr = io.EOF
		}
		n, err := ReadDirectAt(f, b, int64(c.off))
		if !bytes.Equal(b[:n], want) || !errors.Is(err, wantErr) {
			t.Errorf("%d bytes at %d: got %d and %v, want %d", c.n, c.off, n, err, len(want))
		}
	}
	if n := counted.Reads.Load(); n != int64(len(cases)) {
		t.Errorf("%d reads were counted", n)
	}
}

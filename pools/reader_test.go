package pools

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/fault"
)

// TestReader reads a block with a Reader, and checks that the read fails once the block has other
// bytes. The Reader must close the file in time, so that an unlinked file gives its space back.
func TestReader(t *testing.T) {
	t.Parallel()
	const generation = 3
	synctest.Test(t, func(t *testing.T) {
		fs := newFS(t, generation)
		p := open(t, fs, generation)
		const pool64K = 4
		it := payload(reserve(t, p, pool64K), 60_000, 1)
		if err := p.Sweep(t.Context(), []Payload{it}); err != nil {
			t.Fatal(err)
		}
		r := NewReader(fs, testDir, testService)
		defer r.Close()
		b := make([]byte, len(it.Data))
		read := func() error { return r.Read(it.Addr, it.Header.Object, 0, b, crcsOf(it.Data)) }
		// The reads go on for so long that the Reader has to open the file again.
		for range 5 {
			if err := read(); err != nil || !bytes.Equal(b, it.Data) {
				t.Fatalf("read: %v", err)
			}
			time.Sleep(keepOpen / 2)
		}
		other := payload(it.Addr, len(it.Data), 2)
		if err := p.Sweep(t.Context(), []Payload{other}); err != nil {
			t.Fatal(err)
		}
		if err := read(); !errors.Is(err, fault.Corrupt) {
			t.Errorf("a block with other bytes: %v", err)
		}

		// The removed file keeps its space until the Reader closes it, within twice keepOpen.
		if err := errors.Join(p.Close(), fs.Remove(it.Addr.Name(testDir))); err != nil {
			t.Fatal(err)
		}
		if fs.Used() == 0 {
			t.Error("the reader did not keep the file open")
		}
		time.Sleep(2*keepOpen + time.Second)
		if used := fs.Used(); used > 0 {
			t.Errorf("%d bytes of the unlinked file are still in use", used)
		}
	})
}

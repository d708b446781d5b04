package spool

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"ostor/internal/base/frames"
	"ostor/internal/base/hostdisk"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
)

// fixture is a spool on a disk with 1 TiB free.
type fixture struct {
	*Spool
	free     int64
	isMemory bool
	lost     int // how many bodies have lost their copy
	// The field "told" sums the changes in memory use that the spool has reported to Options.Uses.
	told int64
	log  strings.Builder
}

// newFixture returns a spool that may use the given bytes of memory, on a fake disk. At the end of
// the test, it checks that all memory and disk space was given back.
func newFixture(t *testing.T, memory int64) *fixture {
	f := &fixture{free: 1 << 40}
	dir := t.TempDir()
	f.Spool = New(Options{Memory: memory, Dir: dir, Logger: slog.New(slog.NewTextHandler(&f.log, nil)),
		Lost: func() { f.lost++ }, Uses: func(change int64) { f.told += change }})
	f.disk = func() (hostdisk.Disk, error) {
		return hostdisk.Disk{Free: f.free - f.inFiles.Load(), IsMemory: f.isMemory}, nil
	}
	t.Cleanup(func() {
		f.dropSpares(func(*space) bool { return true })
		if f.told != 0 {
			t.Errorf("others believe that %d bytes are still used", f.told)
		}
		if f.inMemory.Load() != 0 || f.inFiles.Load() != 0 {
			t.Errorf("%d bytes in memory and %d in files are left", f.inMemory.Load(), f.inFiles.Load())
		}
	})
	return f
}

// random returns pseudo-random bytes, which are the same in each call.
func random(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
}

// send reads up to limit bytes of a body, as package rpc does. With lend it reads into the body's
// AvailableBuffer, and otherwise into a buffer of its own.
func send(b *Body, limit int, lend bool) (sent []byte, err error) {
	own := make([]byte, 100_000)
	for len(sent) < limit && err == nil {
		buf := own
		if room := b.AvailableBuffer(); lend && room != nil {
			buf = room
		}
		buf = buf[:min(len(buf), limit-len(sent))]
		n := 0
		for n < len(buf) && err == nil {
			var k int
			k, err = b.Read(buf[n:])
			n += k
		}
		sent = append(sent, buf[:n]...)
	}
	return sent, err
}

// TestSendAgain rewinds a body twice and then reads all of it. The interruptions come at offsets in
// each kind of buffer, and at the body's end.
func TestSendAgain(t *testing.T) {
	t.Parallel()
	data := random(chunkBytes + 2*frames.Size + 1)
	try := longtest.Sample(t, 12)
	for _, size := range []int{1, chunkBytes, chunkBytes + 2*frames.Size, len(data)} {
		stops := []int{0, 1, chunkBytes, chunkBytes + frames.Size + 7, size, size + 1}
		for _, memory := range []int64{0, frames.Size, 1 << 30} {
			f := newFixture(t, memory)
			// Read the body up to two offsets, with a rewind after each. Try a sample of all pairs
			// of offsets. An offset beyond the size means the whole body.
			for i := range len(stops) * len(stops) {
				if !try() {
					continue
				}
				b := f.Keep(iotest.HalfReader(bytes.NewReader(data[:size])), int64(size))
				firstStop := stops[i%len(stops)]
				secondStop := stops[i/len(stops)]
				for _, stop := range []int{firstStop, secondStop, size + 1} {
					// Vary whether the reads go into the body's own buffer or into another one.
					lend := (i+stop)%2 == 0
					got, err := send(b, stop, lend)
					wantEOF := stop > size
					if !bytes.Equal(got, data[:min(stop, size)]) || errors.Is(err, io.EOF) != wantEOF {
						t.Fatalf("%d of %d bytes, memory %d: got %d bytes, %v", stop, size, memory, len(got), err)
					}
					if !b.Rewind() || f.inMemory.Load() > memory {
						t.Fatalf("%d of %d bytes: no copy, or %d bytes in memory", stop, size, f.inMemory.Load())
					}
				}

				// The copy's file must have no name.
				if names, err := os.ReadDir(f.opts.Dir); err != nil || len(names) > 0 {
					t.Fatalf("the directory has %v, %v", names, err)
				}
				b.Close()
			}
		}
	}
}

// TestFileServesSeveralBodies checks that a body which reuses a file gets none of the previous
// body's bytes, and that the file is closed after reuseFor.
func TestFileServesSeveralBodies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const noMemory = 0
		f := newFixture(t, noMemory)
		data := random(6 * chunkBytes)
		// The second body is shorter, and has other bytes. Read each body twice.
		for _, want := range [][]byte{data, data[chunkBytes+5 : 4*chunkBytes]} {
			b := f.Keep(bytes.NewReader(want), int64(len(want)))
			for range 2 {
				const lend = true
				if got, _ := send(b, len(data)+1, lend); !bytes.Equal(got, want) || !b.Rewind() {
					t.Fatalf("got %d bytes, want %d others", len(got), len(want))
				}
			}
			b.Close()
			if f.inFiles.Load() != int64(len(data)) {
				t.Errorf("files have %d bytes, want those of the first body", f.inFiles.Load())
			}
		}
		time.Sleep(reuseFor)
		synctest.Wait()
		if f.inFiles.Load() != 0 {
			t.Errorf("%d bytes stay in files", f.inFiles.Load())
		}
	})
}

// TestLargeBodyLeavesTheMemory checks that a large body is kept in a file although there is enough
// memory, unless the directory is itself in memory.
func TestLargeBodyLeavesTheMemory(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 1<<30)
	for _, tmpfs := range []bool{false, true} {
		f.isMemory = tmpfs
		// The body claims to be large, but only its first three buffers are read.
		b := f.Keep(bytes.NewReader(random(3*frames.Size)), maxMemoryBody+1)
		const lend = true
		if _, err := send(b, 3*frames.Size, lend); err != nil {
			t.Errorf("directory in memory: %t: %v", tmpfs, err)
		}
		if !b.Rewind() {
			t.Errorf("directory in memory: %t: there is no copy", tmpfs)
		}
		if copyInMemory := f.inMemory.Load() > frames.Size; copyInMemory != tmpfs {
			t.Errorf("directory in memory: %t: %d bytes in memory", tmpfs, f.inMemory.Load())
		}
		if wantFile := !tmpfs; b.HasFile() != wantFile {
			t.Errorf("directory in memory: %t: HasFile is %t", tmpfs, b.HasFile())
		}
		b.Close()
	}
}

// TestWithoutCopy reads bodies of which the spool cannot keep a copy. They must still be readable
// to their end, once.
func TestWithoutCopy(t *testing.T) {
	t.Parallel()
	data := random(8 * chunkBytes)
	for name, c := range map[string]struct {
		before func(*fixture)
		midway func(*fixture, *Body)
	}{
		"no directory":      {before: func(f *fixture) { f.opts.Dir = "" }},
		"missing directory": {before: func(f *fixture) { f.opts.Dir = filepath.Join(f.opts.Dir, "missing") }},
		"tmpfs":             {before: func(f *fixture) { f.isMemory = true }},
		"little space":      {before: func(f *fixture) { f.free = int64(len(data)) }},
		"space runs out":    {midway: func(_ *fixture, b *Body) { b.file.limit = b.file.size }},
		"write fails":       {midway: func(_ *fixture, b *Body) { _ = b.file.f.Close() }},
		"slow disk":         {midway: func(_ *fixture, b *Body) { b.file.waited = time.Hour }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, chunkBytes)
			if c.before != nil {
				c.before(f)
			}
			// Read two bodies, each in two halves.
			const lend = true
			for range 2 {
				// The constant "lend" makes send read into the body's own buffer.
				b := f.Keep(bytes.NewReader(data), int64(len(data)))
				first, _ := send(b, 4*chunkBytes, lend)
				if c.midway != nil {
					c.midway(f, b)
				}
				rest, err := send(b, len(data), lend)
				if !bytes.Equal(append(first, rest...), data) || !errors.Is(err, io.EOF) {
					t.Errorf("got %d bytes and %v, want the whole body and EOF", len(first)+len(rest), err)
				}
				if b.Rewind() {
					t.Error("there is a copy")
				}
				if f.inMemory.Load()+f.inFiles.Load() != 0 {
					t.Error("a copy that is useless takes room")
				}
				b.Close()
			}

			// Both losses are counted, but only the first is logged.
			if f.lost != 2 || strings.Count(f.log.String(), "\n") != 1 {
				t.Errorf("counted %d, and logged %q", f.lost, f.log.String())
			}
		})
	}
}

// TestDamagedFile checks that a body whose file was damaged fails for good when it is read again.
func TestDamagedFile(t *testing.T) {
	t.Parallel()
	data := random(4 * chunkBytes)
	for name, damage := range map[string]func(*os.File) error{
		"flipped": func(f *os.File) error {
			_, err := f.WriteAt([]byte{^data[9]}, 9)
			return err
		},
		"truncated": func(f *os.File) error { return f.Truncate(chunkBytes) },
	} {
		// Read the body into a spool without memory, so that its copy is in a file.
		const noMemory, lend = 0, true
		b := newFixture(t, noMemory).Keep(bytes.NewReader(data), int64(len(data)))
		if _, err := send(b, len(data)+1, lend); !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}

		// Damage the file, and read the body again.
		if err := damage(b.file.f); err != nil || !b.Rewind() {
			t.Fatal(err)
		}
		got, err := send(b, len(data)+1, lend)
		if len(got) == len(data) {
			t.Errorf("%s: got all %d bytes", name, len(got))
		}
		if errors.Is(err, io.EOF) || !errors.Is(err, fault.Unavailable) {
			t.Errorf("%s: got %v, want %v", name, err, fault.Unavailable)
		}
		if _, again := b.Read(make([]byte, 1)); !errors.Is(again, err) {
			t.Errorf("%s: got %v, and then %v", name, err, again)
		}
		if b.Rewind() {
			t.Errorf("%s: the damaged copy can be rewound", name)
		}
		b.Close()
	}
}

package objserver

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/base/readahead"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/pools"
)

const roundTrip = 5 * time.Millisecond

// TestReadAhead reads ranges from a fast and a slow mount, with many buffers and with few. No chunk
// outside of a range is read. All buffers must be returned, even if the client disconnects.
func TestReadAhead(t *testing.T) {
	t.Parallel()
	data := content(1, 9<<20+12345)
	size := int64(len(data))
	// Each range is an offset and a length.
	ranges := [][2]int64{{0, size}, {1, size - 1}, {pools.ChunkBytes - 1, 3 << 20}, {4<<20 + 77, 5 << 20},
		{0, pieceBytes}, {pieceBytes - 1, pieceBytes + 2}, {size - 1, 1}}
	// The first case is the fast mount, with a delay of 1 ns.
	for _, c := range []struct {
		delay          time.Duration // how long each read of the mount takes
		buffers, cache int64         // the number of big buffers, and of frames in the read cache
	}{{1, 48, 0}, {roundTrip, 48, 0}, {roundTrip, 2, 0}, {roundTrip, 48, 4}} {
		synctest.Test(t, func(t *testing.T) {
			disk := newFS(t)
			opts := testOptions(faultfs.New(disk, 1, faultfs.Rule{Ops: faultfs.OpRead, Delay: c.delay}),
				&fake.Owner{Gen: 1})
			opts.BufferBytes = c.buffers * bigBuffer
			opts.ReadCache = NewReadCache(c.cache * frameBytes)
			s := openChecked(t, opts)
			id := create(t, s, data)

			// Clients disconnect after various numbers of bytes.
			gone := errors.New("client is gone")
			for _, after := range []int{0, 1, 100 << 10, 4 << 20} {
				if err := s.ReadObject(t.Context(), id, 0, size, &failingWriter{after, gone}); !errors.Is(err, gone) {
					t.Errorf("%v: client that disconnects after %d bytes: %v", c, after, err)
				}
			}

			// Reading a range may read less than one additional chunk at each end, and no more.
			for _, r := range ranges {
				before := s.Stats().Pools.ReadBytes
				var got bytes.Buffer
				err := s.ReadObject(t.Context(), id, r[0], r[1], &got)
				if err != nil || !bytes.Equal(got.Bytes(), data[r[0]:][:r[1]]) {
					t.Errorf("%v: range %v: %v, or wrong bytes", c, r, err)
				}
				if n := s.Stats().Pools.ReadBytes - before; n >= r[1]+2*pools.ChunkBytes {
					t.Errorf("%v: range %v has read %d bytes", c, r, n)
				}
			}

			// With damage, the client must get exactly the bytes before it. The second flip undoes
			// it.
			const damagedAt = 7 << 20
			flipBit(t, disk, s, id, damagedAt)
			var got bytes.Buffer
			err := s.ReadObject(t.Context(), id, 0, size, &got)
			if !errors.Is(err, fault.Corrupt) || !bytes.Equal(got.Bytes(), data[:damagedAt]) {
				t.Errorf("%v: got %d bytes and %v, want the bytes before the damage", c, got.Len(), err)
			}
			flipBit(t, disk, s, id, damagedAt)

			// When the cached frames have expired, all buffers and frames must be free.
			time.Sleep(2 * s.cache.forgetAfter)
			synctest.Wait()
			if left := s.bufs.left.Load(); left != c.buffers || s.cache.room != int(c.cache) {
				t.Errorf("%v: %d buffers and %d frames were returned", c, left, s.cache.room)
			}
		})
	}
}

// TestSlowReader reads from a slow mount for a client that is slower still. The server must not
// read far ahead of that client.
func TestSlowReader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const size = 16 << 20
		fs := faultfs.New(newFS(t), 1, faultfs.Rule{Ops: faultfs.OpRead, Delay: roundTrip})
		s := openChecked(t, testOptions(fs, &fake.Owner{Gen: 1}))
		id := create(t, s, content(1, size))

		// The first read shows the server that the mount is slow, so the second begins to read
		// ahead.
		if err := s.ReadObject(t.Context(), id, 0, size, io.Discard); err != nil {
			t.Fatal(err)
		}
		c := &slowClient{}
		c.before = func() {
			time.Sleep(time.Second)
			// Subtract the bytes of the first ReadObject. The second one may be ahead of its client
			// by the initial window, or by one piece.
			if read := s.Stats().Pools.ReadBytes - size; read > max(int64(readahead.Start), int64(c.Len())+pieceBytes) {
				t.Errorf("%d bytes were read when the client had %d", read, c.Len())
			}
		}
		if err := s.ReadObject(t.Context(), id, 0, size, c); err != nil {
			t.Error(err)
		}
	})
}

// failingWriter accepts some bytes and then fails.
type failingWriter struct {
	left int
	err  error
}

func (w *failingWriter) Write(p []byte) (int, error) {
	if len(p) > w.left {
		return w.left, w.err
	}
	w.left -= len(p)
	return len(p), nil
}

package objserver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// farServer imitates an object server on another host. It has one object, and counts the bytes that
// it sends.
type farServer struct {
	Remote
	data       []byte // nil = the object was deleted
	sent       int64
	breakAfter int64 // reads fail when this many bytes have been sent; 0 = never
}

func newFarServer(size int) *farServer {
	s := &farServer{data: make([]byte, size)}
	_, _ = rand.NewChaCha8([32]byte{}).Read(s.data) // never fails
	return s
}

func (s *farServer) StatObject(context.Context, cluster.ObjectID) (cluster.ObjectInfo, error) {
	if s.data == nil {
		return cluster.ObjectInfo{}, fault.NotFound
	}
	return cluster.ObjectInfo{Size: int64(len(s.data)), CRC32C: checksum.CRC32C(s.data)}, nil
}

// ReadObject sends the range in several messages, and fails once s.breakAfter bytes have been sent.
func (s *farServer) ReadObject(_ context.Context, _ cluster.ObjectID, offset, length int64, w io.Writer) error {
	for message := range slices.Chunk(s.data[offset:offset+length], 300_000) {
		if s.breakAfter > 0 && s.sent >= s.breakAfter {
			return fault.Unavailable
		}
		s.sent += int64(len(message))
		if _, err := w.Write(message); err != nil {
			return err
		}
	}
	return nil
}

// readThrough reads a range, compares it, and returns how many bytes have crossed the network.
func (s *farServer) readThrough(t *testing.T, d *Distant, offset, length int64) int64 {
	t.Helper()
	before := s.sent
	var got bytes.Buffer
	must.Succeed(t, d.ReadObject(t.Context(), cluster.ObjectID{1}, offset, length, &got))
	if !bytes.Equal(got.Bytes(), s.data[offset:offset+length]) {
		t.Fatalf("the range %d+%d has other bytes", offset, length)
	}
	return s.sent - before
}

// TestRepeatedReadsStopCrossing reads an object three times. At the third read, only the bytes that
// do not fit into the cache may cross the network.
func TestRepeatedReadsStopCrossing(t *testing.T) {
	t.Parallel()
	const size = 3*frameBytes + minFrameBytes
	// budget is the size of the cache, and third is how many bytes the third read takes from the
	// server.
	for name, test := range map[string]struct{ budget, third int64 }{
		"the object fits":    {8 * frameBytes, 0},
		"a part of it fits":  {2 * frameBytes, size - 2*frameBytes},
		"nothing of it fits": {0, size},
	} {
		s := newFarServer(size)
		d := NewDistant(s, NewReadCache(test.budget))
		// The first two reads take the whole object from the server.
		for i, want := range []int64{size, size, test.third} {
			if crossed := s.readThrough(t, d, 0, size); crossed != want {
				t.Errorf("%s: read %d moves %d bytes, want %d", name, i+1, crossed, want)
			}
		}
	}
}

// TestDistantRanges reads random ranges through a cache that is smaller than the object. It reads
// three times from each offset, because only repeated reads use the cache. readThrough compares the
// bytes.
func TestDistantRanges(t *testing.T) {
	t.Parallel()
	const size = 5*frameBytes + 12345
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	s := newFarServer(size)
	d := NewDistant(s, NewReadCache(3*frameBytes))
	for range 20 {
		offset := random.Int64N(size)
		for range 3 {
			s.readThrough(t, d, offset, 1+random.Int64N(size-offset))
		}
	}
}

// TestDistantKeepsNothingWrong checks that the cache serves no incomplete frame, no frame of an
// earlier object with the same id, and no deleted object.
func TestDistantKeepsNothingWrong(t *testing.T) {
	t.Parallel()
	const size = 2 * frameBytes
	s := newFarServer(size)
	d := NewDistant(s, NewReadCache(size))
	read := func() error { return d.ReadObject(t.Context(), cluster.ObjectID{1}, 0, size, io.Discard) }
	s.readThrough(t, d, 0, size) // only the reads after this one use the cache

	// The connection breaks in the middle of the second frame. Only the first may be cached.
	s.breakAfter = s.sent + frameBytes*3/2 - 100_000
	if err := read(); !errors.Is(err, fault.Unavailable) {
		t.Fatalf("a broken connection: %v", err)
	}
	s.breakAfter = 0
	if crossed := s.readThrough(t, d, 0, size); crossed != frameBytes {
		t.Errorf("%d bytes cross after half a frame, want the whole frame", crossed)
	}

	s.data[0]++ // as if the id had been used again for another object
	s.readThrough(t, d, 0, size)

	s.data = nil
	if err := read(); !errors.Is(err, fault.NotFound) {
		t.Errorf("a deleted object: %v", err)
	}
}

// TestCacheYieldsToUploads checks that Yield shrinks the cache, and that the cache grows again when
// it gets the memory back.
func TestCacheYieldsToUploads(t *testing.T) {
	t.Parallel()
	const size = 4 * frameBytes
	s := newFarServer(size)
	cache := NewReadCache(size)
	d := NewDistant(s, cache)
	// In each step, the cache gives up step.yield further bytes. After two reads it must hold
	// step.kept bytes.
	for _, step := range []struct{ yield, kept int64 }{
		{0, size}, {3 * frameBytes, frameBytes}, {3 * frameBytes, 0}, {-6 * frameBytes, size},
	} {
		cache.Yield(step.yield)
		for range 2 {
			s.readThrough(t, d, 0, size)
		}
		if kept := cache.Bytes(); kept != step.kept {
			t.Errorf("after it has yielded %d bytes more, the cache has %d, want %d", step.yield, kept, step.kept)
		}
	}
}

package objserver

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/testseed"
)

// withReadCache runs a test in simulated time, with a server whose read cache has room for the
// given number of frames.
func withReadCache(t *testing.T, frames int64, test func(t *testing.T, fs *memfs.FS, s *Server)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := newFS(t)
		opts := testOptions(fs, &fake.Owner{Gen: 1})
		opts.ReadCache = NewReadCache(frames * frameBytes)
		s := open(t, opts)
		test(t, fs, s)
		if n := opts.ReadCache.Bytes(); n > frames*frameBytes {
			t.Errorf("the cache has %d bytes, more than %d frames", n, frames)
		}
		if err := s.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// readTwice reads an object twice. Then it is in the cache, if there is room for it.
func readTwice(t *testing.T, s *Server, id cluster.ObjectID, data []byte) {
	t.Helper()
	wantBytes(t, s, id, data)
	wantBytes(t, s, id, data)
}

// TestReadCache reads ranges of objects that are in the cache. They need no reads of the files.
func TestReadCache(t *testing.T) {
	withReadCache(t, 16, func(t *testing.T, _ *memfs.FS, s *Server) {
		for i, size := range []int{3 << 20, 9<<20 + 12345, 700 << 10} {
			data := content(i, size)
			id := create(t, s, data)
			wantBytes(t, s, id, data)
			before := s.Stats()
			wantBytes(t, s, id, data)
			after := s.Stats()
			// All bytes must come from the cache, except those in the object's last blocks, which
			// may be too short to be cached.
			if cached := after.CachedBytes - before.CachedBytes; cached < int64(size)-minFrameBytes {
				t.Errorf("%d of %d bytes came from the cache", cached, size)
			}
			if n := after.Pools.Preads - before.Pools.Preads; n > 3 {
				t.Errorf("reading %d bytes again took %d reads", size, n)
			}

			// Each range is an offset and a length.
			ranges := [][2]int{{1, size - 1}, {size - 1, 1}, {frameBytes / 2, size - frameBytes/2}, {size / 3, 70_000}}
			for _, r := range ranges {
				var b bytes.Buffer
				err := s.ReadObject(t.Context(), id, int64(r[0]), int64(r[1]), &b)
				if err != nil || !bytes.Equal(b.Bytes(), data[r[0]:r[0]+r[1]]) {
					t.Errorf("range %v: %v, or wrong bytes", r, err)
				}
			}
		}
	})
}

// TestReadCacheDamage damages an object on the disk. Clients get no wrong byte, neither while the
// object is in the cache nor after it has left it. Damaged frames do not enter the cache.
func TestReadCacheDamage(t *testing.T) {
	withReadCache(t, 4, func(t *testing.T, fs *memfs.FS, s *Server) {
		const damagedAt = 2<<20 + 99
		data := content(1, 4<<20)
		id := create(t, s, data)
		readTwice(t, s, id, data)
		flipBit(t, fs, s, id, damagedAt)
		wantBytes(t, s, id, data) // the cache still has the right bytes

		time.Sleep(2 * replaceAfter)
		other := content(2, 4<<20)
		readTwice(t, s, create(t, s, other), other) // this object replaces all cached frames

		// Both the first read and a repeated one must stop at the damage.
		for range 2 {
			var b bytes.Buffer
			err := s.ReadObject(t.Context(), id, 0, int64(len(data)), &b)
			if fault.KindOf(err) != fault.Corrupt || b.Len() > damagedAt || !bytes.Equal(b.Bytes(), data[:b.Len()]) {
				t.Errorf("got %d bytes and %v, want the bytes before the damage", b.Len(), err)
			}
			time.Sleep(2 * replaceAfter)
		}
	})
}

// TestReadCacheBudget reads more data than the cache can hold, over and over. A part of the data
// must stay in the cache, and the cache must give its memory back when nobody reads.
func TestReadCacheBudget(t *testing.T) {
	withReadCache(t, 4, func(t *testing.T, _ *memfs.FS, s *Server) {
		var ids []cluster.ObjectID
		for i := range 4 {
			ids = append(ids, create(t, s, content(i, 2<<20)))
		}
		const rounds = 5
		for range rounds {
			for i, id := range ids {
				wantBytes(t, s, id, content(i, 2<<20))
				if n := s.opts.ReadCache.Bytes(); n > 4*frameBytes {
					t.Fatalf("the cache has %d bytes", n)
				}
			}
		}
		// In each round but the first, the same four frames come from the cache.
		if got, want := s.Stats().CachedBytes, int64((rounds-1)*4*frameBytes); got != want {
			t.Errorf("%d bytes came from the cache, want %d", got, want)
		}

		// Frames that were just read must not expire, but all must after a time without reads.
		s.opts.ReadCache.forget()
		if n := s.opts.ReadCache.Bytes(); n != 4*frameBytes {
			t.Errorf("the cache forgot frames that were just read: it has %d bytes", n)
		}
		time.Sleep(2 * s.cache.forgetAfter)
		if n := s.opts.ReadCache.Bytes(); n != 0 {
			t.Errorf("the cache still has %d bytes", n)
		}
	})
}

// TestReadCacheScan checks that an object that is read only once does not evict the cached one,
// even if that has not been read for a while.
func TestReadCacheScan(t *testing.T) {
	withReadCache(t, 4, func(t *testing.T, _ *memfs.FS, s *Server) {
		s.cache.forgetAfter = time.Hour // no frame expires during the test
		data := content(1, 4<<20)
		id := create(t, s, data)
		wantBytes(t, s, id, data)
		time.Sleep(2 * replaceAfter) // after this, the cached frames may be evicted
		other := content(2, 4<<20)
		wantBytes(t, s, create(t, s, other), other)
		wantBytes(t, s, id, data)
		if got := s.Stats().CachedBytes; got != int64(len(data)) {
			t.Errorf("%d bytes came from the cache, want %d", got, len(data))
		}
	})
}

// TestReadCacheLargeObject checks that an object larger than the cache is cached only at its second
// read.
func TestReadCacheLargeObject(t *testing.T) {
	// The cache has room for 4 frames, and the object has 5.
	withReadCache(t, 4, func(t *testing.T, _ *memfs.FS, s *Server) {
		data := content(1, 5<<20)
		id := create(t, s, data)
		for read, want := range []int64{0, 4 * frameBytes} {
			wantBytes(t, s, id, data)
			if s.cache.Bytes() != want {
				t.Errorf("after read %d the cache has %d bytes, want %d", read+1, s.cache.Bytes(), want)
			}
		}
	})
}

// TestReadCacheNewObject deletes a cached object, and creates another one with the same id. Reads
// must not get the old bytes.
func TestReadCacheNewObject(t *testing.T) {
	withReadCache(t, 4, func(t *testing.T, _ *memfs.FS, s *Server) {
		data := content(1, 1<<20)
		id := create(t, s, data)
		readTwice(t, s, id, data)
		if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{id}); err != nil {
			t.Fatal(err)
		}
		if err := s.ReadObject(t.Context(), id, 0, 1, &bytes.Buffer{}); !errors.Is(err, fault.NotFound) {
			t.Errorf("deleted object: %v", err)
		}
		data = content(2, 1<<20)
		if _, err := s.CreateObject(t.Context(), id, int64(len(data)), bytes.NewReader(data)); err != nil {
			t.Fatal(err)
		}
		wantBytes(t, s, id, data)
	})
}

// slowWriter is a client that takes a minute before it looks at the bytes.
type slowWriter struct{ bytes.Buffer }

func (w *slowWriter) Write(p []byte) (int, error) {
	time.Sleep(time.Minute)
	return w.Buffer.Write(p)
}

// TestReadCacheSlowClient reads other objects while a slow client is reading a frame. The frame's
// memory must not be reused for these objects.
func TestReadCacheSlowClient(t *testing.T) {
	withReadCache(t, 2, func(t *testing.T, _ *memfs.FS, s *Server) {
		data := content(0, 1<<20)
		id := create(t, s, data)
		readTwice(t, s, id, data)
		var slow slowWriter
		before := s.Stats().Pools.ReadBytes
		var wg sync.WaitGroup
		wg.Go(func() {
			if err := s.ReadObject(t.Context(), id, 0, int64(len(data)), &slow); err != nil {
				t.Error(err)
			}
		})
		synctest.Wait()
		if s.Stats().Pools.ReadBytes != before {
			t.Error("the slow client does not read from the cache")
		}

		// While the slow client holds its frame, other objects replace each other in the cache.
		for i := range 4 {
			time.Sleep(replaceAfter + time.Second)
			other := content(i+1, 1<<20)
			readTwice(t, s, create(t, s, other), other)
		}
		wg.Wait()
		if !bytes.Equal(slow.Bytes(), data) {
			t.Error("the slow client got bytes of another object")
		}
	})
}

// TestReadCacheTogether reads random ranges from several goroutines, through a cache that is too
// small for all objects.
func TestReadCacheTogether(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	opts := testOptions(newFS(t), &fake.Owner{Gen: 1})
	opts.ReadCache = NewReadCache(3 * frameBytes)
	s := openChecked(t, opts)
	var ids []cluster.ObjectID
	var all [][]byte
	for i := range 3 {
		all = append(all, content(i, 2<<20+i*300_000))
		ids = append(ids, create(t, s, all[i]))
	}
	var wg sync.WaitGroup
	for g := range 4 {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(seed, uint64(g)))
			for range 50 {
				i := rng.IntN(len(ids))
				from := rng.IntN(len(all[i]))
				n := 1 + rng.IntN(len(all[i])-from)
				var b bytes.Buffer
				err := s.ReadObject(t.Context(), ids[i], int64(from), int64(n), &b)
				if err != nil || !bytes.Equal(b.Bytes(), all[i][from:from+n]) {
					t.Errorf("object %d, %d bytes from %d: %v, or wrong bytes", i, n, from, err)
					return
				}
				if rng.IntN(5) == 0 { // evict a frame, as if it were old
					s.opts.ReadCache.mu.Lock()
					s.opts.ReadCache.remove(time.Now())
					s.opts.ReadCache.mu.Unlock()
				}
			}
		})
	}
	wg.Wait()
	if n := opts.ReadCache.Bytes(); n > 3*frameBytes {
		t.Errorf("the cache has %d bytes", n)
	}
}

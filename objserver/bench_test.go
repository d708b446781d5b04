package objserver

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
)

// diskServer opens a server with default options in a real directory.
func diskServer(b testing.TB) *Server {
	b.Helper()
	fs, err := fsbackend.NewOS(b.TempDir())
	if err != nil {
		b.Fatal(err)
	}
	if err := fs.MkdirAll(testDir + "/" + fsbackend.GenDir); err != nil {
		b.Fatal(err)
	}
	s := open(b, Options{FS: fs, Dir: testDir, Owner: &fake.Owner{Gen: 1}, ID: testID, Logger: quiet()})
	b.Cleanup(func() {
		if err := s.Close(b.Context()); err != nil && b.Context().Err() == nil {
			b.Error(err)
		}
	})
	return s
}

// cpu returns the processor time that the process has used, including the kernel's.
func cpu() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// parallel runs op b.N times in n goroutines and reports processor time per operation.
func parallel(b *testing.B, n int, op func(i int64) error) {
	var next atomic.Int64
	var wg sync.WaitGroup
	b.ResetTimer()
	start := cpu()
	for range n {
		wg.Go(func() {
			// Each goroutine takes the next number, from 1 to b.N.
			for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
				if err := op(i); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	b.StopTimer()
	b.ReportMetric(float64((cpu()-start).Nanoseconds())/1000/float64(b.N), "cpu-us/op")
}

// BenchmarkCreate measures uploads of several sizes by several numbers of writers, and the syncs
// that each upload needs.
func BenchmarkCreate(b *testing.B) {
	for _, size := range []int{4 << 10, 64 << 10, 1 << 20, 16 << 20} {
		for _, writers := range []int{1, 16, 64} {
			if size == 16<<20 && writers > 16 {
				continue
			}
			b.Run(fmt.Sprintf("%dKiB/%d", size>>10, writers), func(b *testing.B) {
				s := diskServer(b)
				data := content(1, size)
				before := s.Stats()
				b.SetBytes(int64(size))
				parallel(b, writers, func(int64) error {
					_, err := s.CreateObject(b.Context(), cluster.NewObjectID(), int64(size), bytes.NewReader(data))
					return err
				})
				st := s.Stats()
				b.ReportMetric(float64(st.Pools.Datasyncs-before.Pools.Datasyncs)/float64(b.N), "pool-syncs/op")
				b.ReportMetric(float64(st.Store.Log.Commits-before.Store.Log.Commits)/float64(b.N), "log-syncs/op")
			})
		}
	}
}

// BenchmarkRead measures 16 concurrent readers of objects whose payloads are in their blocks.
func BenchmarkRead(b *testing.B) {
	for _, size := range []int{4 << 10, 64 << 10, 1 << 20, 16 << 20} {
		b.Run(fmt.Sprintf("%dKiB", size>>10), func(b *testing.B) {
			s := diskServer(b)
			var ids []cluster.ObjectID
			// Create 1000 objects, or as many as fit into 256 MiB.
			for i := range min(1000, 256<<20/size) {
				ids = append(ids, create(b, s, content(i, size)))
			}
			if err := s.Checkpoint(b.Context()); err != nil {
				b.Fatal(err)
			}
			before := s.Stats().Pools.Preads
			b.SetBytes(int64(size))
			b.ReportAllocs()
			parallel(b, 16, func(i int64) error {
				return s.ReadObject(b.Context(), ids[i%int64(len(ids))], 0, int64(size), io.Discard)
			})
			b.ReportMetric(float64(s.Stats().Pools.Preads-before)/float64(b.N), "preads/op")
		})
	}
}

// BenchmarkDelete measures 16 goroutines that each delete one small object at a time.
func BenchmarkDelete(b *testing.B) {
	s := diskServer(b)
	ids := make([]cluster.ObjectID, b.N)

	// Create b.N objects first, which is not timed.
	var next atomic.Int64
	data := content(1, 4096)
	var wg sync.WaitGroup
	for range 64 {
		wg.Go(func() {
			for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
				ids[i-1] = cluster.NewObjectID()
				if _, err := s.CreateObject(b.Context(), ids[i-1], 4096, bytes.NewReader(data)); err != nil {
					b.Error(err)
				}
			}
		})
	}
	wg.Wait()
	parallel(b, 16, func(i int64) error { return s.DeleteObjects(b.Context(), ids[i-1:i]) })
}

// TestMemory writes and reads 16 large objects at the same time. The memory in use must stay within
// the budget.
func TestMemory(t *testing.T) {
	longtest.Only(t, "writes 320 MiB to a disk")
	s := diskServer(t)
	debug.FreeOSMemory()
	var before runtime.MemStats
	runtime.ReadMemStats(&before)

	// Sample the heap in the background, and keep its peak.
	var peak atomic.Uint64
	stop := make(chan struct{})
	var watch sync.WaitGroup
	watch.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond): // the sampling interval
				var m runtime.MemStats
				runtime.ReadMemStats(&m)
				peak.Store(max(peak.Load(), m.HeapInuse))
			}
		}
	})

	// Write, read and delete the objects, whose bytes are generated on the fly.
	const size = 20 << 20
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			id := cluster.NewObjectID()
			if _, err := s.CreateObject(t.Context(), id, size, io.LimitReader(&pattern{}, size)); err != nil {
				t.Error(err)
				return
			}
			if err := s.ReadObject(t.Context(), id, 0, size, &patternChecker{t: t}); err != nil {
				t.Error(err)
			}
			if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{id}); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	close(stop)
	watch.Wait()
	grown := int64(peak.Load()) - int64(before.HeapInuse)
	t.Logf("heap grew by %d MiB for 16 objects of 20 MiB", grown>>20)
	if grown > 100<<20 {
		t.Errorf("heap grew by %d MiB", grown>>20)
	}
}

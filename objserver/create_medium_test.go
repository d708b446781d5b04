package objserver

import (
	"bytes"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestMediumObjectsAreDurable uploads objects below 1 MiB concurrently, so that they share syncs. A
// rebuild must find each object in what was durable when its upload returned.
func TestMediumObjectsAreDurable(t *testing.T) {
	withStripes(t, func(t *testing.T, s stripedSite) {
		sizes := []int{64<<10 + 1, 100_000, 250_000, 256 << 10, 256 << 10, 700_001, 896 << 10}
		ids := make([]cluster.ObjectID, len(sizes))
		crashed := make([]*memfs.FS, len(sizes))
		var clients sync.WaitGroup
		for i, size := range sizes {
			clients.Go(func() {
				ids[i] = create(t, s.Server, content(i, size))
				crashed[i] = s.disk.CrashClone(memfs.Nothing)
			})
		}
		clients.Wait()
		for i, size := range sizes {
			destroy(t, crashed[i], "tree", "log", "manifest")
			const generation = 2
			wanted := map[cluster.ObjectID]int64{ids[i]: int64(size)}
			if r := rebuildOf(t, crashed[i], generation, wanted); len(r.Lost) > 0 {
				t.Fatalf("%d bytes: %v", size, r.Lost)
			}
			wantBytes(t, openChecked(t, testOptions(crashed[i], &fake.Owner{Gen: 3})), ids[i], content(i, size))
		}
	})
}

// TestMediumObjectsShareSyncs checks that concurrent uploads on ceph-fuse share their syncs, and
// that a single client does not wait for a group to form.
func TestMediumObjectsShareSyncs(t *testing.T) {
	onCeph(t, func(t *testing.T, s *Server, _ *likeCeph, faults *faultfs.FS) {
		faults.Add(faultfs.Rule{Ops: faultfs.Syncs, Delay: roundTrip})
		data := content(1, 128<<10)

		// Eight clients begin one after the other, and upload 20 objects each.
		var clients sync.WaitGroup
		for i := range 8 {
			clients.Go(func() {
				time.Sleep(time.Duration(i) * roundTrip)
				for range 20 {
					create(t, s, data)
					time.Sleep(roundTrip) // a gateway would commit the name now
				}
			})
		}
		clients.Wait()
		// There would be about 80 syncs if a sync did not wait for further uploads.
		if syncs := s.pools.Stats().Datasyncs; syncs > 48 {
			t.Errorf("20 rounds of 8 clients took %d syncs", syncs)
		}

		// After some uploads of a single client, a sync stops waiting for further uploads.
		for range 10 {
			create(t, s, data)
		}
		begin := time.Now()
		create(t, s, data)
		if time.Since(begin) != 2*roundTrip {
			t.Errorf("a single client waits for %v, want two syncs", time.Since(begin))
		}
	})
}

// TestMediumObjectsOnFullDisk checks that all uploads that share a write or a sync get its error,
// and that the next upload works.
func TestMediumObjectsOnFullDisk(t *testing.T) {
	onCeph(t, func(t *testing.T, s *Server, _ *likeCeph, faults *faultfs.FS) {
		data := content(1, 200_000)
		create(t, s, data)
		for _, op := range []faultfs.Op{faultfs.OpWrite, faultfs.Syncs} {
			// Pool 5 has the blocks of 128 KiB, of which each upload needs one.
			faults.Add(faultfs.Rule{Ops: op, Name: "pool-05*", Err: syscall.ENOSPC, Delay: roundTrip})
			var refused atomic.Int32
			var clients sync.WaitGroup
			for range 8 {
				clients.Go(func() {
					_, err := s.CreateObject(t.Context(), cluster.NewObjectID(), int64(len(data)),
						bytes.NewReader(data))
					if errors.Is(err, fault.NoSpace) {
						refused.Add(1)
					}
				})
			}
			clients.Wait()
			if refused.Load() != 8 {
				t.Errorf("%v: %d of 8 uploads were refused", op, refused.Load())
			}
			faults.Clear()
			wantBytes(t, s, create(t, s, data), data)
		}
	})
}

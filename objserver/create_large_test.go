package objserver

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// unevenMount returns fault rules with which the writes of pool files end in another order than
// they began. If then is not nil, it is called after each write and sync.
func unevenMount(then func()) []faultfs.Rule {
	const ops = faultfs.OpWrite | faultfs.OpDatasync
	return []faultfs.Rule{
		{Ops: ops, Name: "pool-*", Prob: 0.3, Delay: 10 * roundTrip, Then: then},
		{Ops: ops, Delay: roundTrip, Then: then},
	}
}

// TestOverlappingWritesFail fails each write and sync of an upload in turn, while others run. No
// write may still be running when the call returns, because its block is free by then.
func TestOverlappingWritesFail(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "uploads 16 MiB for each fault")
	seed := testseed.New(t)
	data := content(1, 16<<20)
	for cause, kind := range map[error]fault.Kind{syscall.ENOSPC: fault.NoSpace, syscall.EIO: fault.Unavailable} {
		// Fail operation number n, until the upload has too few operations for the fault to fire.
		for n, fired := 0, true; fired; n++ {
			fired = false
			synctest.Test(t, func(t *testing.T) {
				disk := newFS(t)
				fs := faultfs.New(disk, seed)
				s := open(t, testOptions(fs, &fake.Owner{Gen: 1}))
				defer func() { _ = s.Close(context.Background()) }()
				fs.Add(faultfs.Rule{Ops: faultfs.OpWrite | faultfs.OpDatasync, Name: "pool-*", Skip: n, Count: 1,
					Err: cause, Then: func() { fired = true }})
				fs.Add(unevenMount(nil)...)
				id := cluster.NewObjectID()
				buffers := s.bufs.left.Load()
				_, err := s.CreateObject(t.Context(), id, int64(len(data)), bytes.NewReader(data))
				// Each running write holds a buffer, so all buffers must be back.
				if left := s.bufs.left.Load(); left != buffers {
					t.Errorf("%v at %d: %d writes still run", cause, n, buffers-left)
				}
				switch {
				case err == nil: // the upload survives if only the creation of an additional file has failed
					after := openChecked(t, testOptions(disk.CrashClone(memfs.Nothing), &fake.Owner{Gen: 2}))
					wantBytes(t, after, id, data)
				case fault.KindOf(err) != kind || s.Stats().Allocated > 0:
					t.Errorf("%v at %d: got %v, and %d bytes are allocated", cause, n, err, s.Stats().Allocated)
				}
			})
		}
	}
}

// TestOverlappingWritesPowerCut cuts the power after each write and sync of an upload. The object
// is whole or missing, and whole once it was acknowledged.
func TestOverlappingWritesPowerCut(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "recovers from each moment of an upload")
	seed := testseed.New(t)
	data := content(1, 17<<20+5)
	synctest.Test(t, func(t *testing.T) {
		disk := newFS(t)
		fs := faultfs.New(disk, seed)
		s := openChecked(t, testOptions(fs, &fake.Owner{Gen: 1}))

		// After each write and sync, keep two crashed copies: with all unsynced writes, and with
		// none.
		var mu sync.Mutex
		var cuts []*memfs.FS
		cut := func() {
			mu.Lock()
			defer mu.Unlock()
			cuts = append(cuts, disk.CrashClone(memfs.Everything), disk.CrashClone(memfs.Nothing))
		}
		fs.Add(unevenMount(cut)...)
		id := create(t, s, data)
		acknowledged := disk.CrashClone(memfs.Nothing)
		fs.Clear()
		time.Sleep(time.Second) // let the delayed background operations end
		synctest.Wait()

		// In each copy the object must be whole, unless it is missing and was not acknowledged yet.
		for _, cut := range append(cuts, acknowledged) {
			after := open(t, testOptions(cut, &fake.Owner{Gen: 2}))
			if _, err := after.StatObject(t.Context(), id); cut == acknowledged || !errors.Is(err, fault.NotFound) {
				wantBytes(t, after, id, data)
			}
			check(t, after)
			if err := after.Close(t.Context()); err != nil {
				t.Error(err)
			}
		}
	})
}

// TestSpreadBlocks uploads to a slow mount, which spreads the blocks over several files. A
// truncated upload must leave nothing behind. The janitor must not take the files of a complete
// upload for sparse, and move its blocks.
func TestSpreadBlocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := openChecked(t, testOptions(faultfs.New(newFS(t), 1, unevenMount(nil)...), &fake.Owner{Gen: 1}))
		data := content(1, 24<<20)
		id := create(t, s, data)

		// The second upload announces 4 MiB, but has only 3. It must give all buffers back.
		_, err := s.CreateObject(t.Context(), cluster.NewObjectID(), 4<<20, bytes.NewReader(data[:3<<20]))
		if !errors.Is(err, fault.Truncated) || s.bufs.left.Load() != s.opts.BufferBytes/bigBuffer {
			t.Errorf("a short body: %v, and %d buffers are free", err, s.bufs.left.Load())
		}

		// The first upload has three blocks of 8 MiB, which the janitor must leave in their files.
		if err := s.Collect(t.Context()); err != nil {
			t.Fatal(err)
		}
		files := len(s.pools.Files())
		emptied := s.n.emptied.Load()
		if files < 2 || files > 3 || emptied > 0 {
			t.Errorf("3 blocks are in %d files, and %d regions were emptied", files, emptied)
		}
		wantBytes(t, s, id, data)
	})
}

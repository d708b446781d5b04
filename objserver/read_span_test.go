package objserver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
)

// likeCeph counts the operations and bytes that ceph-fuse would request from its OSDs for the reads
// of pool files. It does not model that ceph-fuse rounds to RADOS objects. `make bench-fs` counts
// at real OSDs.
type likeCeph struct {
	likeFUSE

	mu               sync.Mutex
	cached           map[cephPage]bool
	ops, bytes, open int64 // the requests to OSDs, their bytes, and the open pool files
}

type cephPage struct {
	file   string
	number int64
}

func (*likeCeph) OnCephFUSE() bool { return true }

func (c *likeCeph) Create(name string) (fsbackend.File, error)   { return c.wrap(c.FS.Create(name)) }
func (c *likeCeph) OpenRead(name string) (fsbackend.File, error) { return c.wrap(c.FS.OpenRead(name)) }

// wrap wraps the result of opening a pool file, so that the file and its reads are counted. It
// returns other files as they are.
func (c *likeCeph) wrap(f fsbackend.File, err error) (fsbackend.File, error) {
	if err != nil || !strings.Contains(f.Name(), "pool-") {
		return f, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open++
	return &cephFile{File: f, fs: c}, nil
}

// reset empties the cache and the counts, and returns the number of open files.
func (c *likeCeph) reset() (open int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cached = map[cephPage]bool{}
	c.ops = 0
	c.bytes = 0
	return c.open
}

// cephFile is a descriptor of likeCeph, with the state of its read-ahead.
type cephFile struct {
	fsbackend.File
	fs     *likeCeph
	next   int64 // where the last request has ended
	ahead  int64 // how far the file has been read ahead
	window int64 // the length of the last read-ahead
}

// ReadAt splits a read into the requests of FUSE. While the requests are sequential, the length of
// the read-ahead doubles whenever half of the previous read-ahead is consumed. Any other request
// resets the read-ahead.
func (f *cephFile) ReadAt(p []byte, off int64) (int, error) {
	f.fs.mu.Lock()
	for at, end := off, off+int64(len(p)); at < end; at = f.next {
		follows := at == f.next
		f.next = min(end, at+cephRequest)
		f.fetch(at, f.next)
		if !follows {
			// A request that is not sequential ends the read-ahead.
			f.ahead = 0
			f.window = 0
		} else if f.next >= f.ahead-f.window/2 {
			// Half of the last read-ahead is consumed, so read ahead again, by twice as much but at
			// most 16 MiB.
			f.window = min(max(2*f.window, cephRequest), 16<<20)
			f.ahead = max(f.ahead, f.next) + f.window
			f.fetch(f.ahead-f.window, f.ahead)
		}
	}
	f.fs.mu.Unlock()
	return f.File.ReadAt(p, off)
}

// fetch counts one operation, and the bytes of the uncached pages in [from, to), if there are any.
func (f *cephFile) fetch(from, to int64) {
	before := f.fs.bytes
	for page := (cephPage{f.Name(), from / 4096}); page.number*4096 < to; page.number++ {
		if !f.fs.cached[page] {
			f.fs.cached[page] = true
			f.fs.bytes += 4096
		}
	}
	if f.fs.bytes > before {
		f.fs.ops++
	}
}

func (f *cephFile) Close() error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.fs.open--
	return f.File.Close()
}

// onCeph runs a test on a simulated ceph-fuse, and then checks that all downloads have returned
// their share of spanBudget, which limits the read-ahead. Such tests are not parallel, because they
// share that budget.
func onCeph(t *testing.T, test func(*testing.T, *Server, *likeCeph, *faultfs.FS)) {
	synctest.Test(t, func(t *testing.T) {
		faults := faultfs.New(newFS(t), 1)
		fs := &likeCeph{likeFUSE: likeFUSE{faults}}
		fs.reset()
		opts := testOptions(fs, &fake.Owner{Gen: 1})
		opts.Geometry = nil
		test(t, openChecked(t, opts), fs, faults)
		faults.Clear()
		time.Sleep(time.Minute) // let delayed reads end, so that they return their share of the budget
		if !spanBudget.TryAcquire(spanBytes) {
			t.Fatal("a span has kept its budget")
		}
		spanBudget.Release(spanBytes)
	})
}

// TestSpansNeedFewReadsAndWasteNone checks that downloads on ceph-fuse cause few requests to Ceph's
// servers, and hardly any read-ahead beyond their range.
func TestSpansNeedFewReadsAndWasteNone(t *testing.T) {
	longtest.OrRace(t, "reads an object of 40 MiB many times")
	onCeph(t, func(t *testing.T, s *Server, fs *likeCeph, faults *faultfs.FS) {
		data := content(1, 40<<20)
		id := create(t, s, data)
		faults.Add(faultfs.Rule{Ops: faultfs.OpRead, Delay: roundTrip}) // make the reads slow, so that they overlap
		// ops is the most requests that the range may need, and waste the most bytes read beyond
		// it.
		for _, c := range []struct{ offset, length, ops, waste int64 }{
			{0, 256 << 10, 2, 0},
			{0, 2 << 20, 6, cephRequest},
			{8 << 20, 16 << 20, 9, cephRequest},
			{0, 40 << 20, 18, cephRequest},
			{3<<20 + 1, 11_000_000, 14, 2 * cephRequest},
		} {
			open := fs.reset()
			var got bytes.Buffer
			err := s.ReadObject(t.Context(), id, c.offset, c.length, &got)
			if err != nil || !bytes.Equal(got.Bytes(), data[c.offset:][:c.length]) {
				t.Fatalf("%+v: wrong bytes: %v", c, err)
			}
			if fs.ops > c.ops || fs.bytes-c.length > c.waste || fs.open != open {
				t.Errorf("%+v: %d operations, %d bytes in vain, %d files left open", c, fs.ops, fs.bytes-c.length,
					fs.open-open)
			}
		}
	})
}

// TestSpansWithFaults injects faults into a large download on ceph-fuse, which is read by a server
// or by a Neighbour. A client must get all bytes, or an error after some right ones.
func TestSpansWithFaults(t *testing.T) {
	onCeph(t, func(t *testing.T, s *Server, fs *likeCeph, faults *faultfs.FS) {
		data := content(1, 11<<20+5)
		id := create(t, s, data)
		near, _ := connect(t, s, fs)
		for _, from := range []cluster.ObjectServer{s, near} {
			for name, c := range map[string]struct {
				rule faultfs.Rule
				want error
			}{
				"no descriptor":  {faultfs.Rule{Ops: faultfs.OpOpen, Skip: 1, Count: 1}, nil},
				"a stale cache":  {faultfs.Rule{Ops: faultfs.OpRead, Skip: 2, Count: 1, Flip: 1}, nil},
				"damage":         {faultfs.Rule{Ops: faultfs.OpRead, Skip: 2, Flip: 1}, fault.Corrupt},
				"a failing read": {faultfs.Rule{Ops: faultfs.OpRead, Skip: 2}, fault.Unavailable},
			} {
				time.Sleep(tryAgainAfter) // after a failure, the Neighbour avoids the files for this long
				faults.Clear()
				c.rule.Name = "pool-*"
				faults.Add(c.rule)
				faults.Add(faultfs.Rule{Ops: faultfs.OpRead, Delay: roundTrip})
				var got bytes.Buffer
				err := from.ReadObject(t.Context(), id, 0, int64(len(data)), &got)
				truncated := err == nil && got.Len() < len(data)
				if !errors.Is(err, c.want) || !bytes.HasPrefix(data, got.Bytes()) || truncated {
					t.Errorf("%T with %s: %d bytes and %v, want %v", from, name, got.Len(), err, c.want)
				}
			}
		}

		// If one read hangs, the Neighbour must give up after mountTimeout.
		time.Sleep(tryAgainAfter)
		faults.Clear()
		faults.Add(faultfs.Rule{Ops: faultfs.OpRead, Skip: 2, Count: 1, Delay: 4 * mountTimeout})
		begin := time.Now()
		err := near.ReadObject(t.Context(), id, 0, int64(len(data)), io.Discard)
		if !errors.Is(err, errNoAnswer) || time.Since(begin) > mountTimeout {
			t.Errorf("a mount that hangs: %v after %v", err, time.Since(begin))
		}
	})
}

// TestSpansAreBounded checks that stalled clients cannot make ceph-fuse read further ahead than
// spanBudget allows, and that another read still works.
func TestSpansAreBounded(t *testing.T) {
	onCeph(t, func(t *testing.T, s *Server, fs *likeCeph, _ *faultfs.FS) {
		data := content(1, 16<<20)
		id := create(t, s, data)
		open := fs.reset()
		ctx, leave := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		for range 20 {
			clients.Go(func() { _ = s.ReadObject(ctx, id, 0, 16<<20, &slowClient{before: func() { <-ctx.Done() }}) })
		}
		synctest.Wait()
		// Each span, a part of a download that is read ahead, opens the pool file once more, and
		// takes 16 MiB of spanBudget.
		if spans := fs.reset() - open; spans != spanBytes/(16<<20) {
			t.Errorf("20 stalled clients have %d spans", spans)
		}
		wantBytes(t, s, id, data)
		leave()
		clients.Wait()
	})
}

// TestUploadToCephSyncsOnce checks that a large upload to a slow ceph-fuse stays in one file, and
// syncs that file only once.
func TestUploadToCephSyncsOnce(t *testing.T) {
	onCeph(t, func(t *testing.T, s *Server, _ *likeCeph, faults *faultfs.FS) {
		faults.Add(slowWrites)
		create(t, s, content(1, 8<<20)) // creates the pool file, and shows the server that writes are slow
		before := s.pools.Stats().Datasyncs
		create(t, s, content(2, 48<<20))
		syncs := s.pools.Stats().Datasyncs - before
		files := s.pools.Files()
		if syncs != 1 || len(files) != 1 {
			t.Errorf("%d syncs, and the files %v", syncs, files)
		}
	})
}

package pools

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
)

// failFS returns EIO from the next Datasync if its field sync is set, and from the next WriteAt if
// its field write is set.
type failFS struct {
	fsbackend.FS
	sync, write bool
}

type failFile struct {
	fsbackend.File
	fs *failFS
}

func (f *failFS) Create(name string) (fsbackend.File, error) {
	h, err := f.FS.Create(name)
	return &failFile{h, f}, err
}

func (f *failFile) Datasync() error {
	if f.fs.sync {
		f.fs.sync = false
		return syscall.EIO
	}
	return f.File.Datasync()
}

func (f *failFile) WriteAt(b []byte, off int64) (int, error) {
	if f.fs.write {
		f.fs.write = false
		return 0, syscall.EIO
	}
	return f.File.WriteAt(b, off)
}

// TestFailedWriteAndSync checks that one I/O error stops all further writes, and is reported to
// Options.Fail once. Reads must still work.
func TestFailedWriteAndSync(t *testing.T) {
	const generation, pool, size = 3, 0, 100
	for _, failSync := range []bool{false, true} {
		fs := &failFS{FS: newFS(t, generation)}
		fails := 0
		opts := testOptions(fs, generation)
		opts.Fail = func(error) { fails++ }
		p, err := Open(t.Context(), opts, records())
		if err != nil {
			t.Fatal(err)
		}
		kept := payload(reserve(t, p, pool), size, 1)
		if err := p.Sweep(t.Context(), []Payload{kept}); err != nil {
			t.Fatal(err)
		}

		// Only one call of the file system fails, but the second sweep must fail too.
		it := payload(reserve(t, p, pool), size, 2)
		fs.sync = failSync
		fs.write = !failSync
		for range 2 {
			if err := p.Sweep(t.Context(), []Payload{it}); !errors.Is(err, fault.Unavailable) {
				t.Fatalf("sync %v: got %v", failSync, err)
			}
		}
		if _, err := p.Reserve(pool); !errors.Is(err, fault.Unavailable) || fails != 1 || p.Err() == nil {
			t.Errorf("sync %v: Reserve returned %v, Fail was called %d times", failSync, err, fails)
		}
		wantRead(t, p, kept)
	}
}

// TestRefusedSync checks that a refused sync is reported to every writer whose bytes it may have
// lost.
//
// When a quota is full and refuses a sync, the file system may drop all bytes of the file that were
// not synced yet, including the writes of other writers. Their own sync may succeed later, but must
// return NoSpace. Writers that begin after the refusal are not affected.
func TestRefusedSync(t *testing.T) {
	const generation, pool, size = 3, 0, 100
	fsys := newFS(t, generation)
	p := open(t, fsys, generation)
	kept := payload(reserve(t, p, pool), size, 1)
	if err := p.Sweep(t.Context(), []Payload{kept}); err != nil {
		t.Fatal(err)
	}
	// write writes object n with a Writer of its own, and does not sync it.
	write := func(n byte) (*Writer, Payload) {
		w := p.NewWriter()
		it := payload(reserve(t, p, pool), size, n)
		if err := w.WriteBlock(it.Addr, 0, it.Data); err != nil {
			t.Fatal(err)
		}
		return w, it
	}
	first, _ := write(2)
	second, lost := write(3)
	fsys.SetRefusing(true)
	if err := first.Sync(); !errors.Is(err, fault.NoSpace) {
		t.Errorf("sync while the quota is full: %v, want no space", err)
	}
	fsys.SetRefusing(false)
	third, _ := write(4)
	if err := third.Sync(); err != nil {
		t.Errorf("sync of bytes written after the refusal: %v", err)
	}
	if err := second.Sync(); !errors.Is(err, fault.NoSpace) {
		t.Errorf("sync of dropped bytes: %v, want no space", err)
	}
	if err := p.Sweep(t.Context(), []Payload{lost}); err != nil || p.Err() != nil {
		t.Errorf("repeated write: %v, %v", err, p.Err())
	}
	wantRead(t, p, kept)
	wantRead(t, p, lost)
}

// refuseFS fails one write, as if the quota were full: the first one after the test has stored a
// channel in its field late. It also drops the unsynced bytes that others have written to the file.
// The failed write does not return until that channel is closed.
type refuseFS struct {
	*memfs.FS
	late atomic.Pointer[chan struct{}]
}

type refuseFile struct {
	fsbackend.File
	fs *refuseFS
}

func (f *refuseFS) Create(name string) (fsbackend.File, error) {
	h, err := f.FS.Create(name)
	return &refuseFile{h, f}, err
}

func (f *refuseFile) WriteAt(b []byte, off int64) (int, error) {
	late := f.fs.late.Swap(nil)
	if late == nil {
		return f.File.WriteAt(b, off)
	}
	// Let the file system refuse a sync. That drops the file's unsynced bytes, and yields the error
	// that this write returns.
	f.fs.SetRefusing(true)
	err := f.Datasync()
	f.fs.SetRefusing(false)
	<-*late
	return 0, err
}

// TestRefusedWriteNotCountedYet checks that a sync waits for the writes of others that are in
// flight. On NFS, such a write may receive the error for the syncing writer's bytes, and the
// Datasync then succeeds. Sync must not return before the write has counted that error.
func TestRefusedWriteNotCountedYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const generation, pool, size = 3, 0, 100
		fsys := &refuseFS{FS: newFS(t, generation)}
		p := open(t, fsys, generation)
		it := payload(reserve(t, p, pool), size, 1)
		lost := p.NewWriter()
		refused := p.NewWriter()
		if err := lost.WriteBlock(it.Addr, 0, it.Data); err != nil {
			t.Fatal(err)
		}

		// The second write drops the bytes of the first, and hangs until late is closed.
		late := make(chan struct{})
		fsys.late.Store(&late)
		go func() {
			if err := refused.WriteBlock(reserve(t, p, pool), 0, it.Data); !errors.Is(err, fault.NoSpace) {
				t.Errorf("write to a full quota: %v", err)
			}
		}()
		synctest.Wait()

		// The first writer syncs while that write still hangs.
		synced := make(chan error, 1)
		go func() { synced <- lost.Sync() }()
		synctest.Wait()
		close(late)
		if err := <-synced; !errors.Is(err, fault.NoSpace) {
			t.Errorf("sync of lost bytes: %v, want no space", err)
		}
	})
}

// TestGroupSync checks that callers that arrive while a sync runs share the next one.
func TestGroupSync(t *testing.T) {
	var g groupSync
	var mu sync.Mutex
	syncs := 0
	entered := make(chan struct{})
	leave := make(chan struct{})
	// The first sync hangs until leave is closed.
	datasync := func() error {
		mu.Lock()
		syncs++
		first := syncs == 1
		mu.Unlock()
		if first {
			close(entered)
			<-leave
		}
		return nil
	}
	var wg sync.WaitGroup
	wg.Go(func() { _ = g.do(datasync) })
	<-entered
	const n = 30
	var asked sync.WaitGroup
	for range n {
		asked.Add(1)
		wg.Go(func() {
			asked.Done()
			_ = g.do(datasync)
		})
	}
	asked.Wait()
	close(leave)
	wg.Wait()
	// Two syncs are the ideal, but goroutines that start late may need further ones.
	if syncs < 2 || syncs > n {
		t.Errorf("%d syncs for %d callers", syncs, n+1)
	}
	t.Logf("%d syncs for %d callers", syncs, n+1)
}

// TestConcurrent writes, sweeps and frees blocks while empty files are unlinked. It is meant for
// the race detector.
func TestConcurrent(t *testing.T) {
	const generation = 3
	fs := newFS(t, generation)
	p := open(t, fs, generation)
	seed := testseed.New(t)
	var wg sync.WaitGroup
	// Eight writers reserve blocks. Now and then each writes its blocks, reads them back and frees
	// them.
	for w := range 8 {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(seed, uint64(w)))
			var mine []Payload
			for i := range 60 {
				k := Pool(rng.IntN(3))
				a, err := p.Reserve(k)
				if err != nil {
					t.Error(err)
					return
				}
				mine = append(mine, payload(a, 1+rng.IntN(int(k.BlockBytes())), byte(1+w*60+i)))
				if rng.IntN(3) == 0 {
					if err := p.Sweep(t.Context(), slices.Clone(mine)); err != nil {
						t.Error(err)
					}
					for _, it := range mine {
						b := make([]byte, len(it.Data))
						err := p.Read(it.Addr, it.Header.Object, 0, b, crcsOf(it.Data))
						if err != nil || !bytes.Equal(b, it.Data) {
							t.Errorf("writer %d: %v: %v", w, it.Addr, err)
						}
						p.Free(it.Addr)
					}
					mine = mine[:0]
				}
			}
			for _, it := range mine {
				p.Free(it.Addr)
			}
		})
	}
	// Meanwhile, do the janitor's work.
	wg.Go(func() {
		for range 100 {
			release := p.DeferFrees()
			// Retire the files that three calls in a row have found empty.
			for _, id := range p.RetireEmpty(3) {
				if err := p.Unlink(id); err != nil {
					t.Error(err)
				}
			}
			p.Age()
			if _, err := p.PunchEmpty(t.Context(), 3, func() error { return nil }); err != nil {
				t.Error(err)
			}
			release()
		}
	})
	wg.Wait()
	if s := p.Stats(); s.BusyBytes() != 0 || s.DeferredBlocks != 0 {
		t.Errorf("%d bytes leaked", s.BusyBytes())
	}
}

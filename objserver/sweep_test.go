package objserver

import (
	"bytes"
	"context"
	"sync"
	"testing"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
)

// TestDeleteDuringSweep stops a sweep before its first write. Then it deletes the objects that the
// sweep is about to write, and creates others that need blocks of the same size. The sweep must not
// overwrite the new objects.
func TestDeleteDuringSweep(t *testing.T) {
	t.Parallel()
	fs := &gateFS{FS: newFS(t)}
	opts := testOptions(fs, &fake.Owner{Gen: 1})
	noCheckpoints(&opts)
	opts.SmallBytes = 8 << 10
	s := openChecked(t, opts)
	var ids []cluster.ObjectID
	for i := range 16 {
		ids = append(ids, create(t, s, content(i, 4096)))
	}
	// Block the sweep at its first write of payloads. Such a write is recognized by being longer
	// than 16 headers.
	entered := make(chan struct{})
	leave := make(chan struct{})
	fs.onWrite.Store(func(name string, n int) {
		if bytes.Contains([]byte(name), []byte("pool-00.")) && n > headersOf16 { // pool 0 has the 4 KiB blocks
			fs.onWrite.Store(func(string, int) {}) // block only once
			close(entered)
			<-leave
		}
	})
	done := make(chan error, 1)
	go func() { done <- s.Checkpoint(context.Background()) }()
	<-entered

	// While the sweep waits, the blocks of deleted objects must not become free.
	if err := s.DeleteObjects(t.Context(), ids); err != nil {
		t.Fatal(err)
	}
	if got := s.Stats().Pools.DeferredBlocks; got != 16 {
		t.Errorf("%d frees are deferred, want 16", got)
	}
	// Create objects of 129 KiB. Each needs a block of 4 KiB for its end, and is written to its
	// blocks at once, without a sweep.
	var others []cluster.ObjectID
	for i := range 20 {
		others = append(others, create(t, s, content(100+i, 129<<10)))
	}

	// Let the sweep finish. The new objects must be intact, and the deleted blocks must be free.
	close(leave)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	for i, id := range others {
		wantBytes(t, s, id, content(100+i, 129<<10))
	}
	if got := s.Stats().Pools.DeferredBlocks; got != 0 {
		t.Errorf("%d frees are still deferred", got)
	}
}

// headersOf16 is the size of 16 block headers.
const headersOf16 = 16 * 64

// gateFS calls a function before each write.
type gateFS struct {
	fsbackend.FS
	onWrite gateHook
}

type gateHook struct {
	mu sync.Mutex
	fn func(name string, n int)
}

func (h *gateHook) Store(fn func(string, int)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.fn = fn
}

func (h *gateHook) call(name string, n int) {
	h.mu.Lock()
	fn := h.fn
	h.mu.Unlock()
	if fn != nil {
		fn(name, n)
	}
}

type gateFile struct {
	fsbackend.File
	fs *gateFS
}

// wrap wraps the result of opening a file, so that f.onWrite is called before each write to that
// file.
func (f *gateFS) wrap(h fsbackend.File, err error) (fsbackend.File, error) {
	if err != nil {
		return nil, err
	}
	return &gateFile{h, f}, nil
}

func (f *gateFS) Create(name string) (fsbackend.File, error) { return f.wrap(f.FS.Create(name)) }
func (f *gateFS) Open(name string) (fsbackend.File, error)   { return f.wrap(f.FS.Open(name)) }

func (f *gateFile) WriteAt(b []byte, off int64) (int, error) {
	f.fs.onWrite.call(f.Name(), len(b))
	return f.File.WriteAt(b, off)
}

package pools

import (
	"sync"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/verified"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// keepOpen is for how long a Reader uses an open file for new reads. It closes the file after a
// second such period, in which the running reads can end. An unlinked file keeps its space until
// then.
const keepOpen = time.Minute

// Reader reads blocks of an object server that runs in another process. It writes nothing, and does
// not know which blocks are in use. It is safe for concurrent use.
type Reader struct {
	pools Pools // never opened; it only provides the options and the method Pools.read

	mu     sync.Mutex       // not held during I/O, because the mount may hang
	files  map[FileID]*file // the open files that new reads use
	unused map[FileID]*file // the open files that the next call of replace closes
	timer  *time.Timer      // calls the method "replace"; nil while no file is open
	closed bool
}

// NewReader returns a reader for the files of a service in dir. It opens them when they are needed.
func NewReader(fs fsbackend.FS, dir string, service cluster.ServiceID) *Reader {
	return &Reader{pools: Pools{opts: Options{FS: fs, Dir: dir, Service: service}}, files: map[FileID]*file{}}
}

// Read reads and verifies a part of a block through the page cache, like Pools.Read.
func (r *Reader) Read(a Addr, o cluster.ObjectID, off int64, b, crcs []byte) error {
	_, err := r.Load(Cached, a, o, off, b, crcs)
	return err
}

// ReadDirect is like Read, but bypasses the page cache.
func (r *Reader) ReadDirect(a Addr, o cluster.ObjectID, off int64, b, crcs []byte) error {
	_, err := r.Load(Direct, a, o, off, b, crcs)
	return err
}

// Load is like Pools.Load. If the block has been reused for another object meanwhile, Load reports
// a wrong checksum.
func (r *Reader) Load(c Cache, a Addr, o cluster.ObjectID, off int64, b, crcs []byte) (verified.Bytes, error) {
	return r.LoadBy(c.ReadFunc(), a, o, off, b, crcs)
}

// LoadBy is like Load, but makes its first attempt with the read function in the parameter "first".
func (r *Reader) LoadBy(first fsbackend.ReadFunc, a Addr, o cluster.ObjectID, off int64, b, crcs []byte) (
	verified.Bytes, error) {
	r.mu.Lock()
	f := r.files[a.FileID]
	r.mu.Unlock()
	if f == nil {
		var err error
		f, err = r.open(a.FileID)
		if err != nil {
			return verified.Bytes{}, fault.Wrap(fault.Unavailable, err, "pools: open %s", a.FileID)
		}
	}
	return r.pools.read(f, f.h, first, a, o, off, b, crcs)
}

// open opens a pool file, verifies its system block, and adds it to r.files.
func (r *Reader) open(id FileID) (*file, error) {
	f := &file{id: id, name: id.Name(r.pools.opts.Dir)}
	var err error
	f.h, err = r.pools.opts.FS.OpenRead(f.name)
	if err != nil {
		return nil, err
	}
	sys, err := readSystemOf(f.h, fsbackend.File.ReadAt, f.name)
	isExpected := sys.File == id && sys.Service == r.pools.opts.Service
	if err == nil && !isExpected {
		err = fault.New(fault.Corrupt, "it is %s of %s", sys.File, sys.Service)
	}
	f.geo = sys.Geometry

	// Close the new descriptor if the file is wrong, or if another call has opened it first.
	kept := f
	if err == nil {
		kept, err = r.keep(f)
	}
	if kept != f || err != nil {
		_ = f.h.Close() // nothing was written, so an error does not matter
	}
	return kept, err
}

// keep adds f to the open files, and returns it. If another call has opened the same file
// meanwhile, keep returns that one instead.
func (r *Reader) keep(f *file) (*file, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil, fault.New(fault.Unavailable, "the reader is closed")
	}
	if other := r.files[f.id]; other != nil {
		return other, nil
	}
	r.files[f.id] = f
	if r.timer == nil {
		r.timer = time.AfterFunc(keepOpen, r.replace)
	}
	return f, nil
}

// replace takes all open files out of use, so that the next reads open them again. It closes the
// files that its previous call has taken out of use.
func (r *Reader) replace() {
	r.mu.Lock()
	unused := r.unused
	r.unused = r.files
	r.files = map[FileID]*file{}
	r.timer = nil
	if len(r.unused) > 0 && !r.closed {
		r.timer = time.AfterFunc(keepOpen, r.replace)
	}
	r.mu.Unlock()
	for _, f := range unused {
		_ = f.h.Close()
	}
}

// Close closes all files when their reads have ended. It does not wait for that.
func (r *Reader) Close() {
	r.mu.Lock()
	r.closed = true
	if r.timer != nil {
		r.timer.Stop()
	}
	r.mu.Unlock()
	go func() {
		// The first call takes the files out of use, and the second one closes them.
		r.replace()
		r.replace()
	}()
}

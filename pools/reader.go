package pools

import (
	"sync"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/verified"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// keepOpen is how long a Reader uses an open file. It closes the file as long after that, when the
// reads have ended. Until then, the space of an unlinked file is not free.
const keepOpen = time.Minute

// Reader reads blocks of an object server that runs in another process. It writes nothing, and does
// not know which blocks are in use. It is safe for concurrent use.
type Reader struct {
	pools Pools // has no files of its own

	mu     sync.Mutex // not held during I/O, because the mount may hang
	files  map[FileID]*file
	unused map[FileID]*file // to be closed
	timer  *time.Timer      // calls replace; nil while no file is open
	closed bool
}

// NewReader returns a reader for the files of a service in dir. It opens them when they are needed.
func NewReader(fs fsbackend.FS, dir string, service cluster.ServiceID) *Reader {
	return &Reader{pools: Pools{opts: Options{FS: fs, Dir: dir, Service: service}}, files: map[FileID]*file{}}
}

// Read is Pools.Read.
func (r *Reader) Read(a Addr, o cluster.ObjectID, off int64, b, crcs []byte) error {
	_, err := r.Load(Cached, a, o, off, b, crcs)
	return err
}

// ReadDirect is Pools.ReadDirect.
func (r *Reader) ReadDirect(a Addr, o cluster.ObjectID, off int64, b, crcs []byte) error {
	_, err := r.Load(Direct, a, o, off, b, crcs)
	return err
}

// Load is Pools.Load. A block that another object has got meanwhile has the wrong checksum.
func (r *Reader) Load(c Cache, a Addr, o cluster.ObjectID, off int64, b, crcs []byte) (verified.Bytes, error) {
	return r.LoadBy(c.ReadFunc(), a, o, off, b, crcs)
}

// LoadBy is Pools.LoadBy.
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

func (r *Reader) open(id FileID) (*file, error) {
	f := &file{id: id, name: id.Name(r.pools.opts.Dir)}
	var err error
	f.h, err = r.pools.opts.FS.OpenRead(f.name)
	if err != nil {
		return nil, err
	}
	sys, err := readSystemOf(f.h, fsbackend.File.ReadAt, f.name)
	if err == nil && (sys.File != id || sys.Service != r.pools.opts.Service) {
		err = fault.New(fault.Corrupt, "it is %s of %s", sys.File, sys.Service)
	}
	f.geo = sys.Geometry
	kept := f
	if err == nil {
		kept, err = r.keep(f)
	}
	if kept != f || err != nil {
		_ = f.h.Close() // it was only read
	}
	return kept, err
}

// keep returns the file for all reads: f, or one that another call has opened meanwhile.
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

// replace lets the next reads open their files again. It closes the files for which it did so the
// last time.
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
		r.replace()
		r.replace()
	}()
}

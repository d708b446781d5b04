package daemon

import (
	"os"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/stall"
)

// reloadCheck is how often a reloaded value looks whether its files have changed.
const reloadCheck = time.Second

// reloaded is a value that is read from local files, and read again when they change. A call of get
// looks at the files, at most once in reloadCheck. While they hang, the value stays as it is.
type reloaded[T any] struct {
	files  []string
	read   func() (*T, error)
	failed func(error) // called when the files have become unusable. The value stays as it was
	now    func() time.Time

	value   atomic.Pointer[T]
	checked atomic.Int64 // ns since begin
	begin   time.Time
	mu      sync.Mutex
	seen    []os.FileInfo // of files, before the last read; nil for a missing file
	broken  bool          // the last read failed
}

// open reads the value for the first time.
func (r *reloaded[T]) open() error {
	if r.now == nil {
		r.now = time.Now
	}
	r.begin = r.now()
	r.seen = r.look()
	v, err := r.read()
	r.value.Store(v)
	return err
}

// get returns the value.
func (r *reloaded[T]) get() *T {
	age := int64(r.now().Sub(r.begin))
	if age-r.checked.Load() >= int64(reloadCheck) && r.mu.TryLock() {
		r.checked.Store(age)
		_, _ = stall.Begin(r.files[0], func() (struct{}, error) {
			defer r.mu.Unlock()
			r.refresh()
			return struct{}{}, nil
		}).Wait()
	}
	return r.value.Load()
}

// refresh reads the files if they have changed. After a failure it tries again each time: a chmod
// can repair a file, and changes neither its size nor its time.
func (r *reloaded[T]) refresh() {
	seen := r.look()
	if !r.broken && sameFiles(seen, r.seen) {
		return
	}
	r.seen = seen
	v, err := r.read()
	if err == nil {
		r.value.Store(v)
	} else if !r.broken {
		r.failed(err)
	}
	r.broken = err != nil
}

func (r *reloaded[T]) look() []os.FileInfo {
	seen := make([]os.FileInfo, len(r.files))
	for i, name := range r.files {
		if info, err := os.Stat(name); err == nil {
			seen[i] = info
		}
	}
	return seen
}

func sameFiles(a, b []os.FileInfo) bool {
	for i := range a {
		if a[i] == nil || b[i] == nil {
			if a[i] != b[i] {
				return false
			}
		} else if !os.SameFile(a[i], b[i]) || a[i].Size() != b[i].Size() || !a[i].ModTime().Equal(b[i].ModTime()) {
			return false
		}
	}
	return true
}

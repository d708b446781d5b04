package daemon

import (
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/stall"
)

// reloadCheck is how often a reloaded value checks whether its files have changed.
const reloadCheck = time.Second

// reloaded is a value that is read from local files, and read again when they change. Calls of get
// check the files, at most once per reloadCheck. While the files hang, the value stays as it is.
type reloaded[T any] struct {
	files  []string
	read   func() (*T, error)
	failed func(error) // called when the files have become unusable, and the old value stays
	now    func() time.Time

	value   atomic.Pointer[T]
	checked atomic.Int64 // when the files were last checked, in nanoseconds since the time "begin"
	begin   time.Time
	mu      sync.Mutex
	seen    []os.FileInfo // the state of each file before the last read; nil for a missing file
	broken  bool          // the last read failed
}

// open reads the value for the first time.
func (r *reloaded[T]) open() error {
	if r.now == nil {
		r.now = time.Now
	}
	r.begin = r.now()
	r.seen = r.statFiles()
	v, err := r.read()
	r.value.Store(v)
	return err
}

// get returns the value. If a check is due and no other is running, it first reloads changed files.
func (r *reloaded[T]) get() *T {
	age := int64(r.now().Sub(r.begin))
	if age-r.checked.Load() >= int64(reloadCheck) && r.mu.TryLock() {
		r.checked.Store(age)
		// The refresh runs in another goroutine, and the wait for it has a timeout. A refresh that
		// hangs keeps the lock, so that no second one starts.
		_, _ = stall.Begin(r.files[0], func() (struct{}, error) {
			defer r.mu.Unlock()
			r.refresh()
			return struct{}{}, nil
		}).Wait()
	}
	return r.value.Load()
}

// refresh reads the files if they have changed. After a failure it reads them even if they seem
// unchanged, because a chmod can repair a file without changing its size or its time.
func (r *reloaded[T]) refresh() {
	seen := r.statFiles()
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

// statFiles returns the state of each file, or nil for a file that it cannot stat.
func (r *reloaded[T]) statFiles() []os.FileInfo {
	seen := make([]os.FileInfo, len(r.files))
	for i, name := range r.files {
		if info, err := os.Stat(name); err == nil {
			seen[i] = info
		}
	}
	return seen
}

// sameFiles reports whether two results of statFiles show no change.
func sameFiles(a, b []os.FileInfo) bool { return slices.EqualFunc(a, b, sameFile) }

// sameFile reports whether a and b describe the same file with the same size and time of
// modification. nil stands for a missing file.
func sameFile(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

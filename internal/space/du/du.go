// Package du measures the space of a directory as the command du does.
//
// A Meter runs at most one goroutine, which only reads. It ends with Meter.Life, but nobody waits
// for it: a cluster file system can block the files of a dead host for minutes.
package du

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"sync"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

const (
	fewFiles = 1000 // so many files are measured for each reader
	rest     = 100  // after more files, the meter rests so many times as long as it has worked
)

// Meter measures a directory when it is asked. Set its fields before the first call of Read.
type Meter struct {
	FS   fsbackend.FS
	Dir  string
	Life context.Context
	// Except returns the paths that are left out. It may be nil.
	Except func() (map[string]bool, error)
	// Expected returns the space that the files should take, apart from a constant. Its change
	// brings an earlier measurement up to date. It may be nil.
	Expected func(sparse bool) int64

	mu      sync.Mutex
	running *walk // nil = none
	last    *walk // that has succeeded; nil = none
}

// Reading is the result of a Meter.
type Reading struct {
	cluster.Files
	// Sparse says that some file takes less than its length. CephFS and MooseFS never say so.
	Sparse bool
}

// walk is one measurement.
type walk struct {
	Reading
	files        int
	expected     int64
	begun, ended time.Time
	err          error
	done         chan struct{}
}

// Read measures a small directory, and waits for that until ctx ends. Otherwise it answers from the
// last measurement, which it renews in the background. It returns fault.Busy if there is none yet.
func (m *Meter) Read(ctx context.Context) (Reading, error) {
	m.mu.Lock()
	last := m.last
	small := last == nil || last.files <= fewFiles
	if m.running == nil && (small || time.Since(last.ended) > rest*last.ended.Sub(last.begun)) {
		m.running = &walk{begun: time.Now(), done: make(chan struct{})}
		go m.run(m.running)
	}
	w := m.running
	m.mu.Unlock()
	if small {
		select {
		case <-w.done:
			return w.Reading, w.err
		case <-ctx.Done():
		}
	}
	if last == nil {
		return Reading{}, fault.New(fault.Busy, "the server is still measuring its files: try again later")
	}
	r := last.Reading
	r.Age = time.Since(last.ended)
	if m.Expected != nil {
		r.Bytes += m.Expected(r.Sparse) - last.expected
	}
	return r, nil
}

func (m *Meter) run(w *walk) {
	defer close(w.done)
	w.err = m.measure(w)
	w.ended = time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running = nil
	if w.err == nil {
		m.last = w
	}
}

func (m *Meter) measure(w *walk) (err error) {
	var except map[string]bool
	if m.Except != nil {
		except, err = m.Except()
		if err != nil {
			return err
		}
	}
	if err := m.add(w, m.Dir, except); err != nil {
		return err
	}
	if m.Expected != nil {
		w.expected = m.Expected(w.Sparse)
	}
	return nil
}

// add adds a file, or a directory with all below it.
func (m *Meter) add(w *walk, name string, except map[string]bool) error {
	if err := m.Life.Err(); err != nil || except[name] {
		return err
	}
	info, err := m.FS.Stat(name)
	if err != nil {
		return err
	}
	w.files++
	w.Bytes += info.Alloc
	if !info.Dir {
		w.Sparse = w.Sparse || !info.Link && info.Alloc < info.Size
		return nil
	}
	names, err := m.FS.List(name)
	if err != nil {
		return err
	}
	for _, n := range names {
		// Files come and go meanwhile, and lost+found belongs to root.
		err := m.add(w, path.Join(name, n), except)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}

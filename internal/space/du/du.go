// Package du measures the space of a directory as the command du does.
//
// A Meter runs at most one goroutine, which only reads. That goroutine ends with Meter.Life. Nobody
// waits for it, because a cluster file system can block the files of a dead host for minutes.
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
	// A directory with at most fewFiles files is measured anew for each call of Read.
	fewFiles = 1000
	// After measuring a larger directory, the meter rests this many times as long as the
	// measurement took.
	rest = 100
)

// Meter measures a directory when it is asked. Set its fields before the first call of Read.
type Meter struct {
	FS   fsbackend.FS
	Dir  string
	Life context.Context // a running measurement stops when this context ends
	// Except returns the paths that the measurement leaves out. It may be nil.
	Except func() (map[string]bool, error)
	// Expected returns how much space the files should take at this moment, apart from a constant
	// overhead. The meter adds the change of this figure to an earlier measurement, to bring it up
	// to date. The argument says whether that measurement has found sparse files. Expected may be
	// nil.
	Expected func(sparse bool) int64

	mu      sync.Mutex
	running *walk // the measurement in progress, or nil
	last    *walk // the last successful measurement, or nil
}

// Reading is the result of a Meter.
type Reading struct {
	cluster.Files
	// Sparse says that some file takes less space than its length. On CephFS and MooseFS it is
	// never true, because they do not report holes.
	Sparse bool
}

// walk is one measurement.
type walk struct {
	Reading
	files        int
	expected     int64 // the result of Meter.Expected at the end of the measurement
	begun, ended time.Time
	err          error
	done         chan struct{}
}

// Read returns the space that the directory takes. For a small directory, it makes a new
// measurement, and waits for it until ctx ends. For a large directory, or after ctx has ended, it
// answers from the last measurement, and renews that in the background from time to time. It
// returns fault.Busy if no measurement has finished yet.
func (m *Meter) Read(ctx context.Context) (Reading, error) {
	// Start a measurement if one is due, and none is running. For a large directory, one is due
	// only after a pause that grows with the duration of the last one.
	m.mu.Lock()
	last := m.last
	small := last == nil || last.files <= fewFiles
	isDue := small || last.hasRested()
	if m.running == nil && isDue {
		m.running = &walk{begun: time.Now(), done: make(chan struct{})}
		go m.run(m.running)
	}
	w := m.running
	m.mu.Unlock()

	// Wait for the measurement only if the directory is small, or was never measured.
	if small {
		select {
		case <-w.done:
			return w.Reading, w.err
		case <-ctx.Done():
		}
	}

	// There is no new measurement, so answer from the last one, corrected by the expected change
	// since then.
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

// hasRested reports whether the pause after the measurement w is long enough to begin the next one.
func (w *walk) hasRested() bool {
	took := w.ended.Sub(w.begun)
	return time.Since(w.ended) > rest*took
}

// run makes the measurement w, and stores it as the last one if it succeeds.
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

// measure fills in w with the space of the meter's directory.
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

// add adds the space of a file to w. For a directory, it also adds everything below it.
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
		if !info.Link && info.Alloc < info.Size {
			w.Sparse = true
		}
		return nil
	}
	names, err := m.FS.List(name)
	if err != nil {
		return err
	}
	for _, n := range names {
		// Skip files that have disappeared since the listing, and those that this user may not
		// read, such as lost+found.
		err := m.add(w, path.Join(name, n), except)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}

package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// State is what a name server had at a point in time.
type State struct {
	Time  time.Time
	Bytes int64 // total size of the files that Open reads
	// Volume is the descriptor of that time; nil when the point does not have all name servers.
	Volume *discovery.Volume
	// Moved has the slots that the name server must also have after a restore, and that come from
	// the backups of other name servers. OneIn and AllIn set it.
	Moved nameserver.MovedSlots

	files []*File
	// The field "needs" has the states of removed name servers from which this state takes moved
	// slots. The method Verify checks those states too.
	needs []*State
}

// Lock takes a shared lock, which keeps runs from changing the directory until release is called.
func Lock(path string) (release func(), err error) {
	// A copy of the directory may lack the lock file. Create it, because otherwise the next run
	// would create it and not see this lock. An error only means that the file exists, or that the
	// directory is read-only.
	if empty, _ := IsEmpty(path); !empty {
		_ = fsbackend.MakeHostFile(filepath.Join(path, lockName))
	}
	return lock(path, syscall.LOCK_SH)
}

// All returns the newest point in time, not later than at, that has all name servers. It also
// returns their states, in the order of the point's files. The point's descriptor gives each slot
// to the name server whose file has it. If a file is missing or damaged, the error says which other
// times can be restored.
func (d *Dir) All(at time.Time) (*Point, []State, error) {
	const allServers = 0
	for i := len(d.points) - 1; i >= 0; i-- {
		p := &d.points[i]
		// The field Newer is an error if a newer ostor wrote a file of the point. This program
		// cannot restore such a point.
		if p.Newer != nil && !p.Time.After(at) {
			return nil, nil, d.withPossibleTimes(p.Newer, allServers)
		}
		// A point without a Volume lacks some name servers.
		if p.Volume == nil || p.Time.After(at) {
			continue
		}
		var states []State
		for j := range p.Files {
			s, err := d.state(&p.Files[j])
			if err != nil {
				return nil, nil, d.withPossibleTimes(err, allServers)
			}
			states = append(states, s)
		}
		// Correct the descriptor, so that it shows the slots that the files really have. Release
		// 0.2.0 stores it uncorrected, so it may not show the latest move of slots.
		owners, err := d.owners(p.Files, p.Volume)
		if err == nil {
			err = p.Volume.SetOwners(owners)
		}
		if err != nil {
			return nil, nil, err
		}
		return p, states, nil
	}
	err := fault.New(fault.NotFound, "%s has no backup of all name servers up to %s", d.path,
		at.UTC().Format(time.RFC3339))
	return nil, nil, d.withPossibleTimes(err, allServers)
}

// One returns the newest state of a name server that is not later than at.
func (d *Dir) One(id cluster.ServiceID, at time.Time) (s State, err error) {
	f := d.newest(id, at)
	if f == nil {
		err := fault.New(fault.NotFound, "%s has no backup of name server %s up to %s", d.path, id,
			at.UTC().Format(time.RFC3339))
		return s, d.withPossibleTimes(err, id)
	}
	s, err = d.state(f)
	if err != nil {
		return s, d.withPossibleTimes(err, id)
	}
	return s, nil
}

// state returns the state that a restore of the backup f gives.
func (d *Dir) state(f *File) (s State, err error) {
	s = State{Time: f.time}
	s.files, err = d.chain(f)
	for _, f := range s.files {
		s.Bytes += f.Bytes
	}
	// Take the descriptor from the point in time to which f belongs. Fail if a newer ostor wrote
	// any file of that point.
	for i := range d.points {
		if d.points[i].Time.Equal(f.time) {
			s.Volume = d.points[i].Volume
			err = cmp.Or(err, d.points[i].Newer)
		}
	}
	return s, err
}

// usable returns nil if all files of a point in time can be restored, and otherwise the reason why
// not.
func (d *Dir) usable(p *Point) error {
	for i := range p.Files {
		if _, err := d.chain(&p.Files[i]); err != nil {
			return err
		}
	}
	return nil
}

// mostTimes is how many possible points in time an error message lists at most.
const mostTimes = 8

// withPossibleTimes adds to an error the times to which the name server id can be restored. If id
// is 0, it adds the times to which all name servers can be restored together.
func (d *Dir) withPossibleTimes(err error, id cluster.ServiceID) error {
	var times []string
	// Collect the times, the newest first. One name server needs a backup in the point that can be
	// restored. All name servers together need a point that has them all, which is one with a
	// Volume.
	for i := range d.points {
		p := &d.points[len(d.points)-1-i]
		if f := p.file(id); f != nil {
			if _, err := d.state(f); err == nil {
				times = append(times, p.Time.Format(time.RFC3339))
			}
		} else if id == 0 && p.Volume != nil && d.usable(p) == nil {
			times = append(times, p.Time.Format(time.RFC3339))
		}
	}
	if len(times) == 0 {
		return fmt.Errorf("%w; no other time is possible", err)
	}
	if more := len(times) - mostTimes; more > 0 {
		times = append(times[:mostTimes], fmt.Sprintf("and %d earlier ones", more))
	}
	return fmt.Errorf("%w; possible with --at: %s", err, strings.Join(times, ", "))
}

// Open returns a full backup of the state, which it merges from the state's files. progress is
// called with the number of bytes of each read from these files. The reader must be closed.
func (s *State) Open(progress func(int)) (io.ReadCloser, error) {
	var chain []io.Reader
	var opened []*os.File
	closeAll := func() {
		for _, f := range opened {
			_ = f.Close()
		}
	}
	for _, part := range s.files {
		f, err := os.Open(part.Path)
		if err != nil {
			closeAll()
			return nil, err
		}
		opened = append(opened, f)
		chain = append(chain, readerFunc(func(b []byte) (int, error) {
			n, err := f.Read(b)
			progress(n)
			return n, err
		}))
	}
	r, w := io.Pipe()
	ended := make(chan struct{})
	// The goroutine ends when the merge is done or the reader is closed.
	go func() {
		defer close(ended)
		_ = w.CloseWithError(nameserver.MergeBackups(w, chain))
		closeAll()
	}()
	return &merged{r, ended}, nil
}

type readerFunc func([]byte) (int, error)

func (r readerFunc) Read(b []byte) (int, error) { return r(b) }

// merged is the reader that State.Open returns. Its Close waits for the goroutine that merges the
// files.
type merged struct {
	*io.PipeReader
	ended chan struct{}
}

func (m *merged) Close() error {
	err := m.PipeReader.Close()
	<-m.ended
	return err
}

// Verify reads everything that s.Open returns. If something is damaged, the error names the file.
// It also says to which other times the name server id can be restored, or all name servers if id
// is 0.
func (d *Dir) Verify(ctx context.Context, s *State, id cluster.ServiceID, progress func(int)) (
	h nameserver.BackupHeader, err error) {
	// s.needs has the states of removed name servers, from which s takes moved slots.
	for _, other := range s.needs {
		if _, err := d.Verify(ctx, other, id, func(int) {}); err != nil {
			return h, err
		}
	}
	r, err := s.Open(progress)
	if err != nil {
		return h, err
	}
	defer r.Close()
	h, err = nameserver.ReadBackup(r, func(k, v []byte) error {
		// Check each record, but report an error only if it says that a newer ostor wrote the
		// record.
		if err := nameserver.Verify(k, v); fault.IsNewer(err) {
			return fmt.Errorf("the backup of %s: %w", s.Time.Format(time.RFC3339), err)
		}
		return ctx.Err()
	})
	if !errors.Is(err, fault.Corrupt) {
		return h, err
	}

	// Find out which of the merged files is damaged.
	for _, f := range s.files {
		f.Err = verifyFile(f.Path)
		if f.Err != nil {
			err = f.Err
		}
	}
	d.index()
	return h, d.withPossibleTimes(err, id)
}

// verifyFile reads the whole backup in a file, and returns an error if it is damaged.
func verifyFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := nameserver.VerifyBackup(f); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

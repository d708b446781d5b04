//go:build linux

package fusesim

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"ostor/fsbackend/fstest/faultfs"
)

// sim is the state that all mounts share. The package comment has the order of its locks.
type sim struct {
	opts  Options
	root  string // absolute path of the source directory
	hosts []*simHost

	gate sync.RWMutex // held shared by each change of the tree, exclusively by a power cut
	// names remembers the changes of names that are not durable yet. It is nil unless the options
	// ask for power cuts or stale renames.
	names    *names
	stores   *stores     // nil without Options.Stores: then the source directory contains the data
	noFaults atomic.Bool // no rule, partition or freeze is active

	journal atomic.Int64 // bytes of memory that keep the replaced data of all files for a power cut

	mu     sync.Mutex // protects the fields below
	rnd    *rand.Rand
	rules  []*active
	lastID int // id of the newest rule
	inodes map[inodeKey]*inode
	opened uint64 // number of inodes that were ever opened, for inode.id
}

func newSim(o Options, source string) (*sim, error) {
	const stream = 0x66757365 // an arbitrary second half of the seed
	s := &sim{opts: o, root: source, rnd: rand.New(rand.NewPCG(o.Seed, stream)), inodes: make(map[inodeKey]*inode)}
	s.noFaults.Store(true)
	if len(o.Stores) > 0 {
		s.stores = newStores(o.Stores)
	}
	if o.PowerCuts || o.StaleRename > 0 {
		var err error
		s.names, err = newNames(s)
		if err != nil {
			return nil, err
		}
	}
	for i := range o.Mountpoints {
		s.hosts = append(s.hosts, &simHost{number: i, sim: s, intercept: o.Intercept, files: make(map[*file]struct{})})
	}
	return s, nil
}

// abs returns the absolute path of a name in the source directory.
func (s *sim) abs(name string) string { return filepath.Join(s.root, name) }

// tracks reports whether the options require all reads and writes of a file to go through the type
// inode, the state that the hosts share.
func (s *sim) tracks() bool {
	return s.opts.PowerCuts || s.opts.StaleOverwrite > 0 || len(s.opts.Stores) > 0
}

// fires counts an operation for each rule that matches it. It returns the first rule that fires, or
// nil.
func (s *sim) fires(host int, op faultfs.Op, names []string) *active {
	s.mu.Lock()
	defer s.mu.Unlock()
	var fires *active
	for _, r := range s.rules {
		if !r.matches(host, op, names) {
			continue
		}
		r.matched++
		if fires == nil && r.selectsLatest() && s.happens(r.Prob) {
			fires = r
			r.fired++
		}
	}
	return fires
}

// happens decides at random whether a rule with the probability prob fires. 0 means always. The
// caller holds s.mu.
func (s *sim) happens(prob float64) bool { return prob == 0 || s.rnd.Float64() < prob }

// intn returns a random number in [0, n).
func (s *sim) intn(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rnd.IntN(n)
}

// updateNoFaults sets s.noFaults, which lets operations skip the faults, if no rule, partition or
// freeze is active. Otherwise it clears the flag.
func (s *sim) updateNoFaults() {
	s.mu.Lock()
	none := len(s.rules) == 0
	s.mu.Unlock()
	for _, h := range s.hosts {
		h.mu.Lock()
		none = none && h.partition == 0 && h.frozen == nil
		h.mu.Unlock()
	}
	s.noFaults.Store(none)
}

// inodeKey identifies a file in the source directory.
type inodeKey struct{ dev, ino uint64 }

// keyOf returns the inodeKey and the status of an open file.
func keyOf(fd int) (inodeKey, *syscall.Stat_t, error) {
	var st syscall.Stat_t
	if err := syscall.Fstat(fd, &st); err != nil {
		return inodeKey{}, nil, err
	}
	return inodeKey{st.Dev, st.Ino}, &st, nil
}

// inode returns the state that all hosts share for an open file, and creates it on first use. The
// caller must call drop.
func (s *sim) inode(fd int) (*inode, error) {
	key, _, err := keyOf(fd)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	in := s.inodes[key]
	if in == nil {
		s.opened++
		in = &inode{sim: s, key: key, id: s.opened}
		s.inodes[key] = in
	}
	in.refs++
	s.mu.Unlock()
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.c == nil {
		in.c, err = s.open(fd, key)
		if err != nil {
			// The method drop takes in.mu itself, so unlock it for the call. Lock it again
			// afterwards, for the deferred Unlock.
			in.mu.Unlock()
			in.drop()
			in.mu.Lock()
			return nil, err
		}
	}
	return in, nil
}

// open opens the content of a file again for reading and writing, even if fd is read-only.
func (s *sim) open(fd int, key inodeKey) (content, error) {
	name := fmt.Sprintf("/proc/self/fd/%d", fd)
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if os.IsPermission(err) {
		f, err = os.Open(name)
	}
	if err != nil {
		return nil, err
	}
	if len(s.opts.Stores) == 0 {
		return plain{f}, nil
	}
	return s.openCopies(f, key)
}

// drop releases a reference, and closes the inode after the last one. An inode with unsynced
// changes stays open, unless too many inodes are open.
func (in *inode) drop() {
	in.sim.mu.Lock()
	in.refs--
	unused := in.refs == 0
	tooMany := len(in.sim.inodes) > maxInodes
	in.sim.mu.Unlock()
	if unused {
		in.closeUnused(tooMany)
	}
}

// maxInodes limits the number of open descriptors for closed files with unsynced changes.
const maxInodes = 2048

// closeUnused closes an inode if it has no references, and either no unsynced changes or no name.
// If force is set, unsynced changes count as durable.
func (in *inode) closeUnused(force bool) {
	s := in.sim
	in.mu.Lock()
	defer in.mu.Unlock()
	// in.entries has the unsynced changes, and in.c is the file's content. A file that still has a
	// name stays open, so that a power cut can undo these changes.
	if len(in.entries) > 0 && in.c != nil {
		links, err := in.c.Links()
		hasName := err == nil && links > 0
		if hasName && !force {
			return
		}
		in.makeDurable(in.seq)
	}

	// Somebody may have taken a new reference, or closed the inode, in the meantime.
	s.mu.Lock()
	gone := in.refs == 0 && s.inodes[in.key] == in
	if gone {
		delete(s.inodes, in.key)
	}
	s.mu.Unlock()
	if gone && in.c != nil {
		_ = in.c.Close()
	}
}

// close closes all inodes and removes removedDir. Unsynced changes stay.
func (s *sim) close() error {
	for _, in := range s.all() {
		in.mu.Lock()
		in.makeDurable(in.seq)
		in.mu.Unlock()
		in.drop()
	}
	return s.names.close()
}

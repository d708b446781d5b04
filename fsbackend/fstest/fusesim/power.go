//go:build linux

package fusesim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"ostor/internal/fault"
)

// Lost says what was lost in a power cut.
type Lost struct {
	Files   int `json:"files"`   // files with lost changes
	Changes int `json:"changes"` // changes of content that were lost, completely or in part
	Names   int `json:"names"`   // lost operations on names
}

// Power cuts the power of one or all hosts. Their unsynced changes are lost, except for those that
// the parameter "keep" selects. Their locks are released. All their operations fail with ENOTCONN
// until Boot, and files that were open before return ESTALE for ever. Operations that are delayed
// by a freeze or by Rule.Stuck count as already sent, so they are still done when released. The
// same seed and history give the same result.
func (c *Cluster) Power(host int, keep Keep, seed uint64) (Lost, error) {
	s := c.sim
	switch {
	case !s.opts.PowerCuts:
		return Lost{}, fault.New(fault.Invalid,
			"fusesim: power cuts need the option PowerCuts (ostor-fuse --control sets it)")
	case keep != KeepNothing && keep != KeepEverything && keep != KeepSome:
		return Lost{}, fault.New(fault.Invalid, "fusesim: keep %q: want nothing, everything or some", keep)
	}
	hosts, err := c.pick(host)
	if err != nil {
		return Lost{}, err
	}
	failed := func(h int) bool { return host == AllHosts || h == host }
	const stream = 0x706f776572 // an arbitrary second half of the seed
	rnd := rand.New(rand.NewPCG(seed, stream))

	// Switch the hosts off, and wait for the changes that are in progress.
	for _, h := range hosts {
		h.off.Store(true) // set before taking gate, so that waiting operations do not start
	}
	s.gate.Lock()
	defer s.gate.Unlock()
	for _, h := range hosts {
		h.boot.Add(1)
		h.dropLocks()
	}

	// Undo the unsynced changes: first those of the contents, and then those of the names.
	var lost Lost
	inodes := s.all()
	for _, in := range inodes {
		n, e := in.revert(failed, keep, rnd)
		err = errors.Join(err, e)
		if n > 0 {
			lost.Files++
			lost.Changes += n
		}
	}
	n, e := s.names.revert(failed, keep, rnd)
	lost.Names = n
	err = errors.Join(err, e)
	// Release the references that s.all has taken.
	for _, in := range inodes {
		in.drop()
	}
	return lost, err
}

// Boot switches a host on again.
func (c *Cluster) Boot(host int) error {
	hosts, err := c.pick(host)
	for _, h := range hosts {
		h.off.Store(false)
	}
	return err
}

// pick returns a slice with the host of the given number, or with all hosts for AllHosts.
func (c *Cluster) pick(host int) ([]*simHost, error) {
	switch {
	case host == AllHosts:
		return c.sim.hosts, nil
	case host < 0 || host >= len(c.sim.hosts):
		return nil, fault.New(fault.Invalid, "fusesim: unknown host %d, want 0 to %d", host, len(c.sim.hosts)-1)
	}
	return c.sim.hosts[host : host+1], nil
}

// all returns all inodes in the order of their first use. The caller must call drop on each.
func (s *sim) all() []*inode {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*inode
	for _, in := range s.inodes {
		in.refs++
		all = append(all, in)
	}
	slices.SortFunc(all, func(a, b *inode) int { return int(int64(a.id) - int64(b.id)) })
	return all
}

// closeIfUnused closes an inode if nobody uses it. Call it when a file may have lost its last name.
func (s *sim) closeIfUnused(key inodeKey) {
	s.mu.Lock()
	in := s.inodes[key]
	// Take a reference and drop it, because dropping the last reference closes the inode.
	if in != nil {
		in.refs++
	}
	s.mu.Unlock()
	if in != nil {
		in.drop()
	}
}

// dropLocks releases the locks of a host, as a cluster does after a client has gone.
func (h *simHost) dropLocks() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for f := range h.files {
		fd, ok := f.PassthroughFd()
		if !ok {
			continue
		}
		// Release both kinds of locks: those of flock(2) and those of fcntl(2).
		_ = unix.Flock(fd, unix.LOCK_UN)
		_ = unix.FcntlFlock(uintptr(fd), unix.F_OFD_SETLK, &unix.Flock_t{Type: syscall.F_UNLCK})
	}
}

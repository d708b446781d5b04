// Package cephlike simulates a mount that behaves like CephFS after the loss of a host.
package cephlike

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"sync"

	"ostor/fsbackend"
)

// Cluster is a file system whose clients get a capability on each directory that they read. A
// change of a directory revokes all capabilities on it, including that of the changing client. The
// change waits for each lost client that has one, until that client returns or is evicted.
type Cluster struct {
	fs fsbackend.FS

	mu           sync.Mutex
	capabilities map[string][]*Mount // for each directory, the clients that have a capability on it
	changed      chan struct{}       // closed when a client is evicted or comes back
}

// New returns a cluster that stores its files in fsys.
func New(fsys fsbackend.FS) *Cluster {
	return &Cluster{fs: fsys, capabilities: map[string][]*Mount{}, changed: make(chan struct{})}
}

// Mount is the client of one host.
type Mount struct {
	fsbackend.FS
	cluster *Cluster

	// The lock of the cluster guards these fields.
	lost     bool
	evicted  bool
	listings map[string][]string // the last listing of each directory
	// changing counts, for each directory, this client's changes that wait. They block this
	// client's look-ups in that directory.
	changing map[string]int
}

// Mount returns a new client.
func (c *Cluster) Mount() *Mount {
	return &Mount{FS: c.fs, cluster: c, listings: map[string][]string{}, changing: map[string]int{}}
}

// Lose cuts the client off. It keeps its capabilities, and answers List from its cache where it
// can. All its other calls wait.
func (m *Mount) Lose() { m.set(true /* lost */, false /* evicted */) }

// Evict revokes the capabilities of a lost client. The client does not learn of it.
func (m *Mount) Evict() { m.set(true /* lost */, true /* evicted */) }

// Return connects the client again.
func (m *Mount) Return() { m.set(false /* lost */, false /* evicted */) }

// set changes the state of the client, and wakes the calls that wait for such a change.
func (m *Mount) set(lost, evicted bool) {
	c := m.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	m.lost = lost
	m.evicted = evicted
	c.wakeLocked()
}

// wakeLocked makes all calls in awaitLocked check their conditions again.
func (c *Cluster) wakeLocked() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// awaitLocked waits until a condition holds. It releases the lock meanwhile.
func (c *Cluster) awaitLocked(holds func() bool) {
	for !holds() {
		changed := c.changed
		c.mu.Unlock()
		<-changed
		c.mu.Lock()
	}
}

// ConfirmSession implements [fsbackend.SessionConfirmer]. It waits while the client is cut off.
func (m *Mount) ConfirmSession(string) error {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	m.cluster.awaitLocked(func() bool { return !m.lost })
	return nil
}

// acquire gets a CephFS capability on a directory. It waits while the client is cut off, and while
// one of its own changes of the directory waits.
func (m *Mount) acquire(dir string) {
	c := m.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	c.awaitLocked(func() bool { return !m.lost && m.changing[dir] == 0 })
	if !slices.Contains(c.capabilities[dir], m) {
		c.capabilities[dir] = append(c.capabilities[dir], m)
	}
}

// revoke takes the CephFS capabilities on a directory away from all clients, before a change. It
// waits for each holder that is cut off and not evicted yet.
func (m *Mount) revoke(dir string) {
	c := m.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	blocks := func(other *Mount) bool { return other.lost && !other.evicted }
	m.changing[dir]++
	c.awaitLocked(func() bool { return !m.lost && !slices.ContainsFunc(c.capabilities[dir], blocks) })
	m.changing[dir]--
	c.capabilities[dir] = nil
	c.wakeLocked()
}

// List implements [fsbackend.FS].
func (m *Mount) List(dir string) ([]string, error) {
	c := m.cluster
	c.mu.Lock()
	cached, isCached := m.listings[dir]
	lost := m.lost
	c.mu.Unlock()
	if lost && isCached {
		return cached, nil
	}
	m.acquire(dir)
	names, err := m.FS.List(dir)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	m.listings[dir] = names
	return names, nil
}

// Stat implements [fsbackend.FS].
func (m *Mount) Stat(name string) (fsbackend.Info, error) {
	m.acquire(path.Dir(name))
	return m.FS.Stat(name)
}

// OpenRead implements [fsbackend.FS].
func (m *Mount) OpenRead(name string) (fsbackend.File, error) {
	m.acquire(path.Dir(name))
	return m.FS.OpenRead(name)
}

// Create implements [fsbackend.FS].
func (m *Mount) Create(name string) (fsbackend.File, error) {
	m.revoke(path.Dir(name))
	return m.FS.Create(name)
}

// Remove implements [fsbackend.FS].
func (m *Mount) Remove(name string) error {
	m.revoke(path.Dir(name))
	return m.FS.Remove(name)
}

// MkdirAll implements [fsbackend.FS].
func (m *Mount) MkdirAll(name string) error {
	if _, err := m.FS.Stat(name); errors.Is(err, fs.ErrNotExist) {
		m.revoke(path.Dir(name))
	}
	return m.FS.MkdirAll(name)
}

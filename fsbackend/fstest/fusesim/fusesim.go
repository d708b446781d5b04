//go:build linux

// Package fusesim simulates a cluster file system on one machine. It mounts one directory several
// times with FUSE. Each mount simulates a host with its own kernel caches.
//
// Without options, the mounts behave like a good cluster file system. New and removed names are
// visible on all mounts at once. Only one host can create a name exclusively. Locks work between
// hosts. A file that is opened again shows what other hosts have written, but an open file may
// return old data from the page cache of its mount. Writes are not delayed by the kernel, and data
// is durable after fsync or fdatasync.
//
// Options make the mounts worse, and the control socket creates faults (PROTOCOL.md,
// docs/reference/testing.md): power cuts that lose unsynced data, hosts that are cut off or frozen,
// operations that fail, wait, do nothing or are done late, full disks, damaged bits and lost
// copies. Options.Intercept sees each operation before any of these faults applies.
//
// # Power cuts
//
// Changes are made in the source directory at once. For each file, the type inode keeps the data
// that was replaced since the last sync (journal.go). The type names does the same for directories,
// and keeps links to removed files (names.go). Cluster.Power undoes all changes, and then repeats
// those that survive.
//
// # Goroutines and locks
//
// Each mount has the goroutines of its FUSE server. Cluster.Unmount waits for them, except if
// another mount namespace has a copy of the mount. A Control has one goroutine per connection, and
// Close waits for them.
//
// Lock order: sim.gate, names.mu, inode.mu, stores.mu, then any one of the remaining locks.
// simHost.enter applies the faults to an operation, and may wait. It holds no lock. The operation
// then holds gate shared while it changes the tree. Power cuts and Mend hold gate exclusively. I/O
// happens under gate, names.mu and inode.mu, because these locks define the order of changes.
//
// A process should not serve a mount that it uses itself, because the kernel may then wait for
// itself. The command ostor-fuse serves the mounts in a separate process.
package fusesim

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
)

// maxWriteBytes is the size of the largest FUSE request that Linux sends.
const maxWriteBytes = 1 << 20

// Options describe a simulated cluster.
type Options struct {
	Source      string   // existing directory with the cluster's files
	Mountpoints []string // existing directories, one for each host. Hosts are numbered from 0

	// Intercept is called before each operation of a host. name is the path below Source, "" for
	// the root. If it returns an errno other than 0, the caller gets that errno, and the operation
	// does nothing. It may wait, and must be safe for concurrent use. May be nil.
	Intercept func(host int, op faultfs.Op, name string) syscall.Errno `json:"-"`

	// Seed determines the random choices of rules.
	Seed uint64

	// PowerCuts keeps the data that was replaced since the last sync, so that Cluster.Power can
	// restore it. It keeps at most 256 MiB. Above that, the oldest changes count as durable.
	PowerCuts bool

	// FastSync lets fsync and fdatasync return without a sync of the real disk. That is enough for
	// simulated power cuts, but not for real ones.
	FastSync bool

	// DirectIO bypasses the kernel's cache for the content of files. With PowerCuts, StaleOverwrite
	// or Stores, the cache is always bypassed. Without DirectIO, a host may rarely see an old
	// version of a page if two of its threads write parts of it at the same time.
	DirectIO bool

	// LocalLocks makes file locks work only between processes of the same host, as on some mounts.
	LocalLocks bool

	// StaleOverwrite is the time for which other hosts still read the old data after an overwrite,
	// even if they open the file again or read past the cache. A write into a hole is an overwrite
	// too. New files and appended data are visible at once. The time ends early when the file is
	// synced and no host has it open.
	StaleOverwrite time.Duration

	// StaleRename is the time for which other hosts still see the old file after a rename has
	// replaced it.
	StaleRename time.Duration

	// LostAppend makes O_APPEND write where this host believes the file to end. The host does not
	// know what other hosts have appended since it opened the file. So two hosts overwrite each
	// other's data.
	LostAppend bool

	// NoFallocate and NoPunchHole make these calls fail with EOPNOTSUPP.
	NoFallocate, NoPunchHole bool

	// Stores are existing directories for the content of files. Each one simulates the disks of a
	// host. Source then contains only names and sizes. See stores.go.
	Stores []string
}

// Cluster is a set of mounts.
type Cluster struct {
	sim     *sim
	points  []string
	servers []*fuse.Server
}

// Mount mounts all hosts. If one of them fails, it unmounts the others. It returns fault.Invalid
// for unusable directories, and fault.NotSupported if this process may not mount.
func Mount(o Options) (*Cluster, error) {
	source, err := directory(o.Source)
	if err != nil {
		return nil, err
	}
	if len(o.Mountpoints) == 0 {
		return nil, fault.New(fault.Invalid, "fusesim: no mount point given")
	}
	if _, err := os.Stat("/dev/fuse"); err != nil {
		return nil, fault.Wrap(fault.NotSupported, err,
			"fusesim: this machine has no FUSE (modprobe fuse, or run the container with --device /dev/fuse)")
	}
	if err := o.validate(source); err != nil {
		return nil, err
	}
	shared, err := newSim(o, source)
	if err != nil {
		return nil, fmt.Errorf("fusesim: %w", err)
	}
	c := &Cluster{sim: shared}
	for host, p := range o.Mountpoints {
		server, point, err := shared.mount(shared.hosts[host], p)
		if err != nil {
			return nil, errors.Join(err, c.Unmount())
		}
		c.points = append(c.points, point)
		c.servers = append(c.servers, server)
	}
	return c, nil
}

// directory returns the absolute path of an existing directory.
func directory(name string) (string, error) {
	in, err := os.Stat(name)
	switch {
	case errors.Is(err, syscall.ENOTCONN):
		return "", fault.New(fault.Invalid,
			"fusesim: %s is a mount whose server has ended: run fusermount3 -uz %s first", name, name)
	case err != nil:
		return "", fault.Wrap(fault.Invalid, err, "fusesim")
	case !in.IsDir():
		return "", fault.New(fault.Invalid, "fusesim: %s is not a directory", name)
	}
	abs, err := filepath.Abs(name)
	if err == nil {
		abs, err = filepath.EvalSymlinks(abs)
	}
	return abs, err
}

// validate checks the options, and makes the paths in o.Stores absolute. source is the absolute
// path of o.Source.
func (o *Options) validate(source string) error {
	if o.StaleOverwrite < 0 || o.StaleRename < 0 {
		return fault.New(fault.Invalid, "fusesim: StaleOverwrite and StaleRename must not be negative")
	}
	stores := make([]string, len(o.Stores))
	for i, s := range o.Stores {
		abs, err := directory(s)
		if err != nil {
			return err
		}
		if inside(abs, source) || inside(source, abs) {
			return fault.New(fault.Invalid, "fusesim: store %s and source %s contain one another", abs, source)
		}
		stores[i] = abs
	}
	o.Stores = stores
	return nil
}

// mount mounts the source directory for one host, at the path at. It returns the FUSE server and
// the absolute path of the mount point.
func (s *sim) mount(h *simHost, at string) (*fuse.Server, string, error) {
	source := s.root
	point, err := directory(at)
	if err != nil {
		return nil, "", err
	}
	if inside(point, source) || inside(source, point) {
		return nil, "", fault.New(fault.Invalid, "fusesim: mount point %s and source %s contain one another",
			point, source)
	}
	loop, err := fs.NewLoopbackRoot(source)
	if err != nil {
		return nil, "", fmt.Errorf("fusesim: %s: %w", source, err)
	}
	root := &node{LoopbackNode: loop.(*fs.LoopbackNode), host: h}
	root.RootData.RootNode = root

	// The kernel caches no names or attributes, so that changes of other mounts are visible at
	// once.
	none := time.Duration(0)
	asRoot := os.Geteuid() == 0
	server, err := fs.Mount(point, root, &fs.Options{
		EntryTimeout: &none, AttrTimeout: &none, NegativeTimeout: &none,
		MountOptions: fuse.MountOptions{
			FsName: source, Name: "ostor", AllowOther: asRoot, DirectMountStrict: asRoot,
			MaxWrite: maxWriteBytes, MaxBackground: 64, DisableSplice: s.opts.DirectIO || s.tracks(),
			EnableLocks: !s.opts.LocalLocks, DisableXAttrs: len(s.opts.Stores) == 0,
			DisabledCapabilities: fuse.CAP_PASSTHROUGH, // with passthrough, the kernel would bypass this server
		},
	})
	if err != nil {
		return nil, "", fault.Wrap(fault.NotSupported, err, "fusesim: mount %s", point)
	}
	return server, point, nil
}

// inside reports whether the path name is dir, or lies below it.
func inside(name, dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }

// Mountpoints returns the absolute path of each mount point.
func (c *Cluster) Mountpoints() []string { return c.points }

// Wait waits until all mounts have ended, for any reason.
func (c *Cluster) Wait() {
	for _, s := range c.servers {
		s.Wait()
	}
}

// unmountTimeout is how long Unmount waits for open files.
const unmountTimeout = 3 * time.Second

// Unmount ends all mounts. If a mount is still busy after some seconds, Unmount detaches it and
// returns an error. The mount point is then free, and the mount ends with its last open file.
func (c *Cluster) Unmount() error {
	// Switch the hosts on and end all waits, because a hanging operation keeps its mount busy.
	const dropDelayed = true
	for _, h := range c.sim.hosts {
		h.off.Store(false)
		h.heal()
		h.release(dropDelayed)
	}
	c.sim.updateNoFaults()
	errs := make([]error, len(c.servers))
	var wg sync.WaitGroup
	for i, s := range c.servers {
		wg.Go(func() { errs[i] = unmount(s, c.points[i]) })
	}
	wg.Wait()
	return errors.Join(append(errs, c.sim.close())...)
}

// unmount ends one mount. It retries while the mount is busy, and detaches it after unmountTimeout.
func unmount(s *fuse.Server, point string) error {
	// Unmount in a goroutine, because the call may never return. Another mount namespace, such as a
	// container or `ip netns exec`, may have a copy of the mount. Then the goroutines of the server
	// continue after the unmount, and end with this process.
	done := make(chan error, 1)
	go func() {
		err := s.Unmount()
		deadline := time.Now().Add(unmountTimeout)
		for err != nil && time.Now().Before(deadline) {
			time.Sleep(50 * time.Millisecond)
			err = s.Unmount()
		}
		done <- err
	}()
	var err error
	select {
	case err = <-done:
	// The unmount has worked, and the call only waits for a copy of the mount in another namespace.
	case <-time.After(2 * unmountTimeout):
	}
	if err == nil {
		return nil
	}
	if e := unix.Unmount(point, unix.MNT_DETACH); e != nil {
		return fmt.Errorf("fusesim: unmount %s: %w", point, errors.Join(err, e))
	}
	return fault.New(fault.Unavailable, "fusesim: %s was busy and was detached: processes still use it", point)
}

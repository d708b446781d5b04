package testcluster

import (
	"context"
	"log/slog"
	"os"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/nameserver"
	"ostor/objserver"
)

// Options describe a cluster. The zero value is one name server and one object server in memory.
type Options struct {
	Names, Objects int          // the numbers of servers in a new volume; 0 means 1
	FS             fsbackend.FS // nil means a new memfs.FS
	Existing       bool         // FS has the volume already

	// FullSize gives logs, memtables and caches the sizes of the product. Otherwise they are small,
	// and one change of a name server must fit into 1 MiB.
	FullSize bool
	// Standalone starts name servers that do not know each other. Each accepts all keys, and no
	// other server has a copy of its records.
	Standalone bool
	// FakeObjects, such as a clustertest.Links, takes the place of all object servers.
	FakeObjects cluster.ObjectServers

	// Generation is the generation of the first fake owners. 0 means 1.
	Generation uint64
	// Own acquires the lease for a start of a service. If it is nil, the service gets a fake.Owner
	// of the next generation.
	Own    func(ctx context.Context, id cluster.ServiceID) (Owner, error)
	Logger *slog.Logger // nil means the result of [Logger]

	// These functions may change the options of the topology, a name server or an object server
	// before each of its starts.
	Routing func(*discovery.Options)
	Name    func(*nameserver.Options)
	Object  func(*objserver.Options)
}

// Owner is the lease of a service: a lease.Lease or a fake.Owner.
type Owner interface {
	store.Owner
	Release(ctx context.Context) error
	Close() error
}

// Logger returns a logger that writes to standard error if OSTOR_TEST_LOG is set, and is silent
// otherwise.
func Logger() *slog.Logger {
	if os.Getenv("OSTOR_TEST_LOG") == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, nil))
}

// These are the sizes without [Options.FullSize].
const (
	segmentBytes  = 1 << 20
	logBytes      = 8 << 20
	memtableBytes = 1 << 20
	cacheBytes    = 1 << 20
)

// NameOptions acquires the lease of the stopped name server i, and returns the options to open it
// with. A test needs them for a function such as nameserver.Restore.
func (c *Cluster) NameOptions(ctx context.Context, i int) (nameserver.Options, error) {
	id := c.Volume.Names[i]
	owner, err := c.own(ctx, id)
	if err != nil {
		return nameserver.Options{}, err
	}
	const noDelay = -1
	o := nameserver.Options{FS: c.FS, Dir: discovery.ServiceDir(id), Owner: owner, Objects: c.options.FakeObjects,
		GarbageDelay: noDelay, Logger: c.options.Logger}
	if o.Objects == nil {
		o.Objects = c.Topology
		o.HasObjects = c.Topology.HasObjects
	}
	if !c.options.Standalone {
		o.Partners = nameserver.PartnersOf(c.Topology, id)
		o.Moves = nameserver.MovesOf(c.Topology, id)
	}
	if !c.options.FullSize {
		o.SegmentBytes = segmentBytes
		o.LogBytes = logBytes
		o.MemtableBytes = memtableBytes
		o.CacheBytes = cacheBytes
	}
	if c.options.Name != nil {
		c.options.Name(&o)
	}
	return o, nil
}

// objectOptions is [Cluster.NameOptions] for an object server.
func (c *Cluster) objectOptions(ctx context.Context, i int) (objserver.Options, error) {
	id := c.Volume.Objects()[i]
	owner, err := c.own(ctx, id)
	if err != nil {
		return objserver.Options{}, err
	}
	o := objserver.Options{FS: c.FS, Dir: discovery.ServiceDir(id), Owner: owner, ID: id, Logger: c.options.Logger}
	if !c.options.FullSize {
		o.SegmentBytes = segmentBytes
		o.LogBytes = logBytes
		o.MemtableBytes = memtableBytes
		o.CacheBytes = cacheBytes
	}
	if c.options.Object != nil {
		c.options.Object(&o)
	}
	return o, nil
}

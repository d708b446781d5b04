package daemon

import (
	"ostor/fsbackend"
	"ostor/internal/base/goruntime"
	"ostor/objserver"
)

// TuneRuntime keeps adjusting the Go runtime until stop is called. Use it in a process that does
// nothing but serve ostor. The runtime's environment variables (GOGC, GOMEMLIMIT, GOMAXPROCS) take
// precedence if they are set.
func (e *Env) TuneRuntime() (stop func()) {
	c := &e.Config
	return goruntime.Tune(e.processJobs(), goruntime.Options{Memory: c.Memory << 20,
		Caches: (c.Cache + c.Memtable) << 20, ReadNanos: &e.Mount.ReadNanos, Started: e.started})
}

func (c *Config) memoryLimit() int64 { return goruntime.MemoryLimit(c.Memory << 20) }

// readCacheBytes returns the size of the cache for large objects that were read. It is a quarter of
// the setting memory. Without that setting it is an eighth of the memory limit, and at most 256
// MiB, because each of the many processes of a host has such a cache.
func (c *Config) readCacheBytes() int64 {
	if c.Memory == 0 {
		return min(max(c.memoryLimit()/8, goruntime.LeastMemory/4), 256<<20)
	}
	// The setting memory is in MiB.
	return (c.Memory << 20) / 4
}

// LeaveCachingToGateways shrinks the default read cache of a process that runs a single server. The
// gateways already cache what their clients read repeatedly, and a host has many servers.
func (e *Env) LeaveCachingToGateways() {
	if e.Config.Memory == 0 {
		e.reads = objserver.NewReadCache(e.Config.readCacheBytes() / 16)
	}
}

// makeRoomForUploads shrinks the read cache while the gateway keeps copies of uploads in memory.
// change is the growth of these copies in bytes. It counts twice, because the object servers of
// this host need buffers for the same bytes.
func (e *Env) makeRoomForUploads(change int64) { e.reads.Yield(2 * change) }

// spoolBytes returns how much memory a gateway may use for copies of uploads. 0 leaves the choice
// to the gateway. Without the setting memory, the limit is enough for the parallel parts of two AWS
// CLIs.
func (c *Config) spoolBytes() int64 {
	if c.Memory == 0 {
		return min(c.memoryLimit()/8, 160<<20)
	}
	return 0
}

// bufferBytes returns how much memory an object server gets for reads and writes in flight. A
// network file system needs more than a local disk, because it has longer latencies to hide.
// ceph-fuse is an exception, because it hides them with its own cache.
func (e *Env) bufferBytes() int64 {
	needsFewBuffers := fsbackend.OnLocalDisk(e.FS) || fsbackend.OnCephFUSE(e.FS)
	if needsFewBuffers && e.Config.Memory == 0 {
		return 48 << 20
	}
	return min(max(e.Config.memoryLimit()/32, 48<<20), 128<<20)
}

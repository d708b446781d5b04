package daemon

import (
	"ostor/fsbackend"
	"ostor/internal/base/goruntime"
	"ostor/objserver"
)

// TuneRuntime adjusts the Go runtime of a process that does nothing else than to serve ostor. It
// does so until stop is called. Environment variables of the runtime (GOGC, GOMEMLIMIT, GOMAXPROCS)
// win when they are set.
func (e *Env) TuneRuntime() (stop func()) {
	c := &e.Config
	return goruntime.Tune(e.processJobs(), goruntime.Options{Memory: c.Memory << 20,
		Caches: (c.Cache + c.Memtable) << 20, ReadNanos: &e.Mount.ReadNanos, Started: e.started})
}

func (c *Config) memoryLimit() int64 { return goruntime.MemoryLimit(c.Memory << 20) }

// readCacheBytes returns how much memory may keep large objects that were read. The default is
// small, because each of the many processes of a host has a cache.
func (c *Config) readCacheBytes() int64 {
	if c.Memory == 0 {
		return min(max(c.memoryLimit()/8, goruntime.LeastMemory/4), 256<<20)
	}
	return c.Memory << 20 / 4
}

// LeaveCachingToGateways shrinks the default read cache of a process with one server. Gateways
// keep what their clients read repeatedly, and a host has many servers.
func (e *Env) LeaveCachingToGateways() {
	if e.Config.Memory == 0 {
		e.reads = objserver.NewReadCache(e.Config.readCacheBytes() / 16)
	}
}

// makeRoomForUploads shrinks the read cache while the copies of uploads need memory. Their bytes
// count twice, because the object servers of this host need buffers for them too.
func (e *Env) makeRoomForUploads(change int64) { e.reads.Yield(2 * change) }

// spoolBytes returns how much memory a gateway has for the copies of uploads, or 0 for its own
// default. The default is enough for the AWS CLI's parts, twice.
func (c *Config) spoolBytes() int64 {
	if c.Memory == 0 {
		return min(c.memoryLimit()/8, 160<<20)
	}
	return 0
}

// bufferBytes returns the memory of an object server for reads and writes that are under way. A
// network has longer waits to cover than a disk, but ceph-fuse covers them with its own cache.
func (e *Env) bufferBytes() int64 {
	if (fsbackend.OnLocalDisk(e.FS) || fsbackend.OnCephFUSE(e.FS)) && e.Config.Memory == 0 {
		return 48 << 20
	}
	return min(max(e.Config.memoryLimit()/32, 48<<20), 128<<20)
}

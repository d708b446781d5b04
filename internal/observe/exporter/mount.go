package exporter

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/fsbackend"
	"ostor/internal/observe/metrics"
)

// Mount exports counts of the operations on the mount.
func Mount(counters *fsbackend.Counters) prometheus.Collector {
	return metrics.Func(func(ch chan<- prometheus.Metric) {
		metrics.Collect(ch, nil, samples("ostor_mount_", mountTable, counters)...)
	})
}

// mountTable has the metrics of the mount: ostor_mount_<name>.
var mountTable = []metric[fsbackend.Counters]{
	{"reads_total", counter, "reads (pread) on the mount",
		func(c *fsbackend.Counters) float64 { return number(c.Reads.Load()) }},
	{"read_seconds_total", counter, "total time of all reads (pread) on the mount",
		func(c *fsbackend.Counters) float64 { return time.Duration(c.ReadNanos.Load()).Seconds() }},
	{"read_bytes_total", counter, "bytes read from the mount",
		func(c *fsbackend.Counters) float64 { return number(c.ReadBytes.Load()) }},
	{"writes_total", counter, "writes (pwrite) on the mount",
		func(c *fsbackend.Counters) float64 { return number(c.Writes.Load()) }},
	{"written_bytes_total", counter, "bytes written to the mount",
		func(c *fsbackend.Counters) float64 { return number(c.WrittenBytes.Load()) }},
	{"datasyncs_total", counter, "fdatasync and fsync calls on files of the mount",
		func(c *fsbackend.Counters) float64 { return number(c.Datasyncs.Load() + c.Syncs.Load()) }},
	{"dirsyncs_total", counter, "fsync calls on directories of the mount",
		func(c *fsbackend.Counters) float64 { return number(c.DirSyncs.Load()) }},
	{"opens_total", counter, "files of the mount that were created or opened",
		func(c *fsbackend.Counters) float64 { return number(c.Opens.Load()) }},
	{"lists_total", counter, "directories of the mount that were listed",
		func(c *fsbackend.Counters) float64 { return number(c.Lists.Load()) }},
	{"stats_total", counter, "look-ups of names on the mount",
		func(c *fsbackend.Counters) float64 { return number(c.Stats.Load()) }},
}

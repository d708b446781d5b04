package exporter

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/fsbackend/store"
	"ostor/internal/observe/metrics"
	"ostor/pools"
)

// oldMetric is a metric name that ostor 0.1.0 exported and that the current tables do not have. As
// in 0.1.0, the metric is untyped and has only the label service. Its value is computed when
// somebody asks for metrics.
type oldMetric struct {
	name string // the old name, in which "*" stands for both "ns" and "os"

	today []string // the current metrics whose sum gives the value

	// If no current metric has the value, the field "today" is empty, and the fields "help" and
	// "get" are set instead.
	help string
	get  func(internals) float64
}

// internals are the statistics from which an old metric takes its value if no current metric has
// it.
type internals struct {
	*store.Stats
	pools *pools.Stats // nil for a name server
}

// renamed returns an old metric whose value is the sum of the current metrics named in today.
func renamed(name string, today ...string) oldMetric { return oldMetric{name: name, today: today} }

// onlyOld returns an old metric that has no current name, so that get must compute its value.
func onlyOld(name, help string, get func(internals) float64) oldMetric {
	return oldMetric{name: name, help: help, get: get}
}

// oldMetrics lists all metric names of 0.1.0 that have changed or gone. Server.OldNames turns them
// on. A test compares the table with docs/reference/metrics.md.
var oldMetrics = []oldMetric{
	renamed("ostor_ns_guards_expired", "ostor_ns_guards_expired_total"),
	renamed("ostor_ns_queued", "ostor_ns_garbage_queued_total"),
	renamed("ostor_ns_collected", "ostor_ns_garbage_collected_total"),
	renamed("ostor_ns_spared", "ostor_ns_garbage_spared_total"),
	renamed("ostor_ns_collect_errors", "ostor_ns_garbage_errors_total"),

	renamed("ostor_os_allocated", "ostor_os_allocated_bytes"),
	renamed("ostor_os_pinned", "ostor_os_pinned_objects"),
	// Release 0.1.0 counted clones as creates.
	renamed("ostor_os_creates", "ostor_os_creates_total", "ostor_os_clones_total"),
	renamed("ostor_os_reads", "ostor_os_reads_total"),
	renamed("ostor_os_deletes", "ostor_os_deletes_total"),
	renamed("ostor_os_created_bytes", "ostor_os_created_bytes_total"),
	renamed("ostor_os_read_bytes", "ostor_os_read_bytes_total"),
	renamed("ostor_os_swept_blocks", "ostor_os_swept_blocks_total"),
	renamed("ostor_os_moved", "ostor_os_moved_objects_total"),
	renamed("ostor_os_emptied_regions", "ostor_os_emptied_regions_total"),
	renamed("ostor_os_corrupt", "ostor_os_corrupt_reads_total"),
	renamed("ostor_os_orphan_passes", "ostor_os_orphan_searches_total"),
	renamed("ostor_os_orphans_examined", "ostor_os_orphans_examined_total"),
	renamed("ostor_os_orphans_freed", "ostor_os_orphans_deleted_total"),
	renamed("ostor_os_orphan_bytes", "ostor_os_orphans_deleted_bytes_total"),
	renamed("ostor_os_orphans_kept", "ostor_os_orphans_kept_total"),
	renamed("ostor_os_scrub_passes", "ostor_os_scrubs_total"),
	renamed("ostor_os_scrubbed_objects", "ostor_os_scrubbed_objects_total"),
	renamed("ostor_os_scrubbed_bytes", "ostor_os_scrubbed_bytes_total"),
	renamed("ostor_os_scrub_damaged", "ostor_os_scrub_damaged_total"),

	renamed("ostor_os_pools_files_made", "ostor_os_pool_files_created_total"),
	renamed("ostor_os_pools_files_unlinked", "ostor_os_pool_files_removed_total"),
	renamed("ostor_os_pools_punched_regions", "ostor_os_punched_regions_total"),
	onlyOld("ostor_os_pools_preads", "preads on pool files",
		func(s internals) float64 { return number(s.pools.Preads) }),
	onlyOld("ostor_os_pools_pwrites", "pwrites on pool files",
		func(s internals) float64 { return number(s.pools.Pwrites) }),
	onlyOld("ostor_os_pools_datasyncs", "fdatasync calls on pool files",
		func(s internals) float64 { return number(s.pools.Datasyncs) }),
	onlyOld("ostor_os_pools_sweeps", "sorted passes that wrote small objects to pool files",
		func(s internals) float64 { return number(s.pools.Sweeps) }),
	onlyOld("ostor_os_pools_read_bytes", "bytes read from pool files",
		func(s internals) float64 { return number(s.pools.ReadBytes) }),
	onlyOld("ostor_os_pools_written_bytes", "bytes written to pool files",
		func(s internals) float64 { return number(s.pools.WrittenBytes) }),
	onlyOld("ostor_os_pools_deferred_blocks", "freed blocks that cannot be used again yet",
		func(s internals) float64 { return number(s.pools.DeferredBlocks) }),

	renamed("ostor_*_store_updates", "ostor_*_store_updates_total"),
	renamed("ostor_*_store_views", "ostor_*_store_views_total"),
	renamed("ostor_*_store_steps", "ostor_*_store_steps_total"),
	renamed("ostor_*_store_stalls", "ostor_*_store_stalls_total"),
	renamed("ostor_*_store_checkpoints", "ostor_*_store_checkpoints_total"),
	renamed("ostor_*_store_checkpoint_time_seconds", "ostor_*_store_checkpoint_seconds_total"),
	renamed("ostor_*_store_frozen_for_seconds", "ostor_*_store_frozen_seconds"),
	onlyOld("ostor_*_store_memtable_entries", "keys in the memtable",
		func(s internals) float64 { return number(s.MemtableEntries) }),
	onlyOld("ostor_*_store_root_lsn", "position in the redo log up to which the B-tree has all records",
		func(s internals) float64 { return number(s.RootLSN) }),

	renamed("ostor_*_store_log_records", "ostor_*_store_log_records_total"),
	renamed("ostor_*_store_log_commits", "ostor_*_store_log_commits_total"),
	renamed("ostor_*_store_log_written_bytes", "ostor_*_store_log_written_bytes_total"),
	onlyOld("ostor_*_store_log_record_bytes", "bytes of the records written to the redo log, with their headers",
		func(s internals) float64 { return number(s.Log.RecordBytes) }),
	onlyOld("ostor_*_store_log_delays", "group commits that waited for more writers",
		func(s internals) float64 { return number(s.Log.Delays) }),
	onlyOld("ostor_*_store_log_segments", "segments of the redo log that were begun",
		func(s internals) float64 { return number(s.Log.Segments) }),
	onlyOld("ostor_*_store_log_used", "files of the redo log with records that are needed",
		func(s internals) float64 { return number(s.Log.Used) }),
	onlyOld("ostor_*_store_log_free", "files of the redo log that are ready for use",
		func(s internals) float64 { return number(s.Log.Free) }),
	onlyOld("ostor_*_store_log_next", "position of the next record in the redo log",
		func(s internals) float64 { return number(s.Log.Next) }),
	onlyOld("ostor_*_store_log_durable", "position up to which the redo log is durable",
		func(s internals) float64 { return number(s.Log.Durable) }),

	renamed("ostor_*_store_tree_pages_written", "ostor_*_store_tree_written_pages_total"),
	renamed("ostor_*_store_tree_cache_hits", "ostor_*_store_cache_hits_total"),
	renamed("ostor_*_store_tree_cache_misses", "ostor_*_store_cache_misses_total"),
	renamed("ostor_*_store_tree_cache_bytes", "ostor_*_store_cache_bytes"),
	onlyOld("ostor_*_store_tree_height", "levels of the B-tree",
		func(s internals) float64 { return number(s.Tree.Height) }),
	onlyOld("ostor_*_store_tree_busy_pages", "pages of the B-tree that are in use or will be released",
		func(s internals) float64 { return number(s.Tree.BusyPages) }),
	onlyOld("ostor_*_store_tree_pending_pages", "pages of the B-tree that will be released",
		func(s internals) float64 { return number(s.Tree.PendingPages) }),
	onlyOld("ostor_*_store_tree_applies", "sets of changes written to the B-tree",
		func(s internals) float64 { return number(s.Tree.Applies) }),
	onlyOld("ostor_*_store_tree_snapshots", "snapshots of the B-tree that are held",
		func(s internals) float64 { return number(s.Tree.Snapshots) }),
}

// oldSamples returns the old metrics of a server. server is "ns" or "os". today has the server's
// current metrics, which must come from the same statistics as stats.
func oldSamples(server string, today []metrics.Sample, stats internals) (all []metrics.Sample) {
	ofServer := strings.NewReplacer("*", server)
	for _, m := range oldMetrics {
		sample := metrics.Sample{Name: ofServer.Replace(m.name), Help: m.help, Kind: prometheus.UntypedValue}
		if !strings.HasPrefix(sample.Name, "ostor_"+server+"_") {
			continue // the metric belongs to the other kind of server
		}

		// The value either comes from the statistics, or is a sum of current metrics.
		if m.get != nil {
			sample.Value = m.get(stats)
		} else {
			sample.Help = "old name of " + ofServer.Replace(strings.Join(m.today, " + "))
		}
		for _, name := range m.today {
			name = ofServer.Replace(name)
			i := slices.IndexFunc(today, func(current metrics.Sample) bool { return current.Name == name })
			sample.Value += today[i].Value
		}
		all = append(all, sample)
	}
	return all
}

package exporter

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/fsbackend/redolog"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/observe/metrics"
	"ostor/nameserver"
	"ostor/objserver"
)

// Server exports the metrics of a name server or an object server.
type Server struct {
	ID, Volume cluster.ServiceID
	OldNames   bool // also export the metrics under the names that release 0.1.0 used
}

// Labels returns the labels of the server's metrics.
func (s Server) Labels() prometheus.Labels {
	return prometheus.Labels{metrics.ServiceLabel: s.ID.String(), metrics.VolumeLabel: s.Volume.String()}
}

// CollectName sends the metrics of a name server. backups is the number of name backups that the
// server has finished.
func (s Server) CollectName(ch chan<- prometheus.Metric, stats *nameserver.Stats, backups uint64) {
	all := append(samples("ostor_ns_", nameTable, stats), samples("ostor_ns_store_", storeTable, &stats.Store)...)
	all = append(all, metrics.Sample{Name: "ostor_ns_backups_total", Kind: counter, Value: number(backups),
		Help: "finished name backups (ostor ctl backup)"})
	s.collect(ch, "ns", all, internals{Stats: &stats.Store})
}

// CollectObject sends the metrics of an object server.
func (s Server) CollectObject(ch chan<- prometheus.Metric, stats *objserver.Stats) {
	all := append(samples("ostor_os_", objectTable, stats), samples("ostor_os_store_", storeTable, &stats.Store)...)
	s.collect(ch, "os", all, internals{&stats.Store, &stats.Pools})
}

// collect sends the samples of a server, its commit latency and, if OldNames is set, its old
// metrics. kind is "ns" or "os".
func (s Server) collect(ch chan<- prometheus.Metric, kind string, all []metrics.Sample, stats internals) {
	metrics.Collect(ch, s.Labels(), all...)
	ch <- commitLatency(&stats.Log, s.Labels())
	if s.OldNames {
		metrics.Collect(ch, prometheus.Labels{metrics.ServiceLabel: s.ID.String()}, oldSamples(kind, all, stats)...)
	}
}

// commitLatency returns a histogram of the time that the redo log needs to make a group of writes
// durable.
func commitLatency(log *redolog.Stats, labels prometheus.Labels) prometheus.Metric {
	desc := prometheus.NewDesc("ostor_commit_latency_us",
		"microseconds of a group commit: a write to the redo log, and its fdatasync", nil, labels)

	// Prometheus wants cumulative counts. The slowest class has no upper bound, so it gets no
	// bucket.
	buckets := map[float64]uint64{}
	var sum uint64
	for i, n := range log.CommitTimes {
		sum += n
		if i < redolog.CommitClasses-1 {
			buckets[microseconds(redolog.CommitLimit(i))] = sum
		}
	}
	return prometheus.MustNewConstHistogram(desc, sum, microseconds(log.CommitTime), buckets)
}

func microseconds(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

// nameTable has the metrics of a name server: ostor_ns_<name>.
var nameTable = []metric[nameserver.Stats]{
	{"guards", gauge, "writes in progress", func(s *nameserver.Stats) float64 { return number(s.Guards) }},
	{"guards_expired_total", counter, "writes in progress that passed their deadline",
		func(s *nameserver.Stats) float64 { return number(s.GuardsExpired) }},
	{"garbage_queued_total", counter, "links added to the garbage queue",
		func(s *nameserver.Stats) float64 { return number(s.Queued) }},
	{"garbage_collected_total", counter, "objects from the garbage queue whose contents were deleted",
		func(s *nameserver.Stats) float64 { return number(s.Collected) }},
	{"garbage_spared_total", counter, "links on the garbage queue that were still in use",
		func(s *nameserver.Stats) float64 { return number(s.Spared) }},
	{"garbage_errors_total", counter, "batches of deletions that an object server did not execute",
		func(s *nameserver.Stats) float64 { return number(s.CollectErrors) }},
	{"unconfirmed", gauge, "1 while the name server frees no space, until you run ostor ctl confirm-names",
		func(s *nameserver.Stats) float64 { return number(s.Unconfirmed) }},
	{"link_index_building", gauge, "1 while the search for orphans waits for the link index",
		func(s *nameserver.Stats) float64 { return number(s.Indexing) }},
	{"link_index_added_total", counter, "objects added to the link index by building it",
		func(s *nameserver.Stats) float64 { return number(s.LinksIndexed) }},
	{"lifecycle_removed_total", counter, "versions and delete markers that lifecycle rules removed or hid",
		func(s *nameserver.Stats) float64 { return number(s.Expired) }},
	{"lifecycle_transitioned_total", counter, "versions that lifecycle rules moved to other storage classes",
		func(s *nameserver.Stats) float64 { return number(s.Transitioned) }},
	{"lifecycle_aborted_total", counter, "uploads that lifecycle rules aborted",
		func(s *nameserver.Stats) float64 { return number(s.Aborted) }},
	{"changes_waiting", gauge, "events that wait for delivery",
		func(s *nameserver.Stats) float64 { return number(s.Waiting) }},
	{"replications_waiting", gauge, "changes that wait for replication",
		func(s *nameserver.Stats) float64 { return number(s.Replicating) }},
	{"changes_dropped_total", counter, "changes that were lost for events or replication, because their queue was full",
		func(s *nameserver.Stats) float64 { return number(s.Dropped) }},
	{"record_copies", gauge, "copies of this name server's bucket and user records: 1 or 2",
		func(s *nameserver.Stats) float64 { return number(s.RecordCopies) }},
}

// objectTable has the metrics of an object server: ostor_os_<name>.
var objectTable = []metric[objserver.Stats]{
	{"objects", gauge, "objects stored", func(s *objserver.Stats) float64 { return number(s.Objects) }},
	{"live_bytes", gauge, "bytes of all objects; bytes that several objects share count once",
		func(s *objserver.Stats) float64 { return number(s.LiveBytes) }},
	{"allocated_bytes", gauge, "bytes of blocks that are in use or reserved",
		func(s *objserver.Stats) float64 { return number(s.Allocated) }},
	{"pinned_objects", gauge, "objects that are being read, or were a moment ago",
		func(s *objserver.Stats) float64 { return number(s.Pinned) }},
	{"creates_total", counter, "objects created", func(s *objserver.Stats) float64 { return number(s.Creates) }},
	{"clones_total", counter, "objects created that share the blocks of others",
		func(s *objserver.Stats) float64 { return number(s.Clones) }},
	{"reads_total", counter, "reads of objects", func(s *objserver.Stats) float64 { return number(s.Reads) }},
	{"deletes_total", counter, "objects deleted", func(s *objserver.Stats) float64 { return number(s.Deletes) }},
	{"created_bytes_total", counter, "bytes of objects created",
		func(s *objserver.Stats) float64 { return number(s.CreatedBytes) }},
	{"read_bytes_total", counter, "bytes of objects read",
		func(s *objserver.Stats) float64 { return number(s.ReadBytes) }},
	{"cached_read_bytes_total", counter, "bytes of objects read that were still in memory",
		func(s *objserver.Stats) float64 { return number(s.CachedBytes) }},
	{"swept_blocks_total", counter, "blocks of small objects written by checkpoints",
		func(s *objserver.Stats) float64 { return number(s.SweptBlocks) }},
	{"corrupt_reads_total", counter, "reads that failed because of damage",
		func(s *objserver.Stats) float64 { return number(s.Corrupt) }},

	{"moved_objects_total", counter, "objects moved to other blocks",
		func(s *objserver.Stats) float64 { return number(s.Moved) }},
	{"emptied_regions_total", counter, "regions emptied by defragmentation",
		func(s *objserver.Stats) float64 { return number(s.EmptiedRegions) }},
	{"punched_regions_total", counter, "empty regions whose space was returned to the file system",
		func(s *objserver.Stats) float64 { return number(s.Pools.PunchedRegions) }},
	{"pool_files_created_total", counter, "pool files created",
		func(s *objserver.Stats) float64 { return number(s.Pools.FilesMade) }},
	{"pool_files_removed_total", counter, "empty pool files removed",
		func(s *objserver.Stats) float64 { return number(s.Pools.FilesUnlinked) }},

	{"orphan_searches_total", counter, "finished searches for orphans",
		func(s *objserver.Stats) float64 { return number(s.OrphanPasses) }},
	{"orphans_examined_total", counter, "objects that the search for orphans has looked up in the name servers",
		func(s *objserver.Stats) float64 { return number(s.OrphansExamined) }},
	{"orphans_trashed_total", counter, "orphans moved to the trash",
		func(s *objserver.Stats) float64 { return number(s.OrphansTrashed) }},
	{"orphans_deleted_total", counter, "orphans deleted from the trash",
		func(s *objserver.Stats) float64 { return number(s.OrphansFreed) }},
	{"orphans_deleted_bytes_total", counter, "bytes of orphans deleted from the trash",
		func(s *objserver.Stats) float64 { return number(s.OrphanBytes) }},
	{"orphans_kept_total", counter, "orphans that were not moved to the trash, because so many suggest that names " +
		"were lost",
		func(s *objserver.Stats) float64 { return number(s.OrphansKept) }},
	{"trashed_objects", gauge, "objects in the trash",
		func(s *objserver.Stats) float64 { return number(s.TrashedObjects) }},
	{"trashed_bytes", gauge, "bytes in the trash", func(s *objserver.Stats) float64 { return number(s.TrashedBytes) }},

	{"scrubs_total", counter, "finished scrubs", func(s *objserver.Stats) float64 { return number(s.ScrubPasses) }},
	{"scrubbed_objects_total", counter, "objects verified by scrubs",
		func(s *objserver.Stats) float64 { return number(s.ScrubbedObjects) }},
	{"scrubbed_bytes_total", counter, "bytes verified by scrubs",
		func(s *objserver.Stats) float64 { return number(s.ScrubbedBytes) }},
	{"scrub_damaged_total", counter, "damaged objects that scrubs have found; each scrub counts an object again",
		func(s *objserver.Stats) float64 { return number(s.ScrubDamaged) }},
	{"damaged_objects", gauge, "damaged objects found by the last finished scrub, and not repaired",
		func(s *objserver.Stats) float64 { return number(s.DamagedObjects) }},
	{"repaired_objects_total", counter, "damaged objects that were repaired",
		func(s *objserver.Stats) float64 { return number(s.Repaired) }},
}

// storeTable has the metrics of a server's engine: ostor_ns_store_<name> and ostor_os_store_<name>.
var storeTable = []metric[store.Stats]{
	{"updates_total", counter, "atomic batches", func(s *store.Stats) float64 { return number(s.Updates) }},
	{"reruns_total", counter, "batches that were prepared again, because they first had to read a page from the file " +
		"system",
		func(s *store.Stats) float64 { return number(s.Reruns) }},
	{"views_total", counter, "read transactions", func(s *store.Stats) float64 { return number(s.Views) }},
	{"steps_total", counter, "entries that listings have read, including deleted entries",
		func(s *store.Stats) float64 { return number(s.Steps) }},
	{"stalls_total", counter, "times that a writer waited for a checkpoint",
		func(s *store.Stats) float64 { return number(s.Stalls) }},
	{"failed", gauge, "1 after a failed write or sync: the service answers nothing more",
		func(s *store.Stats) float64 { return metrics.Flag(s.Failed) }},
	{"full", gauge, "1 while a checkpoint waits for free space on the file system",
		func(s *store.Stats) float64 { return metrics.Flag(s.NoSpace) }},
	{"damaged", gauge, "1 when a read or a checkpoint has met a damaged page",
		func(s *store.Stats) float64 { return metrics.Flag(s.Damaged || s.Tree.Damaged) }},

	{"checkpoints_total", counter, "finished checkpoints",
		func(s *store.Stats) float64 { return number(s.Checkpoints) }},
	{"checkpoint_seconds_total", counter, "time spent on checkpoints",
		func(s *store.Stats) float64 { return s.CheckpointTime.Seconds() }},
	{"memtable_bytes", gauge, "bytes in the memtable", func(s *store.Stats) float64 { return number(s.MemtableBytes) }},
	{"frozen_bytes", gauge, "bytes that the running checkpoint writes to the tree",
		func(s *store.Stats) float64 { return number(s.FrozenBytes) }},
	{"frozen_seconds", gauge, "age of the running checkpoint",
		func(s *store.Stats) float64 { return s.FrozenFor.Seconds() }},

	{"log_bytes", gauge, "bytes of redo log that a recovery would read",
		func(s *store.Stats) float64 { return number(s.LogBytes) }},
	{"log_records_total", counter, "records written to the redo log",
		func(s *store.Stats) float64 { return number(s.Log.Records) }},
	{"log_commits_total", counter, "group commits, each with one fdatasync",
		func(s *store.Stats) float64 { return number(s.Log.Commits) }},
	{"log_written_bytes_total", counter, "bytes written to the redo log",
		func(s *store.Stats) float64 { return number(s.Log.WrittenBytes) }},

	{"tree_entries", gauge, "keys in the B-tree", func(s *store.Stats) float64 { return number(s.Tree.Entries) }},
	{"tree_pages", gauge, "pages of the B-tree", func(s *store.Stats) float64 { return number(s.Tree.Pages) }},
	{"tree_files", gauge, "files of the B-tree", func(s *store.Stats) float64 { return number(s.Tree.Files) }},
	{"tree_written_pages_total", counter, "pages written to the B-tree",
		func(s *store.Stats) float64 { return number(s.Tree.PagesWritten) }},
	{"cache_hits_total", counter, "pages found in the cache",
		func(s *store.Stats) float64 { return number(s.Tree.CacheHits) }},
	{"cache_misses_total", counter, "pages read from the file system",
		func(s *store.Stats) float64 { return number(s.Tree.CacheMisses) }},
	{"cache_bytes", gauge, "bytes in the page cache",
		func(s *store.Stats) float64 { return number(s.Tree.CacheBytes) }},
}

// Package nameserver implements the name server. It keeps buckets, the versions of keys, multipart
// uploads, guards, the garbage queue and the records of the service bucket. All of them are in one
// [store.Store]. FORMAT.md describes the tables. [Server] implements [cluster.NameServer].
//
// # How a key is stored
//
// The current version of a key is one value that includes its metadata. So a lookup reads one
// value, and a listing reads one value per key, however many old versions there are. Noncurrent
// versions are in a table of their own, newest first. The value of the current version also says
// which noncurrent version is the null version. The part table of a completed multipart object is
// split into chunks, which are ordered by offset.
//
// All store keys of an object begin with the bucket's id. A bucket that is deleted and created
// again gets a new id, so it never shows objects of the deleted one.
//
// # Guarantees
//
//   - Each request is one atomic batch of the store. Its conditions are checked in the same batch.
//   - Reads return durable state only.
//   - The id of a version is the owner's generation and a counter. It is assigned while the batch
//     is built, or is reserved in advance. In both cases the versions of a key are in the order of
//     their commits, and clocks do not matter.
//   - The bytes of an object are deleted only when the removal of its name is durable, GarbageDelay
//     has passed, no gateway lists them as a download, and the collector has found that nothing
//     refers to them. Their link stays in the garbage queue until the object server has confirmed
//     the deletion.
//   - No request makes the server panic. Requests may come from other processes, so every field is
//     checked first.
//
// # Goroutines
//
// jobs.go lists the background jobs, each with one goroutine. They collect garbage, end expired
// guards, build the link index and the usage counters, apply lifecycle rules, and move names to
// other name servers. Two copies of the bucket and service records are kept by package replica,
// which has jobs of its own. Close stops all of them and waits for them. Then it closes the store.
//
// A pass of the collector, a pass of the lifecycle rules, and Check each start a bounded number of
// further goroutines, and wait for them. A request for the used space may start the goroutines of
// packages tally and du.
//
// # Locks
//
// Locks are taken in this order:
//
//  1. One of slotTable.change, collector.pass, indexer.pass and changeLog.walking. They are never
//     held together. Only slotTable.sweeping comes before slotTable.change.
//  2. The store's write lock, which Update holds. cut.mu also comes before this lock.
//  3. One of the mutexes of guardIndex, sealIndex, refusedIndex, changedKeys, suspectedOrphans,
//     rateTable, downloadTable, collector and changeLog. They never nest, and no I/O happens under
//     them. journal.mu, feed.mu and cutTable.mu also come last.
//
// guardIndex, sealIndex, refusedIndex and the backoff of object servers are only hints in memory.
// What counts is the content of the store.
//
// # Where to start reading
//
// A file's name begins with its topic. The file that has only the topic as its name explains it:
//
//   - server.go opens and closes a server.
//   - object*.go, version*.go, list*.go, upload*.go and bucket*.go have the requests.
//   - guard*.go and garbage*.go show how bytes are deleted.
//   - links*.go find the name of an object, and replace its link.
//   - slots*.go move names to another name server.
//   - usage*.go count what buckets use, and lifecycle*.go apply their rules.
//   - abandoned*.go find, abort and count the uploads that no client continues.
//   - changes.go keeps the changes for event notifications and replication.
//   - records*.go keep the bucket and service records, with package replica.
//   - receipts.go lets a gateway find out what became of a change.
//   - cut*.go and item*.go serve backups of the whole store.
//   - backup*.go write and restore backups, and check*.go verify the invariants of the tables.
//
// Package internal/table encodes keys and values, and internal/backupfile the files of backups.
package nameserver

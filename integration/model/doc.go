// Command model is a randomised model of how ostor's hosts own their services: claim, wait, seal,
// renew. It also has the parts of the redo log, the tree and the pools that rely on ownership. A
// mutant is a variant of the model that breaks one rule on purpose, to show that the rule matters.
// The same seed always gives the same run.
//
// All times are simulated milliseconds. N is the unit of time for leases: an owner renews its lease
// every 2N, and each renewal is valid for 8N.
//
// The real code runs under the same faults in integration/sim. The model is smaller: a run takes
// some 20 ms, so that it can try tens of thousands of histories, and its rules fit on one page
// (rules.go).
//
//	go run ./integration/model                    1000 runs of the corrected rules
//	go run ./integration/model -v short           the same with short leases
//	go run ./integration/model -v all             every mutant, until it is caught
//	go run ./integration/model -v F4 -trace 6     the events of one run
//
// # The model
//
//   - The mount (mount.go) holds files of cells: a block, a page, a root or a log record. A write
//     lands (reaches the storage) some time after it was issued, perhaps after its issuer died,
//     perhaps torn or never. Landed writes are visible. Only fsync makes them durable: a power cut
//     of the storage takes away any subset of the writes that were not synced.
//   - Hosts have caches (pagecache.go). In most runs a host returns the bytes of its first read for
//     ever, and does not see its own writes around its cache. A backup on each host reads all files
//     now and then. In the other runs, reads that bypass the cache can return stale bytes.
//   - A host (host.go) has a clock of its own speed. It freezes, crashes, and loses the mount or
//     the other hosts.
//   - A process (process.go) claims a service and waits (ownership.go), recovers and seals the
//     files of the last owner (recovery.go), and serves (serving.go, checkpoint.go).
//   - Past its deadline an owner waits for a renewal (lapse.go), or ends as in 0.3.0. Processes
//     pause, hosts sleep and the mount stalls, for any length of time. The directory of a paused
//     owner may be replaced.
//   - In the variant "short", most hosts take short leases, and a host can be evicted while its
//     mount still shows cached listings (short.go).
//   - The checkers look for a history that is not linearizable (history.go), a write that lands on
//     a block in use, damage that a valid owner meets, and a service without exactly one owner long
//     after the last fault.
//
// # Limits of the model
//
// The model leaves out refusals of stale generations by RPC, small payloads in the log, punched
// holes, storage that lies about fdatasync, and two hosts with one identity. The tree has one leaf
// per key. A cache keeps cells, not pages that hold several records. Direct writes go on although
// the cache hides them; the real code then writes through the cache.
package main

// Package history keeps how many bytes and objects the volume, each user and each bucket had, and
// their requests and traffic, for charts and bills.
//
// The history of a subject (a bucket, a user or the volume) is a [Series]: a point for each hour in
// which something has changed, for two weeks, and then a point for each day, for 400 days. It is a
// record on the name servers (FORMAT.md). So it is read with one call, survives a kill, and is in
// the backups of the name servers.
//
// # Who writes
//
// Every gateway has a [Recorder], but only one works at a time. After each hour it reads the
// traffic of that hour (package traffic), which names all buckets that clients have used. It asks
// for the usage of these buckets only, and changes only their records and their owners' records. So
// the work depends on what has happened, and not on the number of buckets.
//
// A pass comes minutes after its hour, or much later after a downtime. So it asks the name servers
// what the buckets had at the end of the hour, and in which hour they got it (cluster.Closing).
//
// Lifecycle rules change buckets without a request. Therefore the first pass of a day is a full
// pass: it reads the usage of all buckets, as inventories and lifecycle rules do. In a small volume
// every pass is a full one. A full pass also corrects the sums of users after a gateway was killed
// in the middle of a pass. In a volume with many buckets it records the largest buckets and
// accounts too, for the console.
//
// # Goroutines and locks
//
// A Recorder has one job, which Close ends. It starts up to 16 goroutines for calls to name
// servers, and waits for them. Recorder.mu guards the sums of the running pass.
package history

// Package bucketlog writes the access logs of buckets: the logs that PutBucketLogging turns on and
// that users read as objects. They are not the access log of the gateway's process.
//
// [Record] writes a line in the format of Amazon S3 (S3 User Guide, "Amazon S3 server access log
// format"). [Log] collects the lines of all buckets, and hands them over in batches. The gateway
// stores each batch as an object.
//
// # What can be lost
//
// Lines are in memory until they are delivered. A process that is killed loses the lines since the
// last delivery. A Log that is closed delivers everything first. When a batch cannot be delivered,
// the Log keeps it and retries for a day. When its lines reach maxBytes, it drops the oldest
// batches.
//
// # Goroutines and locks
//
// A Log has one job, which waits for the next delivery. During a delivery it starts up to
// maxDeliveries goroutines. Log.mu is held for short changes in memory only.
package bucketlog

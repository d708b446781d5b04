// Package traffic stores how many requests and bytes each user and bucket had, in periods.
//
// A gateway adds each request to a [Log]. The Log writes the sums to a file on the mount every
// [FlushEvery], if there was a request. So a gateway that dies loses at most the counts of these
// seconds. [Periods] lists and reads the files of all gateways. FORMAT.md describes them.
//
// # Goroutines and locks
//
// A Log has one job, which Close ends. Log.mu is held for short changes in memory only.
package traffic

// Package redolog is a write-ahead log of checksummed records with group commit. It writes to
// preallocated segment files, which it reuses.
//
// # Guarantees
//
//  1. A record is durable only when every record before it is durable too. [Log.Wait] returns nil
//     only then.
//  2. Reading returns a prefix of the appended records, with at least every record that was ever
//     reported as durable. Damage to such a record is reported as fault.Corruption, and never taken
//     for the end of the log. Each record says how far the log was durable when it was written. So
//     a later valid record shows whether a damaged record had been durable, or its write was only
//     interrupted.
//  3. An old record in a reused segment is never taken for a new one. Each use of a segment has a
//     new sequence number, and a record's checksum covers that number, the home generation and the
//     file's number.
//  4. After a failed write or sync the log stays closed. Nothing is retried, and every later call
//     returns the error. There is one exception: when the storage is full, the same records are
//     written again until there is room ([Log.Full]).
//  5. Appending to a prepared segment needs no new space. When no segment is free, Append returns
//     fault.NoSpace and appends nothing.
//
// # Group commit
//
// One goroutine, the committer, writes the log. All records that were appended during an fdatasync
// are written together, with one write and one fdatasync. If more writers were active recently than
// are waiting now, the committer waits a moment for them (docs/design/storage.md). A single writer
// never waits for others.
//
// A lazy record is one for which nobody waits. It is written with the next commit, and starts a
// commit itself only after Options.LazyDelay.
//
// # Goroutines and locks
//
// The committer writes records. The preparer keeps zero-filled segments ready. Both end in
// [Log.Close]. The only lock is the caller's Options.Mu, so the caller can keep state in the same
// order as the log. No I/O happens under it.
package redolog

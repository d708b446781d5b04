// Package objserver implements the object server, which stores the bytes of objects.
//
// [Server] implements cluster.ObjectServer. It stores payloads in the blocks of package pools, and
// its records in package store. The records form the object tree. FORMAT.md describes them.
//
// # Guarantees
//
//  1. An object exists when its record is durable in the store. Its bytes are durable by then.
//     Large payloads are written to blocks and synced before the record is committed. Payloads of
//     at most SmallBytes are committed together with the record. Such a payload is pending until
//     the sweep of the next checkpoint writes it to its blocks.
//  2. Region records change in the same batch as the object record. So a crash leaks no space: a
//     block that no record refers to is free.
//  3. A block of a deleted or moved object is only reused when the batch is durable, the lease was
//     checked after that, all reads have ended that may know its address, and no sweep is running
//     that may write to it. A gateway that reads the files itself pins the block for some seconds,
//     which counts as a read (locate.go).
//  4. All bytes that a client reads were verified against a checksum from their upload. Readers,
//     the read cache and repairs take only verified.Bytes, and a move copies the checksums.
//  5. After a failed write or sync, except for a lack of space, the server calls Owner.Fail, and
//     every call returns fault.Unavailable.
//  6. A clone shares the blocks of another object. A block is only freed when neither the object
//     nor a clone needs it (clone.go).
//  7. Files of earlier generations are read, and their blocks are freed, but nothing is written to
//     them. The janitor gives the space of free blocks back to the file system. For that it may
//     move objects to files of the home generation. It unlinks the files that are empty.
//  8. A payload that was pending at a crash stays in the old log until the janitor has written it
//     to blocks, even if the tree has it. So a rebuild finds the payload when the tree is lost.
//  9. With Options.Repairs, the server replaces damaged blocks by new ones, with the right bytes
//     from a backup. A read gets these bytes without waiting for the new blocks (repair.go).
//
// # Memory
//
// Payloads pass through buffers of 1 MiB, whose total size is limited by Options.BufferBytes. When
// that is used up, calls continue with buffers of 64 KiB. On a slow mount a call takes several
// large buffers, but a quarter of the budget is reserved for calls that have none. The store keeps
// one copy of each small payload in its memtable until the next checkpoint, and limits the size of
// the memtable.
//
// [ReadCache] keeps pieces of large objects that were read. Its size has a limit of its own. A
// piece is evicted when nobody has read it for 10 s, or for longer in a large cache.
//
// # Goroutines
//
// From Open to Close (jobs.go):
//
//   - the janitor gives the space of free blocks and empty files back to the file system, and moves
//     objects if that requires it (janitor.go)
//   - the orphan search looks for objects without a name, if the name servers are known
//     (orphans.go)
//   - the scrub verifies all objects (scrubber.go)
//   - the repair job repairs the objects in which reads have found damage, and moves all objects
//     out of damaged files (repair_job.go). Up to 8 goroutines fetch the right bytes for reads, 1
//     MiB each (repair_read.go)
//   - the store has goroutines of its own. One of them calls Server.sweep.
//
// On a slow mount, reads and creates use one goroutine for each piece that is under way
// (read_send.go, create_large.go, backlog.go). A striped object has one more for its headers
// (create_striped.go). They end before the call returns. ObjectSpace may start the goroutines of
// packages tally and du.
//
// # Locks
//
// Locks that are held during I/O are channels of capacity 1 or semaphores. They are given out in
// order of arrival, and simulated time goes on while a goroutine waits for one (testing/synctest).
// These locks are Server.calls, which each call holds; janitorMu and orphansMu, which are held
// during a round of their job; and a lock in package pools, which is held while it creates a file.
//
// Lock order: the write lock of the store, the locks of pools, the lock of a pins shard.
package objserver

// Package pools stores the bytes of objects in blocks of twelve sizes, from 4 KiB to 8 MiB.
//
// [Pools] manages all pool files of one object server. Pool k has blocks of 4 KiB << k. It consists
// of files of bounded size in the directories gen/<g>/ of the service. FORMAT.md describes them.
// [Split] decides which blocks an object gets.
//
// The pool files do not say which blocks are in use. The region records do ([RegionRecord]). They
// are part of the object server's tree, and change in the same batch as the record of the object.
// This package keeps the busy set in memory: the blocks that are in use according to the tree, and
// the blocks that are reserved for objects being written.
//
// A [Reader] reads the files from another process.
//
// # Life of a block
//
//  1. Reserve marks a free block as busy, in memory only. After a crash the block is free again.
//  2. A Writer writes the payload and the header of the block, and syncs the file. Sweep does the
//     same for many small payloads together, and WriteTogether for concurrent callers. The headers
//     of a striped object (see [SplitStriped]) are written at the same time as step 3.
//  3. The object server sets the block's bit in the region record. Now it belongs to the object.
//  4. A later batch clears the bit. The object server calls Free once that batch is durable, the
//     server has checked its lease afterwards, and no reader can know the address of the block.
//     Then the block can be reserved again.
//  5. Unless the block is reserved soon, its space goes back to the file system: by a hole
//     (punch.go), with the end of its file (truncate.go), or with its whole file (empty.go). Where
//     none of these works, the object server first moves other blocks away (drain.go, old.go,
//     extents.go). A free block that still has its space is called spare.
//
// DeferFrees postpones step 4. A sweep uses it because it writes to blocks that it looked up
// earlier, and a check uses it to compare the blocks with the records.
//
// # Invariants
//
//  1. Only files of the home generation are written. Blocks of other generations are read and
//     freed, but never reserved. Once they are free, their space goes back to the file system
//     (old.go).
//  2. A block that is in use according to the tree is busy from Open to Close.
//  3. A file is unlinked only when none of its blocks is busy. Before that it was retired, so that
//     no block can become busy, and the lease was checked.
//  4. No block is reserved in a file that is known to be missing or damaged (lost.go).
//  5. After a failed write or sync nothing is written any more, unless the error was a lack of
//     space.
//  6. No block is reserved while its space is being given back. Nor is it reserved after a call to
//     punch a hole there has failed, if that call may still take effect.
//
// # Goroutines and locks
//
// All goroutines end before the call that started them returns. The exceptions are Writer.Flush and
// Writer.StartBlock, whose callers wait for them.
//
// Lock order: pool.mu, then file.mu or filesMu. deferMu and groups.mu are always held alone.
// pool.mu is held while a new file of the pool is created, because all callers that wait for the
// lock need that file. It is also held while a writable file is truncated. The map of files is
// never changed but replaced by a new one, so that readers need no lock.
package pools

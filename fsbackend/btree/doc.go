// Package btree is an ordered map on disk: a copy-on-write B+tree of checksummed pages.
//
// A page is never changed in place. [Tree.Apply] merges a sorted run of changes into the tree. It
// writes new versions of the changed pages to free pages, and makes them durable. Then it writes
// the new root to one slot of the ring of roots, a small file that holds the latest roots. Once
// that slot is durable, the new tree counts. A crash before that leaves the old tree, a crash after
// it the new one. FORMAT.md describes the bytes.
//
// # Guarantees
//
//  1. When Apply returned nil, the new state is durable. When it returned an error, the tree has
//     not changed.
//  2. A [Snapshot] shows one root to its reader, also while changes are applied.
//  3. A page is reused or a file is removed only when no snapshot needs it, the newest durable root
//     does not reach it, and Options.Check has passed after that.
//  4. Only the generation that owns a directory writes the files in it. Pages of older generations
//     are only read. A file is removed when none of its pages can be reached.
//  5. Every page contains its own address and checksum, and the reference to a page has the same
//     checksum. So damaged, misdirected, lost and stale writes are reported as a fault.Corruption
//     with their file and offset. They never look like valid data.
//  6. If punching a hole fails in a way that may still take effect, its pages stay unused until
//     Close. To be safe from other failed calls, and in later processes, the owner needs an
//     fsbackend.Quarantine.
//
// # Space
//
// Free pages are reused. When there are more of them than checkpoints (calls of Apply) need,
// [Tree.Trim] gives their space back to the file system by punching large holes. [Tree.Shrink] also
// punches single pages. [Tree.Compact] empties files that still waste space, and packs leaves after
// many deletions.
//
// Each file of the home generation has a map page with one bit for each page, which is set when the
// durable root reaches the page. Such a page is called live. A checkpoint writes the maps of the
// files that it changed, and the directory, which is a short list of the tree's files.
//
// Maps are used because the alternatives cost more. A freelist would grow with the free space, and
// each checkpoint would write it again. Computing the free pages at Open would mean reading every
// branch page of the tree first. A map needs 1/65536 of its file: 100 million keys of 200 bytes
// have about a hundred maps. Older generations need no maps, because their pages are never reused.
// The directory counts the pages that are still reached in each of their files.
//
// # Memory
//
// Apply holds about two pages of entries for each level, one write buffer of 1 MiB, and eight bytes
// for each page that it frees. The cache holds verified pages up to Options.CacheBytes. The maps
// take 3 bits for each page.
//
// # Goroutines and locks
//
// No goroutine outlives a call. One Apply or Trim runs at a time (Tree.applying). Snapshots and
// reads go on meanwhile. The lock order is Tree.applying > Tree.mu > pager.mu > cache shard. I/O
// happens under applying only, with one exception: pager.mu is held while a file is opened.
package btree

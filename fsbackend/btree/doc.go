// Package btree is an ordered map on disk: a copy-on-write B+tree of checksummed pages.
//
// A page is never changed in place. [Tree.Apply] merges a sorted run of changes into the tree. It
// writes new pages to free places and makes them durable. Then it writes one slot of the ring of
// roots. Once that slot is durable, the new tree counts. A crash before that leaves the old tree, a
// crash after it the new one. FORMAT.md describes the bytes.
//
// # Guarantees
//
//  1. When Apply returned nil, the new state is durable. When it returned an error, the tree has
//     not changed.
//  2. A [Snapshot] shows one root to its reader, also while changes are applied.
//  3. A page is reused and a file is removed only when no snapshot needs it, a durable root does
//     not reach it, and Options.Check has passed after that.
//  4. Only the generation that owns a directory writes the files in it. Pages of older generations
//     are only read. A file is removed when none of its pages can be reached.
//  5. Every page has its own address and checksum, and the reference to a page has the same
//     checksum. So damaged, misdirected, lost and stale writes are reported as a fault.Corruption
//     with their place. They never look like valid data.
//  6. The pages of a hole that has failed and may still happen stay unused until Close. For other
//     calls and later processes, the owner needs a fsbackend.Quarantine.
//
// # Space
//
// Free pages are reused. When there are more of them than checkpoints need, [Tree.Trim] gives their
// space back to the file system by punching holes. [Tree.Shrink] does so for single pages.
// [Tree.Compact] empties files that still waste space, and packs leaves after many deletions.
//
// Each file of the home generation has a map page with one bit for each page, which is set when the
// durable root reaches the page. A checkpoint writes the maps of the files that it changed, and the
// short directory of files.
//
// A freelist would grow with the free space, and each checkpoint would write it again. To compute
// the free pages at Open instead, every branch page of the tree would have to be read first. A map
// needs 1/65536 of its file: 100 million keys of 200 bytes have about a hundred maps. Older
// generations need no maps, because their pages are never reused. The directory counts the pages
// that are still reached in each of their files.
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

// Package store is the storage engine of name servers and object servers. It is an ordered map from
// keys to values that atomic batches change, made of a redo log, a memtable and a B-tree.
//
// # Guarantees
//
//  1. [Store.Update] returns nil only when its batch is durable and the owner's right to write
//     ([Owner]) was checked after that. A batch is one record of the log: after a crash either all
//     of it is there or nothing.
//  2. Readers see a durable state ([Store.View], [Store.Snapshot]). The function of an Update sees
//     the newest state, durable or not. So Update returns the function's error only when everything
//     that the function could have read is durable.
//  3. After a failed write or sync, or when ownership is lost, every call returns fault.Unavailable
//     or fault.Stale. Nothing is retried. There are two exceptions. While the file system is full,
//     writes get fault.NoSpace and reads go on. A damaged page of the tree makes the keys in it
//     unreadable; when a checkpoint has to change that page, writes get fault.Corrupt once the log
//     is full.
//  4. Memory is bounded by two memtables, the tree's cache and the log's queue. Recovery time is
//     bounded by Options.LogBytes.
//  5. A call to the file system that has failed may still take effect later. It destroys nothing
//     then (fsbackend.Quarantine). If punching a hole fails, the store goes on, but [Store.Close]
//     returns an error, so that no later owner inherits the files.
//
// # A write, step by step
//
// Comments in update.go (steps 1 to 6) and checkpoint.go (steps 7 to 10) refer to these numbers.
//
//  1. Update waits while both memtables are full. Then it takes the writer lock and runs its
//     function, which collects changes in a [Tx]. The function reads no files. When it needs a page
//     that is not in memory, Update releases the lock, reads the page, and runs the function again.
//     So a slow mount delays only the updates that need its pages.
//  2. The batch is appended to the log's queue in memory as one record, which gets the next LSN.
//     When the log has no room, the batch waits for it first.
//  3. The changes enter the active memtable. Later updates see them, readers do not. Until here
//     nothing is on disk: a crash loses the batch.
//  4. The log writes all queued records with one write and one fdatasync (group commit). Now the
//     batch is durable. A crash during the write may leave the record or not, but never only a part
//     of it, and never without the records before it.
//  5. The state at the end of the group is published: readers see the batch.
//  6. Update checks that the owner still has its right to write, and returns nil. After a crash,
//     recovery applies the record again.
//  7. When the active memtable or its part of the log is large enough, it is frozen, and an empty
//     memtable takes its place. The checkpointer does the rest in the background.
//  8. Options.Sweep stores the volatile entries, which never go to the tree, elsewhere. After a
//     crash they are still in the log, and Sweep gets them again.
//  9. The other entries are merged into the tree. Its new root is the point of no return. If a
//     crash comes before it, recovery starts from the old root and applies the whole log. If a
//     crash comes later, recovery starts from the new root and skips the records that the tree has.
//  10. After another check of the owner's right, log segments whose records are all in the tree are
//     recycled, and reads use the new tree instead of the frozen memtable. Files of older
//     generations are removed. After a crash in between, the next owner does that. Until the next
//     checkpoint, the store gives unused space back to the file system (tidy.go).
//
// # A full file system
//
// The store keeps a reserve for its checkpoints and its log (reserve.go), makes checkpoints in
// pieces when that is not enough (pieces.go), and can start without new files (resume.go).
//
// # Reads
//
// A read looks for a key in the active memtable, then in the frozen one (while a checkpoint runs),
// then in the tree. Memtables are copy-on-write trees of pointers. The store keeps an O(1) copy of
// the state at the end of each group commit and publishes it when the group is durable. So readers
// never wait for writers.
//
// # Goroutines
//
// The store runs the checkpointer (checkpoint.go), a goroutine that publishes high-water marks
// (highwater.go), and the goroutines of package redolog. Close ends them.
//
// # Lock order
//
// Store.writer > Store.mu > Store.pub. The writer lock is held while an Update function runs, while
// its batch waits for room in the log, and while a memtable is being frozen. The checkpointer never
// waits for the writer lock. mu is also the log's lock. No I/O happens under mu or pub.
//
// The writer lock is a channel of capacity 1, not a sync.Mutex, because it is held during waits:
// the simulated clock of testing/synctest goes on while goroutines wait for a channel. Waiting
// goroutines get the lock in the order in which they came.
package store

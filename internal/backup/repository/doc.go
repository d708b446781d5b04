// Package repository keeps the snapshots of a store in a [backend.Backend]. All that depends on the
// format of the files belongs here, and FORMAT.md describes it. The package does not know what keys
// and values mean: package backup does.
//
// A [Snapshot] has trees. A [Tree] is a sorted map of entries, made of runs: the oldest run has all
// entries, and later runs have the changes. An [Entry] refers to blobs by their numbers. Blobs are
// stored in packs, and the name of a pack says which numbers it covers. So a blob can move to
// another pack, or be put back after damage, and no snapshot changes.
//
// There are two kinds of blobs. Contents are the bytes of objects. Names are all else: the blocks
// of runs, and the pieces of the store's files.
//
// # Guarantees
//
//  1. No file is changed, and no name is used twice.
//
//     Why: a kill cannot tear what a snapshot needs. And the key of a file comes from its name, so
//     a second file with that name would repeat nonces.
//
//  2. A snapshot appears after all that it needs is durable.
//
//     Why: a backup that is killed then leaves only spare packs, which the next backup uses.
//
//  3. A pack is removed only when each of its blobs that a snapshot may need is in another durable
//     pack. A snapshot is removed only when a later one can be restored (prune.go).
//
//     Why: after silent damage, the oldest snapshot may be the only intact one.
//
//  4. Every byte is verified before it is used: with a passphrase by AES-GCM, otherwise by a hash
//     (seal.go). A content must also match the checksum in its entry, both when it is read and when
//     it is healed.
//
//     Why both: the first check only shows that a blob is as it was written. Wrong bytes that a
//     repair has written pass it.
//
//  5. Everything is stored twice, except the contents and their index.
//
//     Why: the store can supply a content again as long as it has the object, but it cannot supply
//     old names. And one lost block of names breaks every snapshot that has its run.
//
//  6. Before a [Writer] relies on a file that has changed since it was written, it reads that file
//     (health.go). A Writer with a rolling check may notice the change up to a day later
//     (rolling_check.go).
//
//     Why: a backup writes only what is new. It would report success for months on top of a pack
//     that somebody has removed.
//
//  7. All state that grows with the number of blobs or packs is in tables of [Repository.Local].
//     After one of these tables has failed, nothing is written or removed.
//
//     Why: a set that cannot be read makes needed blobs look unused.
//
//  8. A write or a removal that has failed harms no snapshot if it happens later (late_removals.go,
//     late_snapshots.go).
//
//     Why: an error may only mean that the backend has not answered in time.
//
// Only the holder of the [Lock] removes or adds files. But anybody may add a [Pin], or a file that
// reports damage to the next backup ([Repository.Note]). A pin protects the snapshots of a reader
// from prunes. A reader without a pin lists the packs again when it finds that a pack has gone.
//
// # Where to start reading
//
// writer.go has the steps of a backup, read.go reads blobs back, and lookup.go finds single
// objects. snapshot.go, tree.go, run.go and pack.go have the format, from the top down. verify.go
// finds damage, and repair.go heals it. prune.go and reclaim.go free space.
//
// # Goroutines and locks
//
// A Lock and a Pin renew themselves until Release. A [Writer] writes some packs in the background
// until Flush. Other goroutines end with the call that started them. The order of locks is
// packer.mu, index.mu, Repository.listing, packList.mu, Repository.mu. The locks of the spill
// tables come last.
package repository

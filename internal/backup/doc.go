// Package backup saves a whole store, with its contents, as a snapshot in a repository. It restores
// all of it into an empty directory, or one bucket into the running store. docs/design/backup.md
// has the design.
//
// # What belongs where
//
//   - This package knows the store: cuts, objects, versions and rights. It decides what is saved,
//     and what a restore does about each object.
//     Its [Finder] gives object servers the bytes that they need for repairs.
//   - Package schedule makes the backups inside a server, and package passphrase reads their key.
//   - Package repository knows the format: snapshots, packs, encryption, prune and repair. Keys and
//     values are only bytes to it.
//   - Package backend stores the files of a repository, in a directory or an S3 bucket.
//   - Package spill keeps the tables that grow with a repository on a local disk.
//   - Package names makes and restores name backups. These have no contents and cannot bring a lost
//     store back: they repair name servers. They use no repository. Their directory is kept by the
//     public package ostor/backups.
//
// Flags and output belong to the commands.
//
// # Guarantees
//
//  1. A snapshot has the names of one cut of each volume (cut.go), taken after the backup began.
//     The store's files, such as the cluster keys and the audit log, are read after that.
//
//     Why the files last: the names may need a key that was added while the backup ran.
//
//  2. A content counts as lost only if the cut has kept the garbage collector from freeing objects
//     until after the failed read.
//
//     Why: otherwise a client may just have deleted the object. The backup would report a false
//     loss, and stop removing old snapshots.
//
//  3. A restore writes through the servers, as a gateway does: first the guard, then the bytes,
//     then the name.
//
//     Why: the restore can then be killed and repeated at any time, and the garbage collector
//     removes what it has left. It also works for any number of servers.
//
//  4. No service starts from a directory whose restore is not finished (restore_target.go).
//
//     Why: clients would take half a store for the whole one.
//
//  5. What is saved, healed or restored is compared with a digest from before the copy (digest.go).
//
//     Why: a checksum that is computed after a wrong read only confirms the wrong bytes.
//
//  6. A snapshot is reported only after a listing of the backend has shown that it can be restored.
//     A backup with [Backup.Every] may rely on listings of the last day.
//
//     Why: a snapshot builds on old packs, and these can disappear while it is made.
//
//  7. A restore puts no version in front of a version that the snapshot lacks, except for a copy
//     that gets the current time (restorer_history.go).
//
//     Why: a lifecycle rule could delete the newer version at once.
//
//  8. No prune removes what a restore or a verification reads, provided that the reader can write
//     its pin to the repository or to the store (pin.go).
//
//     Why: a restore that loses its snapshot leaves half a bucket.
//
// # Where to start reading
//
// backup.go has the steps of a backup, and backup_snapshot.go the steps that make its snapshot.
// backup_pass.go goes once over the names of a volume, and cut.go freezes these names at one
// moment. restore_store.go and restore_bucket.go both use the restorer, which begins in
// restorer.go.
//
// # Goroutines
//
// A cut renews itself until it is closed. A pass and a restorer each have a bounded number of
// workers, which end when the pass or the restore does. No lock is held while another is taken,
// except history.mu around reads of the repository.
package backup

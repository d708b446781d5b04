// Package backups keeps the name backups of a volume in one directory. A name backup has the tables
// of all name servers, but not the contents of objects. It can repair a name server, but cannot
// bring back a lost store. That takes a snapshot of ostor backup, which ../internal/backup makes in
// a repository.
//
// # Files
//
//	2026-12-22T10-00-00Z/               a point in time
//	    volume                          the volume's descriptor: which name server has which names
//	    0800000000000000.all            everything that a name server had then
//	    0800000000000001.changes        what has changed since an earlier backup
//	cluster.key, cluster.key-2, ...     keys of the cluster
//	replaced-keys/                      earlier keys that had the same file names
//	unfinished/                         the files of a run that is in progress or was interrupted
//	lock                                held while a run writes
//
// The file volume is missing if the backup of a name server failed, or if names moved between name
// servers during the run. Such a point in time can restore single name servers, but not all of them
// together. ../nameserver/FORMAT.md describes the backups, and ../internal/control/FORMAT.md the
// descriptor.
//
// # Guarantees
//
//  1. A point in time appears only when all its files are complete, verified and durable. By then,
//     the run has read these files back, and also all earlier files on which they build.
//  2. The time of a point is never earlier than the state in any of its files. So a restore to a
//     certain time never brings changes that were made after it.
//  3. A file is removed only if no remaining point in time needs it. Before that, the newest backup
//     from before the retention limit is read and must be intact.
//  4. The file volume gives each slot to a name server whose file has all names of that slot, even
//     if a move of the slot was not published yet.
//
// # When a run backs up everything
//
// A name server sends only the changes since its last backup, if it still knows that backup, and if
// all files that the changes build on are intact. A run asks for a full backup when the last full
// one is a week old, or when the changes since then add up to its size. So a restore reads at most
// twice as much as the name server had, and a damaged file costs at most one week.
package backups

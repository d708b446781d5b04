// Package fsbackend defines the mount: the few file operations that ostor needs, and their promises
// about durability.
//
// A service keeps everything in files of an [FS]. [NewOS] returns an FS on a directory of the
// operating system, such as a cluster mount or a local disk. The packages below fstest have other
// implementations, for tests. All implementations pass the conformance suite in fstest, which
// checks the promises in these comments.
//
// # Durability
//
// A write that returned is not durable yet:
//
//   - The content of a file is durable once Datasync or Sync of the file returned nil after the
//     write.
//   - A new name, or the removal of a name, is durable once SyncDir of its directory returned nil
//     after the change.
//   - A crash may keep any part of everything else. A write can be torn at any multiple of 512
//     bytes.
//
// After Datasync or Sync failed, the state of all earlier writes is unknown. Do not retry the sync.
// Close the file for good and recover by reading it. After SyncDir failed, any name in the
// directory may be lost, even if a second SyncDir succeeds. See [FinalDirSyncs].
//
// A full disk or quota is the one exception. Some mounts report it only when a file is synced, and
// also for bytes that are overwritten in place. After fault.NoSpace from a write or a sync, all
// bytes that this host wrote to the file since its last successful sync may be lost. Nothing else
// is lost. So write all of these bytes again, then sync. A sync without the writes proves nothing.
//
// # Failed calls
//
// An error may only mean that the mount has stopped waiting. The storage can still perform the
// call, at any later time, also after the process has ended. Such a call is in doubt. Only a
// refusal, such as a full disk or a missing file, says that it will not happen ([MayStillHappen]).
//
// So one rule holds for every call that changes a file or a name: nothing is stored where a call
// that is in doubt could destroy it. A [Quarantine] enforces that within a process. An owner that
// has a call in doubt does not release its lease, so its successor writes new files (see package
// lease).
//
// # Other hosts
//
// Other mounts of the same tree see a new name as soon as its creation returned. When several
// callers on any mounts create the same name, exactly one of them succeeds. So ostor follows two
// rules: one owner writes a file, and a host tells others something new by creating a new name.
//
// File content is different, because every host caches it. A host that has read a page of a file
// may return the old bytes forever after another host changed them, even through a new descriptor.
// This was seen on ceph-fuse. So two rules hold for every read of a file that another host may have
// written:
//
//  1. When the bytes cannot prove that they are the newest, use [File.ReadUncachedAt], or
//     [ReadFile] for a small file. Examples are the end of a log, a ring of roots and a small
//     record.
//  2. When a checksum that is stored elsewhere proves that the bytes are the newest, read as usual.
//     Examples are a page of a tree and a block of an object. Read again with ReadUncachedAt before
//     you report damage.
//
// # Names
//
// A name is a slash-separated path below the root of the FS. It has no leading slash and no "." or
// ".." parts. "" is the root directory.
//
// # Errors
//
// errors.Is finds fs.ErrNotExist, fs.ErrExist, syscall.EIO and so on in every error. A full disk
// matches both syscall.ENOSPC and fault.NoSpace.
//
// # macOS
//
// Clusters run on Linux. On macOS, NewOS accepts only local disks, because a program cannot bypass
// the cache of a network file system there.
package fsbackend

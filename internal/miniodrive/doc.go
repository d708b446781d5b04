// Package miniodrive reads the single drive of a stopped MinIO, or a folder of plain files: its
// buckets, their settings and objects, and its users. Package migrate copies what it returns.
//
// FORMAT.md describes the files. That knowledge comes from MinIO's design documents and from files
// that MinIO has written. The package has none of its code.
//
// # Rules
//
//  1. Only [Key.Remove] changes the drive.
//
//     Why: users must be able to go back by starting MinIO again.
//
//  2. A reader returns the last bytes of a block only after their hash has matched.
//
//     Why: the copy is complete with its last byte, and nobody checks it against the drive again.
//
//  3. An error about one object is in [Version].Err, or comes from its reader, and [IsUnreadable]
//     accepts it. All other errors, such as a missing permission, end the walk.
//
//     Why: users may choose to skip unreadable objects. That must not skip a whole drive because
//     the process runs as the wrong user.
//
//  4. Memory does not depend on the number of objects. A large directory is read several times.
//
//  5. Each parser has a list of what it knows, and reports all other files, fields and entries: see
//     [Drive.Leftovers].
//
//     Why: users delete the drive after the import, and MinIO's formats are not documented.
//
// A [Drive] is safe for concurrent use. [Drive.Keys] reads ahead on a few goroutines, which end
// before it yields.
package miniodrive

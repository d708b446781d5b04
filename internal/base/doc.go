// Package base groups small parts that know nothing of S3, servers or stores. A package belongs
// here if several parts of ostor use it, and it would be as useful in another program.
//
//   - Work: worker runs background jobs, pause waits and repeats, together runs steps at the same
//     time, fair orders requests, hold lets them wait for a service, cache keeps results, timeslice
//     lets a remote caller pace long work, and stall gives up on a file system that hangs.
//   - Transfers: readahead sizes reads, frames has large buffers, socket sends small messages,
//     sendbuffer bounds what the kernel keeps for a slow reader, inprocess needs no connection,
//     and hostdisk has temporary files and the figures of a file system.
//   - Integrity: checksum, verified (bytes that have matched one), setsum (compares large sets),
//     invariant, and atomicfile, which writes a file of a host whole or not at all.
//   - Safety: outbound guards connections to addresses that customers choose, and passwordcost sets
//     the work of hashing a password.
//   - The system: mountinfo reads the kernel's table of mounts, goruntime adjusts the Go
//     runtime to the load, systemd notifies the service manager, and listeners passes sockets from
//     one process to the next.
package base

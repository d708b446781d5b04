// Package move copies the store of a cluster to another directory while clients work, and then
// lets the copy take its place. It works on files only. Its caller restarts and stops the servers.
//
// A server writes only the files of one generation, its home generation. The files of earlier
// generations are sealed: they can lose free blocks or be removed, but the bytes in use never
// change. So a copy of a sealed file stays valid, and no modification time is needed to know that.
//
// # Rules
//
//  1. While the store has a [Record], a server that starts begins a new home generation. So a
//     restart seals all that the server has written.
//
//  2. A file that can be sealed gets its real name in the copy only if the original was sealed
//     before it was read, and after the copy was synced and read back. Until the move is done,
//     other copies of such files have the suffix ".open".
//
//     Why the suffix: the last step can fail, and the cluster then goes on. It changes these files
//     and seals them later. Their outdated copies must not pass for copies of the sealed files.
//
//  3. The copy lies in a subdirectory until the move is done. So no program takes it for a store.
//
//  4. The last step begins when all servers have released their leases. It takes the directory of
//     volumes away from the old store, and then checks that no server was claimed meanwhile.
//
//     Why in this order: a process that claims a server later finds no volume, and cannot serve.
//     That also holds for releases that know nothing of moves.
//
//  5. The move is done when the empty file move.done exists. Until then, the move can be cancelled,
//     and only the old store can serve. Afterwards the move can only be completed, and only the new
//     store can serve.
//
// FORMAT.md describes the files. Only one goroutine may use a [Move], and its methods wait for the
// goroutines that they start. A lock on a file of the old store keeps two moves apart.
package move

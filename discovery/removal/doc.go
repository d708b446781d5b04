// Package removal removes object servers from a volume while clients read and write. [Server] does
// it for one object server. [Volume] removes a whole volume. [Balance] moves objects in the same
// way, from full object servers to those that were added later.
//
// # Steps
//
//  1. The volume's descriptor marks the server as leaving. Gateways place no new objects there.
//  2. Each object that a name refers to is copied to another server of the same storage class. Then
//     the name server replaces the link (ReplaceLink).
//  3. The name servers refuse guards for the server, so no new name can refer to it. Running writes
//     may finish for a while (RefuseGuards).
//  4. When nothing refers to the server any more, it is removed from the descriptor.
//  5. The server's process stops, and its files are deleted ([DeleteFiles]).
//
// The package keeps no state of its own. What is left to do follows from the descriptor and from
// the link index of the name servers. So a removal can be interrupted at any time, and the next
// call continues it.
//
// # Invariants
//
//  1. Before a name gets a new link, the bytes behind it are durable, and have the length and the
//     checksum of the old ones. The old bytes are deleted only when the collector of the name
//     server finds that nothing refers to them.
//  2. Before a server is removed from the descriptor, every name server has refused guards for it
//     and had no reference to it. If the descriptor has changed since the first answer, all name
//     servers are asked again. No reference can appear later, because it would begin with a guard.
//  3. The order to refuse guards is durable in each name server, and carries the epoch of the
//     descriptor. So neither a restart nor a late call of an interrupted removal can change the
//     result of a later order.
//  4. A server's files are deleted only after it was removed from the descriptor,
//     [discovery.MarkLeft] has recorded that, and its last owner has stopped or lost its lease.
//  5. The id of a removed server stays reserved for ever, because old backups and late requests can
//     contain it.
//
// # What can go wrong
//
//   - A gateway was frozen for minutes and continues a write. If its guard exists, the server stays
//     until the write has ended. Otherwise the guard is refused, and the gateway stores the object
//     on another server. After the removal, name servers refuse guards for servers that the volume
//     does not have (HasObjects in package nameserver).
//   - Slots move to another name server meanwhile. The source keeps the link index of moved slots
//     for some minutes, so one of the two always reports a reference. A move also changes the
//     descriptor, which makes the proof of invariant 2 begin again.
//   - A name server is restored from a backup. It answers with fault.Precondition until an
//     administrator has confirmed the names. The removal ends with this error. The restored names
//     have the old links of objects that have moved. Package fsck finds the copies by their ids
//     (relocate.Lineage), even when the old server is gone.
//   - Two administrators remove the same server. Both copy objects, and the name server accepts one
//     copy of each. The other copy becomes garbage.
//   - One administrator cancels a removal and another one begins it again. Both change the
//     descriptor, so the first proof does not count any more (invariant 2).
package removal

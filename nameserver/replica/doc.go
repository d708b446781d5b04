// Package replica keeps the small records of a name server, its buckets and service records, on two
// name servers. So clients can read and change them while one of the two is down.
//
// The name server to which the records belong is the home. Its partner is the next name server of
// the volume. Each of them has a [Member]. One member is the primary, which answers requests. The
// other one is its backup, or has no valid copy.
//
// # Terms
//
// A term is a period in which both members have all records. It begins when the primary has copied
// everything to its partner. During the term, each change becomes durable at the backup first, and
// then at the primary.
//
// Either member can end the term: the primary when the backup does not answer, the backup when it
// hears nothing from the primary. The member that ends the term continues alone, and the copy of
// the other one is not valid any more. Then it copies its records to its partner again, and the
// next term begins.
//
// Both members may try to end a term at the same time. A file on the mount decides which of them
// has ended it, because a name can be created only once (terms.go).
//
// A member that stops on purpose tells its partner. The partner then ends the term for the first
// request, without a timeout. If no request comes before the member is back, the term goes on. So a
// cluster that stops as a whole keeps both copies (leave.go).
//
// A former process of a member, which has lost the name server to a new process, can still end a
// term on the mount. It cannot store that it has done so. So members look for the file that ends
// their term after a start, and now and then. If a primary finds after a start that its backup has
// a change that it lacks itself, it ends the term in favour of the backup.
//
// # Invariants
//
//  1. An acknowledged change is durable at the primary, and during a term at the backup too.
//  2. For each read, a primary first reads the records, and then asks the backup whether it still
//     follows. It replies only if the backup agrees, if it has ended the term itself, or under
//     invariant 6. A backup that takes over stops agreeing before it changes any record. So a
//     primary that was frozen for a while does not reply with old records. This does not depend on
//     clocks.
//  3. A member is alone only after it has ended the last term of which its partner may know, or if
//     there was no such term. There is one exception: a home that was restored from a backup, or
//     that has old files, is alone when its partner has no valid copy. A member stores that it is
//     alone before it answers requests.
//  4. The file that marks the beginning of a term is durable before a backup follows the primary.
//     If the files of a member are replaced by an old copy, the member finds a later term on the
//     mount. It then does not use its records, with the exception in invariant 3.
//  5. A member with an incomplete copy has the role none, so the copy is not used.
//  6. While its partner is silent, a member may answer a read if the mount shows afterwards that
//     the term has not ended. That is safe because no change is acknowledged without this member
//     until the term ends. A backup shows the keys of the last change only if the primary has
//     confirmed that it has stored that change too. Otherwise the primary could end the term
//     without a change that a client has read (silent.go, doubt.go).
//  7. While a primary's lease waits for a renewal, the primary does not ask whether its backup
//     still follows. Otherwise a process whose mount hangs would answer no request, and still keep
//     the backup from taking over.
//
// In addition, each reply comes after a check of the owner's deadline, as everywhere (package
// lease).
//
// # Goroutines
//
// Member.maintenanceJob checks whether something has to be done, four times per failover timeout
// (Options.Patience). Member.ask asks the backup whether it follows, once for all readers that
// wait. Member.termJob and, on CephFS, Member.capabilityJob poll the mount now and then. Close
// waits for all of them.
//
// # Locks
//
// Member.busy comes first. It is held while a change, a page of a copy or a new role is written,
// including I/O and calls to the partner. The partner locks its own busy for such a call only if it
// does not answer requests. So the two members cannot wait for each other. Member.mu is held for
// short moments.
package replica

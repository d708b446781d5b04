// Package replicaorder defines an order for the versions of a key, and for the changes of one
// version. Stores that replicate to each other agree on this order. Gateways send and receive it,
// and name servers apply it in the same atomic step as the write (docs/design/replication.md).
//
// # Rules
//
//  1. Every version has a [Position], and its replicas have the same one. A replica becomes the
//     current version only if its position is after the position of the current version.
//
//     Why: two stores get the same versions in different orders.
//
//  2. A client's write always becomes the current version. So it gets a position after the version
//     that it replaces, even if the clock says otherwise.
//
//     Why: the replaced version may come from a store whose clock is ahead.
//
//  3. Among the replicas of one source bucket, a higher version id wins whatever the times are.
//
//     Why: the source did not apply rule 2 to versions that were written before its replication
//     rule, or by a release before 0.6.0. A lower id does not always lose, because a source that
//     was restored from a backup gives out lower ids again.
//
//  4. A replica repeats an earlier one only if it has the same writer and the same content.
//
//     Why: a client could otherwise claim the identity of a version that has not arrived yet, and
//     the real version would be dropped.
//
//  5. A time that is more than [MaxClockSkew] in the future is ignored.
//
//     Why: a wrong clock or a forged header must not keep later writes out for years.
//
// A [Stamp] does for the tags, locks and ACL of a version what a position does for the version.
//
// The package has no state and no goroutines. gateway/FORMAT.md describes the bytes of its
// attributes.
package replicaorder

import "time"

// MaxClockSkew is how far the clocks of two stores can differ while they accept each other's
// signatures.
const MaxClockSkew = 15 * time.Minute

// IsPlausible reports whether t can come from a store with a working clock, because it is at most
// MaxClockSkew after now.
func IsPlausible(t, now time.Time) bool { return !t.After(now.Add(MaxClockSkew)) }

// formatOrder is the first byte of all attributes of this package.
const formatOrder = 1

// Package account stores accounts, their users and their access keys, and turns an access key into
// a credential. The records are below "/u/" of the service bucket, on one name server (FORMAT.md).
//
// # Names
//
// Some released names of this package differ from the terms of IAM and of the manual. A [User] is
// whoever has a record of the kind "user", so it can be a whole account:
//
//	account, root user   a User whose Owner is 0. Its id is the id of the account
//	IAM user, role       a User whose Owner is the account. [Accounts.Principals] lists them
//	key set              a [KeySet]: a named set of application keys of a User
//	operator group       a [Group]
//
// [Accounts] stores all of these. Despite its name, the field User.Accounts lists key sets. In
// credentials and requests, the field Member is the IAM user or role within the account.
//
// The operator changes one record at a time, with the methods of [Accounts]. Customers change
// several entities at once, through package iam and a [Tx]. Both change the same records.
//
// A user has an id, a unique e-mail address, flags, and at most two access key pairs. A generated
// access key begins with the id of its user, so the gateway finds the record without an index.
// Secrets are encrypted with the cluster key: a copy of the name server's files does not reveal
// them.
//
// Users can have policies (rights.go, entity_rights.go) and temporary keys (session.go). Three
// files begin with numbered rules: tx_commit.go for commits, session_end.go for revoking temporary
// keys, and key_lock.go for keys that the operator disables.
//
// # Guarantees
//
//   - A change is stored only if the record still has the epoch at which it was read. When two
//     callers change a user at the same time, no change is lost.
//   - A change is durable when its method returns nil. After fault.Unavailable it may have happened
//     or not.
//   - Every gateway refuses a revoked key, and the keys of a disabled or deleted user, after at
//     most [MaxTTL]. A gateway that cannot reach the name server marks its credentials as stale.
//   - Disabling a user or an access key ends its temporary keys for good. Enabling the user or the
//     key again does not bring them back.
//   - The owner of a bucket is never deleted.
//
// # Concurrency
//
// [Accounts] is safe for concurrent use. Lookups of the same key that miss the cache share one
// read, which runs in a goroutine for at most lookupTimeout. A request that the gateway holds until
// the name server is back makes a read of its own. The cluster keys are read in another goroutine,
// which ends when the mount answers. Each cache has its own lock. No two locks are held together,
// and none during I/O.
package account

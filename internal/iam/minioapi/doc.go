// Package minioapi answers the part of MinIO's admin API that `mc admin info`, `user`, `group`,
// `policy`, `accesskey` and `mc quota` use. It is a translation to package iam, which decides about
// rights. It follows the requests and replies of mc and MinIO on the wire, and has none of their
// code.
//
//	MinIO              ostor
//	root user          the root user of the caller's account
//	user               a user with an access key that equals their name
//	service account    an application key
//	policy             a managed policy: the translation by package miniopolicy, and its source
//
// # Rules
//
//  1. A call changes everything that it names, or nothing.
//
//     Why: `mc admin policy set` detaches some policies and attaches others. Half of that could
//     leave a user without a Deny.
//
//  2. Each step asks for its action of IAM. Policies also see MinIO's action for the call, as
//     miniopolicy.CallKey, and a Deny of that action refuses the call.
//
//     Why both: a Deny of iam:CreateAccessKey must hold for mc too. And MinIO's actions do not
//     match IAM's, so a translated policy needs the call to allow no more than its original.
//
//  3. A name finds an entity only in its own letter case.
//
//     Why: in MinIO, Bob and bob are two users. Adding Bob must not replace the secret of bob.
//
//  4. Rights that MinIO has no word for are shown as policies with a colon in their name. A removal
//     that would leave such rights in place is an error.
//
//     Why: mc would show a user without policies, or report a success, while the user keeps access.
//
//  5. One key derivation runs at a time, and waiting accounts are served in turn
//     (derive_limiter.go). A caller who may manage nothing is refused before any derivation.
//
//     Why: an encrypted body takes 64 MiB to open. A few dozen at once could exhaust a gateway's
//     memory.
//
// The package has no goroutines. The gateway authenticates the caller.
package minioapi

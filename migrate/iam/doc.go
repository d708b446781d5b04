// Package iam brings the users, groups, policies and access keys of a MinIO server to ostor, so
// that applications go on with the keys that they have.
//
// [Read] reads the file of "mc admin cluster iam export". [Import] makes what is missing with the
// management API. All users become users of the account that owns the copied buckets, because in
// MinIO all users share the buckets:
//
//	MinIO                                    ostor
//	user                                     user with the same name and access key
//	group with policies                      operator group
//	policy of users                          operator group, which these users join
//	service account of a user                key set of the user, also with a policy
//	service account of the root user         user with its policy, or with all rights
//
// # Guarantees
//
//   - An existing user of ostor is changed only if they belong to that account and have their
//     imported access key. Any other user with one of the access keys or names stays as they are.
//   - Each access key that cannot use the account's buckets afterwards counts as failed, unless it
//     is left out on purpose. A key that the account's root user has already, such as MinIO's root
//     key, stays with the root user.
//   - Import is repeatable: what is there already stays as it is, unless [Options].Update is set.
//   - Nobody gets more rights than in MinIO. Some parts of policies cannot be translated. An Allow
//     leaves them out, and a Deny becomes broader. The [Report] says so.
//   - A key that MinIO refuses, or may refuse, is left out or disabled. The Report says why.
//   - A dry run, or [Check], finds what is beyond the limits of ostor.
//   - Errors and reports have no secret keys.
//
// The package has no goroutines. internal/iam/miniopolicy says how the two policy languages differ.
package iam

// Package adminpolicy decides what an administrator may do. It has the actions of management, and
// the ready-made roles. Package policy evaluates the policies, as it does for S3.
//
// # Rules
//
//  1. An administrator is a system account, or somebody to whom the operator has given a role. No
//     policy makes anybody an administrator.
//
//     Why: customers write policies, and those from MinIO often allow admin:*.
//
//  2. The caller's policies must allow the action. A system account without policies may do
//     everything.
//
//  3. Roles are an upper limit. Policies can take rights from somebody with a role, but add none.
//
//     Why: a person from single sign-on is a user in an account, whose other users may be allowed
//     to write that person's policies.
//
//  4. A change that concerns an administrator also needs [ManageAdministrators].
//
//     Why: otherwise the right to give a customer a key, or to take a policy from a customer, would
//     be the right to become a system account.
//
//  5. No role has an action that leads to objects or to a secret key of an existing account.
//
//     Why: support staff and monitoring get these roles. The comments in actions.go say what each
//     of the other actions can lead to.
//
// The package has no goroutines and no locks.
package adminpolicy

// Package admin manages users, buckets, limits and settings.
//
// [Manager.Handler] serves the management API: JSON under [Prefix], with an OpenAPI document. The
// commands use the same API, either through an endpoint or in their own process (ostor-s3-admin).
// legacy.go serves the older API, whose requests have ?ostor-... parameters, with the same
// functions.
//
// The API's names differ from those of the manual. A [User] is a whole account, an IAM user or a
// role, and an [Account] is a key set of a user.
//
// # Guarantees
//
//   - The package authenticates nobody. Its caller either names an administrator with [WithRights],
//     or is trusted because it can read the files of the cluster. Only [RequestsPath] also serves
//     customers, whom the caller names with [WithScope].
//   - Each operation needs certain actions (actions.go). It checks them against the administrator's
//     policies before it reads or changes anything (permit.go).
//   - A change is durable when its reply has status 2xx.
//   - A change can name the version that it is based on (If-Match). Without that, the last change
//     wins, and changes of different fields never undo each other.
//   - Lists come in pages. No call needs memory for all users or all buckets.
//   - Replies have a secret key only when it was just made, unless [Options].Secrets is set.
//
// # Goroutines and locks
//
// Requests that read the mount do it in a goroutine, and do not wait for it when the mount hangs
// (mount.go). These goroutines end when the mount answers, and their number is bounded. The lock
// latest.mu is never held during I/O.
package admin

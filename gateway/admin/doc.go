// Package admin manages users, buckets, limits and settings.
//
// [Manager.Handler] serves the management API: JSON under [Prefix], with an OpenAPI document. The
// commands use the same API: through an endpoint, or in their own process (ostor-s3-admin).
// legacy.go serves the older calls with ?ostor-... parameters by the same functions.
//
// # Guarantees
//
//   - The package authenticates nobody. Its caller names an administrator with [WithRights], or can
//     read the files of the cluster. Only [RequestsPath] is for others too, with [WithScope].
//   - Each operation has actions (actions.go), about which it asks the administrator's policies
//     before it reads or changes anything (permit.go).
//   - A change is durable when its reply has status 2xx.
//   - A change can name the version that it is based on (If-Match). Without that, the last change
//     wins, and changes of different fields never undo each other.
//   - Lists come in pages. No call needs memory for all users or all buckets.
//   - Replies have a secret key only when it was just made, unless [Options].Secrets is set.
//
// # Goroutines and locks
//
// Requests that read the mount do it in a goroutine, and do not wait for it when the mount hangs
// (mount.go). These goroutines end when the mount answers, and their number is bounded. latest.mu
// is never held during I/O.
package admin

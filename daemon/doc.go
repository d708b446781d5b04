// Package daemon starts and stops ostor's servers in a process: it opens the mount, finds out which
// host this is, owns a service, opens its server, answers calls, and exports metrics. The commands
// use it, and so does package ostor, which runs a whole cluster in one process. A tool can also
// connect to a running server ([Env.DialName]), or own a stopped one ([Env.WithName]).
//
// A service starts in this order: its lease is acquired, its server recovers, its listener opens,
// and last its address is published. [Service.Stop] goes the other way: replies end, the server
// drains and makes a checkpoint, the lease is released, the host-local lock is dropped.
//
// A feature of a running process has its own package, and this package only starts and stops it:
//
//   - internal/observe: metrics, background jobs, the access log, ostor trace and the overview
//   - internal/ops: changes of a cluster, the records of damage, and the key management service
//   - internal/space: used and free space
//   - internal/miniodrive: a store in a drive of MinIO, and its bucket directories
//
// forwards.go has the released names of this package whose code is in one of those packages.
//
// # Goroutines
//
// Each [Service] has goroutines for its lease, its server and its listener; Stop waits for them. A
// gateway has goroutines for its listeners and its background jobs, which end with its Shutdown.
// The listener of [Metrics] ends with its Close. [RunAgent] waits for the agent and its child
// processes.
//
// A goroutine that reads the mount for a metric, or watches the mount, ends when its context ends
// or its read returns. Nothing waits for such a goroutine, because a mount can hang. A file that
// serving does not need, such as the access log, can hang too. Package stall puts a timeout on each
// use of such a file.
package daemon

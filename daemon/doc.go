// Package daemon starts and stops ostor's servers in a process: it opens the mount, finds out which
// host this is, owns a service, opens its server, answers calls, and exports metrics. The commands
// use it, and so does package ostor, which runs a whole cluster in one process. A tool can also
// connect to a running server ([Env.DialName]), or own a stopped one ([Env.WithName]).
//
// A service starts in this order: its lease is acquired, its server recovers, its listener opens,
// and last its address is published. [Service.Stop] goes the other way: replies end, the server
// drains and makes a checkpoint, the lease is released, the host-local lock is dropped.
//
// Changes of a running cluster are in internal/ops/maintain: slots, growth, removal and key
// rotation. The functions for them in this package only forward.
//
// jobs.go publishes the background jobs of a process, and asks a cluster for all of them.
//
// # Goroutines
//
// Each [Service] has goroutines for its lease, its server and its listener; Stop waits for them. A
// gateway has goroutines for its listeners and its background jobs, which end with its Shutdown.
// The listener of [Metrics] ends with its Close. [RunAgent] waits for the agent and its child
// processes.
//
// A goroutine that reads the mount for a metric, or watches it, ends with its context or its read.
// Nothing waits for it, because a mount can hang. The same holds for the files of settings that
// serving does not need, such as the access log: they are used through package stall.
package daemon

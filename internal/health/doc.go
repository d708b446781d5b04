// Package health has all checks of a store, and the advice for each problem. ostor status, the
// management API, the console, the metrics and the alerts show its verdict under the same ids.
//
// [Judge] is a pure function from [Facts] to a [Verdict]. A check is a [Row] in the table [Checks].
// Package survey gathers the facts from the mount and from the processes, and package maintenance
// stores what operators have announced.
//
// The verdict follows four rules:
//
//  1. Planned work is a note and no problem, until it takes too long (planned.go).
//
//     Why: an operator who is woken by each handover stops believing the status.
//
//  2. One cause is one problem. The first check that blames a host also covers the servers, the
//     gateways and the replica of that host. A symptom is reported only while no cause is known.
//
//  3. Maintenance turns the problems of a host into notes, unless clients may be affected.
//
//  4. Advice gets its commands from [Environment.Command], which quotes each argument. No text is
//     substituted in advice once it is built.
//
//     Why: names of hosts and directories are other people's text, and advice is pasted into a
//     root shell.
//
// The package does no I/O, and has no goroutines and no locks.
package health

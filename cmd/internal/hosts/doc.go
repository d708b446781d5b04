// Package hosts does the work of ostor cluster: it takes a host into a cluster and out of it, and
// moves the store. It combines the steps of package provision with checks, choices and systemd.
//
// Each command first looks at the host and the store, and returns a [Plan] with the steps that are
// missing. Planning leaves nothing behind, so a dry run is a plan that nobody runs. No file records
// the progress: after a kill, the next plan finds what is done. That needs three rules:
//
//  1. A host becomes a member after its store is complete, and before it gets a replica that others
//     could ask. A replica looks for proofs only in the store of its host's membership.
//  2. The agent stops before its certificate or its settings change, so that no kill leaves it
//     running with old ones.
//  3. A host gives up its membership last, because that names the store for the next attempt.
//
// A step waits for the goroutines that it starts. A lock on the directory of the settings keeps two
// plans from running on one host at a time.
package hosts

// Package hosts does the work of ostor cluster: it takes a host into a cluster and out of it, and
// moves the store. It combines the steps of package provision with checks, choices and systemd.
//
// Each command first inspects the host and the store, and returns a [Plan] with the steps that are
// missing. Planning leaves nothing behind, so a dry run is a plan that nobody runs. No file records
// the progress: after a kill, the next plan finds out what is already done. That needs three rules:
//
//  1. A host becomes a member after its store is complete, and before it gets a replica that other
//     hosts could ask. Clients log in to a replica by creating a file in the store, and the replica
//     looks for that proof only in the store that its host's membership names.
//  2. The agent stops before its certificate or its settings change, so that no kill leaves it
//     running with old ones.
//  3. A host gives up its membership last, because the membership tells the next attempt where the
//     store is.
//
// A step waits for the goroutines that it starts. A lock on the directory of the settings keeps two
// plans from running on one host at a time.
package hosts

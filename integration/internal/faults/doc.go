// Package faults has the table of the faults of a cluster. integration/faults runs it on the
// simulator, and integration/clusterfs on real file systems.
//
// Each fault is a [Row] of the table. [Site.Try] takes a row through these steps:
//
//  1. It chooses the busiest host as the victim, and starts the clients of package workload.
//  2. It causes the fault.
//  3. ostor status, its exit code, the console and an alert must report the fault as the manual
//     says (package promise).
//  4. If the fault costs the victim its servers, the other hosts must take them over, but only
//     after the leases have ended. They must then serve all data without the victim.
//  5. It repairs the fault, as ostor status advises. The victim's former servers must exit.
//  6. All must be well again, and the history of each key must be linearizable.
//
// The clients retry no request, and no request to a gateway that the fault spares may fail. Each
// step under load leaves a report with the longest time that a client has waited.
//
// To add a fault, add a row to table.go, and run `make faults FAULTS=NAME` and `make docs`.
//
// The package has no goroutines.
package faults

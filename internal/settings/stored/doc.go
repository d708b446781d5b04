// Package stored keeps the settings of a cluster in its store, and compares them with the settings
// with which the hosts run.
//
// The values are in the file of discovery.Settings. [Store.Check] accepts a change only if every
// host could use it, as far as the store shows that. Each agent publishes a [Report] when it
// starts, and a [State] finds the hosts that differ or that still need a restart.
//
// A report is only a hint. So it is not synced, and a report that cannot be read counts as missing.
// The package has no goroutines or locks.
package stored

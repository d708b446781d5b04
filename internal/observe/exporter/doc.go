// Package exporter turns the statistics of servers, agents and the mount into metrics for
// Prometheus. The servers keep their own counters, and do not know Prometheus. A new metric is a
// row in a table of this package. `make docs` then adds it to docs/reference/metrics.md.
//
// The package has no goroutines and no locks. Its collectors that read the mount are
// [metrics.Slow].
package exporter

// Package metrics has the parts from which a process builds its endpoint for Prometheus: samples,
// collectors that keep answering while the mount hangs, the metrics of an agent's children, and the
// check of the token. It knows no server. Package exporter has the metrics of the servers.
//
// # Goroutines
//
// [Slow] and [Space] each read the mount in at most one goroutine, which ends with its read.
// Nothing waits for it, because a mount can hang.
package metrics

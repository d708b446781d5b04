// Package report carries facts from processes to a survey, and exports the survey's verdict on the
// health of the store to Prometheus.
//
// A process describes itself in one typed value, a [health.Process], which its [Sources] fill. The
// value travels as JSON in the reply to the call METRICS. An agent forwards the metrics of its
// services, and so forwards their values too. Processes before 0.6.0 send no such value, so
// earlier.go builds one from their metrics.
//
// Sources has one lock, which it does not hold while it calls a source. The Prometheus collector of
// the verdict reads the mount in a goroutine, because the mount may hang. See [metrics.Slow].
package report

// Package report carries facts from processes to a survey, and the verdict on to Prometheus.
//
// A process describes itself in one typed value, a [health.Process], which its [Sources] fill. The
// value travels as JSON in the reply to the call METRICS. An agent forwards the metrics of its
// services, and so forwards their values too. Processes before 0.6.0 send no such value, so
// earlier.go builds one from their metrics.
//
// Sources has one lock, which it does not hold while it calls a source. The collector of the
// verdict has the goroutine of a [metrics.Slow].
package report

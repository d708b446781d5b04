// Package report carries facts from processes to a survey, and the verdict on to Prometheus.
//
// A process describes itself in one typed value, a [health.Process], which its [Sources] fill. The
// value travels as JSON in the reply to the call METRICS, so an agent passes on the values of its
// services without more code. Processes before 0.6.0 send no such value: earlier.go makes one from
// their metrics.
//
// Sources has one lock, which it does not hold while it calls a source. The collector of the
// verdict has the goroutine of a [metrics.Slow].
package report

package exporter

import (
	"github.com/prometheus/client_golang/prometheus"

	"ostor/internal/observe/metrics"
)

// metric is a row in a table of metrics. It takes one value from statistics of the type S.
type metric[S any] struct {
	name string
	kind prometheus.ValueType
	help string
	get  func(*S) float64
}

const (
	counter = metrics.Counter
	gauge   = metrics.Gauge
)

// samples returns the values of a table's metrics, taken from s. Their names begin with prefix.
func samples[S any](prefix string, table []metric[S], s *S) []metrics.Sample {
	all := make([]metrics.Sample, len(table))
	for i, m := range table {
		all[i] = metrics.Sample{Name: prefix + m.name, Help: m.help, Kind: m.kind, Value: m.get(s)}
	}
	return all
}

func number[N int | int64 | uint64](n N) float64 { return float64(n) }

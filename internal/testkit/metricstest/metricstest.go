// Package metricstest reads the metrics of a collector for tests.
package metricstest

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// Values returns the value of the first series of each gauge and counter of a collector.
func Values(t *testing.T, c prometheus.Collector) map[string]float64 {
	t.Helper()
	reg := prometheus.NewRegistry()
	reg.MustRegister(c)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]float64{}
	for _, f := range families {
		first := f.GetMetric()[0]
		// A metric is either a gauge or a counter, and the value of the other kind reads as 0.
		all[f.GetName()] = first.GetGauge().GetValue() + first.GetCounter().GetValue()
	}
	return all
}

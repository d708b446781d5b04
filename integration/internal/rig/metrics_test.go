package rig

import (
	"testing"
)

// Sum adds only the series with exactly this name and with all given labels. Neither requests_total
// nor the label opcode may match.
func TestMetricsSum(t *testing.T) {
	metrics := MetricsIn(t, `# HELP requests How many.
requests{code="200",op="get object"} 1
requests{code="500",op="get object"} 2
requests{opcode="200"} 4
requests_total 8e+00
`)
	for _, c := range []struct {
		labels []string
		want   float64
	}{
		{nil, 7},
		{[]string{`code="200"`}, 1},
		{[]string{`op="get object"`, `code="500"`}, 2},
	} {
		if got := metrics.Sum("requests", c.labels...); got != c.want {
			t.Errorf("with the labels %q: got %v, want %v", c.labels, got, c.want)
		}
	}
}

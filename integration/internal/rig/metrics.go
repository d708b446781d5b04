package rig

import (
	"slices"
	"strconv"
	"strings"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// Metrics has the value of each series, by its name with labels, such as `requests{code="200"}`.
type Metrics map[string]float64

// MetricsAt returns the metrics that a program serves with --metrics unix:SOCKET. It retries after
// a failure, because on a very busy machine the program can time out while it gathers them.
func MetricsAt(t T, socket string) Metrics {
	t.Helper()
	var text string
	Wait.For(t, "the metrics", func() (err error) {
		text, err = harness.Metrics(socket)
		return err
	})
	return MetricsIn(t, text)
}

// MetricsIn reads the text format of Prometheus.
func MetricsIn(t T, text string) Metrics {
	t.Helper()
	metrics := Metrics{}
	for line := range strings.SplitSeq(text, "\n") {
		space := strings.LastIndexByte(line, ' ')
		if space < 0 || strings.HasPrefix(line, "#") {
			continue
		}
		value, err := strconv.ParseFloat(line[space+1:], 64)
		must.Succeed(t, err)
		metrics[line[:space]] = value
	}
	return metrics
}

// Sum adds up those series of a metric that have all the given labels. A label looks like
// `code="200"`.
func (m Metrics) Sum(name string, labels ...string) float64 {
	var sum float64
	for series, value := range m {
		seriesName, seriesLabels, _ := strings.Cut(series, "{")
		// The leading comma keeps the label code="200" from matching opcode="200".
		lacks := func(label string) bool { return !strings.Contains(","+seriesLabels, ","+label) }
		if seriesName == name && !slices.ContainsFunc(labels, lacks) {
			sum += value
		}
	}
	return sum
}

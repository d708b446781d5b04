package chart

import (
	"strings"
	"testing"
)

// TestOldMetricNames checks that turning the old metric names off reaches the configuration file,
// although the value is false.
func TestOldMetricNames(t *testing.T) {
	t.Parallel()
	const want = " old-metric-names: false\n"
	if !strings.Contains(render(t, "settings: {old-metric-names: false}"), want) {
		t.Errorf("no manifest has %q", want)
	}
}

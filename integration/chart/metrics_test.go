package chart

import (
	"strings"
	"testing"
)

// TestOldMetricNames checks that a setting with the value false reaches the configuration file.
func TestOldMetricNames(t *testing.T) {
	t.Parallel()
	const want = " old-metric-names: false\n"
	if !strings.Contains(render(t, "settings: {old-metric-names: false}"), want) {
		t.Errorf("no manifest has %q", want)
	}
}

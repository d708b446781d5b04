package chart

import (
	"strings"
	"testing"
)

// TestOldMetricNames checks that old-metric-names: false reaches ostor's configuration file. A
// template could easily drop a setting with the value false as empty.
func TestOldMetricNames(t *testing.T) {
	t.Parallel()
	const want = " old-metric-names: false\n"
	if !strings.Contains(render(t, "settings: {old-metric-names: false}"), want) {
		t.Errorf("no manifest has %q", want)
	}
}

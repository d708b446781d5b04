package chart

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// TestOldMetricNames checks that a switch which is off reaches the configuration file.
func TestOldMetricNames(t *testing.T) {
	t.Parallel()
	files := render(t, map[string]any{"settings": map[string]any{"old-metric-names": false}})
	const want = " old-metric-names: false\n"
	if !strings.Contains(strings.Join(slices.Collect(maps.Values(files)), "\n"), want) {
		t.Errorf("no manifest has %q", want)
	}
}

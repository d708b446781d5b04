package config

import "testing"

// TestOldMetricNames checks that old-metric-names is on by default, and that turning it off causes
// no warning.
func TestOldMetricNames(t *testing.T) {
	// A nil pointer stands for the default, which is on.
	if c, _, err := load(); err != nil || c.OldMetricNames != nil {
		t.Errorf("by default: %v, %v", c.OldMetricNames, err)
	}
	const name = "old-metric-names"
	expect(t, "flag", name, "false", "--"+name+"=false")
	expect(t, "file", name, "false", "--config", writeFile(t, "c.yaml", name+": off"))
	t.Setenv("OSTOR_OLD_METRIC_NAMES", "no")
	expect(t, "variable", name, "false")
	if _, log, _ := load(); log != "" {
		t.Errorf("the log has %q", log)
	}
}

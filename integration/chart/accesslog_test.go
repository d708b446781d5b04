package chart

import (
	"strings"
	"testing"
)

// TestAccessLog checks that a new installation keeps an access log by default, and that an upgrade
// does not turn one on.
func TestAccessLog(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		values    string
		isUpgrade bool
		size      string // the expected value of OSTOR_ACCESS_LOG_SIZE, or "" if the chart must not set it
	}{
		{"", false, "1GiB"},
		{"cluster: {enabled: true}", false, "1GiB"},
		{"accessLog: null", false, "1GiB"},
		{"accessLog: {size: 5GiB}", false, "5GiB"},
		{"accessLog: {enabled: false}", false, ""},
		{`settings: {access-log: "-"}`, false, ""},
		{"settings: {access-log-size: 2GiB}", false, ""},
		{"", true, ""},
		{"accessLog: {enabled: true}", true, "1GiB"},
	} {
		command := []string{"template", "ostor"}
		if tc.isUpgrade {
			command = append(command, "--is-upgrade")
		}
		out, err := helm(t, tc.values, command...)
		if err != nil {
			t.Fatal(err)
		}
		// Decoding fails the test if a manifest is invalid.
		decode(t, out)
		_, size, _ := strings.Cut(out, "{name: OSTOR_ACCESS_LOG_SIZE, value: ")
		size, _, _ = strings.Cut(size, "}")
		if size != tc.size {
			t.Errorf("%+v: the size is %q", tc, size)
		}
		if size != "" && !strings.Contains(out, "/data/logs/$(POD_NAME)") {
			t.Errorf("%+v: the pods have no directory of their own for the log", tc)
		}
	}
}

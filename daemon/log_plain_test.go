package daemon

import (
	"log/slog"
	"strings"
	"testing"

	"ostor/internal/text/escape"
)

// TestLogsArePlain checks that both log formats escape control characters and other invisible ones,
// and keep ordinary letters outside of ASCII.
func TestLogsArePlain(t *testing.T) {
	t.Parallel()
	for _, asJSON := range []bool{false, true} {
		var b strings.Builder
		slog.New(logHandler(&b, asJSON, nil)).Info("request", "key", "é\x1b[2J\n\u009b\u202e", "agent", "a\x7f")
		line := strings.TrimSuffix(b.String(), "\n")
		if strings.ContainsFunc(line, escape.Hidden) || !strings.Contains(line, "é") {
			t.Errorf("%q", line)
		}
	}
}

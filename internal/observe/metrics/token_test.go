package metrics

import (
	"bytes"
	"log/slog"
	"net/http"
	"strings"
	"testing"
)

// TestOpenMetricsWarn checks that Protect without a token warns exactly if other hosts can reach
// the address.
func TestOpenMetricsWarn(t *testing.T) {
	t.Parallel()
	for addr, warns := range map[string]bool{"127.0.0.1:9100": false, "[::1]:9100": false, "localhost:9100": false,
		":9100": true, "0.0.0.0:9100": true, "10.0.0.1:9100": true, "host1:9100": true} {
		var out bytes.Buffer
		h := http.NotFoundHandler()
		got, err := Protect(h, "", addr, slog.New(slog.NewTextHandler(&out, nil)))
		if err != nil || got == nil || strings.Contains(out.String(), "--metrics-token") != warns {
			t.Errorf("%s: %v, %s", addr, err, out.String())
		}
	}
}

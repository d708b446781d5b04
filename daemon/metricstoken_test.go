package daemon

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// TestMetricsToken checks that only requests with the current token get the metrics, and that a
// token file is refused if it is empty or readable for all users.
func TestMetricsToken(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "token")
	write := func(token string, mode os.FileMode) {
		t.Helper()
		if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(file, mode); err != nil {
			t.Fatal(err)
		}
	}
	serve := func() (*Metrics, error) {
		return ServeMetrics(&Env{Config: Config{Metrics: "127.0.0.1:0", MetricsToken: file},
			Mount: &fsbackend.Counters{}, Log: slog.New(slog.DiscardHandler)}, prometheus.NewRegistry())
	}
	for _, bad := range []struct {
		token string
		mode  os.FileMode
	}{{"", 0o600}, {"\n", 0o600}, {"secret", 0o604}} {
		write(bad.token, bad.mode)
		if _, err := serve(); !errors.Is(err, fault.Invalid) {
			t.Errorf("a file %q with mode %o: %v", bad.token, bad.mode, err)
		}
	}
	write("secret\n", 0o600)
	m, err := serve()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close() }()
	// ask requests the metrics with a header Authorization, and expects the status want. Only a
	// reply with 200 may have metrics.
	ask := func(authorization string, want int) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+m.server.Addr+"/metrics", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		if authorization != "" {
			r.Header.Set("Authorization", authorization)
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		shown := strings.Contains(string(body), "ostor_mount_reads_total")
		if err != nil || resp.StatusCode != want || shown != (want == http.StatusOK) {
			t.Errorf("%q: got %d, want %d, metrics %t, %v", authorization, resp.StatusCode, want, shown, err)
		}
	}
	ask("Bearer secret", http.StatusOK)
	for _, wrong := range []string{"", "Bearer", "Bearer secre", "Bearer secret2", "Basic secret", "secret"} {
		ask(wrong, http.StatusUnauthorized)
	}

	// The server follows changes of the file. It ignores a byte order mark, and stops serving when
	// all users can read the file.
	write("other", 0o600)
	ask("Bearer secret", http.StatusUnauthorized)
	ask("Bearer other", http.StatusOK)
	write("\ufeffmarked\r\n", 0o600)
	ask("Bearer marked", http.StatusOK)
	ask("Bearer \ufeffmarked", http.StatusOK)
	write("other", 0o644)
	ask("Bearer other", http.StatusServiceUnavailable)
}

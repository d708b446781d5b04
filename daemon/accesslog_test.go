package daemon

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/fanout"
	"ostor/internal/testkit/must"
)

// TestAccessLogPath checks which file the settings and systemd's LOGS_DIRECTORY choose for the
// access log.
func TestAccessLogPath(t *testing.T) {
	for _, tc := range []struct {
		config     Config
		logs, want string
	}{
		{Config{}, "/var/log/ostor", ""},
		{Config{AccessLog: "/a.log"}, "/var/log/ostor", "/a.log"},
		{Config{AccessLog: "/a.log", AccessLogSize: 1}, "/var/log/ostor", "/a.log"},
		{Config{AccessLogSize: 1}, "/var/log/ostor:/other", "/var/log/ostor/access.log"},
		{Config{AccessLogSize: 1, Local: "/local"}, "", "/local/access-" + fanout.StoreTag("/store") + ".log"},
		{Config{AccessLogSize: 1, NoAccessLog: true}, "/var/log/ostor", ""},
	} {
		t.Setenv("LOGS_DIRECTORY", tc.logs)
		if got := tc.config.accessLogPath("/store"); got != tc.want {
			t.Errorf("got %q, want %q", got, tc.want)
		}
	}
}

// TestImpossibleAccessLog checks what happens if the access log cannot be created. A log without a
// size limit keeps the gateway from starting. A log with a limit reports the failure, and recovers
// once the file can be created.
func TestImpossibleAccessLog(t *testing.T) {
	t.Parallel()
	// A regular file is in the place of the log's directory.
	obstacle := filepath.Join(t.TempDir(), "file")
	log := slog.New(slog.DiscardHandler)
	must.Succeed(t, os.WriteFile(obstacle, nil, 0o600))
	c := Config{AccessLog: filepath.Join(obstacle, "logs", "access.log")}
	const noStore, volume = "", 1
	if _, err := c.openAccessLog(log, noStore, volume); err == nil || !strings.Contains(err.Error(), "--access-log") {
		t.Errorf("an impossible file: %v", err)
	}

	// With a size limit, the log opens, and reports the line that it cannot write.
	c.AccessLogSize = 1
	must.Succeed(t, c.checkAccessLog(log, "/store"))
	l, err := c.openAccessLog(log, noStore, volume)
	must.Succeed(t, err)
	l.Lines.Add(new(accesslog.Entry))
	if l.Flush() == nil || l.Trouble() == nil {
		t.Error("the lost line is not reported")
	}

	// Once the log file can be created, it gets a line that says how many lines were lost.
	must.Succeed(t, os.Remove(obstacle))
	l.Lines.Add(new(accesslog.Entry))
	must.Succeed(t, l.Close())
	if b, err := os.ReadFile(c.AccessLog); err != nil || !strings.Contains(string(b), `lost lines" count=1`) {
		t.Errorf("the log has %q, %v", b, err)
	}
}

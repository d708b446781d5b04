package config

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/internal/settings"
)

// startService reads the settings of a service for the first time, and returns its log.
func startService(t *testing.T, s Service, args ...string) (*reloader, *strings.Builder) {
	t.Helper()
	cmd := &cobra.Command{Use: "ostor-x"}
	log := new(strings.Builder)
	cmd.SetErr(log)
	r := s.newReloader(cmd)
	if err := cmd.ParseFlags(args); err != nil {
		t.Fatal(err)
	}
	if _, err := r.start(); err != nil {
		t.Fatal(err)
	}
	return r, log
}

// TestReload rewrites the configuration file of a running service several times, and checks the log
// level and the log after each reload. The word hush stands for a secret, which must never be
// logged.
func TestReload(t *testing.T) {
	file := filepath.Join(asSystemDir(t, map[string]string{mainFile: "log: error\nregion: eu"}), mainFile)
	r, log := startService(t, Service{Program: settings.Serve}, "--profile=safe")
	for _, step := range []struct {
		text  string
		level slog.Level
		want  []string // texts that the log must contain, in this order
	}{
		{"log: error\nregion: eu", slog.LevelError, []string{"need_restart=0"}},
		// Nothing needs a restart here: the values are only spelled differently, the setting "over"
		// belongs to another program, and the flag --profile wins over the file.
		{"log: debug\nregion: 'eu'\ncache: 32MiB\nsigv2: yes\nover: 3\nprofile: fast", slog.LevelDebug,
			[]string{"need_restart=0"}},
		{"log: error\naudit-token: hush\nroot-user: hush", slog.LevelError, []string{"setting=audit-token",
			file + ", line 2", "setting=region source=default", "setting=root-user", "need_restart=3"}},
		{"log: warn\nregion: hush", slog.LevelWarn, []string{"setting=region", "need_restart=1"}},
		// A second reload of the same text repeats that a restart is needed.
		{"log: warn\nregion: hush", slog.LevelWarn, []string{"setting=region", "need_restart=1"}},
		// A file with a mistake changes nothing, not even the log level.
		{"log: debug\ncache: hush", slog.LevelWarn, []string{"nothing has changed", file + ", line 2"}},
		{"\nlog: hush", slog.LevelWarn, []string{"nothing has changed", file + ", line 2"}},
		{"log: debug\naudit-token: *hush", slog.LevelWarn, []string{"nothing has changed", file}},
		{"log: debug\nregoin: hush", slog.LevelWarn, []string{"nothing has changed", "line 2", "regoin"}},
		{"region: eu", slog.LevelInfo, []string{"need_restart=0"}},
	} {
		if err := os.WriteFile(file, []byte(step.text), 0o600); err != nil {
			t.Fatal(err)
		}
		log.Reset()
		r.reload()
		rest := log.String()
		ok := !strings.Contains(log.String(), "hush")
		for _, want := range step.want {
			var found bool
			_, rest, found = strings.Cut(rest, want)
			ok = ok && found
		}
		if !ok || r.level.Level() != step.level {
			t.Errorf("%q: got level %v and the log\n%swant %v and %q", step.text, r.level.Level(), log, step.level,
				step.want)
		}
	}
}

// TestReloadKeepsLevel checks that a reload keeps the log level if the file cannot be read again,
// or if a flag or Adjust has chosen the level.
func TestReloadKeepsLevel(t *testing.T) {
	t.Parallel()
	quiet := func(c *daemon.Config) error {
		c.Log = "warn"
		return nil
	}
	gone := writeFile(t, "c.yaml", "log: warn")
	for _, tc := range []struct {
		adjust func(*daemon.Config) error
		args   []string
		want   string
	}{
		{nil, []string{"--config", pipeWith(t, "log: warn")}, "cannot be read again"},
		{nil, []string{"--config", gone}, "no such file"},
		{nil, []string{"--config", writeFile(t, "c.yaml", "log: debug"), "--log=warn"}, "reloaded"},
		{quiet, []string{"--config", writeFile(t, "c.yaml", "log: debug")}, "reloaded"},
	} {
		r, log := startService(t, Service{Program: settings.Serve, Adjust: tc.adjust}, tc.args...)
		if r.file == gone {
			if err := os.Remove(gone); err != nil {
				t.Fatal(err)
			}
		}
		r.reload()
		if r.level.Level() != slog.LevelWarn || !strings.Contains(log.String(), tc.want) {
			t.Errorf("%q: got level %v and the log %q, want %q", tc.args, r.level.Level(), log, tc.want)
		}
	}
}

// TestChildDespiteMistake checks that a mistake in a file does not keep a child process of an agent
// from starting. The child logs the mistake.
func TestChildDespiteMistake(t *testing.T) {
	asSystemDir(t, map[string]string{"conf.d/a.yaml": "lissten: x"})
	// _OSTOR_CHILD marks the process as the child of an agent.
	t.Setenv("_OSTOR_CHILD", "1")
	r, log := startService(t, Service{Program: settings.Serve}, "--region=eu")
	if r.running.Region != "eu" || !strings.Contains(log.String(), "conf.d/a.yaml, line 1") {
		t.Errorf("got the region %q and the log %q", r.running.Region, log)
	}
}

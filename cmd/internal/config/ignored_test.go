package config

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestNothingIsIgnoredWithoutAWord checks that ostor config warns of each file and setting that has
// no effect, and of nothing else.
func TestNothingIsIgnoredWithoutAWord(t *testing.T) {
	// want is a part of the expected warning, or "" if there must be none.
	for _, c := range []struct{ file, text, server, want string }{
		{"ostor.yaml", "region: eu", "serve", ""},
		{"ostor.yaml", "backup-keep: 30d", "serve", ""}, // The backup timer uses backup-keep.
		{"ostor.yml", "region: eu", "serve", "ostor.yml"},
		{"conf.d/10-region.toml", "region = 'eu'", "serve", "10-region.toml"},
		{"../ostor.yaml", "region: eu", "serve", "name it with --config"},
		{"ostor.yaml", "log: error\nkms-token: /token", "serve", "set kms"},
		{"ostor.yaml", "metrics-token: /token", "serve", "set metrics"},
		{"ostor.yaml", "backup-dir: off", "serve", "does not switch backups off"},
		{"ostor.yaml", "audit-token: secret", "serve", "set audit-webhook"},
		{"ostor.yaml", "sign-on: /sign-on.yaml\nconsole: none", "serve", "set console"},
		{"ostor.yaml", "gateway: ['127.0.0.1:1']", "serve", "only ostor agentd"},
		{"ostor.yaml", "listen: 127.0.0.1:1", "agentd", "the setting gateway"},
		{"ostor.yaml", "default-buckets: [pictures]", "agentd", "only ostor serve"},
	} {
		t.Run(c.file+" "+c.text, func(t *testing.T) {
			former := systemDir
			t.Cleanup(func() { systemDir = former })
			systemDir = filepath.Join(t.TempDir(), "ostor")
			if err := os.MkdirAll(filepath.Join(systemDir, dropInDir), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(systemDir, c.file), []byte(c.text), 0o600); err != nil {
				t.Fatal(err)
			}
			var log strings.Builder
			cmd := withoutStart()
			cmd.SetOut(io.Discard)
			cmd.SetErr(&log)
			cmd.SetArgs([]string{"--for", c.server})
			err := cmd.Execute()
			got := log.String()
			if err != nil || !strings.Contains(got, c.want) {
				t.Errorf("got %q and %v, want %q", got, err, c.want)
			}
			if c.want == "" && got != "" {
				t.Errorf("got %q, want no warning", got)
			}
		})
	}
}

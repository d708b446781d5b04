package mounts

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestCephSessions checks that a session_timeout that is too long causes a warning, and that an
// unreadable one causes a hint.
func TestCephSessions(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ name, mdsmap, want string }{
		{"the default", "epoch 9\nroot 0\nsession_timeout 60\nsession_autoclose 300\n", "level=WARN"},
		{"as recommended", "epoch 9\nroot 0\nsession_timeout 30\nsession_autoclose 300\n", ""},
		{"ceph-fuse, or not root", "", cephCommand},
	} {
		var out strings.Builder
		dir := t.TempDir()
		if tc.mdsmap != "" {
			if err := os.WriteFile(filepath.Join(dir, "mdsmap"), []byte(tc.mdsmap), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		logCephFS(slog.New(slog.NewTextHandler(&out, nil)), dir+"/*")
		if got := out.String(); (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
			t.Errorf("%s: logged %q, want %q", tc.name, got, tc.want)
		}
	}
}

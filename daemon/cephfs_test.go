package daemon

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestCephSessions reads the setting as the kernel shows it, and warns when it is too long.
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

func TestCephQuotas(t *testing.T) {
	t.Parallel()
	quotas := map[string]map[string]uint64{
		"/m/a":       {"ceph.quota.max_bytes": 100, "ceph.dir.rbytes": 70},
		"/m/a/wide":  {"ceph.quota.max_bytes": 90, "ceph.dir.rbytes": 10},
		"/m/a/full":  {"ceph.quota.max_bytes": 50, "ceph.dir.rbytes": 55},
		"/m/too-big": {"ceph.quota.max_bytes": 9000},
	}
	for dir, want := range map[string][2]uint64{"/m/b": {500, 1000}, "/m/too-big": {500, 1000}, "/m/a": {30, 100},
		"/m/a/wide/store": {30, 100}, "/m/a/full": {0, 50}} {
		free, size := withinCephQuotas(dir, 500, 1000, func(dir, name string) uint64 { return quotas[dir][name] })
		if [2]uint64{free, size} != want {
			t.Errorf("%s: %d of %d are free, want %v", dir, free, size, want)
		}
	}
}

package backup

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"testing/synctest"

	"ostor/daemon"
	"ostor/internal/fault"
)

// TestTwoRestoresStayApart checks when a restore is refused because another one may be using the
// same directory.
func TestTwoRestoresStayApart(t *testing.T) {
	t.Parallel()
	// locking is the error of the attempt to lock the restore's marker file. ENOLCK means that the
	// file system has no locks.
	for _, c := range []struct {
		locking              error
		otherMayRun, refused bool
	}{
		{nil, true, false}, // the other restore was killed, and its lock is gone
		{syscall.EWOULDBLOCK, true, true},
		{syscall.EWOULDBLOCK, false, true}, // --takeover does not override a lock that is held
		{syscall.ENOLCK, true, true},
		{syscall.ENOLCK, false, false}, // without locks, the first restore may run, and so may one with --takeover
	} {
		if err := checkAlone("new", c.locking, c.otherMayRun); errors.Is(err, fault.Busy) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// TestTargetWithRemains checks that a restore accepts a directory that is not empty only if all its
// files come from the surviving processes of a lost store.
func TestTargetWithRemains(t *testing.T) {
	t.Parallel()
	const heartbeat = "control/hosts/1/heartbeat "
	for files, accepted := range map[string]bool{
		heartbeat + "usage/1/a.log":       true,
		heartbeat + "control/cluster.key": false,
		heartbeat + "services/1/pool":     false,
		heartbeat + "volumes/1/1":         false,
		heartbeat + "letter.txt":          false,
		"audit/2026/report.pdf":           false,
	} {
		dir := t.TempDir()
		tree := fstest.MapFS{}
		for name := range strings.FieldsSeq(files) {
			tree[name] = &fstest.MapFile{}
		}
		if err := os.CopyFS(dir, tree); err != nil {
			t.Fatal(err)
		}
		// Use a simulated clock, because claimTarget waits for the surviving processes to exit.
		synctest.Test(t, func(t *testing.T) {
			to := &NewStore{Dir: dir, Config: daemon.Config{Local: t.TempDir(), Profile: "default"}}
			target, err := claimTarget(t.Context(), to, "plan")
			if !accepted && errors.Is(err, fault.Exists) {
				return
			}
			if !accepted || err != nil {
				t.Fatalf("%s: got %v", files, err)
			}
			target.close()
			if kept, err := filepath.Glob(filepath.Join(dir, formerLogs, "*/usage/1/a.log")); len(kept) != 1 {
				t.Errorf("the log is gone: %v", err)
			}
		})
	}
}

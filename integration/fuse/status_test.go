//go:build linux

package fuse

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"ostor/fsbackend/fstest/fusesim"
	"ostor/integration/internal/harness"
)

// TestStatusEndsWhileADiskHangs freezes a mount on which another process waits for a name. The
// kernel lets a second lookup of that name wait for the first one, and no signal ends that wait.
// Status must end all the same, and must close the pipes of its output.
func TestStatusEndsWhileADiskHangs(t *testing.T) {
	for name, test := range map[string]struct {
		// prepare makes the store. It returns a file on host 0 that status looks up, and that the
		// kernel has not seen yet.
		prepare func(s *site) (hanging string)
		says    string
	}{
		"backups":       {withBackupsOnMount, "hangs"},
		"store":         {withStoreOnMount, "does the mount hang?"},
		"storage class": {withClassOnMount, "does the mount hang?"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newMounts(t)
			hanging := test.prepare(s)
			s.do(fusesim.Request{Do: "freeze", Host: 0})
			harness.Start(t, exec.Command("stat", hanging), syscall.SIGKILL)
			t.Cleanup(func() { s.do(fusesim.Request{Do: "heal", Host: 0}) })
			harness.Within(hang).Until(t, "the first lookup", func() bool {
				var status fusesim.Status
				harness.Must(t, s.ctl.Do(fusesim.Request{Do: "status"}, &status))
				return status.Hosts[0].Waiting > 0
			})

			// The shell ends only when status has ended, and cat has seen the end of the pipe.
			status := harness.Start(t, exec.Command("sh", "-c", `"$@" 2>&1 | cat`, "sh",
				filepath.Join(s.bin, "ostor"), "status", s.path("store"), "--local-dir", s.path("local")),
				syscall.SIGKILL)
			t.Cleanup(func() { s.do(fusesim.Request{Do: "heal", Host: 0}) })
			harness.Within(2*hang).Until(t, "the end of status", ended(status))
			if !strings.Contains(status.Printed(), test.says) {
				t.Errorf("status does not say %q:\n%s", test.says, status.Printed())
			}
		})
	}
}

func (s *site) hostArgs(args ...string) []string {
	return append(args, "--local-dir", s.path("local"), "--run-dir", s.path("run"))
}

func withBackupsOnMount(s *site) string {
	s.init(s.hostArgs(s.path("store")))
	harness.Must(s.t, os.Mkdir(s.path("source/backups"), 0o700))
	harness.Must(s.t, os.Symlink(s.path("source/backups"), s.path("backups")))
	s.run("ostor", s.hostArgs("backup", s.path("store"), s.path("backups"))...)
	harness.Must(s.t, os.Remove(s.path("backups")))
	harness.Must(s.t, os.Symlink(s.path("host0/backups"), s.path("backups")))
	return s.path("host0/backups")
}

func withStoreOnMount(s *site) string {
	s.init(s.hostArgs(s.path("source/store")))
	harness.Must(s.t, os.Symlink(s.path("host0/store"), s.path("store")))
	return s.path("host0/store")
}

func withClassOnMount(s *site) string {
	dir := filepath.Join(s.path("store/services"), s.init(s.hostArgs(s.path("store"))).ObjectServers[0])
	harness.Must(s.t, os.CopyFS(s.path("source/class"), os.DirFS(dir)))
	harness.Must(s.t, syscall.Mount(s.path("host0/class"), dir, "", syscall.MS_BIND, ""))
	s.t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return filepath.Join(dir, "volume")
}

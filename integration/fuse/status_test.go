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
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestStatusEndsWhileADiskHangs checks that `ostor status` exits and closes its output, even if it
// is stuck in a lookup on a frozen mount that no signal can interrupt. To get such a lookup, the
// test lets another process look up the same file name first: the kernel makes the second lookup
// wait for the first one.
func TestStatusEndsWhileADiskHangs(t *testing.T) {
	long(t)
	for name, test := range map[string]struct {
		// prepare makes the store. It returns a file on the mount that status looks up, and that
		// the kernel has not seen yet.
		prepare func(t *testing.T, s *rig.Store, source, mount string) (hanging string)
		says    string // a text that status must print
	}{
		"backups":       {withBackupsOnMount, "hangs"},
		"store":         {withStoreOnMount, "does the mount hang?"},
		"storage class": {withClassOnMount, "does the mount hang?"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulator := rig.Simulate(t, 1)
			s := rig.NewStore(t)
			hanging := test.prepare(t, s, simulator.Options.Source, simulator.Mounts()[0])
			simulator.Ctl("freeze --host 0")
			harness.Start(t, exec.Command("stat", hanging), syscall.SIGKILL)
			t.Cleanup(func() { simulator.Ctl("heal --host 0") })
			harness.Within(hang).Until(t, "the first lookup", func() bool {
				return harness.Decode[fusesim.Status](t, simulator.Ctl("status")).Hosts[0].Waiting > 0
			})

			// The shell exits only when status has exited, and cat has seen the end of the pipe.
			status := harness.Start(t, s.Shell("ostor status $OSTOR_MOUNT 2>&1 | cat"), syscall.SIGKILL)
			// Register the healing again. Cleanups run in reverse order, and a process that hangs
			// on the mount cannot be stopped until the mount is healed.
			t.Cleanup(func() { simulator.Ctl("heal --host 0") })
			harness.Within(2*hang).Until(t, "the end of status", ended(status))
			if !strings.Contains(status.Printed(), test.says) {
				t.Errorf("status does not say %q:\n%s", test.says, status.Printed())
			}
		})
	}
}

// withBackupsOnMount makes a store whose backup directory is on the mount, and returns that
// directory. The kernel must not look up that directory on the mount yet. So the function makes the
// backup in the mount's backing directory, which the parameter "source" names, and then switches a
// symbolic link to the mount.
func withBackupsOnMount(t *testing.T, s *rig.Store, source, mount string) string {
	s.Init()
	must.Succeed(t, os.Mkdir(source+"/backups", 0o700))
	must.Succeed(t, os.Symlink(source+"/backups", s.Path("backups")))
	s.Run("ostor", "backup", s.Dir, s.Path("backups"))
	must.Succeed(t, os.Remove(s.Path("backups")))
	must.Succeed(t, os.Symlink(mount+"/backups", s.Path("backups")))
	return mount + "/backups"
}

// withStoreOnMount makes a store that lies on the mount, and returns its directory there. The
// kernel must not look up the store on the mount yet. So the function creates it in the mount's
// backing directory, which the parameter "source" names.
func withStoreOnMount(t *testing.T, s *rig.Store, source, mount string) string {
	s.Run("ostor", "init", source+"/store")
	must.Succeed(t, os.Symlink(mount+"/store", s.Dir))
	return mount + "/store"
}

// withClassOnMount makes a store whose object server has its directory on the mount, as for a
// storage class on a disk of its own. It returns a file in that directory.
func withClassOnMount(t *testing.T, s *rig.Store, source, mount string) string {
	s.Init()
	dir := filepath.Join(s.Dir, "services", s.Volume.ObjectServers[0])
	// Copy the server's directory into the mount's backing directory, which the parameter "source"
	// names. Then bind the copy, as the mount shows it, over the original.
	must.Succeed(t, os.CopyFS(source+"/class", os.DirFS(dir)))
	must.Succeed(t, syscall.Mount(mount+"/class", dir, "", syscall.MS_BIND, ""))
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return filepath.Join(dir, "volume")
}

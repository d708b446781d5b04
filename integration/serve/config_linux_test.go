package serve

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// TestConfigAgreesWithTheFirstStart checks that ostor config accepts exactly those arguments with
// which the first start of a new store succeeds. Both commands run without privileges, in their own
// network namespace.
func TestConfigAgreesWithTheFirstStart(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "builds the program, and starts it many times")
	// want says whether the arguments are valid. "foreign" is a directory that has other files.
	for args, want := range map[string]bool{
		"--backup-dir ostor-data/b --backup-every 1h": false,
		"--access-log ostor-data/access.log":          true,
		"new/store --access-log new/access.log":       true,
		"new --access-log new/logs/access.log":        false,
		"new --access-log new":                        false,
		"new --access-log local/access.log":           true,
		"new --metrics unix:run/metrics":              true,
		"foreign":                                     false,
		"foreign/file":                                false,
		"new --listen 0.0.0.0:443":                    false,
		"new --metrics 0.0.0.0:443":                   false,
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			s := rig.NewSmallStore(t)
			s.Dir = "" // Without an argument, the store is ./ostor-data.
			dir := s.Home
			must.Succeed(t, os.Mkdir(dir+"/foreign", 0o700))
			must.Succeed(t, os.WriteFile(dir+"/foreign/file", nil, 0o600))
			ostor := func(command string) *exec.Cmd {
				cmd := s.Command("ostor", strings.Fields(command+" --listen 0.0.0.0:0 "+args)...)
				cmd.Dir = dir
				// The command runs as an ordinary user in new namespaces, so it may not use port
				// 443.
				cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
					UidMappings: []syscall.SysProcIDMap{{ContainerID: 1000, HostID: os.Getuid(), Size: 1}},
					GidMappings: []syscall.SysProcIDMap{{ContainerID: 1000, HostID: os.Getgid(), Size: 1}}}
				return cmd
			}

			// ostor config must judge the arguments, and must create nothing.
			before := allPaths(t, dir)
			config := ostor("config")
			said, err := config.CombinedOutput()
			if config.ProcessState == nil {
				t.Skipf("needs user namespaces: %v", err)
			}
			if code := harness.ExitCode(err); code != configExitCode(want) {
				t.Errorf("config exits with %d: %.300s", code, said)
			}
			if after := allPaths(t, dir); !slices.Equal(before, after) {
				t.Errorf("config has changed the files from %q to %q", before, after)
			}

			// The real start must come to the same result.
			p := harness.Start(t, ostor("serve"), syscall.SIGKILL)
			if _, err := p.WaitLine(`Stop with Ctrl-C`, rig.Timeout); (err == nil) != want {
				t.Errorf("serve has started: %t, want %t: %s", err == nil, want, p.Log())
			}
			// Stop fails if the server has already exited, which is expected in some cases.
			_ = p.Stop(syscall.SIGTERM, rig.Timeout)
		})
	}
}

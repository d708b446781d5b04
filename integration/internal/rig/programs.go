package rig

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/programs"
	"ostor/internal/testkit/must"
)

// Programs is a directory with the programs of one version of ostor. [Today] returns those of the
// working tree, and package releases has those of each release.
type Programs string

// Main runs the tests of a package that calls [Today], and removes the programs afterwards. Call it
// in TestMain. parallel is the number of tests that run at once, whatever the number of processors
// is. A fixed number suits tests that wait most of the time. With 0, go test decides.
func Main(m *testing.M, parallel int) {
	if parallel == 0 {
		programs.Main(m)
		return
	}
	programs.MainParallel(m, parallel)
}

var (
	buildCommands = sync.OnceValues(func() (string, error) { return programs.Build("ostor/cmd/...") })
	buildFUSE     = sync.OnceValues(func() (string, error) { return programs.Build("ostor/integration/ostor-fuse") })
)

// Today returns the programs of the working tree. The first call builds them, unless OSTOR_BIN
// names a directory that has them.
func Today(t T) Programs {
	t.Helper()
	dir, err := buildCommands()
	must.Succeed(t, err)
	return Programs(dir)
}

// TodayWithFUSE is like [Today], but also builds ostor-fuse, the simulator of a shared file system.
func TodayWithFUSE(t T) Programs {
	t.Helper()
	// All programs are built into one directory, which Today returns.
	_, err := buildFUSE()
	must.Succeed(t, err)
	return Today(t)
}

// Path returns the file of a program.
func (p Programs) Path(program string) string { return filepath.Join(string(p), program) }

// Command returns a command with the environment of [Programs.Environ]. The command is killed if
// this process dies.
func (p Programs) Command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(p.Path(program), args...)
	cmd.Env = p.Environ()
	return harness.EndWithParent(cmd, syscall.SIGKILL)
}

// Environ returns the variables of this process, with the programs first in PATH. It leaves out the
// user's own settings of ostor and of S3 clients, which could lead a test to a real store.
func (p Programs) Environ() []string {
	env := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "OSTOR_") || strings.HasPrefix(variable, "AWS_")
	})
	return append(env, "PATH="+string(p)+":"+os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true")
}

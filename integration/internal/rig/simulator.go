package rig

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/shortdir"
)

// Simulator is a running ostor-fuse, which mounts one directory once for each host. It is a
// [FaultyFileSystem] if it has a control socket.
type Simulator struct {
	Process *harness.Process
	Options SimulatorOptions

	t T
}

// SimulatorOptions are the arguments of ostor-fuse.
type SimulatorOptions struct {
	Program string   // the path of ostor-fuse
	Source  string   // the directory that really has the files
	Mounts  []string // a mount point for each host
	Control string   // the control socket, through which tests cause faults; may be ""
	Flags   []string
	Prepare func(*exec.Cmd) // changes the command before it starts; may be nil
}

// WeakMount has the flags that give the simulator the weaknesses of real file systems.
//
// The flag --stale-overwrite is left out. It hides new bytes even from reads that bypass the cache,
// and such a mount does not meet ostor's requirements: see "Mounts that hide overwrites" in
// docs/design/ownership.md.
var WeakMount = []string{"--stale-rename", "5s", "--lost-append", "--local-locks", "--no-fallocate", "--no-punch-hole"}

// Simulate mounts an empty simulated file system once for each host, with a control socket. Its
// syncs do not wait for the disk.
func Simulate(t T, hosts int, flags ...string) *Simulator {
	t.Helper()
	NeedFUSE(t)
	dir := shortdir.New(t)
	o := SimulatorOptions{
		Program: TodayWithFUSE(t).Path("ostor-fuse"),
		Source:  filepath.Join(dir, "source"),
		Control: filepath.Join(dir, "control"),
		Flags:   append([]string{"--fast-sync"}, flags...),
	}
	for i := range hosts {
		o.Mounts = append(o.Mounts, fmt.Sprintf("%s/mount%d", dir, i))
	}
	return MountSimulator(t, o)
}

// Copies returns the flags that give the simulator a number of disks, on which it keeps copies of
// files.
func Copies(t T, disks int) (flags []string) {
	t.Helper()
	for range disks {
		flags = append(flags, "--store", t.TempDir())
	}
	return flags
}

// NeedFUSE skips the test unless it can mount file systems.
func NeedFUSE(t T) {
	t.Helper()
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		t.Skipf("needs FUSE and root")
	}
}

// MountSimulator starts ostor-fuse with exactly these options. It makes missing directories.
func MountSimulator(t T, o SimulatorOptions) *Simulator {
	t.Helper()
	for _, dir := range append([]string{o.Source}, o.Mounts...) {
		must.Succeed(t, os.MkdirAll(dir, 0o700))
	}
	args := []string{"--source", o.Source}
	if o.Control != "" {
		args = append(args, "--control", o.Control)
	}
	cmd := harness.EndWithParent(exec.Command(o.Program, slices.Concat(args, o.Flags, o.Mounts)...), syscall.SIGTERM)
	if o.Prepare != nil {
		o.Prepare(cmd)
	}
	s := &Simulator{Process: harness.Start(t, cmd, syscall.SIGTERM), Options: o, t: t}
	s.Process.Ready(t, "^ready", Timeout)
	t.Cleanup(func() {
		// End all faults before the simulator stops. Blocked calls would keep the mounts busy.
		s.Process.Signal(syscall.SIGCONT)
		if o.Control != "" && s.Process.Running() {
			s.Ctl("boot --host all")
			s.Ctl("heal --host all")
		}
	})
	return s
}

// Ctl runs `ostor-fuse ctl` with a request such as "freeze --host 0", and returns what it prints.
func (s *Simulator) Ctl(request string) string {
	s.t.Helper()
	return harness.Run(s.t, s.CtlCommand(request))
}

// CtlCommand returns the command `ostor-fuse ctl` for a request, without running it.
func (s *Simulator) CtlCommand(request string) *exec.Cmd {
	args := append([]string{"ctl", "--control", s.Options.Control}, strings.Fields(request)...)
	return exec.Command(s.Options.Program, args...)
}

// Mounts implements [FileSystem].
func (s *Simulator) Mounts() []string { return s.Options.Mounts }

// Freeze implements [FaultyFileSystem]. The mount loses its locks, as a silent client does.
func (s *Simulator) Freeze(mount int) error { return s.ctl("freeze --host %d --drop-locks", mount) }

// Thaw implements [FaultyFileSystem].
func (s *Simulator) Thaw(mount int) error { return s.Mend(mount) }

// Break implements [FaultyFileSystem].
func (s *Simulator) Break(mount int) error { return s.ctl("partition --host %d", mount) }

// Mend implements [FaultyFileSystem].
func (s *Simulator) Mend(mount int) error { return s.ctl("heal --host %d", mount) }

// Stall implements [FaultyFileSystem].
func (s *Simulator) Stall() error { return s.ctl("freeze --host all") }

// EndStall implements [FaultyFileSystem].
func (s *Simulator) EndStall() error { return s.ctl("heal --host all") }

// ctl formats a request and runs `ostor-fuse ctl` with it. Unlike Ctl, it returns a failure instead
// of ending the test.
func (s *Simulator) ctl(format string, args ...any) error {
	_, err := harness.Output(s.CtlCommand(fmt.Sprintf(format, args...)))
	return err
}

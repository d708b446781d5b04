//go:build linux

package main

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/faults"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

//go:embed ceph.sh gluster.sh local.sh moosefs.sh nfs.sh
var scripts embed.FS

// serverIP is the address of the file system's servers. It is an additional address of the loopback
// device, because GlusterFS refuses 127.0.0.1.
const serverIP = "10.99.0.1"

// hangTimeout is the time after which a plain write counts as hung. It is long enough for a healthy
// mount on a busy machine.
const hangTimeout = 60 * time.Second

// timeout is how long a mount or the store may need to start.
const timeout = 3 * time.Minute

// filesystem is a file system with a mount for each host.
type filesystem struct {
	name    string
	base    string
	hosts   int            // how many hosts mount the file system
	daemons map[int]string // the command line of each daemon, by pid; only a fault may end a daemon
	undo    func() error   // ends the present fault; nil if there is none
}

// newFilesystem puts the script of a file system into base. It starts nothing.
func newFilesystem(name, base string, hosts int) (*filesystem, error) {
	fs := &filesystem{name: name, base: base, hosts: hosts}
	text, err := scripts.ReadFile(filepath.Base(fs.scriptFile()))
	if err != nil {
		return nil, fmt.Errorf("there is no file system %q: want ceph, gluster, moosefs, nfs or nfs3, "+
			"or for power cuts also ext4, xfs or btrfs", name)
	}
	return fs, os.WriteFile(fs.scriptFile(), text, 0o600)
}

// startFilesystem makes a cluster file system, starts its servers, and mounts it for each host.
func startFilesystem(name, base string, hosts int) (*filesystem, error) {
	fs, err := newFilesystem(name, base, hosts)
	if err != nil {
		return nil, err
	}
	if fs.local() {
		return nil, fmt.Errorf("%s is a local file system, and is only for power cuts: use make power", name)
	}
	return fs, fs.start("up")
}

// start starts the file system's servers, and mounts it for each host. function names the function
// of the script that starts them: "up" for a new file system, or "boot" after a power cut.
func (fs *filesystem) start(function string) error {
	if err := fs.script(5*time.Minute, function); err != nil {
		return err
	}
	for n := range fs.hosts {
		if err := os.MkdirAll(fs.mount(n), 0o700); err != nil {
			return err
		}
		if err := fs.script(timeout, "mount_host", fs.mount(n)); err != nil {
			return err
		}
	}
	fs.recordDaemons()
	return fs.healthy()
}

// local reports whether only one host can mount the file system.
func (fs *filesystem) local() bool {
	return fs.name == "ext4" || fs.name == "xfs" || fs.name == "btrfs"
}

// durable reports whether the manual promises that the file system survives a power cut. MooseFS
// acknowledges a sync before its chunkservers have the data on their disks.
func (fs *filesystem) durable() bool { return fs.name != "moosefs" }

// virtual reports whether each host is a virtual machine. NFS needs that, because its client is in
// the kernel.
func (fs *filesystem) virtual() bool { return fs.name == "nfs" || fs.name == "nfs3" }

// runAt runs a program on the machine that has the mount with this index, and returns its output.
// It gives up after the time limit.
func (fs *filesystem) runAt(mount int, limit time.Duration, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	if fs.virtual() {
		moveToMachine(cmd, mount)
	}
	return command(limit, cmd.Path, cmd.Args[1:]...)
}

// scriptFile returns the path of the shell script that controls the file system.
func (fs *filesystem) scriptFile() string {
	if fs.virtual() {
		return fs.base + "/nfs.sh"
	}
	if fs.local() {
		return fs.base + "/local.sh"
	}
	return fs.base + "/" + fs.name + ".sh"
}

// mount returns the mount point of a host. Hosts count from 0 here.
func (fs *filesystem) mount(host int) string { return fmt.Sprintf("%s/m%d", fs.base, host+1) }

// script calls a function of the file system's script. args has the name of the function, and then
// its arguments. A failure counts as one of the file system, and not of ostor.
func (fs *filesystem) script(limit time.Duration, args ...string) error {
	if _, err := command(limit, "bash", append([]string{fs.scriptFile()}, args...)...); err != nil {
		return fmt.Errorf("%w: %s %s: %w", faults.ErrStorage, fs.name, strings.Join(args, " "), err)
	}
	return nil
}

// recordDaemons records the daemons of the file system, so that healthy can notice if one exits.
// They are the children of this process that are neither programs of ostor nor shells.
func (fs *filesystem) recordDaemons() {
	fs.daemons = map[int]string{}
	for pid, args := range processes() {
		// A virtual machine counts as a daemon, even if its command line contains "ostor".
		isMachine := strings.HasPrefix(args, "linux.uml")
		isOstor := strings.Contains(args, "ostor") && !isMachine
		isShell := strings.HasPrefix(args, "bash")
		if !isOstor && !isShell && parent(pid) == os.Getpid() {
			fs.daemons[pid] = args
		}
	}
}

// client returns the pid of the FUSE client or the virtual machine behind a host's mount. It
// recognizes the process by its command line, which ends with the mount point.
func (fs *filesystem) client(host int) (int, error) {
	for pid, args := range fs.daemons {
		// The command line may have a closing parenthesis after the mount point.
		if strings.HasSuffix(strings.TrimRight(args, ") "), fs.mount(host)) {
			return pid, nil
		}
	}
	return 0, fmt.Errorf("%w: the mount of host %d has no client", faults.ErrStorage, host+1)
}

// release unmounts the mount of a host by force. Killing its client is not enough, because
// ceph-fuse can hang in the kernel, and then all processes that wait for it hang too.
func (fs *filesystem) release(host int) error {
	if fs.virtual() {
		return nil // the mount ends with the virtual machine
	}
	err := syscall.Unmount(fs.mount(host), syscall.MNT_FORCE|syscall.MNT_DETACH)
	if errors.Is(err, syscall.EINVAL) { // the client has removed its mount itself
		return nil
	}
	return err
}

// remount kills the client of a host's mount, and mounts the file system there again.
func (fs *filesystem) remount(host int) error {
	pid, err := fs.client(host)
	if err != nil {
		return err
	}
	_ = fs.signal(pid, syscall.SIGKILL) // fails if a fault has killed the client already
	if err := fs.endSilence(); err != nil {
		return err
	}
	if err := fs.release(host); err != nil {
		return fmt.Errorf("%w: unmount: %w", faults.ErrStorage, err)
	}
	// Wait until the old client is dead. A dead process that is not reaped yet still has one
	// thread.
	if !harness.Within(hangTimeout).Reached(func() bool { return threads(pid) <= 1 }) {
		return fmt.Errorf("%w: the client of host %d cannot be killed", faults.ErrStorage, host+1)
	}
	if err := fs.script(timeout, "mount_host", fs.mount(host)); err != nil {
		return err
	}
	fs.recordDaemons()
	return nil
}

// writable returns an error unless a small file can be written on a host's mount, outside of
// ostor's directory.
func (fs *filesystem) writable(host int, limit time.Duration) error {
	file := filepath.Join(fs.mount(host), fmt.Sprint("plain", host))
	_, err := fs.runAt(host, limit, "dd", "if=/dev/zero", "of="+file, "bs=4k", "count=1", "conv=fsync")
	return err
}

// healthy returns an error when a daemon has ended or a mount cannot be written.
func (fs *filesystem) healthy() error {
	alive := processes()
	for pid, args := range fs.daemons {
		if _, ok := alive[pid]; !ok {
			return fmt.Errorf("%w: %s has ended", faults.ErrStorage, args)
		}
	}
	for n := range fs.hosts {
		if err := fs.writable(n, hangTimeout); err != nil {
			return fmt.Errorf("%w: a plain write on the mount of host %d: %w", faults.ErrStorage, n+1, err)
		}
	}
	return nil
}

// processes returns the command line of each running process in the namespace, by its id. It leaves
// this process out.
func processes() map[int]string {
	all := map[int]string{}
	names, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, name := range names {
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(name)))
		if b, _ := os.ReadFile(name); len(b) > 0 && pid != os.Getpid() { // a zombie has no command line
			all[pid] = strings.TrimSpace(string(bytes.ReplaceAll(b, []byte{0}, []byte{' '})))
		}
	}
	return all
}

// threads returns the number of threads of a process, or 0 if the process is gone.
func threads(pid int) int {
	all, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	return len(all)
}

// parent returns the pid of the parent of a process, or 0 if the process is gone.
func parent(pid int) int {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	// After the program's name, which is in parentheses, come the state and the parent's id.
	fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
	if len(fields) < 2 {
		return 0
	}
	n, _ := strconv.Atoi(fields[1])
	return n
}

// command runs a program and returns its output. It returns after the limit even if the program
// hangs on a dead mount. Use it for all access to the mounts: if this process itself hung in a FUSE
// request, it could not exit.
func command(limit time.Duration, name string, args ...string) (string, error) {
	out, err := rig.OutputWithin(limit, exec.Command(name, args...))
	if err != nil {
		return "", fmt.Errorf("%s: %w", filepath.Base(name), err)
	}
	return strings.TrimSpace(out), nil
}

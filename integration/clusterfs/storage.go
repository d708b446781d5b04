//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"syscall"
	"time"

	"ostor/integration/internal/faults"
)

// The methods in this file cause the faults of a real file system. Each of them leaves its repair
// in the field undo. If a row fails halfway, the run ends the fault before it checks the health of
// the file system, so that the file system is not blamed for the fault.
var _ faults.Storage = (*filesystem)(nil)

func (fs *filesystem) Mounts() (dirs []string) {
	for n := range fs.hosts {
		dirs = append(dirs, fs.mount(n))
	}
	return dirs
}

// Freeze suspends the client of a mount. On GlusterFS it also drops the client's packets, because
// the servers would otherwise consider the client alive.
func (fs *filesystem) Freeze(mount int) error {
	fs.undo = func() error { return fs.remount(mount) }
	pid, err := fs.client(mount)
	if err != nil {
		return err
	}
	if err := fs.signal(pid, syscall.SIGSTOP); err != nil {
		return err
	}
	if !fs.trustsTCP() {
		return nil
	}
	return fs.script(time.Minute, "silence_client", fmt.Sprint(pid))
}

// Thaw lets the client of a mount continue after Freeze.
func (fs *filesystem) Thaw(mount int) error {
	if err := fs.endSilence(); err != nil {
		return err
	}
	return fs.signalClient(mount, syscall.SIGCONT)
}

// trustsTCP reports whether the file system's servers consider a client alive as long as its TCP
// connections are open.
func (fs *filesystem) trustsTCP() bool { return fs.name == "gluster" }

// endSilence lets the packets of a frozen client through again, on the file systems on which Freeze
// drops them.
func (fs *filesystem) endSilence() error {
	if !fs.trustsTCP() {
		return nil
	}
	return fs.script(time.Minute, "end_silence")
}

// Break kills the client of a mount. With NFS the client is a whole virtual machine, so this is
// like a power cut of that machine.
func (fs *filesystem) Break(mount int) error {
	fs.undo = func() error { return fs.remount(mount) }
	return fs.signalClient(mount, syscall.SIGKILL)
}

// Mend mounts the file system again for a host, unless the host's mount still works.
func (fs *filesystem) Mend(mount int) error {
	// Mend itself ends the fault, so nothing is left to undo if the row fails later.
	fs.undo = nil
	// Give a thawed client time to send its late writes, and to learn of its eviction.
	time.Sleep(5 * time.Second)
	if err := fs.checkMount(mount); err != nil {
		say("host%d has lost its mount, and mounts again: %v", mount+1, err)
		return fs.remount(mount)
	}
	return nil
}

// checkMount returns an error if a host must mount again. It checks the client's process before it
// tries a write. An evicted ceph-fuse may exit and remove its mount, and the write would then
// succeed in the bare mount point.
func (fs *filesystem) checkMount(mount int) error {
	pid, err := fs.client(mount)
	if err != nil {
		return err
	}
	if _, runs := processes()[pid]; !runs {
		return errors.New("its client has ended")
	}
	return fs.writable(mount, 15*time.Second)
}

func (fs *filesystem) signalClient(mount int, sig syscall.Signal) error {
	pid, err := fs.client(mount)
	if err != nil {
		return err
	}
	return fs.signal(pid, sig)
}

// signal sends a signal to the client of a mount, whose process id is client. A virtual machine
// consists of several processes, so SIGKILL goes to its whole process group. Other signals go only
// to the process of its kernel, because that kernel traces the other processes, and would take
// their stop for a fault.
func (fs *filesystem) signal(client int, sig syscall.Signal) error {
	if fs.virtual() && sig == syscall.SIGKILL {
		return syscall.Kill(-client, sig)
	}
	return syscall.Kill(client, sig)
}

// canStall reports whether the file system has a metadata server, which Stall stops.
func (fs *filesystem) canStall() bool { return fs.name == "ceph" || fs.name == "moosefs" }

func (fs *filesystem) Stall() error {
	fs.undo = fs.EndStall
	return fs.script(time.Minute, "signal_metadata", "STOP")
}

func (fs *filesystem) EndStall() error {
	fs.undo = nil
	return fs.script(time.Minute, "signal_metadata", "CONT")
}

func (fs *filesystem) LoseServer() error {
	fs.undo = fs.ReturnServer
	return fs.script(time.Minute, "lose_storage")
}

// ReturnServer starts the storage server again that LoseServer has killed, and records its new
// process as a daemon.
func (fs *filesystem) ReturnServer() error {
	fs.undo = nil
	defer fs.recordDaemons()
	return fs.script(time.Minute, "return_storage")
}

// Used returns the bytes that count against the quota of a directory.
func (fs *filesystem) Used(dir string) (int64, error) {
	printed, err := command(time.Minute, "bash", fs.scriptFile(), "used", dir)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", faults.ErrStorage, err)
	}
	return strconv.ParseInt(printed, 10, 64)
}

// SetQuota limits the bytes in a directory, or removes the limit if bytes is 0. A limit counts as a
// fault, which fs.undo ends.
func (fs *filesystem) SetQuota(dir string, bytes int64) error {
	fs.undo = nil
	if bytes != 0 {
		fs.undo = func() error { return fs.SetQuota(dir, 0) }
	}
	return fs.script(time.Minute, "quota", dir, fmt.Sprint(bytes))
}

// canFence reports whether the file system can block a client, which fencing needs.
func (fs *filesystem) canFence() bool { return fs.name == "ceph" }

// AllowFencing makes Ceph's key for fencing with the command that the manual shows. It returns the
// environment variable with which agents find Ceph's configuration.
func (fs *filesystem) AllowFencing() (variables []string, _ error) {
	guide, err := os.ReadFile(fencingGuide)
	if err != nil {
		return nil, err
	}
	makeKey := keyCommand.Find(guide)
	if makeKey == nil {
		return nil, fmt.Errorf("%s has no command that makes the key for fencing", fencingGuide)
	}
	return []string{"CEPH_CONF=" + fs.base + "/ceph.conf"}, fs.script(time.Minute, "add_key", string(makeKey))
}

const fencingGuide = "docs/file-systems.md"

// keyCommand finds the command that makes the key for fencing, with all its continuation lines.
var keyCommand = regexp.MustCompile(`ceph auth get-or-create client\.ostor-fence (.*\\\n)*.*`)

// endFault ends the present fault, if there is one.
func (fs *filesystem) endFault() error {
	if fs.undo == nil {
		return nil
	}
	return fs.undo()
}

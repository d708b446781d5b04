package miniodrive

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// This file finds out whether MinIO still runs. MinIO locks only a drive of the format FS. For
// other drives there are two signs: MinIO's process, and the files that it writes even when it is
// idle.

// CheckStopped returns fault.Exists if a MinIO has locked the drive, or is a visible process that
// serves it.
func (d *Drive) CheckStopped() error {
	if d.Format == Folder {
		return nil
	}

	// In the format FS, a running MinIO holds a lock on format.json.
	f, err := os.Open(filepath.Join(d.Dir, SystemDir, "format.json"))
	if err != nil {
		return err
	}
	defer f.Close() // also releases the lock
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		return d.inUse("it has locked the drive")
	}

	// The drive is not locked, so look for a MinIO among the processes.
	drive, err := os.Stat(d.Dir)
	if err != nil {
		return err
	}
	processes, _ := os.ReadDir("/proc") // not all systems have /proc
	for _, p := range processes {
		if pid, err := strconv.Atoi(p.Name()); err == nil && pid != os.Getpid() && serves(p.Name(), drive) {
			return d.inUse("it is process " + p.Name())
		}
	}
	return nil
}

func (d *Drive) inUse(sign string) error {
	return fault.New(fault.Exists, "a MinIO is using %s (%s): stop it first", d.Dir, sign)
}

// serves reports whether a process is a MinIO server that uses the directory drive.
func serves(pid string, drive os.FileInfo) bool {
	// The process must be a "minio server". This program does not count, even if it is installed
	// under that name.
	line, _ := os.ReadFile("/proc/" + pid + "/cmdline") // empty if the process has exited
	args := strings.Split(string(line), "\x00")
	program, err := os.Readlink("/proc/" + pid + "/exe")
	if err != nil { // the process belongs to another user
		program = args[0]
	}
	if !strings.Contains(filepath.Base(program), "minio") || !slices.Contains(args, "server") ||
		parse.SamePath("/proc/"+pid+"/exe", "/proc/self/exe") {
		return false
	}

	// One of its arguments, or MINIO_VOLUMES, must name the drive, as that process sees the path.
	environment, _ := os.ReadFile("/proc/" + pid + "/environ")
	for variable := range bytes.SplitSeq(environment, []byte{0}) {
		if dir, ok := bytes.CutPrefix(variable, []byte("MINIO_VOLUMES=")); ok {
			args = append(args, string(dir))
		}
	}
	return slices.ContainsFunc(args[1:], func(arg string) bool {
		seen := "/proc/" + pid + "/cwd/" + arg
		if filepath.IsAbs(arg) {
			seen = "/proc/" + pid + "/root" + arg // MinIO may run in a container with another root
		}
		st, err := os.Stat(seen)
		// This process may not look into the root of another user's process. So try the path as it
		// is.
		if errors.Is(err, os.ErrPermission) && filepath.IsAbs(arg) {
			st, err = os.Stat(arg)
		}
		return arg != "" && err == nil && os.SameFile(st, drive)
	})
}

// LastWrite returns when MinIO has last started, written an object or tested the drive. It is the
// zero time if there is no trace of that.
func (d *Drive) LastWrite() (last time.Time) {
	dir := filepath.Join(d.Dir, SystemDir, "tmp")
	names := []string{""} // "" stands for the directory itself
	if f, err := openDir(dir); err == nil {
		// A sample is enough: an idle MinIO has few files here, and a busy one changes the time of
		// the directory itself.
		some, _ := f.Readdirnames(1000)
		names = append(names, some...)
		_ = f.Close()
	}
	for _, name := range names {
		if st, err := os.Lstat(filepath.Join(dir, name)); err == nil && st.ModTime().After(last) {
			last = st.ModTime()
		}
	}
	return last
}

// CheckUnchanged returns fault.Exists if MinIO has written after since, which is an earlier result
// of LastWrite.
func (d *Drive) CheckUnchanged(since time.Time) error {
	if d.LastWrite().After(since) {
		return d.inUse("it has just written to it")
	}
	return nil
}

// idleWrites is a little more than the time between the writes of an idle MinIO.
const idleWrites = 17 * time.Second

// Doubt returns how much longer the drive must stay unchanged to show that MinIO has stopped. That
// is needed only in a container, where CheckStopped sees no other process.
func (d *Drive) Doubt() time.Duration {
	const firstNamespace = "pid:[4026531836]" // the host's PID namespace always has this id
	if name, _ := os.Readlink("/proc/self/ns/pid"); d.Format != XL || name == firstNamespace {
		return 0
	}
	last := d.LastWrite()
	// Releases since the end of 2024 write this file when they stop.
	st, err := os.Stat(filepath.Join(d.Dir, SystemDir, "buckets/.heal/mrf/list.bin"))
	if err == nil && !st.ModTime().Before(last) {
		return 0
	}
	// Return what is left of idleWrites. The upper bound is for a last write that lies in the
	// future.
	return min(max(idleWrites-time.Since(last), 0), idleWrites)
}

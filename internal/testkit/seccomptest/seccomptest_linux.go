package seccomptest

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// firstRefused is the first system call of Linux 5.1. All later ones, such as openat2, have higher
// numbers.
const firstRefused = unix.SYS_PIDFD_SEND_SIGNAL

// alsoRefused are older system calls that some sandboxes lack.
var alsoRefused = []uint32{unix.SYS_STATX, unix.SYS_RENAMEAT2, unix.SYS_COPY_FILE_RANGE, unix.SYS_MEMBARRIER,
	unix.SYS_FALLOCATE, unix.SYS_PRCTL, unix.SYS_VMSPLICE}

// Run runs the named tests of this test program again, in processes with the seccomp filter. The
// filter refuses system calls once with ENOSYS, and once with EPERM. All tests must pass both
// times.
func Run(t *testing.T, tests ...string) {
	for _, answer := range []unix.Errno{unix.ENOSYS, unix.EPERM} {
		t.Run(unix.ErrnoName(answer), func(t *testing.T) {
			t.Parallel()
			self, err := os.Executable()
			if err != nil {
				t.Fatal(err)
			}
			var out bytes.Buffer
			cmd := exec.CommandContext(t.Context(), self, "-test.v", "-test.short",
				"-test.run=^("+strings.Join(tests, "|")+")$")
			cmd.Stdout = &out
			cmd.Stderr = &out
			done := make(chan error)
			// Run the command from a locked thread of its own, because a seccomp filter belongs to
			// one thread, and cannot be removed.
			go func() {
				runtime.LockOSThread()
				done <- runFiltered(cmd, answer)
				// Block for ever. No other goroutine may get the thread with the filter. The thread
				// must not end either, because that would kill the servers that it has started for
				// other tests.
				select {}
			}()
			if err := <-done; err != nil {
				t.Fatalf("%v\n%s", err, &out)
			}
			for _, name := range tests {
				if !strings.Contains(out.String(), "--- PASS: "+name+" ") {
					t.Errorf("%s has not run:\n%s", name, &out)
				}
			}
		})
	}
}

// runFiltered gives the calling thread the filter, and runs a command, which inherits it.
func runFiltered(cmd *exec.Cmd, answer unix.Errno) error {
	if err := filterThread(answer); err != nil {
		return err
	}
	return cmd.Run()
}

// filterThread gives the calling thread a seccomp filter that refuses the newer system calls with
// the error answer, and checks that it works.
func filterThread(answer unix.Errno) error {
	// In the BPF program, each comparison with Jf: 1 skips the next instruction unless it matches.
	refuse := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(answer)}
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // load the number of the system call
		// Always refuse clone3 with ENOSYS, because glibc can start no threads after any other
		// error. That exception cannot hide a bug in ostor's released programs, because they do not
		// use glibc.
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_CLONE3, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)},
		{Code: unix.BPF_JMP | unix.BPF_JGE | unix.BPF_K, K: firstRefused, Jf: 1}, refuse,
	}
	for _, call := range alsoRefused {
		program = append(program, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jf: 1},
			refuse)
	}
	program = append(program, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW})

	// A thread without privileges may install a filter only after PR_SET_NO_NEW_PRIVS.
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("give up new privileges: %w", err)
	}
	filter := &unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER,
		uintptr(unsafe.Pointer(filter))); errno != 0 {
		return fmt.Errorf("install the filter: %w", errno)
	}
	if _, _, errno := unix.Syscall(unix.SYS_OPENAT2, 0, 0, 0); errno != answer {
		return fmt.Errorf("the filter lets openat2 pass: %w", errno)
	}
	return nil
}

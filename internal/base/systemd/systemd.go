// Package systemd talks to the systemd that has started this process, with the protocols of
// sd_notify(3) and sd_listen_fds(3). Without systemd its functions do nothing. It runs no
// goroutines.
package systemd

import (
	"errors"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"ostor/internal/text/escape"
)

// Listens reports whether systemd waits for notifications of this process.
func Listens() bool { return os.Getenv("NOTIFY_SOCKET") != "" }

// Ready tells systemd that a service of Type=notify has started.
func Ready() { _ = notify("READY=1") } // if this fails, systemd reports a timeout

// Status sets the line that systemctl status shows. It ignores errors, because the log has the same
// facts.
func Status(text string) { _ = notify("STATUS=" + escape.Line(text)) }

// HasStore reports whether systemd keeps file descriptors for the next process of this service.
// systemd sets FDSTORE from version 254 on. For older versions, the unit must set it.
func HasStore() bool {
	n, _ := strconv.Atoi(os.Getenv("FDSTORE"))
	return n > 0 && Listens()
}

// Store gives systemd a copy of a descriptor for the next process. The name must have no colon.
func Store(name string, fd int) error { return notify("FDSTORE=1\nFDNAME="+name, fd) }

// TakeStored returns the descriptors that systemd has passed to this process, by name. It tells
// systemd to close its copies, so that the sockets close when this process exits.
func TakeStored() map[string]int {
	const first = 3 // the first descriptor after the standard streams
	pid := os.Getenv("LISTEN_PID")
	names := os.Getenv("LISTEN_FDNAMES")
	if pid != strconv.Itoa(os.Getpid()) || names == "" {
		return nil
	}
	for _, variable := range []string{"LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES"} {
		_ = os.Unsetenv(variable) // it fails only for an invalid name
	}
	stored := map[string]int{}
	for i, name := range strings.Split(names, ":") {
		stored[name] = first + i
		// If this fails, systemd closes its copy when the service stops.
		_ = notify("FDSTOREREMOVE=1\nFDNAME=" + name)
	}
	return stored
}

// notify sends a message to systemd, together with the given descriptors. It does nothing if
// systemd does not listen.
func notify(message string, fds ...int) error {
	if !Listens() {
		return nil
	}
	socket, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM, 0)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	var rights []byte
	if len(fds) > 0 {
		rights = unix.UnixRights(fds...)
	}
	err = unix.Sendmsg(socket, []byte(message), rights, &unix.SockaddrUnix{Name: os.Getenv("NOTIFY_SOCKET")}, 0)
	return errors.Join(os.NewSyscallError("sendmsg", err), unix.Close(socket))
}

// Package listeners passes listening sockets from one process to the next. While some process keeps
// such a socket open, the kernel queues new connections, so clients wait and get no error.
//
// A socket travels in four ways: to a child ([Set.Give]), back to the parent ([Link]), through exec
// ([Set.Exec]), and through systemd ([Set.Store]). Except for the parent, the receiving process
// finds the socket in [Inherited].
//
// The package uses plain descriptors, because os.File.Fd can make a socket blocking for all
// processes that share it. It runs no goroutines. A [Set] has one lock, and a [Link] has none.
package listeners

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"ostor/internal/base/systemd"
)

// variable is the environment variable with the names and descriptors of inherited sockets. Its
// value has the form of a URL's query.
const variable = "_OSTOR_SOCKETS"

// Set owns the descriptors of sockets, by name. The zero value is empty.
type Set struct {
	mu  sync.Mutex
	fds map[string]int
}

// Inherited returns the sockets that this process received at its start. Call it once, before the
// process starts children.
func Inherited() *Set {
	s := &Set{}
	for escaped, fd := range systemd.TakeStored() {
		name, _ := url.QueryUnescape(escaped) // a malformed name is harmless: nobody asks for that socket
		s.add(name, fd)
	}
	passed, _ := url.ParseQuery(os.Getenv(variable))
	_ = os.Unsetenv(variable) // it fails only for an invalid name
	for name := range passed {
		if fd, err := strconv.Atoi(passed.Get(name)); err == nil {
			s.add(name, fd)
		}
	}
	return s
}

// add makes the set the owner of a socket, and closes an earlier socket with the same name. Child
// processes do not inherit the socket by accident.
func (s *Set) add(name string, fd int) {
	syscall.CloseOnExec(fd)
	s.mu.Lock()
	defer s.mu.Unlock()
	if old, found := s.fds[name]; found {
		_ = syscall.Close(old)
	}
	if s.fds == nil {
		s.fds = map[string]int{}
	}
	s.fds[name] = fd
}

// take removes the sockets with matching names from the set, and returns them.
func (s *Set) take(matches func(name string) bool) map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := maps.Clone(s.fds)
	maps.DeleteFunc(taken, func(name string, _ int) bool { return !matches(name) })
	maps.DeleteFunc(s.fds, func(name string, _ int) bool { return matches(name) })
	return taken
}

// all matches every name, for [Set.take].
func all(string) bool { return true }

// Listen takes the socket with the name kind+address out of the set, and returns it as a listener.
// If the set has no such socket, Listen opens a new one on the address. In both cases it first
// closes the other sockets whose names begin with kind, because one of them may block the port.
func (s *Set) Listen(config net.ListenConfig, kind, address string) (net.Listener, error) {
	var kept *os.File
	for name, fd := range s.take(func(name string) bool { return strings.HasPrefix(name, kind) }) {
		if name == kind+address {
			kept = os.NewFile(uintptr(fd), name)
		} else {
			_ = syscall.Close(fd)
		}
	}
	if kept == nil {
		return config.Listen(context.Background(), "tcp", address)
	}
	defer kept.Close()
	return net.FileListener(kept)
}

// Has reports whether the set has a socket whose name begins with prefix.
func (s *Set) Has(prefix string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.fds {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// Close closes all sockets of the set.
func (s *Set) Close() {
	for _, fd := range s.take(all) {
		_ = syscall.Close(fd)
	}
}

// Give moves the sockets whose names begin with prefix to a command, which sees the names without
// the prefix. cmd.Env must be set. Call done when the command has started or failed to start.
func (s *Set) Give(cmd *exec.Cmd, prefix string) (done func()) {
	passed := url.Values{}
	var files []*os.File
	for name, fd := range s.take(func(name string) bool { return strings.HasPrefix(name, prefix) }) {
		file := os.NewFile(uintptr(fd), name)
		files = append(files, file)
		passed.Set(strings.TrimPrefix(name, prefix), addFile(cmd, file))
	}
	cmd.Env = append(cmd.Env, variable+"="+passed.Encode())
	return func() {
		for _, file := range files {
			_ = file.Close()
		}
	}
}

// addFile passes a file to a command, and returns the descriptor that the file will have in the
// child.
func addFile(cmd *exec.Cmd, file *os.File) string {
	const standardStreams = 3
	cmd.ExtraFiles = append(cmd.ExtraFiles, file)
	return strconv.Itoa(standardStreams + len(cmd.ExtraFiles) - 1)
}

// Exec replaces this process by a program that inherits the sockets. It returns only on failure.
func (s *Set) Exec(path string, args, env []string) error {
	passed := url.Values{}
	for name, fd := range s.take(all) {
		// Unlike the original, a duplicate of a descriptor is not closed by exec.
		inheritable, err := syscall.Dup(fd)
		if err != nil {
			return os.NewSyscallError("dup", err)
		}
		passed.Set(name, strconv.Itoa(inheritable))
	}
	err := syscall.Exec(path, args, append(slices.Clone(env), variable+"="+passed.Encode()))
	return fmt.Errorf("start %s: %w", path, err)
}

// Store moves the sockets to systemd, which passes them to the next process of this service.
func (s *Set) Store() error {
	var errs []error
	for name, fd := range s.take(all) {
		errs = append(errs, systemd.Store(url.QueryEscape(name), fd), syscall.Close(fd))
	}
	return errors.Join(errs...)
}

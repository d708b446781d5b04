//go:build linux

package main

import (
	"io"
	"os/exec"
	"syscall"
	"time"
)

// machine is the kernel on which the programs of a host run.
type machine interface {
	// run runs a program and returns its output. It returns after the limit even if the program
	// hangs.
	run(limit time.Duration, name string, args ...string) (string, error)
	// serve runs a program until it ends, and copies all that it prints to log.
	serve(log io.Writer, name string, args ...string) error
	// processes returns the arguments of all running processes by pid.
	processes() map[int]string
	// send sends a signal to processes. Some of them may have ended.
	send(pids []int, sig syscall.Signal)
	// ip returns the address at which clients reach the machine.
	ip() string
}

// thisMachine runs programs in the namespaces of the run. All hosts with a FUSE client share it.
type thisMachine struct{}

func (thisMachine) run(limit time.Duration, name string, args ...string) (string, error) {
	return command(limit, name, args...)
}

func (thisMachine) serve(log io.Writer, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Stdout, cmd.Stderr = log, log
	return cmd.Run()
}

func (thisMachine) processes() map[int]string           { return processes() }
func (thisMachine) send(pids []int, sig syscall.Signal) { send(pids, sig) }
func (thisMachine) ip() string                          { return "127.0.0.1" }

func send(pids []int, sig syscall.Signal) {
	for _, pid := range pids {
		_ = syscall.Kill(pid, sig)
	}
}

//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// virtualMachine is the address of a machine that nfs.sh has booted. Each connection to its port 23
// gets a shell. Programs, mount and local directory have the same paths there as on thisMachine.
type virtualMachine string

// exitMark begins the line with the exit code of a program.
const exitMark = "clusterfs-exit "

func (m virtualMachine) ip() string { return string(m) }

func (m virtualMachine) run(limit time.Duration, name string, args ...string) (string, error) {
	var out strings.Builder
	script := shellWords(name, args) +
		` </dev/null 2>/run/log$$; code=$?; [ $code = 0 ] || cat /run/log$$; rm /run/log$$`
	if err := m.shell(time.Now().Add(limit), &out, script); err != nil {
		return "", fmt.Errorf("%s: %w: %s", filepath.Base(name), err, lastLines(strings.TrimSpace(out.String()), 5))
	}
	return strings.TrimSpace(out.String()), nil
}

func (m virtualMachine) serve(log io.Writer, name string, args ...string) error {
	return m.shell(time.Time{}, log, shellWords(name, args)+" </dev/null 2>&1; code=$?")
}

// shell runs a script that sets the variable code to its exit code. If the machine loses power,
// shell returns when it is back and answers a keep-alive probe with a reset.
func (m virtualMachine) shell(deadline time.Time, out io.Writer, script string) error {
	dialer := net.Dialer{Deadline: deadline, KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: 2 * time.Second, Interval: 2 * time.Second, Count: 120}}
	conn, err := dialer.Dial("tcp", m.ip()+":23")
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(conn, "%s; echo; echo %s$code; exit\n", script, exitMark); err != nil {
		return err
	}
	for lines := bufio.NewReader(conn); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			return err
		}
		if line == exitMark+"0\n" {
			return nil
		}
		if code, ended := strings.CutPrefix(line, exitMark); ended {
			return fmt.Errorf("exit status %s", strings.TrimSpace(code))
		}
		if _, err := io.WriteString(out, line); err != nil {
			return err
		}
	}
}

func (m virtualMachine) processes() map[int]string {
	out, err := m.run(hang, "ps", "-o", "pid,args")
	if err != nil {
		say("no list of the processes of %s: %v", m, err)
	}
	all := map[int]string{}
	for line := range strings.Lines(out) {
		number, args, _ := strings.Cut(strings.TrimSpace(line), " ")
		if pid, err := strconv.Atoi(number); err == nil { // not the heading
			all[pid] = args
		}
	}
	return all
}

func (m virtualMachine) send(pids []int, sig syscall.Signal) {
	args := []string{fmt.Sprintf("-%d", sig)}
	for _, pid := range pids {
		args = append(args, strconv.Itoa(pid))
	}
	_, _ = m.run(hang, "kill", args...)
}

// shellWords quotes a command for sh.
func shellWords(name string, args []string) string {
	words := append([]string{name}, args...)
	for i, word := range words {
		words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return strings.Join(words, " ")
}

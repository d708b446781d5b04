//go:build linux

package main

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"ostor/integration/internal/rig"
)

// This file runs commands on virtual machines. nfs.sh boots one for each mount. Each connection to
// port 23 of a machine gets a shell. The programs, the mount and the local directory have the same
// paths there as on this machine.

// machineIP returns the address of the virtual machine that has the given mount.
func machineIP(mount int) string { return fmt.Sprintf("10.99.0.1%d", mount+1) }

// moveToMachine changes a command so that it runs on a virtual machine, and passes its OSTOR_
// variables along. The command is replaced by this program with the flag -machine, which works like
// ssh.
func moveToMachine(cmd *exec.Cmd, mount int) {
	words := []string{"env", "PATH=" + os.Getenv("BIN") + ":/bin"}
	for _, variable := range cmd.Env {
		if strings.HasPrefix(variable, "OSTOR_") {
			words = append(words, variable)
		}
	}
	if cmd.Args[0] == "bash" { // the machines have only BusyBox
		cmd.Args[0] = "sh"
	}
	// The first argument only names the copy of this program, which sends the line to the machine.
	line := rig.Quote(append(words, cmd.Args...)...)
	cmd.Path = "/proc/self/exe"
	cmd.Args = []string{"test-clusterfs", "-machine", machineIP(mount), "-command", line}
}

// exitPrefix begins the line with the exit code of a command.
const exitPrefix = "clusterfs-exit "

// remoteScript is the template of the line that runs a command on a virtual machine. It shows the
// command's standard error only after a failure, and ends with the exit code.
const remoteScript = `%s </dev/null 2>/run/log$$; code=$?; [ $code = 0 ] || cat /run/log$$; rm /run/log$$; ` +
	`echo; echo ` + exitPrefix + "$code; exit\n"

// runOnMachine runs a command line on a virtual machine, prints its output, and returns its exit
// code. If the machine loses power, runOnMachine returns an error when the machine has booted
// again, because the machine then answers a keep-alive probe with a reset.
func runOnMachine(ip, command string) (code int, err error) {
	dialer := net.Dialer{Timeout: hangTimeout, KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: 2 * time.Second, Interval: 2 * time.Second, Count: 120}}
	// A shell of the machine listens on this port (see nfs.sh).
	conn, err := dialer.Dial("tcp", ip+":23")
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	if _, err := fmt.Fprintf(conn, remoteScript, command); err != nil {
		return 0, err
	}

	// Print the output up to the line with the exit code.
	lines := bufio.NewReader(conn)
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			return 0, err
		}
		if code, ended := strings.CutPrefix(line, exitPrefix); ended {
			return strconv.Atoi(strings.TrimSpace(code))
		}
		fmt.Print(line)
	}
}

package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

// A thread that waits for a file system that hangs may be immune to every signal. Its process can
// then call exit, but does not end: its parent goes on waiting, and its pipes stay open. So a
// command that must end does its work in a child process, which it can leave behind if it hangs.
//
//  1. The parent touches no file system, apart from starting its own executable.
//
//  2. The child writes to pipes of the parent, and the parent passes the output on.
//
//     Why: a child that stays behind would keep the pipe of `ostor status | mail` open.
//
//  3. The child sends its exit code through another pipe, and then closes all descriptors that it
//     has inherited. So the parent can exit even if the child never does.

const (
	limitAnnotation = "ostor-detach-limit"
	codeAnnotation  = "ostor-detach-code"

	// codePipeVariable is the environment variable that tells the child to which descriptor it
	// writes its exit code.
	codePipeVariable = "_OSTOR_EXIT_CODE_FD"
	// childGrace is how long the parent waits for a child that has finished, or has received a
	// signal.
	childGrace = 2 * time.Second
	// maxInherited is the highest descriptor that a shell passes on.
	maxInherited = 255
)

// Detach makes a command end even while one of its threads hangs in the kernel. If the command has
// no result within limit, it exits with the given exit code. The output of the command appears only
// at its end, and the command never sees a terminal. Detach has an effect only under [Main] and
// [MainOf].
func Detach(cmd *cobra.Command, limit time.Duration, code int) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[limitAnnotation] = limit.String()
	cmd.Annotations[codeAnnotation] = strconv.Itoa(code)
}

// runDetached runs the command line in a child process if [Detach] was called for its command, and
// returns the exit code. If ran is false, the caller must run the command itself.
func runDetached(root *cobra.Command) (code int, ran bool) {
	// Only Detach sets these annotations, so parsing fails for all other commands.
	cmd, _, err := root.Find(os.Args[1:])
	if err != nil {
		return 0, false
	}
	limit, err := time.ParseDuration(cmd.Annotations[limitAnnotation])
	if err != nil {
		return 0, false
	}
	hangCode, err := strconv.Atoi(cmd.Annotations[codeAnnotation])
	if err != nil {
		return 0, false
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	c, err := startChild()
	// If the host cannot start another process, run the command in this one, so that it still gives
	// a result.
	if err != nil {
		return 0, false
	}

	// Wait for the child's result. A command whose output could not be written has failed.
	code, err = c.await(limit, signals)
	printed := c.passOutputOn()
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", root.Name(), err)
		return hangCode, true
	}
	if !printed && code == ExitOK {
		return ExitFailed, true
	}
	return code, true
}

// child is the process that runs a detached command. The goroutines that serve it are never
// stopped; they end when the parent exits.
type child struct {
	process *os.Process
	code    chan int      // gets the exit code; closed if the child has sent none
	reaped  chan struct{} // closed when the child has ended
	outputs []*output
}

// output collects what the child writes to one pipe. It reads at once, so that a slow reader of the
// parent's output does not use up the child's time.
type output struct {
	to   *os.File
	pipe *os.File
	text chan []byte
}

// startChild starts this program again with the same command line. The child writes its output and
// its exit code to pipes, which goroutines of this process read.
func startChild() (*child, error) {
	c := &child{code: make(chan int, 1), reaped: make(chan struct{})}
	stdout, err := c.collect(os.Stdout)
	if err != nil {
		return nil, err
	}
	defer stdout.Close()
	stderr := stdout // a single pipe for both keeps their lines in order
	if !isSameFile(os.Stdout, os.Stderr) {
		stderr, err = c.collect(os.Stderr)
		if err != nil {
			return nil, err
		}
		defer stderr.Close()
	}
	codeReader, codeWriter, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer codeWriter.Close()
	// Let the child inherit the pipe under its current descriptor number, by clearing FD_CLOEXEC.
	// ExtraFiles would renumber it, and could replace a descriptor that the command line names, as
	// in --config /dev/fd/3.
	if _, err := unix.FcntlInt(codeWriter.Fd(), unix.F_SETFD, 0); err != nil {
		return nil, err
	}
	cmd := &exec.Cmd{Path: self.file, Args: startedLine, Stdin: os.Stdin, Stdout: stdout, Stderr: stderr,
		Env: append(os.Environ(), fmt.Sprintf("%s=%d", codePipeVariable, codeWriter.Fd()))}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	c.process = cmd.Process

	// One goroutine waits for the exit code, and another reaps the child.
	go func() {
		defer close(c.code)
		var code [1]byte
		if _, err := io.ReadFull(codeReader, code[:]); err == nil {
			c.code <- int(code[0])
		}
	}()
	go func() {
		defer close(c.reaped)
		_ = cmd.Wait() // The exit code comes through the pipe.
	}()
	return c, nil
}

// collect returns the write end of a new pipe for the child's output. passOutputOn later copies
// what has arrived in that pipe to the given file.
func (c *child) collect(to *os.File) (*os.File, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	o := &output{to: to, pipe: reader, text: make(chan []byte, 1)}
	c.outputs = append(c.outputs, o)
	go func() {
		text, _ := io.ReadAll(reader) // if the read times out, keep what has arrived
		o.text <- text
	}()
	return writer, nil
}

func isSameFile(f, g *os.File) bool {
	a, err := f.Stat()
	if err != nil {
		return false
	}
	b, err := g.Stat()
	return err == nil && os.SameFile(a, b)
}

// await returns the exit code of the child, and passes signals on to it meanwhile. It kills the
// child if there is no result within limit, or soon after a signal.
func (c *child) await(limit time.Duration, signals <-chan os.Signal) (int, error) {
	timeout := time.After(limit)
	late := fmt.Errorf("there is no result after %v: does a mount hang?", limit)
	for {
		select {
		case code, ok := <-c.code:
			if !ok {
				return 0, errors.New("the command has ended without a result")
			}
			return code, nil
		case s := <-signals:
			_ = c.process.Signal(s) // It fails only if the child has just ended.
			timeout = time.After(childGrace)
			late = fmt.Errorf("stopped by the signal %q", s)
		case <-timeout:
			_ = c.process.Kill()
			return 0, late
		}
	}
}

// passOutputOn writes the output of the child, and reports whether that has worked. It first waits
// briefly for the child to exit. Otherwise the child would become an orphan, and the first process
// of a container may never reap it.
func (c *child) passOutputOn() bool {
	select {
	case <-c.reaped:
	case <-time.After(childGrace):
		for _, o := range c.outputs {
			_ = o.pipe.SetReadDeadline(time.Now()) // A child that hangs may not have closed its end.
		}
	}
	written := true
	for _, o := range c.outputs {
		text := <-o.text
		if len(text) == 0 {
			continue
		}
		if _, err := o.to.Write(text); err != nil {
			written = false
		}
	}
	return written
}

// takeCodePipe returns the pipe for the exit code if this process is the child of a detached
// command, and nil otherwise.
func takeCodePipe() *os.File {
	fd, err := strconv.Atoi(os.Getenv(codePipeVariable))
	if err != nil {
		return nil
	}
	_ = os.Unsetenv(codePipeVariable) // It cannot fail for a variable that is set.
	syscall.CloseOnExec(fd)
	return os.NewFile(uintptr(fd), "exit code")
}

// reportAndExit ends the child of a detached command. It sends the exit code, and closes all
// inherited descriptors, so that nobody waits for them if the exit hangs.
func reportAndExit(codePipe *os.File, code int) {
	_, _ = codePipe.Write([]byte{byte(code)}) // If the parent is gone, nobody needs the code.
	for fd := range maxInherited + 1 {
		// Go opens all its own descriptors with FD_CLOEXEC, so a descriptor without it is
		// inherited.
		if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err == nil && flags&unix.FD_CLOEXEC == 0 {
			_ = unix.Close(fd)
		}
	}
	os.Exit(code)
}

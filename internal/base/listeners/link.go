package listeners

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

// linkVariable is the environment variable that tells a child process the descriptor of its end of
// a [Link].
const linkVariable = "_OSTOR_LINK"

// Limits of the message with which a child returns its sockets.
const (
	maxSockets    = 16
	maxNamesBytes = 16 << 10
)

// Link is a connection over which a parent asks its child for the child's listening sockets. The
// request is one byte. The reply is a JSON array of names, with one descriptor for each name.
type Link struct{ conn *net.UnixConn }

// LinkTo connects this process to a command that is about to start, and returns the parent's end of
// the connection. cmd.Env must be set. Call done when the command has started or failed to start.
func LinkTo(cmd *exec.Cmd) (l *Link, done func(), err error) {
	syscall.ForkLock.RLock() // no other child may inherit the pair before it is marked close-on-exec
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(pair[0])
		syscall.CloseOnExec(pair[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}

	// The parent keeps the first socket, and the child inherits the second.
	theirs := os.NewFile(uintptr(pair[1]), "link")
	l, err = newLink(pair[0])
	if err != nil {
		return nil, nil, errors.Join(err, theirs.Close())
	}
	cmd.Env = append(cmd.Env, linkVariable+"="+addFile(cmd, theirs))
	return l, func() { _ = theirs.Close() }, nil
}

// ParentLink returns the connection to the parent process, or nil if the parent has made none.
func ParentLink() *Link {
	fd, err := strconv.Atoi(os.Getenv(linkVariable))
	if err != nil {
		return nil
	}
	_ = os.Unsetenv(linkVariable) // it fails only for an invalid name
	l, _ := newLink(fd)           // l is nil after an error, and then the parent gets no sockets
	return l
}

// newLink returns a Link for a unix socket. It closes fd, because the Link has its own copy.
func newLink(fd int) (*Link, error) {
	file := os.NewFile(uintptr(fd), "link")
	defer file.Close()
	conn, err := net.FileConn(file)
	if err != nil {
		return nil, err
	}
	unix, ok := conn.(*net.UnixConn)
	if !ok {
		return nil, errors.Join(errors.New("the link is no unix socket"), conn.Close())
	}
	return &Link{unix}, nil
}

// Close ends the link.
func (l *Link) Close() { _ = l.conn.Close() }

// Ask asks the child for its listening sockets, and adds them to a set, with prefix before their
// names. Ask closes the connection to the child if ctx ends before the reply.
func (l *Link) Ask(ctx context.Context, into *Set, prefix string) error {
	defer context.AfterFunc(ctx, l.Close)()
	if _, err := l.conn.Write([]byte{0}); err != nil {
		return err
	}

	// The reply has the names as its text, and the descriptors in a control message.
	const descriptorBytes = 4
	text := make([]byte, maxNamesBytes)
	rights := make([]byte, syscall.CmsgSpace(maxSockets*descriptorBytes))
	n, rightsBytes, _, _, err := l.conn.ReadMsgUnix(text, rights)
	if err != nil {
		return err
	}
	messages, err := syscall.ParseSocketControlMessage(rights[:rightsBytes])
	if err != nil {
		return err
	}
	if len(messages) == 0 {
		return io.ErrUnexpectedEOF
	}
	fds, err := syscall.ParseUnixRights(&messages[0])
	if err != nil {
		return err
	}
	var names []string
	if err := json.Unmarshal(text[:n], &names); err != nil || len(names) != len(fds) {
		for _, fd := range fds {
			_ = syscall.Close(fd)
		}
		return fmt.Errorf("the child has sent %d sockets with the names %q", len(fds), text[:n])
	}
	for i, fd := range fds {
		into.add(prefix+names[i], fd)
	}
	return nil
}

// AwaitRequest waits until the parent asks for the sockets or ctx ends, and reports whether the
// parent has asked. On a nil link it returns false at once.
func (l *Link) AwaitRequest(ctx context.Context) bool {
	if l == nil {
		return false
	}
	defer context.AfterFunc(ctx, l.Close)()
	_, err := l.conn.Read(make([]byte, 1))
	return err == nil
}

// Reply sends copies of the listeners' sockets to the parent. The listeners must stay open until
// Reply returns.
func (l *Link) Reply(listeners map[string]net.Listener) error {
	var names []string
	var fds []int
	for name, listener := range listeners {
		conn, ok := listener.(syscall.Conn)
		if !ok {
			return fmt.Errorf("the listener %s has no socket", name)
		}
		raw, err := conn.SyscallConn()
		if err != nil {
			return err
		}
		if err := raw.Control(func(fd uintptr) { fds = append(fds, int(fd)) }); err != nil {
			return err
		}
		names = append(names, name)
	}
	text, err := json.Marshal(names)
	if err != nil {
		return err
	}
	_, _, err = l.conn.WriteMsgUnix(text, syscall.UnixRights(fds...), nil)
	return err
}

package listeners

import (
	"net"
	"syscall"
	"testing"

	"ostor/internal/testkit/must"
)

// socketFromChild plays a child that listens, sends its socket to its parent, and closes its own
// listener. It returns the parent's set with that socket, and the socket's address.
func socketFromChild(t *testing.T) (kept *Set, address string) {
	t.Helper()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	must.Succeed(t, err)
	parent, err := newLink(pair[0])
	must.Succeed(t, err)
	defer parent.Close()
	child, err := newLink(pair[1])
	must.Succeed(t, err)
	defer child.Close()

	kept = &Set{}
	t.Cleanup(kept.Close)
	// The set is still empty, so this opens a new socket, which plays the child's listener. The
	// socket's name is its kind, "s3 ", followed by the address.
	l, err := kept.Listen(net.ListenConfig{}, "s3 ", "127.0.0.1:0")
	must.Succeed(t, err)
	asked := make(chan error, 1)
	go func() { asked <- parent.Ask(t.Context(), kept, "") }()
	if !child.AwaitRequest(t.Context()) {
		t.Fatal("the child has got no request")
	}
	must.Succeed(t, child.Reply(map[string]net.Listener{"s3 127.0.0.1:0": l}))
	must.Succeed(t, <-asked)
	must.Succeed(t, l.Close())
	return kept, l.Addr().String()
}

// TestClientWaitsForTheNextListener connects while only the parent has the socket, and nobody
// accepts. The next listener must get that connection.
func TestClientWaitsForTheNextListener(t *testing.T) {
	t.Parallel()
	kept, address := socketFromChild(t)
	client, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	must.Succeed(t, err)
	defer client.Close()
	next, err := kept.Listen(net.ListenConfig{}, "s3 ", "127.0.0.1:0")
	must.Succeed(t, err)
	defer next.Close()
	accepted, err := next.Accept()
	must.Succeed(t, err)
	defer accepted.Close()
	if got, want := accepted.RemoteAddr().String(), client.LocalAddr().String(); got != want {
		t.Errorf("accepted %s, want %s", got, want)
	}
}

// TestOtherAddressFreesThePort listens on the port of a socket that is kept in a Set, but spells
// the address differently. Listen must close the kept socket, which would block the port.
func TestOtherAddressFreesThePort(t *testing.T) {
	t.Parallel()
	kept, address := socketFromChild(t)
	next, err := kept.Listen(net.ListenConfig{}, "s3 ", address)
	must.Succeed(t, err)
	defer next.Close()
	if kept.Has("s3 ") {
		t.Error("the old socket is still open")
	}
}

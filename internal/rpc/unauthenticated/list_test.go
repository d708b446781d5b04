package unauthenticated

import (
	"net"
	"testing"
	"time"
)

// conn is a fake connection from an IP address in 10.0.0.0/24, whose last byte is the field "from".
// It records whether it was closed.
type conn struct {
	net.Conn
	from   byte
	closed bool
}

func (c *conn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, c.from)} }

func (c *conn) Close() error {
	c.closed = true
	return nil
}

// TestCrowd fills the list with connections from one IP address. A connection from another address
// must stay open.
func TestCrowd(t *testing.T) {
	t.Parallel()
	const capacity = 3
	l := New(capacity, time.Hour)
	member := &conn{from: 1}
	leave := l.Enter(member)
	var crowd []*conn
	for range 5 {
		c := &conn{from: 2}
		l.Enter(c)
		crowd = append(crowd, c)
	}
	// Beside the connection from the other address, the list has room for only the two newest
	// connections of the crowd.
	for i, c := range crowd {
		if oldest := i < 3; c.closed != oldest {
			t.Errorf("connection %d of the crowd: closed %v, want %v", i, c.closed, oldest)
		}
	}

	// The connection from the other address authenticates. Then only the two remaining connections
	// of the crowd are left to close.
	leave()
	for range 2 {
		if !l.CloseOne() {
			t.Error("the crowd has left")
		}
	}
	if l.CloseOne() || member.closed {
		t.Errorf("the member still counts as unauthenticated, or was closed: %v", member.closed)
	}
}

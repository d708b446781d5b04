package proxies

import (
	"net"
	"time"

	"github.com/pires/go-proxyproto"
)

// headerTimeout is how long a trusted proxy may take to send the header of the PROXY protocol.
const headerTimeout = 5 * time.Second

// Listen returns a listener whose connections have the address that a trusted proxy names with the
// PROXY protocol, version 1 or 2. If a proxy sends no header, as in the health checks of a
// balancer, the proxy itself is the client. If anybody else sends the header, it is a malformed
// request.
//
// It returns l itself when t does not use this protocol.
func (t *Trusted) Listen(l net.Listener) net.Listener {
	if t.Header != ProxyProtocol {
		return l
	}
	policy := func(o proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) {
		if t.trustsPeer(AddrOf(o.Upstream.String()), AddrOf(o.Downstream.String())) {
			return proxyproto.USE, nil
		}
		return proxyproto.SKIP, nil
	}
	return listener{&proxyproto.Listener{Listener: l, ConnPolicy: policy, ReadHeaderTimeout: headerTimeout}}
}

// listener is a listener for the PROXY protocol that wraps each such connection in a [conn].
type listener struct{ *proxyproto.Listener }

// Accept wraps a connection with the PROXY protocol in conn, which adds the methods of a TCP
// connection that servers need.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if p, ok := c.(*proxyproto.Conn); ok {
		return conn{p}, err
	}
	return c, err
}

// conn gives a connection of the PROXY protocol the TCP methods that the library hides.
type conn struct{ *proxyproto.Conn }

// SetLinger lets package fastcgi reset a connection.
func (c conn) SetLinger(seconds int) error {
	if t, ok := c.TCPConn(); ok {
		return t.SetLinger(seconds)
	}
	return nil
}

// CloseWrite lets net/http close a connection without a reset.
func (c conn) CloseWrite() error {
	if t, ok := c.TCPConn(); ok {
		return t.CloseWrite()
	}
	return nil
}

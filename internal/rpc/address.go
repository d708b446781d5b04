package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"ostor/internal/base/socket"
	"ostor/internal/fault"
	"ostor/internal/rpc/role"
)

// splitAddress splits "unix:/path" or "tcp:host:port" at the first colon.
func splitAddress(addr string) (network, rest string, err error) {
	network, rest, ok := strings.Cut(addr, ":")
	knownNetwork := network == "unix" || network == "tcp"
	if !ok || rest == "" || !knownNetwork {
		return "", "", fault.New(fault.Invalid, "rpc: invalid address %q: want unix:/path or tcp:host:port", addr)
	}
	return network, rest, nil
}

// Listen opens a listener on "unix:/path" or "tcp:host:port". A socket file gets the mode 0600.
// Listen replaces the socket file of a process that was killed. It returns fault.Exists when
// another process listens on the address. On Linux it also works when the disk has no room for the
// socket file.
func Listen(ctx context.Context, addr string) (net.Listener, error) {
	network, rest, err := splitAddress(addr)
	if err != nil {
		return nil, err
	}
	var lc net.ListenConfig
	if network == "tcp" {
		l, err := lc.Listen(ctx, network, rest)
		return l, inUse(err, addr)
	}
	if err := removeDead(ctx, rest); err != nil {
		return nil, err
	}
	l, err := lc.Listen(ctx, network, rest)
	// A full disk has no room for the socket file, but Linux's abstract namespace needs no file.
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		if l, err := listenAbstract(ctx, rest); err == nil {
			return l, nil
		}
	}
	if err != nil {
		return nil, inUse(err, addr)
	}
	if err := os.Chmod(rest, 0o600); err != nil {
		_ = l.Close()
		return nil, err
	}
	return l, nil
}

// removeDead removes a socket file on which no process listens.
func removeDead(ctx context.Context, path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return nil //nolint:nilerr // usually there is no such file; for other errors, Listen fails too
	}
	if info.Mode()&os.ModeSocket == 0 {
		return fault.New(fault.Exists, "rpc: %s exists and is not a socket", path)
	}

	// Only a refused connection proves that the process behind the socket has ended.
	d := net.Dialer{Timeout: time.Second}
	nc, err := d.DialContext(ctx, "unix", path)
	if err == nil {
		_ = nc.Close()
		return fault.New(fault.Exists, "rpc: another process listens on %s", path)
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return fault.Wrap(fault.Exists, err, "rpc: socket %s", path)
	}
	return os.Remove(path)
}

// inUse gives the error "address already in use" the kind fault.Exists. Other errors pass
// unchanged.
func inUse(err error, addr string) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fault.Wrap(fault.Exists, err, "rpc: listen on %s", addr)
	}
	return err
}

// unixBufferBytes is the send buffer that a client requests for a unix socket. The kernel doubles
// it, if the system's limit allows. So an upload can send several messages before it has to wait.
// The doubled size is still less than one of the 1 MiB buffers of package frames.
const unixBufferBytes = 448 << 10

// dial connects to a service. TCP needs TLS, because any process could listen on the port of a
// service that has ended.
func dial(ctx context.Context, addr string, cfg *tls.Config) (net.Conn, error) {
	network, rest, err := splitAddress(addr)
	if err != nil {
		return nil, err
	}
	if network == "tcp" && cfg == nil {
		return nil, fault.New(fault.Invalid, "rpc: services on TCP need TLS: use --tls-cert, --tls-key and --tls-ca")
	}
	var d net.Dialer
	nc, err := d.DialContext(ctx, network, rest)
	// A server on a full disk has no socket file, and listens in Linux's abstract namespace.
	if network == "unix" && errors.Is(err, syscall.ENOENT) {
		if nc, err := dialAbstract(ctx, rest); err == nil {
			return nc, nil
		}
	}
	if local, isUnix := nc.(*net.UnixConn); isUnix {
		_ = local.SetWriteBuffer(unixBufferBytes) // a failure is harmless: the buffer only saves wake-ups
	}
	if err != nil || network != "tcp" {
		return nc, err
	}

	// The connection is TCP. The server must show a certificate that was made for a host of ostor.
	cfg = role.Require(cfg, role.Host)
	if cfg.ServerName == "" {
		cfg.ServerName, _, _ = net.SplitHostPort(rest)
	}
	t := tls.Client(socket.Wrap(nc), cfg)
	if err := t.HandshakeContext(ctx); err != nil {
		_ = nc.Close()
		return nil, err
	}
	return t, nil
}

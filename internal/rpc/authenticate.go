package rpc

import (
	"crypto/tls"
	"net"
	"os"

	"ostor/internal/fault"
)

// A process that can call a service can read and change everything in it. So the server accepts
// only connections from the cluster itself:
//
//   - On TCP, both sides need certificates of the cluster's CA that were made for hosts of ostor
//     (package role). This includes the loopback address.
//   - On a unix socket, the kernel tells us the user of the other process. It must be the user of
//     the service, or root.

// checkListener refuses a TCP listener that does not require client certificates.
func (s *Server) checkListener(l net.Listener) error {
	if l.Addr().Network() != "tcp" {
		return nil
	}
	if s.opts.TLS != nil && s.opts.TLS.ClientAuth == tls.RequireAndVerifyClientCert {
		return nil
	}
	return fault.New(fault.Invalid, "rpc: cannot serve TCP address %s without TLS and client certificates", l.Addr())
}

// checkPeer refuses connections to a unix socket from processes of other users. It accepts TCP
// connections, because TLS checks their certificates.
func checkPeer(nc net.Conn) error {
	c, ok := nc.(*net.UnixConn)
	if !ok {
		return nil
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var user, process int
	var perr error
	if err := raw.Control(func(fd uintptr) { user, process, perr = peerOf(int(fd)) }); err != nil {
		return err
	}
	if perr != nil {
		return os.NewSyscallError("getsockopt", perr)
	}
	if !mayCall(user, os.Geteuid()) {
		return fault.New(fault.Denied, "rpc: process %d of user %d may not call a service of user %d", process, user,
			os.Geteuid())
	}
	return nil
}

// mayCall reports whether the user id peer may call a service that runs as the user id self. Only
// the same user and root may.
func mayCall(peer, self int) bool { return peer == self || peer == 0 }

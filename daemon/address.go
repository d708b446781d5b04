package daemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ostor/internal/fault"
	"ostor/internal/rpc"
	"ostor/internal/rpc/role"
	"ostor/internal/text/parse"
)

// maxSocketPath is the longest path of a unix socket that all systems accept.
const maxSocketPath = 100

// rpcAddress returns the address at which this process answers calls, and the TLS configuration for
// that address. The address is the host and port of --rpc, or else a unix socket with the given
// name. Only this user can open that socket, so it has no TLS. A port needs TLS even on loopback,
// because any user of the host can connect to it.
func (e *Env) rpcAddress(socket string) (string, *tls.Config, error) {
	if e.Config.RPC == "unix" || e.Config.RPC == "" {
		addr, err := e.Host.socketAddress(socket)
		return addr, nil, err
	}
	if _, _, err := net.SplitHostPort(e.Config.RPC); err != nil {
		return "", nil, fault.New(fault.Invalid, "--rpc is %q: want unix or host:port", e.Config.RPC)
	}
	security, err := e.Config.TLS()
	if err != nil {
		return "", nil, err
	}
	if security == nil {
		return "", nil, fault.New(fault.Invalid, "--rpc %s needs --tls-cert, --tls-key and --tls-ca: without them "+
			"anybody could read and change everything. Without --rpc, the services of one host use unix sockets and "+
			"need no certificates", e.Config.RPC)
	}
	return "tcp:" + e.Config.RPC, security, nil
}

// socketAddress returns the address of a socket in the run directory.
func (h *Host) socketAddress(name string) (string, error) {
	path := filepath.Join(h.Run, name)
	if len(path) > maxSocketPath {
		return "", fault.New(fault.Invalid, "%s is too long for the name of a socket: choose a shorter --run-dir", path)
	}
	return "unix:" + path, nil
}

// listenRPC listens at an address that rpcAddress has returned. It also returns the address that
// other processes must call. In that address, a host name is resolved to its IP address, and port 0
// is replaced by the port that the system has chosen.
func listenRPC(ctx context.Context, addr string, security *tls.Config) (net.Listener, string, error) {
	l, err := rpc.Listen(ctx, addr)
	if err != nil {
		return nil, "", fault.Wrap(fault.Invalid, err, "listen for other hosts; choose another address with --rpc")
	}
	if l.Addr().Network() != "tcp" {
		return l, addr, nil
	}
	if err := checkCertificate(security, l.Addr().String()); err != nil {
		return nil, "", wrongSettings(errors.Join(err, l.Close()))
	}
	return l, "tcp:" + l.Addr().String(), nil
}

// removeSocket removes the file of a unix socket.
func removeSocket(addr string) {
	if path, ok := strings.CutPrefix(addr, "unix:"); ok {
		_ = os.Remove(path)
	}
}

// removeDeadSockets removes the sockets that killed processes have left in the run directory, if
// their names begin with prefix. It keeps sockets that are younger than a minute, because their
// process may be about to listen.
func (h *Host) removeDeadSockets(ctx context.Context, prefix string) {
	files, _ := os.ReadDir(h.Run) // An unreadable directory counts as empty.
	for _, f := range files {
		if f.Type() != os.ModeSocket || !strings.HasPrefix(f.Name(), prefix) {
			continue
		}
		if info, err := f.Info(); err != nil || time.Since(info.ModTime()) < time.Minute {
			continue
		}
		path := filepath.Join(h.Run, f.Name())
		// A socket is dead if it refuses a connection.
		if c, err := new(net.Dialer).DialContext(ctx, "unix", path); err == nil {
			_ = c.Close()
		} else if errors.Is(err, syscall.ECONNREFUSED) {
			_ = os.Remove(path)
		}
	}
}

// TLS returns the configuration for mutual TLS between services, or nil if none is configured.
func (c *Config) TLS() (_ *tls.Config, err error) {
	defer func() { err = wrongSettings(err) }()
	if c.TLSCert == "" && c.TLSKey == "" && c.TLSCA == "" {
		return nil, nil
	}
	cert, err := parse.KeyPair(c.TLSCert, c.TLSKey)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "--tls-cert and --tls-key")
	}
	if err := role.Check(cert.Leaf, role.Host); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "--tls-cert")
	}
	pem, err := parse.PEMFile(c.TLSCA)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "--tls-ca")
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fault.New(fault.Invalid, "--tls-ca %s holds no certificate", c.TLSCA)
	}
	// Also trust the cluster's own certificate authority, if this host has its file. A host that
	// still uses the operator's certificates must work with hosts that got theirs when they were
	// added to the cluster.
	if clusterCA := filepath.Join(c.localDir(), memberAuthorityFile); clusterCA != c.TLSCA {
		if pem, err := parse.PEMFile(clusterCA); err == nil {
			pool.AppendCertsFromPEM(pem)
		}
	}
	return &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: pool, ClientCAs: pool,
		ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13}, nil
}

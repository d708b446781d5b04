package rpc

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/internal/fault"
	"ostor/internal/rpc/role"
	"ostor/internal/rpc/rpctest"
	"ostor/internal/testkit/shortdir"
)

// TestTLS transfers data over TLS, and checks that calls need valid certificates on both sides.
func TestTLS(t *testing.T) {
	t.Parallel()
	ours := rpctest.NewAuthority(t)
	others := rpctest.NewAuthority(t)
	f := newFixture(t, "tcp", ServerOptions{TLS: ours.Config(t)})
	c := f.client(t, func(o *ClientOptions) { o.TLS = ours.Config(t) })
	data := bytes.Repeat([]byte("tls"), 400_000)
	got, err := c.Upload(t.Context(), opSum, nil, bytes.NewReader(data), int64(len(data)), nil)
	if err != nil || string(got) != fmt.Sprintf("%d %x", len(data), sha256.Sum256(data)) {
		t.Errorf("upload: got %q, %v", got, err)
	}
	var n counter
	// Download 3,000,000 bytes in writes of 1 MiB. The size -1 means that the size is not known.
	if _, err := c.Download(t.Context(), opSend, []byte("3000000 1048576"), &n, -1, nil); err != nil || n != 3000000 {
		t.Errorf("download: got %d, %v", n, err)
	}
	// The body is endless, so this upload ends only if the client notices the handler's error.
	if _, err := c.Upload(t.Context(), opEarly, nil, zeroReader{}, -1, nil); !errors.Is(err, fault.NoSpace) {
		t.Errorf("early answer: got %v", err)
	}

	// No call may get through unless both sides trust each other.
	before := f.srv.Stats().Calls
	none := ours.Config(t)
	none.Certificates = nil
	wrong := others.Config(t)
	wrong.RootCAs = ours.Pool // the client trusts the server, but the server does not trust the client
	for name, cfg := range map[string]*tls.Config{"no TLS": nil, "no certificate": none,
		"certificate of another CA": wrong, "does not trust the server": others.Config(t)} {
		c := f.client(t, func(o *ClientOptions) { o.TLS = cfg })
		if _, err := c.Call(t.Context(), opEcho, nil, nil); !errors.Is(err, fault.Unavailable) || !notExecuted(err) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if n := f.srv.Stats().Calls - before; n != 0 {
		t.Errorf("%d calls of strangers were handled", n)
	}
}

// TestCertificatesOfOthers uses certificates of the same authority that were not made for hosts of
// the cluster. Neither a server nor a client may accept them.
func TestCertificatesOfOthers(t *testing.T) {
	t.Parallel()
	company := rpctest.NewAuthority(t)
	host := company.Config(t)
	f := newFixture(t, "tcp", ServerOptions{TLS: host})
	for name, uris := range map[string][]*url.URL{
		"a web server":      nil,
		"another product":   {{Scheme: "spiffe", Host: "example.com", Path: "/host"}},
		"an unknown role":   {{Scheme: "ostor", Opaque: "hosts"}},
		"only a replica":    {role.Replica.URI()},
		"a similar product": {{Scheme: "ostor", Host: "host"}},
	} {
		other := company.ConfigFor(t, uris...)
		if err := f.client(t, func(o *ClientOptions) { o.TLS = other }).Ping(t.Context()); err == nil {
			t.Errorf("a server accepts a client with the certificate of %s", name)
		}
		// The certificate of this server is valid, so only the check of its role can make a client
		// refuse it.
		l, err := tls.Listen("tcp", "127.0.0.1:0", other)
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			if nc, err := l.Accept(); err == nil {
				_ = nc.(*tls.Conn).Handshake()
				_ = nc.Close()
			}
		}()
		_, err = dial(t.Context(), "tcp:"+l.Addr().String(), host)
		if !errors.Is(err, fault.Denied) || !strings.Contains(err.Error(), "URI:ostor:host") {
			t.Errorf("a client connects to a server with the certificate of %s: %v", name, err)
		}
		_ = l.Close()
	}
	if err := f.client(t).Ping(t.Context()); err != nil {
		t.Errorf("a host: %v", err)
	}
}

// TestNoOpenListeners checks that a server refuses TCP listeners that do not require client
// certificates, also on the loopback address.
func TestNoOpenListeners(t *testing.T) {
	t.Parallel()
	asksNobody := rpctest.NewAuthority(t).Config(t)
	asksNobody.ClientAuth = tls.VerifyClientCertIfGiven
	for name, cfg := range map[string]*tls.Config{"no TLS": nil, "certificates are optional": asksNobody} {
		l, err := Listen(t.Context(), "tcp:127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := NewServer(ServerOptions{TLS: cfg})
		if err := s.Serve(l); !errors.Is(err, fault.Invalid) {
			t.Errorf("%s: got %v", name, err)
		}
		if nc, err := net.Dial("tcp", l.Addr().String()); err == nil {
			_ = nc.Close()
			t.Errorf("%s: the listener is still open", name)
		}
		if err := s.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// TestModeOfSockets checks that only the user of a service can connect to its unix socket.
func TestModeOfSockets(t *testing.T) {
	t.Parallel()
	path := filepath.Join(shortdir.New(t), "s")
	l, err := Listen(t.Context(), "unix:"+path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket has mode %v, %v, want 0600", info.Mode(), err)
	}
}

// TestSilentStrangers opens more connections than may be in the TLS handshake at once, and sends
// nothing on them. The server must close the oldest, and still serve a client with a certificate.
func TestSilentStrangers(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "tcp", ServerOptions{MaxConns: 8})
	strangers := make([]net.Conn, maxUnauthenticated+50)
	for i := range strangers {
		nc, err := net.Dial("tcp", strings.TrimPrefix(f.addr, "tcp:"))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = nc.Close() }()
		strangers[i] = nc
	}
	if err := f.client(t).Ping(t.Context()); err != nil {
		t.Errorf("%d silent connections keep a client out: %v", len(strangers), err)
	}
	_ = strangers[0].SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := strangers[0].Read(make([]byte, 1)); err == nil || timedOut(err) {
		t.Errorf("the oldest stranger keeps its connection: %v", err)
	}
}

// TestPlacesOfOneAddress opens many connections from one address, which pass the TLS handshake and
// then send nothing. The server must keep room for other addresses, and close the silent
// connections soon.
func TestPlacesOfOneAddress(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "tcp", ServerOptions{MaxConns: 100, HelloTimeout: 3 * time.Second})
	var silent []net.Conn
	for range 120 {
		nc, err := dial(t.Context(), f.addr, f.tls)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = nc.Close() }()
		silent = append(silent, nc)
	}
	if n := f.srv.Stats().Conns; n >= 100 {
		t.Errorf("one address has %d of 100 places", n)
	}
	for _, nc := range silent {
		_ = nc.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := nc.Read(make([]byte, 1)); err == nil || timedOut(err) {
			t.Fatalf("a silent connection stays open: %v", err)
		}
	}
	if err := f.client(t).Ping(t.Context()); err != nil {
		t.Errorf("after that: %v", err)
	}
}

// TestTooManyFiles lets Accept fail as if the process had too many open files. The server must at
// once close a connection that has not shown a certificate, to free a file descriptor.
func TestTooManyFiles(t *testing.T) {
	t.Parallel()
	s := NewServer(ServerOptions{TLS: rpctest.NewAuthority(t).Config(t)})
	inner, err := Listen(t.Context(), "tcp:127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	full := make(chan struct{})
	done := make(chan error, 1)
	go func() { done <- s.Serve(&fullListener{Listener: inner, full: full}) }()
	nc, err := net.Dial("tcp", inner.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	close(full)
	_ = nc.SetReadDeadline(time.Now().Add(3 * time.Second)) // shorter than the server's HelloTimeout
	if _, err := nc.Read(make([]byte, 1)); err == nil || timedOut(err) {
		t.Errorf("the stranger keeps its file: %v", err)
	}
	if err := errors.Join(s.Close(t.Context()), <-done); err != nil {
		t.Error(err)
	}
}

// fullListener fails its second Accept with EMFILE, as soon as full is closed.
type fullListener struct {
	net.Listener
	full  chan struct{}
	calls int
}

// Accept accepts connections, except in its second call. That call waits until l.full is closed,
// and then fails as if the process had too many open files.
func (l *fullListener) Accept() (net.Conn, error) {
	l.calls++
	if l.calls == 2 {
		<-l.full
		return nil, syscall.EMFILE
	}
	return l.Listener.Accept()
}

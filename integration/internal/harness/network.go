package harness

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/testkit/must"
)

// FindPort chooses among the portCount ports that start at firstPort. They are below the kernel's
// ephemeral range, so that no outgoing connection takes a port while its server starts. They are
// above the ports that browsers refuse.
const firstPort, portCount = 11000, 9000

// A test program takes consecutive ports, starting at a random one, so it gets no port twice.
var (
	portOffset = rand.IntN(portCount)
	portsTaken atomic.Int64
	// reservations has the listening unix socket that locks each reserved port. Keeping the
	// listeners here stops the garbage collector from closing them.
	reservations sync.Map
)

// reserve keeps other test programs away from a port until this program exits, and reports whether
// it got the port. An abstract unix socket with the port's number serves as the lock. The TCP port
// itself can't be the lock, because it is free before its server starts, and while the server
// restarts.
func reserve(port int) bool {
	if runtime.GOOS != "linux" { // only Linux has abstract sockets
		return true
	}
	l, err := net.Listen("unix", "@ostor-test-port-"+strconv.Itoa(port))
	if err != nil {
		return false
	}
	reservations.Store(port, l)
	return true
}

// FindPort returns a free port of 127.0.0.1. It is for servers that can't choose a port themselves
// and report it.
func FindPort() (int, error) {
	for range portCount {
		// Try the next port of the range. After the last port, the search goes on with the first.
		port := firstPort + (portOffset+int(portsTaken.Add(1)))%portCount
		if !reserve(port) {
			continue
		}
		if l, err := net.Listen("tcp", Loopback(port)); err == nil {
			return port, l.Close()
		}
	}
	return 0, errors.New("no port of 127.0.0.1 is free")
}

// FreePort returns a free port of 127.0.0.1, or fails the test. See [FindPort].
func FreePort(t T) int {
	t.Helper()
	port, err := FindPort()
	must.Succeed(t, err)
	return port
}

// FreeAddress returns 127.0.0.1 with a [FreePort].
func FreeAddress(t T) string {
	t.Helper()
	return Loopback(FreePort(t))
}

// Loopback returns the address of a port of 127.0.0.1.
func Loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// Listen listens on any free port of an IP address, until the test ends.
func Listen(t T, ip string) *net.TCPListener {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(ip)})
	must.Succeed(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// Accepts returns an error unless a server accepts connections at an address.
func Accepts(address string) error {
	c, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	return c.Close()
}

// UnixTransport returns a transport that sends all requests to a unix socket.
func UnixTransport(socket string) *http.Transport {
	return &http.Transport{DisableKeepAlives: true, DisableCompression: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		}}
}

// Metrics returns the text that a program serves with --metrics unix:SOCKET.
func Metrics(socket string) (string, error) {
	// The program gives up gathering its metrics after 10 s. Wait longer than that, to get its own
	// error.
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	reply, err := Request{Method: http.MethodGet, URL: "http://localhost/metrics"}.Send(ctx, UnixTransport(socket))
	if err == nil && reply.Status != http.StatusOK {
		err = fmt.Errorf("the metrics at %s have status %d: %s", socket, reply.Status, reply.Body)
	}
	return reply.Body, err
}

// LoopbackCertificate returns a certificate for 127.0.0.1 and its key, as PEM. The certificate is
// its own authority, and does not name localhost. It comes from package httptest.
func LoopbackCertificate() (cert, key []byte, err error) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	pair := server.TLS.Certificates[0]
	der, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// SelfSigned lets openssl write a self-signed certificate and its private key. names has the
// certificate's subject alternative names, such as "IP:127.0.0.1".
func SelfSigned(certFile, keyFile, names string) error {
	_, err := Output(exec.Command("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
		"-nodes", "-days", "1", "-subj", "/CN=ostor", "-addext", "subjectAltName="+names, "-keyout", keyFile,
		"-out", certFile))
	return err
}

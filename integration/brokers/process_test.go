//go:build linux

package brokers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
)

const (
	user   = "ostor"
	secret = "p@ss/w&rd%41,?"
)

// timeout is how long a broker may need to start or stop. RabbitMQ needs minutes on a busy
// machine.
const timeout = 10 * time.Minute

// process is a broker that can be stopped and started again, on the same port and with its data.
type process struct {
	t       *testing.T
	dir     string // the directory for the broker's files
	port    int
	tls     int // the port for TLS
	env     []string
	args    []string
	running *harness.Process // nil while the broker is stopped
}

// newProcess returns a process with a directory and two free ports. The caller sets its args, and
// starts it.
func newProcess(t *testing.T) *process {
	t.Helper()
	p := &process{t: t, dir: t.TempDir(), port: harness.FreePort(t), tls: harness.FreePort(t)}
	t.Cleanup(p.stop)
	return p
}

// certificate is the path of a file with the brokers' certificate for 127.0.0.1, and its key. The
// senders of events in this process trust it.
var certificate string

// TestMain writes the certificate of the brokers, and makes this process trust it.
func TestMain(m *testing.M) {
	cert, key, err := harness.LoopbackCertificate()
	if err != nil {
		panic(err)
	}
	text := append(cert, key...)
	dir, err := os.MkdirTemp("", "ostor-brokers")
	if err != nil {
		panic(err)
	}
	certificate = filepath.Join(dir, "cert.pem")
	if err := errors.Join(os.WriteFile(certificate, text, 0o600), os.Setenv("SSL_CERT_FILE", certificate)); err != nil {
		panic(err)
	}
	code := m.Run()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// need returns the path of a program, and fails the test if the program is not installed.
func need(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		t.Fatalf("%s is not installed: run contrib/install-e2e-deps.sh", program)
	}
	return path
}

// file writes a file into the directory of the process and returns its path.
func (p *process) file(name, format string, args ...any) string {
	p.t.Helper()
	path := filepath.Join(p.dir, name)
	if err := os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600); err != nil {
		p.t.Fatal(err)
	}
	return path
}

// start starts the process and waits until it listens.
func (p *process) start() error {
	log, err := os.OpenFile(filepath.Join(p.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	cmd := exec.Command(p.args[0], p.args[1:]...)
	cmd.Env = append(os.Environ(), p.env...)
	cmd.Dir = p.dir
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p.running, err = harness.Launch(cmd)
	if err != nil {
		return err
	}
	listens := func() error { return harness.Accepts(p.address()) }
	if err := harness.Within(timeout).Every(20*time.Millisecond).Retry(context.Background(), listens); err != nil {
		text, _ := os.ReadFile(log.Name())
		return fmt.Errorf("%s does not listen: %w\n%s", p.args[0], err, text)
	}
	return nil
}

// stop ends the process and its children.
func (p *process) stop() {
	if p.running != nil {
		_ = p.running.Stop(syscall.SIGTERM, timeout)
		p.running = nil
	}
}

func (p *process) address() string { return harness.Loopback(p.port) }

// url returns the URL of an event target on a local broker.
func url(scheme string, port int, path string) string {
	return fmt.Sprintf("%s://%s@127.0.0.1:%d/%s", scheme, user, port, path)
}

// hash replaces the passwords in a file of mosquitto by their hashes.
func (p *process) hash(file string) {
	p.t.Helper()
	harness.Run(p.t, exec.Command(need(p.t, "mosquitto_passwd"), "-U", file))
}

//go:build linux

package e2e

import (
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// proxyConf configures nginx with a server for each way in which people put it in front of the
// console. A location that answers 204 stands for another program on the same site. startProxy
// replaces the words PLAIN, SECURE, CONSOLE and S3 with addresses.
const proxyConf = `daemon off;
pid nginx.pid;
error_log stderr crit;
events {}
http {
	access_log off;
	client_body_temp_path temp;
	proxy_temp_path temp;
	fastcgi_temp_path temp;
	uwsgi_temp_path temp;
	scgi_temp_path temp;
	ssl_certificate cert.pem;
	ssl_certificate_key key.pem;
	server {
		listen PLAIN;
		server_name bare.test;
		location / { proxy_pass CONSOLE; }
	}
	server {
		listen PLAIN;
		server_name removed.test;
		location / { return 204; }
		location /console/ { proxy_pass CONSOLE/; }
	}
	server {
		listen PLAIN;
		server_name passed.test;
		add_header Referrer-Policy no-referrer;
		location / { return 204; }
		location /console { proxy_pass CONSOLE; proxy_set_header Host $host; }
	}
	server {
		listen PLAIN;
		server_name shared.test;
		location / { proxy_pass S3; }
		location /console/ { proxy_pass CONSOLE/; }
	}
	server {
		listen PLAIN;
		server_name localhost; # only S3, with the default buffers of nginx
		location / { proxy_pass S3; proxy_set_header Host $http_host; }
	}
	server {
		listen SECURE ssl;
		server_name tls.test;
		location / {
			proxy_pass CONSOLE;
			proxy_set_header Host $host;
			proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
			proxy_set_header X-Forwarded-Proto $scheme;
		}
	}
	server {
		listen SECURE ssl;
		server_name tls-path.test;
		location / { return 204; }
		location /tools/ostor/ { proxy_pass CONSOLE/; }
	}
}
`

// startProxy runs nginx with proxyConf in front of the given URLs of S3 and the console. It returns
// the ports on which nginx listens for HTTP and for HTTPS.
func startProxy(t *testing.T, s3, console string) (plain, secure string) {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.Command("nginx", "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	// If the test runs as root, keep the workers of nginx running as root too. By default they
	// would run as another user, who cannot write to dir.
	if os.Getuid() == 0 {
		cmd.Args = append(cmd.Args, "-g", "user root;")
	}
	// nginx inherits its listening sockets from the test, as the file descriptors that the variable
	// NGINX names. This way no other test can take their ports, and the sockets accept connections
	// even before nginx has started.
	cmd.Env = append(os.Environ(), "NGINX=3;4;")
	var ports []string
	for range 2 {
		l := harness.Listen(t, "127.0.0.1")
		f, err := l.File()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		cmd.ExtraFiles = append(cmd.ExtraFiles, f)
		ports = append(ports, portOf(l.Addr().String()))
	}
	conf := strings.NewReplacer("PLAIN", "127.0.0.1:"+ports[0], "SECURE", "127.0.0.1:"+ports[1], "CONSOLE", console,
		"S3", s3).Replace(proxyConf)
	cert, key, err := harness.LoopbackCertificate()
	must.Succeed(t, err)
	for name, b := range map[string][]byte{"nginx.conf": []byte(conf), "cert.pem": cert, "key.pem": key} {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	harness.EndWithParent(cmd, syscall.SIGTERM)
	harness.Start(t, cmd, syscall.SIGTERM)
	return ports[0], ports[1]
}

// forwardPort listens on a new port of the given IP address, and forwards all connections to a
// server, as ssh -L and docker -p do. The parameter "to" is the URL of that server. forwardPort
// returns the new port.
func forwardPort(t *testing.T, host, to string) string {
	t.Helper()
	l := harness.Listen(t, host)
	go func() {
		for {
			outer, err := l.Accept()
			if err != nil {
				return // The test has ended, and has closed the listener.
			}
			inner, err := net.Dial("tcp", strings.TrimPrefix(to, "http://"))
			if err != nil {
				_ = outer.Close()
				continue
			}
			// Copy the bytes in both directions.
			for _, pair := range [][2]net.Conn{{inner, outer}, {outer, inner}} {
				go func() {
					// An error needs no handling: the browser sees that the connection is closed.
					_, _ = io.Copy(pair[0], pair[1])
					_ = pair[0].Close()
				}()
			}
		}
	}()
	return portOf(l.Addr().String())
}

// portOf returns the port at the end of an address or a URL.
func portOf(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

package nginx

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/daemon"
	_ "ostor/internal/testkit/longtest" // hides the developer's own settings
)

// TestHelp checks that the help of each command has exit codes and examples.
func TestHelp(t *testing.T) {
	t.Parallel()
	for _, c := range root().Commands() {
		if !strings.Contains(c.Long, "\n\nExit codes: ") || c.Example == "" {
			t.Errorf("%s: no exit codes, or no example", c.Name())
		}
	}
}

// run runs the command for the local directory and the file of nginx in dir.
func run(t *testing.T, dir string, args ...string) error {
	t.Helper()
	cmd := root()
	cmd.SilenceErrors = true
	cmd.SilenceUsage = true
	cmd.SetOut(io.Discard)
	cmd.SetArgs(append(args, "--local-dir", filepath.Join(dir, "local"), "--file", filepath.Join(dir, "ostor-s3.conf")))
	return cmd.Execute()
}

// TestRemove checks that remove deletes the files of create, and succeeds if there are none.
func TestRemove(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // Hide nginx, which would test this machine's configuration.
	dir := t.TempDir()
	// Without any file, remove succeeds, also when it is repeated.
	for range 2 {
		if err := run(t, dir, "remove"); err != nil {
			t.Fatal(err)
		}
	}

	// Write the two files as create would, and remove them.
	proxy := daemon.HostProxy{Domain: "s3.example.com"}
	if err := daemon.WriteHostProxy(filepath.Join(dir, "local"), proxy); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "ostor-s3.conf"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := run(t, dir, "remove"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"ostor-s3.conf", "local/nginx.json"} {
		if _, err := os.Stat(filepath.Join(dir, name)); !os.IsNotExist(err) {
			t.Errorf("%s is still there: %v", name, err)
		}
	}
}

// TestFormerFile checks that create restores nginx's former file if it cannot write the file for
// the gateways.
func TestFormerFile(t *testing.T) {
	dir := t.TempDir()
	conf := filepath.Join(dir, "ostor-s3.conf")
	// A directory blocks the name of the file for the gateways.
	if err := os.MkdirAll(filepath.Join(dir, "local/nginx.json/x"), 0o700); err != nil {
		t.Fatal(err)
	}
	// The empty text stands for no former file.
	for _, former := range []string{"", "# former"} {
		if former != "" {
			if err := os.WriteFile(conf, []byte(former), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := run(t, dir, "create", "-D", "s3.example.com", "-p", "80", "--gateway", "127.0.0.1:9"); err == nil {
			t.Error("create has not failed")
		}
		if b, _ := os.ReadFile(conf); string(b) != former {
			t.Errorf("the file was %q, and is %q", former, b)
		}
	}
}

// TestRefused checks that wrong values do not get into the configuration of nginx. The tests in
// integration/nginx cover valid values.
func TestRefused(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		args, want string
	}{
		{"create -p 80", `"domain" not set`},
		{"create -D x;y -p 80", "is no domain"},
		{"create -D x -p 80 --website-domain x;y", "is no domain"},
		{"create -D s3.example.com -p 0", "is no port"},
		{"create -D s3.example.com -p 80 --console-domain x;y", "is no domain"},
		{"create -D s3.example.com -p 80 --console-domain console.s3.example.com", "must not be below"},
		{"create -D s3.example.com -p 80 --website-domain web.example.com --console-domain console.web.example.com",
			"must not be below"},
		{"create -D s3.example.com -p 80 --console-domain console.example.com", "into /etc/ostor/ostor.yaml"},
		{"create -D s3.example.com -p 443 --ssl", "--ssl needs --ssl-cert and --ssl-key"},
		{"create -D s3.example.com -p 443 --ssl-cert a --ssl-key b", "need --ssl"},
		{"create -D s3.example.com -p 443 --ssl --ssl-cert /none --ssl-key /none", "no such file"},
		{"create -D s3.example.com -p 80", "ostor ctl add-s3gw"},
		{"update", "run ostor configure-nginx create"},
	} {
		dir := t.TempDir()
		cmd := root()
		cmd.SilenceErrors = true
		cmd.SilenceUsage = true
		file := filepath.Join(dir, "ostor-s3.conf")
		cmd.SetArgs(append(strings.Fields(tc.args), "--local-dir", dir, "--file", file))
		if err := cmd.Execute(); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want %q", tc.args, err, tc.want)
		}
		if _, err := os.Stat(file); err == nil {
			t.Errorf("%s: there is a configuration", tc.args)
		}
	}
}

// TestHTTPSGateways checks that create refuses gateways that serve HTTPS. They would answer nginx's
// plain HTTP with 400.
func TestHTTPSGateways(t *testing.T) {
	t.Setenv("OSTOR_HTTPS_CERT", "s3.pem")
	t.Setenv("OSTOR_HTTPS_KEY", "s3.key")
	err := run(t, t.TempDir(), "create", "-D", "s3.example.com", "-p", "80", "--gateway", "127.0.0.1:9")
	if err == nil || !strings.Contains(err.Error(), "remove https-cert") {
		t.Errorf("got %v", err)
	}
}

// TestValuesStayValues checks that no value gets into nginx's file that nginx would read as a
// directive.
func TestValuesStayValues(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // Hide nginx, which would test this machine's configuration.
	dir := t.TempDir()
	conf := filepath.Join(dir, "ostor-s3.conf")
	const former = "upstream ostor_s3 {\n    server 127.0.0.1:9;\n}\n"
	if err := os.WriteFile(conf, []byte(former), 0o600); err != nil {
		t.Fatal(err)
	}
	// Each case is a flag and a bad value. The error must name the flag, and the file must not
	// change.
	for _, c := range [][2]string{
		{"--gateway", "h; x:9000"}, {"--gateway", "h:9000; x"}, {"--gateway", "h:9000\t}"}, {"--gateway", "$h:9000"},
		{"--gateway", "h:65536"}, {"--gateway", "[::1%a;b]:9"}, {"--gateway", "unix:/a;b"}, {"--gateway", "h#:9"},
		{"--console", "h; x:9001"}, {"--console", "h:9001; x"}, {"--console", "$host:9001"},
		{"--console-domain", "Web.S3.example.com"}, {"--website-domain", "a..b"}, {"--website-domain", "a b"},
	} {
		commands := [][]string{{"create", "-D", "s3.example.com", "-p", "80", "--gateway", "127.0.0.1:9",
			"--console-domain", "web.example.com", "--console", "127.0.0.1:10"}}
		if c[0] == "--gateway" {
			commands = append(commands, []string{"update"})
		}
		for _, args := range commands {
			err := run(t, dir, append(args, c[0], c[1])...)
			b, _ := os.ReadFile(conf)
			// c[0][2:] is the flag's name without its two dashes.
			if err == nil || !strings.Contains(err.Error(), c[0][2:]) || string(b) != former {
				t.Fatalf("%s %q: %v; the file has %q", args[0], c, err, b)
			}
		}
	}
}

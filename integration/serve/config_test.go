package serve

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/shortdir"
)

// configCases maps lines of a configuration file to the commands of ostor that must refuse to start
// with them. $D stands for a directory with the files cert, key, secret and junk.
var configCases = map[string]string{
	"region: eu": "",
	"backup-every: 1h\nbackup-dir: $D/backup":              "",
	"https-cert: $D/cert\nhttps-key: $D/key":               "",
	"access-log: $D/access.log":                            "",
	"metrics: 127.0.0.1:0\nmetrics-token: $D/secret":       "",
	"kms: http://127.0.0.1:1\nkms-token: $D/missing":       "",
	"default-buckets: ['pictures:download']":               "",
	"backup-every: 1h":                                     "serve server agentd",
	"backup-every: 1h\nbackup-dir: $D/store/backup":        "serve server agentd",
	"backup-keep: soon":                                    "serve server agentd",
	"default-buckets: [My Pictures]":                       "serve server",
	"default-buckets: ['pictures:open']":                   "serve server",
	"root-user: admin":                                     "serve server",
	"root-user: admin\nroot-password-file: $D/missing":     "serve server",
	"rpc: 127.0.0.1:0":                                     "serve server agentd",
	"sign-on: $D/junk\nconsole: 127.0.0.1:0":               "serve server s3gw",
	"https-cert: $D/junk\nhttps-key: $D/junk":              "serve server s3gw",
	"kms: $D/junk":                                         "serve server s3gw",
	"kms: http://127.0.0.1:1":                              "serve server s3gw",
	"oidc-ca: $D/cert":                                     "serve server s3gw",
	"cluster-key: $D/junk":                                 "serve server s3gw",
	"domain: ['no domain']":                                "serve server s3gw agentd",
	"access-log: $D/missing/access.log":                    "serve server s3gw",
	"access-log: $D":                                       "serve server s3gw",
	"console: 127.0.0.1:99999":                             "serve server s3gw",
	"volume: 01000000000000ff":                             "serve server s3gw",
	"metrics: localhost":                                   "serve server s3gw agentd",
	"metrics: unix:$D/missing/socket":                      "serve server s3gw agentd",
	"metrics: 127.0.0.1:0\nmetrics-token: $D/missing":      "serve server s3gw agentd",
	"local-dir: $D/junk/local":                             "serve server s3gw agentd",
	"run-dir: $D/junk":                                     "serve server s3gw agentd",
	"run-dir: $D/" + strings.Repeat("long", 25):            "serve server agentd",
	"profile: quick":                                       "serve server s3gw agentd",
	"tls-cert: $D/junk\ntls-key: $D/junk\ntls-ca: $D/junk": "serve server s3gw agentd",
}

// configExitCode returns the exit code of ostor config for valid or invalid settings.
func configExitCode(valid bool) int {
	if valid {
		return 0
	}
	return 2
}

// TestConfigAgreesWithTheStart checks that ostor config accepts a configuration file if and only if
// the server starts with it. The agent runs without a gateway here, because an agent keeps running
// when its gateway refuses the settings.
func TestConfigAgreesWithTheStart(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "builds the program, and starts it many times")
	programs := rig.Today(t)
	cert, key, err := harness.LoopbackCertificate()
	must.Succeed(t, err)
	// "lines" are lines of a configuration file, and "refusing" names the servers that must not
	// start with them.
	for lines, refusing := range configCases {
		t.Run(lines, func(t *testing.T) {
			t.Parallel()
			dir := shortdir.New(t)
			path := func(name string) string { return filepath.Join(dir, name) }
			write := func(name, text string) { harness.WriteFile(t, path(name), text) }
			write("junk", "isuer: a\nb\n")
			write("secret", "a token\n")
			write("cert", string(cert))
			write("key", string(key))
			base := []string{"listen: 127.0.0.1:0", "local-dir: $D/local", "run-dir: $D/run", "profile: fast",
				"log-size: 16", "memtable: 4"}
			write("base.yaml", strings.ReplaceAll(strings.Join(base, "\n"), "$D", dir))
			// A key may appear only once in the file, so drop the base setting that the case
			// replaces. The first six letters tell the settings apart.
			base = slices.DeleteFunc(base, func(line string) bool { return strings.HasPrefix(lines, line[:6]) })
			write("case.yaml", strings.ReplaceAll(strings.Join(append(base, lines), "\n"), "$D", dir))
			ostor := func(file string, args ...string) *exec.Cmd {
				return programs.Command("ostor", append(args, path("store"), "--config", path(file))...)
			}
			harness.Run(t, ostor("base.yaml", "init"))

			// For each kind of server, ask ostor config, which must change no file. Then really
			// start the server.
			for _, server := range []string{"s3gw", "serve", "server", "agentd"} {
				want := !slices.Contains(strings.Fields(refusing), server)
				before := allPaths(t, dir)
				said, err := ostor("case.yaml", "config", "--for", server).CombinedOutput()
				if code := harness.ExitCode(err); code != configExitCode(want) {
					t.Errorf("config --for %s exits with %d: %.300s", server, code, said)
				}
				if after := allPaths(t, dir); !slices.Equal(before, after) {
					t.Errorf("config --for %s has changed the files from %q to %q", server, before, after)
				}
				cmd := ostor("case.yaml", server)
				if server == "server" {
					cmd.Args = append(cmd.Args, "--address", "127.0.0.1:0")
				}
				p := harness.Start(t, cmd, syscall.SIGKILL)
				if _, err := p.WaitLine(`^ready|Stop with Ctrl-C`, rig.Timeout); (err == nil) != want {
					t.Errorf("%s has started: %t, want %t: %s", server, err == nil, want, p.Log())
				}
				// Stop fails if the server has already exited, which is expected in some cases.
				_ = p.Stop(syscall.SIGTERM, rig.Timeout)
			}
		})
	}
}

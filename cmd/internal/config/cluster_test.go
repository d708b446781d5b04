package config

import (
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/shortdir"
)

// newStore makes an empty store, which becomes the store of this host.
func newStore(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	tmp := shortdir.New(t)
	c := daemon.Defaults()
	c.Local = filepath.Join(tmp, "local")
	c.Run = filepath.Join(tmp, "run")
	e, err := daemon.OpenEnv(c, dir, slog.New(slog.DiscardHandler))
	must.Succeed(t, err)
	_, err = daemon.InitVolume(e.FS, c)
	must.Succeed(t, err)
	t.Setenv("OSTOR_MOUNT", dir)
	t.Setenv("OSTOR_LOCAL_DIR", c.Local)
	t.Setenv("OSTOR_RUN_DIR", c.Run)
	return dir
}

// expectOutput runs ostor config with the arguments in line, and checks that its output or its
// error matches each pattern.
func expectOutput(t *testing.T, line string, patterns ...string) {
	t.Helper()
	out, err := run(Command(), strings.Fields(line)...)
	if err != nil {
		out = "error: " + err.Error()
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(out) {
			t.Errorf("ostor config %s lacks %q:\n%s", line, pattern, out)
		}
	}
}

// TestClusterBetweenLayers checks that the cluster wins over what ostor has chosen for a host, and
// loses to all that the operator has written there.
func TestClusterBetweenLayers(t *testing.T) {
	asSystemDir(t, map[string]string{packageFile: "access-log-size: 1GiB", clusterFile: "hold-for: 3m",
		mainFile: "region: own\nmemtable:"})
	dir := newStore(t)
	t.Setenv("OSTOR_CACHE", "7")

	// Set many values for the whole cluster. The host's own file, variable and flag must still win.
	expectOutput(t, "set access-log-size=2GiB hold-for=1m region=eu cache=64 memtable=48 metrics=9110 log-size=32",
		"^metrics is 9110", "when ostor starts again")
	expectOutput(t, "--log-size=128", "^access-log-size +2048MiB +cluster$", "^hold-for +1m +cluster$",
		"^region +own +/.*line 1$", "^cache +7MiB +OSTOR_CACHE$", "^memtable +48MiB +cluster$",
		"^metrics +127.0.0.1:9110 +cluster$", "^log-size +128MiB +flag$")

	// After unset, the value comes from the host's file of defaults, or is the built-in default.
	expectOutput(t, "unset "+dir+" hold-for metrics", "^hold-for has its default, 50s", "^metrics is unset")
	expectOutput(t, "", "^hold-for +3m +/.*"+clusterFile, "^metrics +default$")

	// A setting that only the cluster has can be set by its short name. The subcommand list shows
	// such settings together with those that hosts have too.
	expectOutput(t, "set sigv2 off", "^ostor.sigv2.enabled is false", "within seconds")
	expectOutput(t, "list", "^region +eu +cluster$", "^ostor.sigv2.enabled +false +cluster$")
	expectOutput(t, "list "+dir+" profile", "^profile +auto +default +how soon")
}

// TestChangeIsChecked checks that a change with which this host could not start changes nothing.
func TestChangeIsChecked(t *testing.T) {
	asSystemDir(t, map[string]string{mainFile: "public-url: https://own.example"})
	dir := newStore(t)
	for line, want := range map[string]string{
		"set region=eu profile=quick":                  "want auto, test, fast",
		"set region=eu backup-every=1h":                "needs backup-dir",
		"set backup-every=1h backup-dir=" + dir + "/b": "is in the ostor directory",
		"set https-cert=/missing https-key=/missing":   "would not start on this host.*/missing",
		"set trusted-proxy=nonsense":                   "trusted-proxy in the settings of the cluster",
		// This host overrides public-url, but the value is refused because other hosts would use
		// it.
		"set public-url=s3.example": "want a URL",
		"set region=eu region=us":   "named twice",
		"set region":                "has no value",
		"unset":                     "name a setting",
	} {
		expectOutput(t, line, "^error: .*"+want)
	}
	expectOutput(t, "list", "All settings have their defaults")
}

// TestMendMistakes checks that an operator can unset settings that keep the host from starting.
func TestMendMistakes(t *testing.T) {
	asSystemDir(t, nil)
	newStore(t)
	token := writeFile(t, "token", "a-token-that-is-long-enough")
	expectOutput(t, "set metrics=9110 metrics-token="+token+" region=eu", "^metrics-token is")

	// Without the token's file the host cannot start. Even so, any setting can be unset.
	must.Succeed(t, os.Remove(token))
	expectOutput(t, "", "^error: .*metrics-token in the settings of the cluster")
	expectOutput(t, "unset region", "^region is unset")
	expectOutput(t, "unset metrics-token", "^metrics-token is unset")
	expectOutput(t, "", "^metrics +127.0.0.1:9110 +cluster$")
}

// TestCommandsReadCluster checks from which store a command takes the settings of the cluster.
func TestCommandsReadCluster(t *testing.T) {
	asSystemDir(t, nil)
	// The store that is made last is the store of this host.
	other := newStore(t)
	expectOutput(t, "set backup-dir=/other", "/other")
	newStore(t)
	expectOutput(t, "set backup-dir=/own", "/own")

	// Each command line maps to the backup-dir that the command must get. "bucket" is an argument
	// that names no store. A command with --endpoint-url reads no store at all.
	for line, want := range map[string]string{"": "/own", "bucket": "/own", other: "/other",
		"--mount " + other: "/other", "--backup-dir=/flag": "/flag", "--endpoint-url=http://s3.example": ""} {
		cmd := &cobra.Command{Use: "x [DIR]"}
		cmd.Flags().String("endpoint-url", "", "")
		read := Add(cli.TakeMount(cmd), "backup-dir")
		must.Succeed(t, cmd.ParseFlags(strings.Fields(line)))
		if c, err := read(); err != nil || c.BackupDir != want {
			t.Errorf("%q: got %q, %v; want %q", line, c.BackupDir, err, want)
		}
	}
}

// TestServiceFollowsCluster checks that a running server applies the cluster's new log level, logs
// that other new settings need a restart, and does not read the host's files for that.
func TestServiceFollowsCluster(t *testing.T) {
	system := asSystemDir(t, nil)
	r, log := startService(t, Service{Program: settings.Agentd})
	// Reading this broken file would make the reload fail.
	must.Succeed(t, os.WriteFile(filepath.Join(system, mainFile), []byte("half an edit"), 0o600))
	r.adopt(map[string]string{"log": "debug", "profile": "fast", "of-a-later-release": "1"})
	if r.level.Level() != slog.LevelDebug || !strings.Contains(log.String(), "setting=profile source=cluster") {
		t.Errorf("got the level %v and the log\n%s", r.level.Level(), log)
	}
}

// TestStoreAppearsLate checks that a server does not run without the settings of a store that was
// mounted after they were read.
func TestStoreAppearsLate(t *testing.T) {
	asSystemDir(t, nil)
	dir := newStore(t)
	// The store has no settings yet when the server reads it, just like an empty mount point.
	r := Service{Program: settings.Agentd, Store: DirArg}.newReloader(new(cobra.Command))
	r.readStore(nil)
	_, err := r.start()
	must.Succeed(t, err)

	// The settings appear before the server opens the store. The server must then refuse to open
	// it.
	expectOutput(t, "set region=eu", "^region is eu")
	if _, err := daemon.OpenEnv(r.running, dir, r.log); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("got %v, want fault.Unavailable", err)
	}
}

// TestChildKeepsAgentsValues checks that the children of an agent ignore a file that was edited
// after the agent's start, even for settings that are empty in the agent.
func TestChildKeepsAgentsValues(t *testing.T) {
	asSystemDir(t, map[string]string{mainFile: "region: edited\ndomain: [edited.example]"})
	// These two variables mark the process as the child of an agent.
	for _, variable := range []string{"_OSTOR_CHILD", settings.FromAgentVariable} {
		t.Setenv(variable, "1")
	}
	t.Setenv("OSTOR_REGION", "")
	t.Setenv("OSTOR_DOMAIN", "")
	if r, _ := startService(t, Service{Program: settings.S3GW}); r.running.Region != "" || r.running.Domains != nil {
		t.Errorf("got the region %q and the domains %q", r.running.Region, r.running.Domains)
	}
}

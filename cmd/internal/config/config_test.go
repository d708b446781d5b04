package config

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"ostor/daemon"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/settings"
)

// parseArgs runs a command with these arguments and returns its settings.
func parseArgs(t *testing.T, args ...string) (daemon.Config, error) {
	t.Helper()
	cmd := &cobra.Command{Use: "x", SilenceErrors: true, SilenceUsage: true}
	settings := Add(cmd, "listen", "ns", "profile", "domain", "garbage-delay", "log")
	var c daemon.Config
	var err error
	cmd.RunE = func(*cobra.Command, []string) error {
		c, err = settings()
		return nil
	}
	cmd.SetArgs(args)
	if e := cmd.Execute(); e != nil {
		t.Fatal(e)
	}
	return c, err
}

// TestConfigPrecedence checks that flags win over the environment, the environment wins over the
// file, and the file wins over the defaults.
func TestConfigPrecedence(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ostor.yaml")
	if err := os.WriteFile(file, []byte("listen: 127.0.0.1:1\nns: 3\nprofile: safe\ndomain: [a.example, "+
		"b.example]\nos: 7\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("OSTOR_LISTEN", "127.0.0.1:2")
	t.Setenv("OSTOR_GARBAGE_DELAY", "3s")
	t.Setenv("OSTOR_NS", "4")
	c, err := parseArgs(t, "--config", file, "--ns", "5")
	if err != nil {
		t.Fatal(err)
	}
	// ns comes from the flag, listen and garbage-delay from variables, and profile and domain from
	// the file. region has its default.
	if c.Names != 5 || c.Listen != "127.0.0.1:2" || c.Profile != "safe" || c.Garbage.Seconds() != 3 ||
		c.Region != "" || strings.Join(c.Domains, " ") != "a.example b.example" {
		t.Errorf("got %+v", c)
	}
	if c.Objects != 7 {
		t.Errorf("os = %d, want the 7 of the file: the command has no flag for it, and its file has", c.Objects)
	}
	if c.Local != "" {
		t.Errorf("a command without --local-dir looked for a home directory: %q", c.Local)
	}
}

// TestNamesOfMinIO checks that MinIO's variables also set the first user and buckets, and that
// ostor's variables win over them.
func TestNamesOfMinIO(t *testing.T) {
	t.Setenv("MINIO_ROOT_USER", "root")
	t.Setenv("MINIO_ROOT_PASSWORD", "from-minio")
	t.Setenv("OSTOR_ROOT_PASSWORD", "from-ostor")
	t.Setenv("MINIO_DEFAULT_BUCKETS", "a,b")
	c, err := parseArgs(t)
	if err != nil {
		t.Fatal(err)
	}
	if c.RootUser != "root" || c.RootPassword != "from-ostor" || strings.Join(c.DefaultBuckets, " ") != "a b" {
		t.Errorf("got %q, %q, %q", c.RootUser, c.RootPassword, c.DefaultBuckets)
	}
}

// TestSampleFile checks that every setting in contrib/ostor.yaml, the sample in the packages,
// exists and has a valid value.
func TestSampleFile(t *testing.T) {
	t.Parallel()
	sample, err := os.ReadFile("../../../contrib/ostor.yaml")
	if err != nil {
		t.Fatal(err)
	}
	// The sample has its settings in comments. Enable them all by removing the #.
	setting := regexp.MustCompile(`(?m)^#([a-z-]+:)`)
	file := filepath.Join(t.TempDir(), "ostor.yaml")
	if err := os.WriteFile(file, setting.ReplaceAll(sample, []byte("$1")), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := parseArgs(t, "--config", file)
	if err != nil {
		t.Fatal(err)
	}
	if c.RootUser != "admin" || len(c.DefaultBuckets) != 2 || len(setting.FindAll(sample, -1)) < 10 {
		t.Errorf("got %+v", c)
	}

	// The unchanged sample is valid too, and sets no root user.
	c, err = parseArgs(t, "--config", "../../../contrib/ostor.yaml")
	if err != nil || c.RootUser != "" {
		t.Errorf("the sample as it is: %v, %+v", err, c)
	}
}

// TestComposeFile checks that the variables in contrib/compose.yaml are settings.
func TestComposeFile(t *testing.T) {
	t.Parallel()
	b, err := os.ReadFile("../../../contrib/compose.yaml")
	var compose struct {
		Services map[string]struct{ Environment map[string]string }
	}
	if err := errors.Join(err, yaml.Unmarshal(b, &compose)); err != nil {
		t.Fatal(err)
	}
	variables := compose.Services["ostor"].Environment
	for name := range variables {
		if settings.Find(settings.Spelled(strings.TrimPrefix(name, prefix))) == nil {
			t.Errorf("%s is no setting", name)
		}
	}
	if len(variables) < 3 {
		t.Errorf("only %d variables", len(variables))
	}
}

// TestConfigErrors checks that a bad file or flag gives fault.Invalid, with a message that names
// the mistake.
func TestConfigErrors(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name, text string) string {
		p := filepath.Join(dir, name)
		if err := os.WriteFile(p, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return p
	}
	for _, tc := range []struct {
		name, want string
		args       []string
	}{
		{"no such file", "no such file", []string{"--config", filepath.Join(dir, "none.yaml")}},
		{"no such file, of no type", "no such file", []string{"--config", filepath.Join(dir, "none")}},
		{"not YAML", "read the configuration file", []string{"--config", write("bad.yaml", "a: [")}},
		{"unknown key", `unknown key "lissten"`, []string{"--config", write("typo.yaml", "lissten: x\n")}},
		{"a secret", "root-password-file", []string{"--config", write("secret.yaml", "root-password: x\n")}},
		{"no such profile", "--profile", []string{"--profile", "wild"}},
		{"too few", "--ns is 0", []string{"--ns", "0"}},
		{"negative time", "--garbage-delay", []string{"--garbage-delay", "-1s"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, err := parseArgs(t, tc.args...)
			if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v, want an invalid configuration that says %q", err, tc.want)
			}
		})
	}
}

// TestRelativeRunDir checks that the directory of sockets is absolute: commands that start in
// another directory read it from the files of the services.
func TestRelativeRunDir(t *testing.T) {
	t.Setenv("OSTOR_RUN_DIR", "run")
	c, err := parseArgs(t)
	if err != nil {
		t.Fatal(err)
	}
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	if want := filepath.Join(here, "run"); c.Run != want {
		t.Errorf("got %q, want %q", c.Run, want)
	}
}

func TestParseService(t *testing.T) {
	t.Parallel()
	const want = "want the id of a NS, 16 hex digits beginning with 08"
	// The last text is a well-formed id, but not that of a name server.
	for _, text := range []string{"", "x", "1000000000000000"} {
		if _, err := ParseService(text, cluster.TypeName); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
	if id, err := ParseService("0800000000000001", cluster.TypeName); err != nil ||
		id != cluster.NewServiceID(cluster.TypeName, 1) {
		t.Errorf("got %v, %v", id, err)
	}
}

package config

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/settings"
)

// withoutStart returns ostor config, but skips the checks that a server makes when it starts.
func withoutStart() *cobra.Command {
	return newCommand(func(string, daemon.Config, string, bool, *slog.Logger) error { return nil })
}

// show runs ostor config without the checks that a server makes when it starts, and returns its
// output.
func show(args ...string) (string, error) { return run(withoutStart(), args...) }

// run executes a command, and returns what it has printed to stdout.
func run(cmd *cobra.Command, args ...string) (string, error) {
	var out strings.Builder
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	cmd.SetArgs(args)
	err := cmd.Execute()
	return out.String(), err
}

// TestShow checks that ostor config prints each setting with its source, as a table and as JSON. It
// must hide secrets, which are all "hush" here, and escape control characters.
func TestShow(t *testing.T) {
	file := writeFile(t, "c.yaml", "trash-for: 48h\naudit-token: hush\nregion: \"a\\e[31m\\n\\tb\"")
	t.Setenv("MINIO_ROOT_PASSWORD", "hush")
	args := []string{"--config", file, "--memory=2G", "--local-dir=/local"}
	table, err := show(args...)
	// The table has a heading, and one line for each setting of a host, which hostNames lists.
	if err != nil || strings.Count(table, "\n") != 1+len(hostNames) || strings.ContainsAny(table, "\x1b\t") {
		t.Errorf("got %v\n%s", err, table)
	}
	for _, row := range []string{"trash-for +2d +" + regexp.QuoteMeta(file) + ", line 1", "memory +2048MiB +flag",
		`root-password +\(hidden\) +MINIO_ROOT_PASSWORD`, "sigv2 +true +default", "backup-passphrase +default"} {
		if !regexp.MustCompile("(?m)^" + row + "$").MatchString(table) {
			t.Errorf("no row %s in\n%s", row, table)
		}
	}

	text, err := show(append(args, "--json")...)
	if err != nil {
		t.Fatal(err)
	}
	var got struct{ Settings []shownSetting }
	if err := json.Unmarshal([]byte(text), &got); err != nil {
		t.Fatal(err)
	}
	for _, want := range []shownSetting{
		{"audit-token", settings.Hidden, source{Kind: "file", File: file, Line: 2}},
		{"root-password", settings.Hidden, source{Kind: "variable", Variable: "MINIO_ROOT_PASSWORD"}},
		{"listen", "127.0.0.1:9000", source{Kind: "default"}},
	} {
		if !slices.Contains(got.Settings, want) {
			t.Errorf("no %+v in %s", want, text)
		}
	}
	if strings.Contains(table+text, "hush") {
		t.Errorf("a secret shows:\n%s%s", table, text)
	}

	// A mistake in a setting gives the exit code for wrong usage.
	var coded interface{ ExitCode() int }
	if _, err := show("--ns=0"); !errors.As(err, &coded) || coded.ExitCode() != cli.ExitUsage {
		t.Errorf("with a mistake: %v", err)
	}
}

// TestWithoutSecret checks that the shown form of a value hides secrets, also inside of URLs.
func TestWithoutSecret(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ name, text, want string }{
		{"backup-passphrase", "/hush", "(hidden)"},
		{"kms-token", "/etc/ostor/vault-token", "/etc/ostor/vault-token"},
		{"kms-token", "hvs.hush", "(hidden)"},
		{"kms", "/etc/keys@2", "/etc/keys@2"},
		{"kms", "https://vault:8200/v1/transit", "https://vault:8200/v1/transit"},
		{"kms", "https://hush@vault/v1/transit?token=hush", "https://(hidden)@vault/v1/transit?(hidden)"},
		{"kms", "https://me:12/hush@vault/v1", "https://(hidden)"},
		{"oidc-url", "me:hush@issuer#hush", "(hidden)@issuer#(hidden)"},
		{"audit-webhook", "https://me:hu@sh@logs/hush", "https://(hidden)@logs/(hidden)"},
		{"audit-webhook", "https://logs/a@hush/hush", "https://(hidden)"},
		{"traces", "http://collector:4318/", "http://collector:4318/"},
		{"backup-dir", "s3://key:hush@bucket/prefix", "s3://(hidden)@bucket/prefix"},
		{"root-user", "me@example.com", "me@example.com"},
	} {
		if got := settings.Get(tc.name).Shown(tc.text); got != tc.want {
			t.Errorf("%s %s: got %s, want %s", tc.name, tc.text, got, tc.want)
		}
	}
	// Each setting whose name suggests a secret must hide its value. This catches new settings.
	for _, s := range hostSettings {
		if regexp.MustCompile(`token|pass|secret|key`).MatchString(s.Name) && s.Shown("hush") != settings.Hidden {
			t.Errorf("the row of %s does not hide its value", s.Name)
		}
	}
}

package config

import (
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// stderrOf runs a small program with args, and returns what it logs. The program has three
// commands: "with" reads settings, "without" has none, and "early" fails before it reads them.
func stderrOf(args ...string) string {
	root := &cobra.Command{Use: "ostor-x", SilenceErrors: true, SilenceUsage: true}
	with := &cobra.Command{Use: "with"}
	early := &cobra.Command{Use: "early"}
	read := Add(with, "log", "log-json")
	with.RunE = func(*cobra.Command, []string) error {
		_, err := read()
		return err
	}
	Add(early)
	early.RunE = func(*cobra.Command, []string) error { return errors.New("wrong usage") }
	without := &cobra.Command{Use: "without", RunE: func(*cobra.Command, []string) error { return nil }}
	root.AddCommand(with, early, without)
	var log strings.Builder
	root.SetErr(&log)
	root.SetArgs(args)
	WarnOfVariables(root).Execute()
	return log.String()
}

// onlyVariable removes all variables of ostor for a test, and sets one.
func onlyVariable(t *testing.T, name, value string) {
	t.Setenv(ignoreVariable, "")
	for _, pair := range os.Environ() {
		if other, _, _ := strings.Cut(pair, "="); strings.HasPrefix(other, prefix) {
			// Setenv makes the test restore the variable at its end.
			t.Setenv(other, "")
			os.Unsetenv(other)
		}
	}
	t.Setenv(name, value)
}

// TestUnknownVariables checks that each kind of command warns once of an unknown OSTOR_ variable,
// with advice and without its value. An empty want means that there must be no warning.
func TestUnknownVariables(t *testing.T) {
	for _, tc := range []struct{ variable, text, want string }{
		{"OSTOR_GARBAGE_DELAI", "hidden", "did you mean OSTOR_GARBAGE_DELAY?"},
		{"OSTOR_ROOT_PASWORD", "hidden", "OSTOR_ROOT_PASSWORD?"},
		{"OSTOR_LOG_LEVEL", "hidden", "OSTOR_LOG?"},
		{"OSTOR_TRASH", "hidden", "OSTOR_TRASH_FOR?"},
		{"OSTOR_MUONT", "hidden", "OSTOR_MOUNT?"},
		{"ostor_sigv2", "hidden", "OSTOR_SIGV2?"},
		{"OSTOR_SIGV2_ENABLED", "hidden", "config set ostor.sigv2.enabled="},
		{"OSTOR_CONFIG", "hidden", "--config"},
		{"OSTOR_NO_SIGV2", "", "nearest known name is OSTOR_SIGV2;"},
		{"OSTOR_LONG", "hidden_SERVICE_HOST=", "nearest known name is OSTOR_LOG;"},
		{"OSTOR_PORT", "9000", "nearest"},
		{"OSTOR_PORT", "tcp://10.0.0.1:9000", ""},
		{"OSTOR_SERVICE_HOST", "10.0.0.1", ""},
		{"OSTOR_S3_SERVICE_PORT_HTTP", "9000", ""},
		{"OSTOR_CONSOLE_PORT_9001_TCP_ADDR", "10.0.0.1", ""},
		{"OSTOR_SIGV2", "false", ""},
		{"OSTOR_AUDIT_TOKEN", "hidden", ""},
		{"OSTOR_MOUNT", "/mnt", ""},
		{"OSTOR_FUSE_CONTROL", "/run/x", ""},
		{"OSTORY", "1", ""},
	} {
		// stderrOf has three commands: "with" reads settings, "without" has none, and "early" fails
		// before it reads them.
		for _, command := range []string{"with --log error", "without", "early"} {
			t.Run(tc.variable+"/"+command, func(t *testing.T) {
				onlyVariable(t, tc.variable, tc.text)
				log := stderrOf(strings.Fields(command)...)
				if strings.Contains(log, "hidden") {
					t.Errorf("the log shows the value: %q", log)
				}
				if tc.want == "" {
					if log != "" {
						t.Errorf("got %q, want no warning", log)
					}
					return
				}
				namesBoth := strings.Contains(log, tc.variable) && strings.Contains(log, tc.want)
				if strings.Count(log, "WARN") != 1 || !namesBoth {
					t.Errorf("got %q, want one warning with %q", log, tc.want)
				}
			})
		}
	}
}

// TestUnknownVariableOnce checks that the warning has the format of the log, and that a child
// process, such as a service of an agent, does not repeat it.
func TestUnknownVariableOnce(t *testing.T) {
	onlyVariable(t, "OSTOR_COLOUR", "blue")
	t.Setenv("OSTOR_MINE", "1")
	t.Setenv(ignoreVariable, "OSTOR_YOURS, OSTOR_MINE")
	var line struct{ Level, Variable string }
	log := stderrOf("with", "--config", writeFile(t, "c.yaml", "log-json: true"))
	err := json.Unmarshal([]byte(log), &line)
	if err != nil || line.Level != "WARN" || line.Variable != "OSTOR_COLOUR" {
		t.Errorf("got %q, %v", log, err)
	}

	// The first run has added the variable to OSTOR_IGNORE_VARIABLES, which a child would inherit.
	if log := stderrOf("with"); log != "" {
		t.Errorf("with the environment of the first command: %s", log)
	}
}

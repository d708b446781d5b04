package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestExitCodes checks the exit code and the error message of a command, with right and wrong
// arguments.
func TestExitCodes(t *testing.T) {
	t.Setenv("OSTOR_MOUNT", "")
	for _, tc := range []struct {
		args string
		code int
		says string // on standard error
	}{
		{"", ExitOK, ""},
		{"--help", ExitOK, ""},
		{"group", ExitOK, ""},
		{"group --help", ExitOK, ""},
		{"help group", ExitOK, ""},
		{"group work --must x dir", ExitOK, ""},
		{"group work --must x fail", ExitFailed, "tool: it broke\n"},
		{"nothing", ExitUsage, `unknown command "nothing" for "tool"`},
		{"group nothing", ExitUsage, `unknown command "nothing" for "tool group"`},
		{"group nothing --must x", ExitUsage, "unknown flag"},
		{"group work", ExitUsage, `"must" not set`},
		{"group work --must x --frob", ExitUsage, "Run 'tool group work --help' for usage."},
		{"group work --must x a b", ExitUsage, "accepts at most 1 arg(s)"},
		{"group work --must x", ExitUsage, "which cluster?"},
		{"group work --must wrong dir", ExitUsage, "--must is wrong\nRun 'tool group work --help' for usage."},
	} {
		root := &cobra.Command{Use: "tool"}
		group := &cobra.Command{Use: "group"}
		work := &cobra.Command{Use: "work", Args: cobra.MaximumNArgs(1)}
		must := work.Flags().String("must", "", "")
		if err := work.MarkFlagRequired("must"); err != nil {
			t.Fatal(err)
		}
		work.RunE = func(_ *cobra.Command, args []string) error {
			if *must == "wrong" {
				return Usage(errors.New("--must is wrong"))
			}
			dir, err := DirArg(args)
			if err == nil && dir == "fail" {
				return errors.New("it broke")
			}
			return err
		}
		group.AddCommand(work)
		root.AddCommand(group)
		var out, says strings.Builder
		root.SetOut(&out)
		root.SetErr(&says)
		root.SetArgs(strings.Fields(tc.args))
		code := execute(t.Context(), root, root.Commands)
		isSilent := says.Len() == 0
		if code != tc.code || !strings.Contains(says.String(), tc.says) || isSilent != (tc.code == ExitOK) {
			t.Errorf("tool %s: exit code %d, want %d and %q; it prints %q", tc.args, code, tc.code, tc.says,
				says.String())
		}
		if tc.code == ExitUsage && out.Len() > 0 {
			t.Errorf("tool %s printed %q", tc.args, out.String())
		}
	}
}

// TestOutputIsPlain checks that escape sequences in the output or in an error do not reach the
// terminal.
func TestOutputIsPlain(t *testing.T) {
	t.Parallel()
	root := &cobra.Command{Use: "tool", RunE: func(cmd *cobra.Command, _ []string) error {
		cmd.Println("\x1b[31m")
		return errors.New("\x1b[32m")
	}}
	var out strings.Builder
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs([]string{})
	execute(t.Context(), root, root.Commands)
	if want := `\x1b[31m` + "\ntool: " + `\x1b[32m` + "\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

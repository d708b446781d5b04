package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestHelpShowsSwitchesWithoutValues(t *testing.T) {
	root := &cobra.Command{Use: "tool"}
	work := &cobra.Command{Use: "work", Run: func(*cobra.Command, []string) {}}
	root.PersistentFlags().Bool("json", false, "print JSON")
	work.Flags().Bool("wait", true, "wait for the end")
	root.AddCommand(work)
	showSwitchesPlainly(root)

	help := work.UsageString()
	for _, want := range []string{"--json   print JSON\n", "--wait   wait for the end (default true)\n"} {
		if !strings.Contains(help, want) {
			t.Errorf("the help lacks %q:\n%s", want, help)
		}
	}
}

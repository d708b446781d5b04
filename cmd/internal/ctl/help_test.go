package ctl

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestHelp checks that the help of every command has a paragraph about exit codes, and an example.
func TestHelp(t *testing.T) {
	t.Parallel()
	var check func(*cobra.Command)
	check = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			check(sub)
		}
		if !c.Runnable() {
			return
		}
		if !strings.Contains(c.Long, "\n\nExit codes: ") {
			t.Errorf("%s: no paragraph about exit codes:\n%s", c.CommandPath(), c.Long)
		}
		if c.Example == "" {
			t.Errorf("%s: no example", c.CommandPath())
		}
	}
	check(root())
}

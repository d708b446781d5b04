package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// pflag shows each switch as --json[=true|false]. Nobody needs to type these values, and they would
// widen the help of every command.

// showSwitchesPlainly makes the help of all commands show a switch as --json.
func showSwitchesPlainly(root *cobra.Command) {
	cobra.AddTemplateFunc("flagUsages", flagUsages)
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), "Flags.FlagUsages", "Flags | flagUsages"))
}

// flagUsages is like the method FlagUsages of flags, but shows switches without [=true|false].
func flagUsages(flags *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	shown.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		plain := *f
		if f.Value.Type() == "bool" {
			plain.Value = plainValue{f.Value}
		}
		shown.AddFlag(&plain)
	})
	return shown.FlagUsages()
}

// plainValue hides the method IsBoolFlag of a value, so that pflag's help omits [=true|false].
type plainValue struct{ pflag.Value }

package config

import (
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/settings/stored"
	"ostor/internal/text/escape"
)

// listCommand returns ostor config list.
func listCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [DIR] [NAME...]",
		Short: "list the settings of a cluster, and the hosts that have their own",
		Long: `list shows the settings that were made for the store in DIR, and each host that has its own value
for one of them. It also names the hosts that still need a restart. With --all or with names, it
also explains the settings, and shows those that have their default.

Exit codes: 0 done; 1 failed, the message says why; 2 wrong usage.`,
		Example: `  ostor config list
  ostor config list --all
  ostor config list /mnt/cluster/ostor profile --json`,
		ValidArgsFunction: completeNames,
	}
	all := cmd.Flags().Bool("all", false, "show each setting that a cluster can have, with its meaning")
	asJSON := cmd.Flags().Bool("json", false, `print {"settings": [{"name": ..., "value": ...}], "restart": [HOST]}`)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dirArg, names := cutDir(args)
		// Convert each name to the spelling that the table of settings has.
		for i, name := range names {
			row, err := stored.Find(name)
			if err != nil {
				return cli.Usage(err)
			}
			names[i] = row.Name
		}
		_, fsys, err := (&reader{cmd: cmd}).openStore(dirArg)
		if err != nil {
			return err
		}
		config, err := admin.New(admin.Options{Config: &stored.Store{FS: fsys}}).ReadConfig(cmd.Context())
		if err != nil {
			return err
		}
		// Show the named settings. Without names or --all, hide those that neither the cluster nor
		// a host has set, unless a host still needs a restart for them.
		config.Settings = slices.DeleteFunc(config.Settings, func(s admin.ConfigSetting) bool {
			if len(names) > 0 {
				return !slices.Contains(names, s.Name)
			}
			return !*all && !s.IsSet && len(s.Overrides) == 0 && len(s.Waiting) == 0
		})
		if *asJSON {
			return printJSON(cmd.OutOrStdout(), config)
		}
		explain := *all || len(names) > 0
		return printList(cmd.OutOrStdout(), config, explain, dirArg)
	}
	return cmd
}

// printList prints the settings of a cluster as a table. explain adds a column with their meanings.
// dirArg has the DIR of the command line, if any, for the advice to restart.
func printList(w io.Writer, config admin.Config, explain bool, dirArg []string) error {
	if len(config.Settings) == 0 {
		_, err := io.WriteString(w, "All settings have their defaults. ostor config list --all shows them.\n")
		return err
	}
	var b strings.Builder
	row := func(name, value, source, meaning string) {
		escape.Printf(&b, "%s\t%s\t%s", name, value, source)
		if explain && meaning != "" {
			b.WriteString("\t" + meaning)
		}
		b.WriteString("\n")
	}
	row("SETTING", "VALUE", "SOURCE", "MEANING")
	for _, s := range config.Settings {
		source := fromDefault
		if s.IsSet {
			source = fromCluster
		}
		row(s.Name, orNone(s.Value), source, s.Meaning)
		for _, own := range s.Overrides {
			row(s.Name, orNone(own.Value), "host "+own.Host, "this host has its own value")
		}
	}
	if len(config.Restart) > 0 {
		b.WriteString("\n" + restartAdvice(config.Restart, dirArg))
	}
	const padding = 2
	table := tabwriter.NewWriter(w, 0, 0, padding, ' ', 0)
	if _, err := io.WriteString(table, b.String()); err != nil {
		return err
	}
	return table.Flush()
}

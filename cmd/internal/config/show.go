package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/text/escape"
)

// Command returns ostor config.
func Command() *cobra.Command { return newCommand(checkStart) }

// startCheck is the type of checkStart. Tests of the output and the warnings pass a function that
// checks nothing.
type startCheck func(server string, c daemon.Config, dir string, named bool, log *slog.Logger) error

// newCommand returns ostor config with its subcommands. checkStart makes the checks that a server
// makes when it starts.
func newCommand(checkStart startCheck) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config [DIR]",
		Short: "set, list and check settings, for the whole cluster or for this host",
		Long: `ostor config set makes a setting once for all hosts of a cluster. A host can have its own value in a
flag, a variable or a file, and that value wins.

Without a command, config checks the settings of this host, and prints each setting with its source:
a flag, an environment variable, a line of a file, the cluster, or the default. Run it after you
edit a configuration file, and before you restart the server. It changes nothing, and it hides
passwords and tokens, also inside URLs.

config makes the checks that a server makes when it starts. --for chooses the server. config reads
the certificates, keys and other files that the settings name, and checks the addresses. A port that
is already in use does not count as a mistake. It also checks the store's directory DIR (for serve,
./ostor-data by default), and warns about settings and files that have no effect. To try a value,
give it as a flag: config accepts the flag of every setting.

The output is what a program would read if you started it now, as this user and with this
environment. A service that is already running may have other flags and variables.

Exit codes: 0 the settings are valid; 1 the output failed; 2 wrong usage, or a mistake in a setting.`,
		Example: `  ostor config set metrics=9110                         turn on metrics on all hosts
  ostor config list                                     what is set for the cluster?
  ostor config                                          what would this host use?
  ostor config --config new.yaml --json
  ostor config --for s3gw /mnt/cluster/ostor
  ostor config >/dev/null && systemctl reload ostor     check the files, then apply them`,
		Args: cobra.MaximumNArgs(1),
	}
	// The command accepts the flag of every setting, but hides these flags from its help.
	r := newReader(cmd, hostNames)
	for _, s := range settings.Where((*settings.Setting).HasFlag) {
		cmd.Flags().Lookup(s.Name).Hidden = true
	}
	asJSON := cmd.Flags().Bool("json", false, `print {"settings": [{"name": ..., "value": ..., "source": ...}]}`)
	server := cmd.Flags().String("for", "", "check for this `SERVER`: serve, server, agentd or s3gw (default "+
		"agentd on a host of a cluster or with the setting gateway, otherwise serve)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		l, err := r.check(*server, args, checkStart)
		if err != nil {
			return err
		}
		return l.print(cmd.OutOrStdout(), *asJSON)
	}
	cmd.AddCommand(setCommand(), unsetCommand(), listCommand())
	return cmd
}

// check reads the settings as a server would, logs the same warnings, and makes the checks that the
// server makes when it starts.
func (r *reader) check(server string, args []string, checkStart startCheck) (*loader, error) {
	// Read the files only once, and reuse them below, because --config may name a pipe.
	layers, err := r.layers()
	if err != nil {
		return nil, cli.Usage(err)
	}
	server, err = r.serverFor(server, layers)
	if err != nil {
		return nil, cli.Usage(err)
	}

	// Find the store, and read the cluster's settings from it. The check also works without a
	// store.
	dir, err := DirArg(args)
	if err != nil && !errors.Is(err, cli.ErrNoDir) {
		return nil, err
	}
	if err != nil && server == serveName {
		dir = DefaultDir
	}
	if err := r.readCluster(dir, commandWait); err != nil {
		r.warnOfCluster(err)
	}

	// Parse the settings, and print the warnings that the server would print.
	l, err := r.loadFor(server, layers)
	if err != nil {
		return nil, cli.Usage(err)
	}
	if err := l.warn(r.cmd); err != nil {
		return nil, err
	}
	if err := r.warnOfIgnored(l, server, r.cmd.ErrOrStderr()); err != nil {
		return nil, err
	}

	// Make the same checks as the server does when it starts.
	log, err := l.config.Logger(r.cmd.ErrOrStderr())
	if err != nil {
		return nil, err
	}
	dirIsArgument := len(args) > 0
	if err := checkStart(server, l.config, dir, dirIsArgument, log); err != nil {
		return nil, cli.Usage(fault.New(fault.Invalid, "ostor %s would not start: %v", server, l.locate(err)))
	}
	return l, nil
}

// shownSetting is a row of ostor config.
type shownSetting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	source
}

// print shows each setting of a host with its value and source, as a table or as JSON. It hides
// secrets.
func (l *loader) print(w io.Writer, asJSON bool) error {
	var rows []shownSetting
	for _, s := range hostSettings {
		rows = append(rows, shownSetting{s.Name, s.Shown(spell(&l.config, s.Name)), l.sources[s.Name]})
	}
	if asJSON {
		e := json.NewEncoder(w)
		e.SetEscapeHTML(false)
		return e.Encode(map[string]any{"settings": rows})
	}
	text := "SETTING\tVALUE\tSOURCE\n"
	for _, row := range rows {
		text += escape.Sprintf("%s\t%s\t%s\n", row.Name, row.Value, row.location())
	}
	const padding = 2
	table := tabwriter.NewWriter(w, 0, 0, padding, ' ', 0)
	if _, err := fmt.Fprint(table, text); err != nil {
		return err
	}
	return table.Flush()
}

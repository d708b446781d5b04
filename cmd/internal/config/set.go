package config

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/settings/stored"
	"ostor/internal/text/escape"
)

const changeHelp = `The command changes all the named settings or none, and the audit log records the change. It works
while the cluster is stopped. Its output says when the change applies.

Exit codes: 0 done; 1 failed, the message says why; 2 wrong usage, or a mistake in a setting.`

func setCommand() *cobra.Command {
	return changeCommand(&cobra.Command{
		Use:   "set [DIR] NAME=VALUE...",
		Short: "make settings for all hosts of a cluster",
		Long: `set makes settings for all hosts of the store in DIR, also for hosts that join later. On a host of
a cluster, and with the package on a single host, you can leave DIR out. A host's own value wins.
ostor config list --all shows the settings that you can make here.

set first checks the values, and that this host could start with them. A file that a setting names
must have the same path on each host. A port alone stands for the address of each host. Other
addresses, local directories and secrets stay in the files of each host.

` + changeHelp,
		Example: `  ostor config set metrics=9110
  ostor config set backup-dir=/backup/ostor backup-every=1h backup-keep=30d
  ostor config set profile fast
  ostor config set /mnt/cluster/ostor ostor.sigv2.enabled=off`,
	}, readAssignments)
}

func unsetCommand() *cobra.Command {
	return changeCommand(&cobra.Command{
		Use:   "unset [DIR] NAME...",
		Short: "return settings of a cluster to their defaults",
		Long: `unset removes settings that ostor config set has made for the store in DIR. A host that has its own
value keeps it.

` + changeHelp,
		Example: `  ostor config unset metrics
  ostor config unset /mnt/cluster/ostor backup-every backup-dir`,
	}, func(names []string) (stored.Change, error) { return stored.Change{Unset: names}, nil })
}

// readAssignments reads NAME=VALUE..., or NAME VALUE.
func readAssignments(args []string) (stored.Change, error) {
	if len(args) == 2 && !strings.Contains(args[0], "=") {
		args = []string{args[0] + "=" + args[1]}
	}
	c := stored.Change{Set: map[string]string{}}
	for _, arg := range args {
		name, text, ok := strings.Cut(arg, "=")
		if !ok {
			return c, fault.New(fault.Invalid, "%.60q has no value: write NAME=VALUE, such as metrics=9110", name)
		}
		if _, twice := c.Set[name]; twice {
			return c, fault.New(fault.Invalid, "%.60q is named twice; a list has commas between its items", name)
		}
		c.Set[name] = text
	}
	return c, nil
}

// cutDir splits the optional DIR from the start of args. The first argument is DIR if it has a
// slash, which no name of a setting has, or if it names a store and no setting.
func cutDir(args []string) (dir, rest []string) {
	if len(args) == 0 {
		return nil, nil
	}
	name, _, _ := strings.Cut(args[0], "=")
	if strings.Contains(name, "/") {
		return args[:1], args[1:]
	}
	isName := settings.Find(settings.Spelled(name)) != nil || settings.ClusterSettingFor(name) != nil
	if !isName && daemon.IsStore(cli.StoreIn(args[0])) == nil {
		return args[:1], args[1:]
	}
	return nil, args
}

// openStore opens the store that arg names. arg holds the optional argument DIR, and is empty for
// the default directory.
func (r *reader) openStore(arg []string) (dir string, fsys fsbackend.FS, err error) {
	dir, err = DirArg(OrDefaultDir(arg))
	if err != nil {
		return "", nil, err
	}
	if err := r.readCluster(dir, commandWait); err != nil {
		return "", nil, daemon.WithRescued(err, dir)
	}
	if err := daemon.IsStore(dir); err != nil {
		return "", nil, err
	}
	fsys, err = fsbackend.NewOS(dir)
	return dir, fsys, err
}

// changeCommand adds to cmd the flags and the action that set and unset share. read turns the
// arguments into a change.
func changeCommand(cmd *cobra.Command, read func(args []string) (stored.Change, error)) *cobra.Command {
	r := newReader(cmd, []string{"local-dir"})
	cmd.Flags().Lookup("local-dir").Hidden = true
	asJSON := cmd.Flags().Bool("json", false, "print the changed settings as ostor config list --json does")
	cmd.ValidArgsFunction = completeNames
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dirArg, args := cutDir(args)
		change, err := read(args)
		if err != nil {
			return cli.Usage(err)
		}
		if len(args) == 0 {
			return cli.Usage(fault.New(fault.Invalid, "name a setting; ostor config list --all shows them"))
		}
		dir, fsys, err := r.openStore(dirArg)
		if err != nil {
			return err
		}
		result, err := r.change(dir, fsys, change)
		if err != nil {
			return err
		}
		if *asJSON {
			return printJSON(cmd.OutOrStdout(), result.config)
		}
		return result.print(cmd.OutOrStdout(), dirArg)
	}
	return cmd
}

// changed is the result of set or unset.
type changed struct {
	config admin.Config // has only the settings that were named
	server string       // the name of the server that runs on this host
}

// change checks a change, makes it, and records it in the audit log.
func (r *reader) change(dir string, fsys fsbackend.FS, change stored.Change) (*changed, error) {
	store := &stored.Store{FS: fsys, ByCommand: true}
	checked, err := store.Check(change)
	if fault.KindOf(err) == fault.Invalid {
		return nil, cli.Usage(err)
	}
	if err != nil {
		return nil, err
	}

	// Check that this host's server could start with the new settings.
	host, err := r.layers()
	if err != nil {
		return nil, cli.Usage(err)
	}
	const serverOfThisHost = ""
	server, err := r.serverFor(serverOfThisHost, host)
	if err != nil {
		return nil, err
	}
	// Load the settings from before the change for the audit log, so that the old webhook also
	// learns that it is replaced. Ignore a mistake in these settings, because this change may be
	// the one that fixes it.
	before, _ := r.load(host)
	if err := (trial{*r, server, dir, host}).checkChange(checked); err != nil {
		return nil, cli.Usage(err)
	}

	// Make the change through the management API's own code, which writes the audit log.
	log, end := before.config.CommandAudit(fsys)
	defer end()
	m := admin.New(admin.Options{Settings: daemon.ClusterSettings{FS: fsys}, Config: store, Audit: log})
	ctx := admin.WithCaller(r.cmd.Context(), daemon.Commander())
	if err := m.ChangeConfig(ctx, change); err != nil {
		return nil, err
	}

	// Read the result back, and keep only the settings that the change names.
	config, err := m.ReadConfig(ctx)
	if err != nil {
		return nil, fmt.Errorf("the settings are changed, but cannot be shown: %w", err)
	}
	config.Settings = slices.DeleteFunc(config.Settings, func(s admin.ConfigSetting) bool {
		return !slices.Contains(stored.Names(checked), s.Name)
	})
	return &changed{config, server}, nil
}

// print shows the new value of each named setting, and says when the change applies. dirArg has the
// DIR of the command line, if any, for the advice to restart.
func (c *changed) print(w io.Writer, dirArg []string) error {
	var b strings.Builder
	reloads := true // true while all settings so far apply without a restart
	for _, s := range c.config.Settings {
		switch {
		case s.IsSet:
			escape.Printf(&b, "%s is %s.\n", s.Name, s.Value)
		case s.Value == "":
			escape.Printf(&b, "%s is unset.\n", s.Name)
		default:
			escape.Printf(&b, "%s has its default, %s.\n", s.Name, s.Value)
		}
		for _, own := range s.Overrides {
			escape.Printf(&b, "  Host %s keeps its own value, %s. ostor config there shows where it is.\n", own.Host,
				orNone(own.Value))
		}
		reloads = reloads && s.Reloads
	}

	// Say when the change applies. Silent has the hosts that are stopped, or too old to take the
	// cluster's settings.
	switch {
	case len(c.config.Restart) > 0:
		b.WriteString(restartAdvice(c.config.Restart, dirArg))
	case reloads:
		b.WriteString("The change applies within seconds.\n")
	case c.server == serveName && len(c.config.Silent) == 0:
		b.WriteString("The change applies when ostor starts again.\n")
	default:
		b.WriteString("No host that runs needs a restart.\n")
	}
	if !reloads {
		b.WriteString(silentNote(c.config.Silent))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// restartAdvice returns the line that tells how to restart hosts. dirArg has the DIR to repeat in
// that command, if any.
func restartAdvice(hosts, dirArg []string) string {
	command := "ostor cluster restart"
	for _, dir := range dirArg {
		command += " " + cli.Quote(dir)
	}
	return escape.Sprintf("To apply the settings on %s, run: %s\n", strings.Join(hosts, ", "), command)
}

// silentNote returns a line about the hosts that are stopped or too old to take the cluster's
// settings, or "" if there are none.
func silentNote(hosts []string) string {
	if len(hosts) == 0 {
		return ""
	}
	return escape.Sprintf("Stopped hosts take the settings when they start, if they have ostor 0.6.0 or later: %s\n",
		strings.Join(hosts, ", "))
}

func orNone(text string) string {
	if text == "" {
		return "none"
	}
	return text
}

func printJSON(w io.Writer, config admin.Config) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(config)
}

// completeNames offers the names of the cluster's settings to the shell's completion. It adds no
// space, because "=" may follow.
func completeNames(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return settings.Names(settings.Where((*settings.Setting).OfCluster)), cobra.ShellCompDirectiveNoSpace
}

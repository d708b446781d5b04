// Package program puts all commands into one program. The name under which the program is started
// selects the command: through a link named ostor-ctl, it runs the command ostor-ctl. Under any
// other name it runs the command ostor, whose first argument can select one of the others, as in
// "ostor ctl".
package program

import (
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/ctl"
	"ostor/cmd/internal/nginx"
	"ostor/cmd/internal/s3admin"
	"ostor/cmd/internal/serve"
	"ostor/cmd/internal/service"
	"ostor/internal/cli"
	"ostor/internal/fault"
)

// others are the commands besides ostor itself. Each has a folder in cmd. It is started through a
// link to the program, such as ostor-ctl, or by a word after ostor, as in "ostor ctl".
var others = []struct {
	link, word, short string
	command           func() *cobra.Command
}{
	{"ostor-ctl", "ctl", "change, inspect and repair a cluster in single steps", ctl.Command},
	{"ostor-s3-admin", "admin", "manage policies, events and replication, and accounts from scripts", s3admin.Command},
	{"ostor-configure-nginx", "configure-nginx", "put nginx in front of the gateways", nginx.Command},
	{"ostor-agentd", "agentd", "run the services of this host", service.Agent},
	{"ostor-cfgd", "cfgd", "run a replica of the configuration service", service.ConfigService},
	{"ostor-ns", "ns", "run one name server", service.NameServer},
	{"ostor-os", "os", "run one object server", service.ObjectServer},
	{"ostor-s3gw", "s3gw", "run an S3 gateway", service.Gateway},
}

// Select returns the command that a command line means, and the line as that command reads it.
func Select(line []string) (*cobra.Command, []string) {
	// The program's own name may select a command, as in "ostor-ctl".
	for _, o := range others {
		if filepath.Base(line[0]) == o.link {
			return o.command(), line
		}
	}
	// Otherwise an argument may select a command, as in "ostor ctl". That argument is removed from
	// the line.
	for _, o := range others {
		if at := wordAt(line); at > 0 && line[at] == o.word {
			return shownAs("ostor "+o.word, o.command()), slices.Concat([]string{o.link}, line[1:at], line[at+1:])
		}
	}
	return ostor(), fromMinIO(line)
}

// All returns ostor and the other commands. The others are shown under names such as "ostor ctl".
func All() []*cobra.Command {
	all := []*cobra.Command{ostor()}
	for _, o := range others {
		all = append(all, shownAs("ostor "+o.word, o.command()))
	}
	return all
}

// wordAt returns the index of the argument that can name a subcommand from the list others, such as
// "ctl", or 0 if there is no argument. It is the first argument, or the second one if the first is
// "help" or cobra's hidden command for shell completion.
func wordAt(line []string) int {
	if len(line) < 2 {
		return 0
	}
	isCompletion := line[1] == cobra.ShellCompRequestCmd || line[1] == cobra.ShellCompNoDescRequestCmd
	switch {
	case line[1] == "help" && len(line) > 2:
		return 2
	case isCompletion && len(line) > 3:
		// With fewer arguments, the shell is completing the name of the command itself.
		return 2
	}
	return 1
}

// shownAs makes the help of cmd show it under the given name, and returns cmd.
func shownAs(name string, cmd *cobra.Command) *cobra.Command {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[cobra.CommandDisplayNameAnnotation] = name
	return cmd
}

// ostor returns the top-level command ostor. Its help and its shell completion also list the
// commands of the other programs, such as ctl.
func ostor() *cobra.Command {
	root := serve.Command()
	direct := []*cobra.Command{ctl.Status(), s3admin.Trace(), s3admin.Apply(), ctl.Backup(), ctl.Restore()}
	for _, c := range append(direct, ctl.Direct()...) {
		root.AddCommand(config.WarnOfVariables(cli.RefuseEmptyFlags(c)))
	}
	root.AddCommand(s3admin.Nouns()...)
	root.AddCommand(config.WarnOfVariables(ctl.Cluster()))
	for _, o := range others {
		// Select handles every command line whose first argument is this command's name, such as
		// "ctl". So this placeholder only runs if flags stand before the name.
		late := cli.Usage(fault.New(fault.Invalid, "%s must be the first argument: put flags at the end", o.word))
		c := &cobra.Command{Use: o.word, Short: o.short,
			Annotations: map[string]string{cli.ManualAnnotation: o.link},
			RunE:        func(*cobra.Command, []string) error { return late }}
		c.SetFlagErrorFunc(func(*cobra.Command, error) error { return late })
		root.AddCommand(c)
	}

	// Sort the commands into the sections of the help.
	cli.Group(root, "Set up and move in", "serve cluster config migrate server")
	cli.Group(root, "See what happens", "status top trace jobs audit")
	cli.Group(root, "Accounts and their data", "account user key bucket apply")
	cli.Group(root, "Back up and repair", "backup restore fsck")
	const rare = "The other commands"
	cli.Group(root, rare, "admin ctl configure-nginx")
	root.SetHelpCommandGroupID(rare)
	root.SetCompletionCommandGroupID(rare)
	cli.Fold(root, "For agents, containers and old scripts", "agentd cfgd health init ns os s3gw")
	return root
}

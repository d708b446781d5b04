package ctl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/hosts"
	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/text/escape"
)

// Cluster returns ostor cluster.
func Cluster() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "make a cluster, and add, list, restart or remove its hosts",
		Long: `A cluster is a set of hosts that serve one store from a shared file system. When a host fails, the
other hosts take over its work.

To set up a cluster, install the package and mount the file system on each host. Then, as root, run
ostor cluster create on the first host, and ostor cluster join on each other host. The guide is
docs/cluster.md.

` + exitCodes,
		Example: `  ostor cluster create /mnt/cluster/ostor    on the first host
  ostor cluster join /mnt/cluster/ostor      on each other host
  ostor cluster hosts                        list the hosts
  ostor cluster restart                      apply changed settings, host by host
  ostor cluster maintenance host3 --for 2h   announce work on a host
  ostor cluster leave                        take this host out
  ostor cluster remove host3                 take a dead host out
  ostor cluster move /mnt/new/ostor          copy the store to another file system`,
	}
	for _, c := range []*cobra.Command{clusterCreateCommand(), clusterJoinCommand(), clusterHostsCommand(),
		clusterRestartCommand(), clusterLeaveCommand(), clusterRemoveCommand(), clusterMoveCommand(),
		clusterMaintenanceCommand()} {
		cmd.AddCommand(cli.RefuseEmptyFlags(cli.TakeMount(c)))
	}
	addCompletion(cmd)
	return cmd
}

func clusterHostsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "hosts [DIR]",
		Short: "list the hosts with their state and version",
		Long: `hosts lists the hosts of the cluster. It shows how many servers and gateways run on each host, and
which hosts keep a replica of the cluster's configuration. It works even while the configuration
service is down. If a host is not up, ostor status says what to do.

STATE        meaning
up           it works
drained      it works, but ostor ctl drain-host keeps servers away from it
failing      it sends heartbeats, but cannot run servers
unreachable  it has sent a heartbeat in the last 20 s, but does not answer
down         it sends no heartbeats
stopped      its agent was stopped, or has never run
removed      it was removed, and has come back: run ostor cluster join or leave there

MAINTENANCE is the end of the work that ostor cluster maintenance has announced.

` + exitCodes,
		Example: `  ostor cluster hosts
  ostor cluster hosts /mnt/cluster/ostor --json`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, "tls-cert", "tls-key", "tls-ca", "local-dir")
	asJSON := cmd.Flags().Bool("json", false, "print a JSON array")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o, err := clusterOptions(cmd, args, settings)
		if err != nil {
			return err
		}
		list, err := awaitMount(cmd.Context(), statusLimit, func(ctx context.Context) ([]hosts.Host, error) {
			return hosts.List(ctx, o)
		})
		if err != nil {
			return err
		}
		if *asJSON {
			return json.NewEncoder(cmd.OutOrStdout()).Encode(list)
		}
		if len(list) == 0 {
			cmd.PrintErrln(o.Dir, cli.Hint("has no hosts. ostor cluster create makes it a cluster."))
			return nil
		}
		t := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
		fmt.Fprintln(t, "HOST\tADDRESS\tSTATE\tSERVERS\tGATEWAYS\tREPLICA\tVERSION\tMAINTENANCE")
		for _, h := range list {
			hasReplica := map[bool]string{true: "yes", false: "no"}[h.Replica]
			escape.Printf(t, "%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s\n", cmp.Or(h.Name, h.ID.String()), cmp.Or(h.Address, "-"),
				h.State, h.Servers, h.Gateways, hasReplica, h.Version, maintenanceColumn(h.Maintenance))
		}
		return t.Flush()
	}
	return cmd
}

func clusterLeaveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "leave [DIR]",
		Short: "take this host out of its cluster",
		Long: `leave takes this host out of its cluster. All objects stay in the store. Before you run it, take the
host out of your load balancer or DNS.

The command hands this host's servers over to the other hosts. It removes the host's gateways, its
replica of the configuration and its heartbeats. Then it disables the systemd units, and deletes the
host's certificate.

If the cluster has no configuration service, name the store with DIR or OSTOR_MOUNT.

` + repeatHelp,
		Example: `  ostor cluster leave
  ostor cluster leave --dry-run`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, "local-dir")
	out := addPlanOutput(cmd)
	lost := cmd.Flags().Bool("lost", false, "clean up only this host, because its cluster or its store is gone")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *lost {
			// The store is gone. An empty DIR keeps clusterOptions from searching for it.
			args = []string{""}
		}
		o, err := clusterOptions(cmd, args, settings)
		if err != nil {
			return err
		}
		plan, err := awaitMount(cmd.Context(), planLimit, func(ctx context.Context) (*hosts.Plan, error) {
			if *lost {
				return hosts.LeaveLost(o)
			}
			return hosts.Leave(ctx, o)
		})
		if err != nil {
			return err
		}
		return out.run(plan, o.Dir, func(fields) string { return "This host is out of the cluster.\n" })
	}
	return cmd
}

func clusterRemoveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove [DIR] HOST",
		Short: "take a dead host out of the cluster",
		Long: `remove takes a host that will not come back out of the cluster. Run it on one of the remaining
hosts. HOST is the name, address or id of the dead host. The command also removes that host's
gateways, its replica of the configuration and its heartbeats.

remove refuses a host that still sends heartbeats. Run ostor cluster leave on such a host instead.

If most replicas of the configuration were lost with their hosts, run remove on a host that still
has a replica. The configuration service then continues with that replica alone.

If the cluster has no configuration service, name the store with DIR or OSTOR_MOUNT.

` + repeatHelp,
		Example: `  ostor cluster remove host3
  ostor cluster remove /mnt/cluster/ostor 10.0.0.3 --dry-run`,
		Args: cobra.RangeArgs(1, 2),
	}
	settings := config.Add(cmd, "local-dir")
	out := addPlanOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// HOST is the last argument. dir has the optional argument before it.
		dir := args[:len(args)-1]
		host := args[len(args)-1]
		if len(dir) == 1 && !isStore(dir[0]) && isStore(host) {
			// Also accept HOST DIR, which is the order of ostor ctl remove-host.
			host = args[0]
			dir = args[1:]
		}
		if host == "" {
			return usagef("HOST is empty: ostor cluster hosts lists the hosts")
		}
		o, err := clusterOptions(cmd, dir, settings)
		if err != nil {
			return err
		}
		plan, err := awaitMount(cmd.Context(), planLimit, func(ctx context.Context) (*hosts.Plan, error) {
			return hosts.Remove(ctx, o, host)
		})
		if err != nil {
			return err
		}
		return out.run(plan, o.Dir, func(facts fields) string {
			facts["host"] = host
			return escape.Sprintf("%s is removed.\n", host)
		})
	}
	return cmd
}

// repeatHelp ends the help of the commands that are safe to repeat.
const repeatHelp = "If the command is interrupted, run it again.\n\n" + exitCodes

// planLimit is the timeout for making the plan of a command. It is long, because the checks for a
// plan can wait for heartbeats and for closed ports.
const planLimit = 2 * time.Minute

// clusterOptions returns the options that all subcommands of ostor cluster need: the settings, and
// the directory of the store. args holds at most the argument DIR.
func clusterOptions(cmd *cobra.Command, args []string, settings func() (daemon.Config, error)) (
	o hosts.Options, err error) {
	o.Warn = warnerOf(cmd)
	o.Settings, err = settings()
	if err != nil {
		return o, err
	}
	o.Dir, err = config.DirArg(args)
	return o, err
}

// planOutput shows a plan, and runs it unless --dry-run is given.
type planOutput struct {
	result
	dryRun *bool
}

// addPlanOutput adds the flags --dry-run and --json to a command that runs a plan.
func addPlanOutput(cmd *cobra.Command) planOutput {
	dryRun := cmd.Flags().Bool("dry-run", false, "check and show the steps, but change nothing")
	return planOutput{addResult(cmd), dryRun}
}

// run prints the values that the plan has chosen, and then runs and prints its steps. With
// --dry-run it only prints them.
//
// After the last step it calls done, which returns the text of the result, and may add fields for
// --json. If dir is the directory of a cluster's store, the result also says how many hosts the
// cluster has.
func (o planOutput) run(plan *hosts.Plan, dir string, done func(fields) string) error {
	w := o.cmd.OutOrStdout()
	if *o.asJSON {
		// The standard output must have nothing but the JSON result.
		w = o.cmd.ErrOrStderr()
	}
	for _, c := range plan.Choices {
		escape.Printf(w, "%-9s %s (%s)\n", c.Name, c.Value, c.Why)
	}
	if len(plan.Choices) > 0 {
		fmt.Fprintln(w)
	}
	var steps []string
	show := func(s hosts.Step) {
		steps = append(steps, s.Text)
		escape.Printf(w, "[%d/%d] %s\n", len(steps), len(plan.Steps), s.Text)
	}
	facts := fields{"dry_run": *o.dryRun, "choices": append([]hosts.Choice{}, plan.Choices...)}
	text := "All checks have passed. This was a dry run, so nothing has changed.\n"
	notes := []string{}
	if *o.dryRun {
		for _, s := range plan.Steps {
			show(s)
		}
	} else {
		if err := plan.Run(o.cmd.Context(), show); err != nil {
			return err
		}
		text = done(facts)
		if size := hosts.Size(dir); size != "" {
			notes = append(notes, cli.Hint(size))
		}
	}
	for _, note := range plan.Notes {
		notes = append(notes, cli.Hint(note))
	}
	facts["steps"] = steps
	facts["notes"] = notes
	return o.print(facts, "\n%s%s", text, strings.Join(notes, "\n"))
}

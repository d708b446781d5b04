package ctl

import (
	"context"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/hosts"
	"ostor/daemon"
	"ostor/internal/text/escape"
)

func clusterCreateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create DIR",
		Short: "make a cluster, with this host as its first",
		Long: `create sets up a cluster with this host as its first member. Run it as root. DIR is a directory on
the shared file system, and will hold the store.

The command checks the host and the mount, enables the systemd units, and waits until S3 answers.
Then it prints the addresses, and the keys of the operator's account. Add the other hosts with
ostor cluster join.

The command refuses a mount that ostor knows to be unsafe, and says which option mends it.

If DIR already holds a store from ostor serve or ostor restore, the cluster keeps its data and keys.

` + attributesHelp + "\n\n" + repeatHelp,
		Example: `  ostor cluster create /mnt/cluster/ostor
  ostor cluster create /mnt/cluster/ostor --dry-run
  ostor cluster create /mnt/cluster/ostor --address 10.0.0.1 --listen 0.0.0.0:9000 --ns 4 --os 8`,
	}
	settings := config.Add(cmd, "local-dir", "run-dir", "ns", "os", "new", "takeover", "accept-unsafe-mount")
	cmd.Flag("ns").DefValue = strconv.Itoa(hosts.DefaultNames)
	cmd.Flag("os").DefValue = strconv.Itoa(hosts.DefaultObjects)
	cmd.Flag("new").Usage = "use DIR although its mount seems to be missing"
	cmd.Flag("takeover").Usage = "take the store over from former hosts that will never return"
	var store hosts.NewStore
	cmd.Flags().StringVar(&store.Attributes, "vstorage-attr", "", "`ATTRIBUTES` for the redundancy of a new store")
	return withSetup(cmd, settings, func(ctx context.Context, o hosts.Options, w hosts.HostOptions) (
		*hosts.Setup, error) {
		// The settings ns and os default to 1, which suits a single host. Unless the user has
		// chosen a number, leave 0, so that hosts.Create takes the defaults for a cluster.
		if cmd.Flags().Changed("ns") || o.Settings.Names > 1 {
			store.Names = o.Settings.Names
		}
		if cmd.Flags().Changed("os") || o.Settings.Objects > 1 {
			store.Objects = o.Settings.Objects
		}
		return hosts.Create(ctx, o, w, store)
	})
}

func clusterJoinCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "join DIR",
		Short: "add this host to a cluster",
		Long: `join adds this host to the cluster whose store is in DIR. Run it as root, after you have mounted the
shared file system.

The command checks the mount, the system user ostor, the clocks, and that the hosts reach each
other's ports. Then it enables the systemd units, and waits until S3 answers on this host. If the
cluster has fewer than three replicas of its configuration, this host gets one.

join needs no password, because the host proves that it can write to DIR. docs/reference/security.md
explains this.

You can run join again on a host that has already joined. It then adds only what is missing, and
applies its flags. So it also brings a host back that has a new address, a new name, or a new path
to the store. If several hosts have new addresses, run it on one after the other.

` + repeatHelp,
		Example: `  ostor cluster join /mnt/cluster/ostor
  ostor cluster join /mnt/cluster/ostor --address eth1 --listen 0.0.0.0:9000`,
	}
	return withSetup(cmd, config.Add(cmd, "local-dir", "run-dir", "accept-unsafe-mount"), hosts.Join)
}

// withSetup gives cmd the flags and the RunE that ostor cluster create and join share, and returns
// cmd. plan checks the host, and returns the steps to run.
func withSetup(cmd *cobra.Command, settings func() (daemon.Config, error),
	plan func(context.Context, hosts.Options, hosts.HostOptions) (*hosts.Setup, error)) *cobra.Command {
	var host hosts.HostOptions
	flags := cmd.Flags()
	out := addPlanOutput(cmd)
	flags.StringVar(&host.Name, "hostname", "", "`NAME` of this host (default: the system's)")
	flags.StringVar(&host.Address, "address", "", "IP `ADDRESS` or interface at which other hosts reach this one")
	flags.StringVar(&host.Listen, "listen", "", "`ADDRESS:PORT` of S3 (default: port 9000 of --address)")
	flags.StringVar(&host.Console, "console", "",
		"`ADDRESS:PORT` of the console, or none (default: the port after S3's)")
	// Keep package config from taking these two flags for the settings of the same names.
	for _, name := range []string{"listen", "console"} {
		must(flags.SetAnnotation(name, config.Other, nil))
	}
	// Hide these flags, because the systemd units would not get their values.
	for _, name := range []string{"local-dir", "run-dir", "config"} {
		cmd.Flag(name).Hidden = true
	}
	cmd.Args = cobra.MaximumNArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		noneGiven := len(args) == 0 && os.Getenv("OSTOR_MOUNT") == ""
		isEmpty := len(args) == 1 && args[0] == ""
		if noneGiven || isEmpty {
			return usagef("name the store's directory, as in: %s /mnt/cluster/ostor", cmd.CommandPath())
		}
		o, err := clusterOptions(cmd, args, settings)
		if err != nil {
			return err
		}
		limit := planLimit
		if in, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
			// The plan may ask the user to choose a network. Allow an hour, because they may have
			// to look the answer up.
			limit *= 30
			host.Ask = func(all []hosts.Network) (hosts.Network, error) { return askForNetwork(cmd, all) }
		}
		// Read the directory first, so that a hanging mount is reported after the short timeout.
		if _, err := awaitMount(cmd.Context(), statusLimit, func(context.Context) (bool, error) {
			return isStore(o.Dir), nil
		}); err != nil {
			return err
		}
		setup, err := awaitMount(cmd.Context(), limit, func(ctx context.Context) (*hosts.Setup, error) {
			return plan(ctx, o, host)
		})
		if err != nil {
			return err
		}
		return out.run(&setup.Plan, setup.Dir, func(facts fields) string { return describeSetup(setup, facts) })
	}
	return cmd
}

// describeSetup returns the text for the result of create or join, and adds its fields for --json
// to facts.
func describeSetup(s *hosts.Setup, facts fields) string {
	facts["host"] = s.Name
	facts["address"] = s.Address
	facts["endpoint"] = s.URL(s.Listen)
	text := escape.Sprintf("%s serves S3 from %s\n\n  endpoint    %s\n", s.Name, s.Dir, s.URL(s.Listen))
	// Also show the public URL, because the server's certificate is valid for the name in it, and
	// not for the IP address.
	if public := s.Settings.PublicURL; public != "" {
		text += escape.Sprintf("  public URL  %s\n", public)
	}
	if console := s.URL(s.Console); console != "" {
		facts["console"] = console
		text += escape.Sprintf("  console     %s\n", console)
	}
	if o := s.Operator; o != nil {
		facts["operator"] = o
		text += escape.Sprintf("  operator    %s\n  access key  %s\n  secret key  %s\n",
			o.Email, o.AccessKey, o.SecretKey)
	}
	return text + "\n"
}

// askForNetwork asks until the answer is the number, the address or the interface of a network.
func askForNetwork(cmd *cobra.Command, all []hosts.Network) (hosts.Network, error) {
	cmd.PrintErrln("This host has several networks:")
	for i, n := range all {
		cmd.PrintErrf("  %d  %s\n", i+1, n)
	}
	for {
		cmd.PrintErrf("Which one connects the hosts of the cluster? [1-%d] ", len(all))
		line, err := readLine(cmd)
		if err != nil {
			return hosts.Network{}, usagef("no network was chosen: name one with --address")
		}
		for i, n := range all {
			switch strings.TrimSpace(line) {
			case strconv.Itoa(i + 1), n.Prefix.Addr().String(), n.Interface:
				return n, nil
			}
		}
	}
}

package ctl

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/provision"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/discovery/configuration"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

func addHostCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add-host [-r DIR | -n ADDRESS] [--hostname NAME] [--roles OBJ] [-H ADDRESS]",
		Short: "add this host to the cluster",
		Long: `add-host adds this host to the cluster, or updates the cluster's record of it. It is one of the
steps that ostor cluster join does for you. The host gets a certificate for the calls between
services. After that, its commands and services need no further settings.

The host must have a storage of the cluster mounted. With --roles OBJ, it runs name servers and
object servers. Without a role, it runs only gateways.

Then start the agent: systemctl start ostor-agentd.service

` + secretHelp,
		Example: `  ostor ctl add-host -r /var/lib/ostor/configuration --hostname host510 --roles OBJ
  ostor ctl add-host --hostname host511 --roles OBJ -H 10.0.0.2
  ostor ctl add-host -n 10.0.0.1`,
		Args: cobra.NoArgs,
	}
	settings := config.Add(cmd, "local-dir", "run-dir")
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	name := cmd.Flags().String("hostname", "", "`NAME` of this host (default: the system's)")
	roles := cmd.Flags().StringSlice("roles", nil, "`ROLES` of this host: OBJ")
	address := cmd.Flags().
		StringP("address", "H", "", "internal IP `ADDRESS` at which the agent listens (default: the one "+
			"with which this host reaches the configuration service)")
	mount := cmd.Flags().StringP("storage", "s", "", "ostor `DIR` of this host's storage, if it mounts several")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := settings()
		if err != nil {
			return err
		}
		h, err := flags.client().AddHost(cmd.Context(), c, provision.NewHost{Name: *name, Roles: *roles,
			Address: *address, Storage: *mount})
		if errors.Is(err, provision.ErrSeveralStorages) {
			return cli.Usage(err)
		}
		if err != nil {
			return err
		}
		return out.print(fields{"host": h.ID, "name": h.Name, "address": h.Address},
			"added host %s (%s, %s); start ostor-agentd.service now", h.ID, h.Name, h.Address)
	}
	return cmd
}

func removeHostCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove-host HOST [DIR]",
		Short: "remove a host from the cluster",
		Long: `remove-host removes a host and its gateways from the cluster. HOST is the host's id or name. First
run ostor ctl drain-host, and wait until ostor ctl agent-status shows no service on the host. If the
host's agent is still running, it hands its services over to other hosts and starts no new ones.

A cluster without a configuration service, such as the Helm chart's cluster, knows its hosts only
from the store's directory DIR (or OSTOR_MOUNT). In such a cluster, use remove-host to make ostor
status stop reporting a dead host. The host must send no heartbeats and own no service. If the host
comes back, it joins again.

` + exitCodes,
		Example: `  ostor ctl remove-host host510
  ostor ctl remove-host ostor-2 /mnt/cluster/ostor`,
		Args: cobra.RangeArgs(1, 2),
	}
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		h, err := removeHost(cmd.Context(), flags, args[0], args[1:])
		if err != nil {
			return err
		}
		return out.print(fields{"host": h.ID, "name": h.Name}, "removed host %s (%s)", h.ID, h.Name)
	}
	return cmd
}

// removeHost removes a host from the cluster, and returns it. dir holds the optional argument DIR.
// Normally the configuration service does the removal. If DIR is given, or if this host's store has
// no configuration, removeHost removes the host's heartbeats from the store instead.
func removeHost(ctx context.Context, flags *cfgFlags, host string, dir []string) (h configuration.Host, err error) {
	if len(dir) == 0 {
		h, err = flags.client().FindHost(ctx, host)
		if err == nil {
			_, err = flags.change(&configuration.Change{RemoveHost: &h.ID})
			return h, err
		}
		if flags.service.Address != "" || !lacksConfiguration() {
			// The cluster has a configuration service, or -n has named one, so the error stands.
			return h, err
		}
	}
	fs, err := openCluster(dir)
	if err != nil {
		return h, err
	}
	beats, err := agent.Forget(ctx, fs, host, daemon.HeartbeatWait)
	if err != nil {
		return h, err
	}
	// One name can match several hosts, such as pods that have replaced each other. Report the
	// first.
	return configuration.Host{ID: beats[0].Host, Name: beats[0].Hostname}, nil
}

// lacksConfiguration reports whether this host has a store, and that store has no configuration.
func lacksConfiguration() bool {
	fs, err := openCluster(nil)
	if err != nil {
		return false
	}
	_, err = discovery.LoadConfiguration(fs)
	return errors.Is(err, fault.NotFound)
}

// drainCommand returns ostor ctl drain-host if drained is true, and otherwise undrain-host. verb is
// the name of the command.
func drainCommand(verb string, drained bool) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " HOST", Args: cobra.ExactArgs(1), Example: "  ostor ctl " + verb + " host510"}
	cmd.Short = "let a host run services again"
	if drained {
		cmd.Short = "move all services away from a host"
	}
	cmd.Long = `drain-host moves the name servers and object servers of a host to other hosts, one at a time. Use it
before maintenance. Requests wait a few seconds during each move. ostor ctl agent-status shows which
services are still on the host.

After the maintenance, undrain-host lets the host run services again.

` + exitCodes
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		h, err := flags.client().FindHost(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		d := &configuration.Drain{Host: h.ID, Drained: drained}
		if _, err := flags.change(&configuration.Change{Drain: d}); err != nil {
			return err
		}
		return out.print(fields{"host": h.ID, "name": h.Name, "drained": drained},
			"host %s (%s): drained=%t", h.ID, h.Name, drained)
	}
	return cmd
}

func bindCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bind -H HOST -S SERVICE [-S SERVICE ...]",
		Short: "choose the host that runs a service",
		Long: `bind assigns name servers and object servers to a host of your choice. Without a binding, the agents
spread the services over the hosts. The host must have the storage of the services' volume mounted.
While the host is down, other hosts run its services. --remove ends a binding.

` + exitCodes,
		Example: `  ostor ctl bind -H 4f0038db65274507 -S 0800000000000001 -S 1000000000000003
  ostor ctl bind --remove -S 0800000000000001`,
		Args: cobra.NoArgs,
	}
	flags := addCfgFlags(cmd)
	out := addResult(cmd)
	host := cmd.Flags().StringP("host", "H", "", "id or name of the `HOST`")
	services := cmd.Flags().StringArrayP("service", "S", nil, "`ID` of a service; may be repeated")
	remove := cmd.Flags().Bool("remove", false, "end the bindings of these services")
	must(cmd.MarkFlagRequired("service"))
	cmd.MarkFlagsMutuallyExclusive("host", "remove")
	cmd.MarkFlagsOneRequired("host", "remove")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		binding := &configuration.Bind{}
		for _, text := range *services {
			id, err := cluster.ParseID(text)
			if err != nil {
				return cli.Usage(err)
			}
			binding.Services = append(binding.Services, cluster.ServiceID(id))
		}
		to := "no host"
		if !*remove {
			h, err := flags.client().FindHost(cmd.Context(), *host)
			if err != nil {
				return err
			}
			binding.Host = h.ID
			to = "host " + h.ID.String()
		}
		if _, err := flags.change(&configuration.Change{Bind: binding}); err != nil {
			return err
		}
		return out.print(fields{"host": binding.Host, "services": binding.Services},
			"bound %d services to %s", len(binding.Services), to)
	}
	return cmd
}

package ctl

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/status"
	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
)

func getConfigCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "get-config [-n ADDRESS] [-V]",
		Short: "show the services, hosts and volumes of the cluster",
		Long: `get-config shows the services, hosts and volumes that the cluster is configured to have. To see what
is actually running, use ostor ctl agent-status.

` + exitCodes,
		Example: `  ostor ctl get-config
  ostor ctl get-config -n 10.0.0.1
  ostor ctl get-config -V
  ostor ctl get-config --json`,
		Args: cobra.MaximumNArgs(1),
	}
	flags := addCfgFlags(cmd)
	// Scripts for other stores give -n without a value, so the value is optional. pflag needs a
	// default for that case, and " " stands for no address.
	cmd.Flags().Lookup("name").NoOptDefVal = " "
	onlyVolumes := cmd.Flags().BoolP("volumes", "V", false, "show only the volumes")
	asJSON := cmd.Flags().Bool("json", false, "print a JSON object")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// The only argument that is allowed is the address for -n. Refuse a store's directory.
		if len(args) == 1 {
			namesStore := strings.Contains(args[0], "/") || (isStore(args[0]) && !cmd.Flags().Changed("name"))
			if namesStore {
				return usagef("get-config takes no directory, but -n with the address of a replica of the " +
					"configuration service; for the services of a store, see ostor ctl agent-status DIR")
			}
		}

		// Because the value of -n is optional, "-n ADDRESS" is parsed as -n with a blank value, and
		// the argument ADDRESS.
		flags.service.Address = strings.TrimSpace(flags.service.Address)
		if len(args) == 1 {
			flags.service.Address = args[0]
		}
		s, err := flags.state()
		if err != nil {
			return err
		}
		if *asJSON {
			return printConfigJSON(cmd.OutOrStdout(), s)
		}
		var b strings.Builder
		fmt.Fprintf(&b, "%s Use configuration service 'ostor'\n", time.Now().Format("01-02-06 15:04:05.000"))
		if !*onlyVolumes {
			writeServices(&b, s)
			writeHosts(&b, s)
		}
		writeVolumes(&b, s)
		_, err = io.WriteString(cmd.OutOrStdout(), b.String())
		return err
	}
	return cmd
}

// serviceURI returns where a service keeps its data.
func serviceURI(storage string, id cluster.ServiceID) string {
	return storage + "/" + discovery.ServiceDir(id)
}

// gatewayURI returns the column URI of get-config for a gateway: its host and its address.
func gatewayURI(g configuration.Gateway) string {
	return fmt.Sprintf("svc://%s/?address=%s", g.Host, g.Address)
}

// writeServices writes the table of get-config that lists all servers and gateways.
func writeServices(b *strings.Builder, s *configuration.State) {
	const layout = "%-16s   %4s  %s\n"
	fmt.Fprintf(b, layout, "SVC_ID", "TYPE", "URI")
	for _, v := range s.Volumes {
		for _, id := range v.Services {
			fmt.Fprintf(b, layout, id, status.TypeName(id), serviceURI(v.Storage, id))
		}
	}
	for _, g := range s.Gateways {
		fmt.Fprintf(b, layout, g.ID, status.TypeName(g.ID), gatewayURI(g))
	}
}

// writeHosts writes the table of get-config that lists the hosts.
func writeHosts(b *strings.Builder, s *configuration.State) {
	width := len("HOSTNAME")
	for _, h := range s.Hosts {
		width = max(width, len(hostAndPort(h)))
	}
	fmt.Fprintf(b, "%-16s  %-*s  %s\n", "HOST_ID", width, "HOSTNAME", "URI")
	for _, h := range s.Hosts {
		fmt.Fprintln(b, strings.TrimRight(fmt.Sprintf("%-16s  %-*s  %s", h.ID, width, hostAndPort(h), h.Storage), " "))
	}
}

// hostAndPort returns the name of a host with the port of its agent.
func hostAndPort(h configuration.Host) string {
	return h.Name + h.Address[strings.LastIndexByte(h.Address, ':'):]
}

// writeVolumes writes the table of get-config that lists the volumes. The type and the state are
// the same for every volume.
func writeVolumes(b *strings.Builder, s *configuration.State) {
	const layout = "%-16s  %-4s  %-5s  %s\n"
	fmt.Fprintf(b, layout, "VOL_ID", "TYPE", "STATE", "URI")
	for _, v := range s.Volumes {
		fmt.Fprintf(b, layout, v.ID, "OBJ", "READY", v.Storage)
	}
}

func printConfigJSON(w io.Writer, s *configuration.State) error {
	type service struct {
		ID   cluster.ServiceID `json:"svc_id"`
		Type string            `json:"type"`
		URI  string            `json:"uri"`
	}
	out := struct {
		Epoch    cluster.Epoch           `json:"epoch"`
		Replicas []configuration.Replica `json:"replicas"`
		Services []service               `json:"services"`
		Hosts    []configuration.Host    `json:"hosts"`
		Volumes  []configuration.Volume  `json:"volumes"`
		Bindings []configuration.Binding `json:"bindings"`
	}{s.Epoch, s.Replicas, []service{}, s.Hosts, s.Volumes, s.Bindings}
	for _, v := range s.Volumes {
		for _, id := range v.Services {
			out.Services = append(out.Services, service{id, status.TypeName(id), serviceURI(v.Storage, id)})
		}
	}
	for _, g := range s.Gateways {
		out.Services = append(out.Services, service{g.ID, status.TypeName(g.ID), gatewayURI(g)})
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(out)
}

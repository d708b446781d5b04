package ctl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/status"
	"ostor/daemon"
	"ostor/discovery/agent"
	"ostor/internal/cluster"
	"ostor/internal/text/escape"
)

// agentStatusCommand returns ostor ctl agent-status.
func agentStatusCommand() *cobra.Command {
	var asJSON, wide bool
	var settings func() (daemon.Config, error)
	cmd := &cobra.Command{
		Use:   "agent-status [DIR]",
		Short: "show which host runs which service",
		Long: `agent-status shows which host runs which service of the store in DIR (or OSTOR_MOUNT). For each name
server, object server and gateway, it prints the status, the seconds since the service began to
serve, the host and the address. It reads only the directory, so it also works while hosts are down.
The output can be a few seconds old.

STATUS    meaning
ACTIVE    it serves
STARTING  it is starting, is waiting for its former owner's lease to end, or will restart soon
FAILED    it could not run, and its host waits a while before it tries again
SILENT    its host has sent no heartbeat for 20 s or more, or its clock is wrong
MOVING    a host has claimed it, and does not report it yet
MANUAL    it was started without an agent, by hand or by ostor serve. It may have exited since
STOPPED   nobody runs it

A line of the type HOST names a host that cannot run services, and shows the reason in place of an
address. Other hosts run the services until you have fixed the cause.

Exit codes: 0 printed; 1 the directory cannot be read, or has no cluster; 2 wrong usage.`,
		Example: `  ostor ctl agent-status /mnt/cluster/ostor
  ostor ctl agent-status /mnt/cluster/ostor --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			rows, err := awaitMount(cmd.Context(), statusLimit, func(context.Context) ([]agent.Row, error) {
				fs, err := openCluster(args)
				if err != nil {
					return nil, err
				}
				return agent.Status(fs, time.Now())
			})
			if err != nil {
				return err
			}

			// --wide is the default for a table on a terminal. It needs the versions of the hosts,
			// which only the full status of the store has.
			if out, ok := cmd.OutOrStdout().(*os.File); ok && !asJSON && !cmd.Flags().Changed("wide") {
				wide = term.IsTerminal(int(out.Fd()))
			}
			hosts := map[cluster.HostID]agent.HostVersion{}
			if wide {
				s, err := awaitMount(cmd.Context(), statusLimit, func(ctx context.Context) (*status.Report, error) {
					dir, err := config.DirArg(args)
					if err != nil {
						return nil, err
					}
					return readStatus(ctx, dir, settings)
				})
				if err != nil {
					return err
				}
				for _, v := range s.Versions {
					hosts[v.ID] = v
				}
			}
			switch {
			case asJSON:
				return printStatusJSON(cmd.OutOrStdout(), rows, hosts)
			case wide:
				return printWideStatus(cmd.OutOrStdout(), rows, hosts)
			}
			return printStatus(cmd.OutOrStdout(), rows)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON array")
	cmd.Flags().BoolVar(&wide, "wide", false, "show the names and versions of the hosts (default on a terminal)")
	settings = config.AddOfHost(cmd, "tls-cert", "tls-key", "tls-ca", "local-dir")
	return cmd
}

// printStatus prints the table of agent-status in columns of a fixed width, for scripts.
func printStatus(w io.Writer, rows []agent.Row) error {
	var b strings.Builder
	const layout = "%-8s %-20s %-12s %9v  %-18s %s\n"
	fmt.Fprintf(&b, layout, "TYPE", "SVC_ID", "STATUS", "UPTIME", "HOST_ID", "ADDRS")
	for _, r := range rows {
		host := "-"
		if r.Host != 0 {
			host = r.Host.String()
		}
		line := fmt.Sprintf(layout, status.TypeName(r.Service), r.Service, r.Status, int64(r.Uptime/time.Second), host,
			r.Address)
		if r.Service == 0 {
			// This row describes a host that cannot start services.
			line = fmt.Sprintf(layout, "HOST", "-", r.Status, "-", host, r.Trouble)
		}
		b.WriteString(strings.TrimRight(line, " \n") + "\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// printWideStatus prints the table of --wide, which is meant for people. Unlike printStatus, it
// shows the names and versions of the hosts.
func printWideStatus(w io.Writer, rows []agent.Row, hosts map[cluster.HostID]agent.HostVersion) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "TYPE\tSERVICE\tSTATUS\tUPTIME\tHOST\tVERSION\tADDRESS")
	for _, r := range rows {
		kind := status.TypeName(r.Service)
		id := r.Service.String()
		host := hosts[r.Host]
		if r.Service == 0 {
			// This row describes a host that cannot start services.
			kind = "HOST"
			id = "-"
		}
		escape.Printf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", kind, id, r.Status, r.Uptime.Truncate(time.Second),
			cmp.Or(host.Name, r.Hostname, "-"), cmp.Or(host.Version, "-"), cmp.Or(r.Trouble, r.Address, "-"))
	}
	return t.Flush()
}

// printStatusJSON prints the rows of agent-status as a JSON array. hosts is empty without --wide.
func printStatusJSON(w io.Writer, rows []agent.Row, hosts map[cluster.HostID]agent.HostVersion) error {
	type row struct {
		Type     string   `json:"type"`
		Service  string   `json:"svc_id"`
		Status   string   `json:"status"`
		Uptime   int64    `json:"uptime"` // in seconds
		Host     string   `json:"host_id,omitempty"`
		Hostname string   `json:"hostname,omitempty"`
		Version  string   `json:"version,omitempty"` // the host's version of ostor; only with --wide
		Addrs    []string `json:"addrs"`
		Restarts uint64   `json:"restarts"`
		Trouble  string   `json:"trouble,omitempty"` // why a row of the type HOST cannot start services
	}
	list := make([]row, 0, len(rows))
	for _, r := range rows {
		j := row{Type: status.TypeName(r.Service), Service: r.Service.String(), Status: r.Status,
			Uptime: int64(r.Uptime / time.Second), Hostname: r.Hostname, Addrs: []string{}, Restarts: r.Restarts,
			Trouble: r.Trouble, Version: hosts[r.Host].Version}
		if r.Service == 0 {
			// This row describes a host that cannot start services.
			j.Type = "HOST"
			j.Service = ""
		}
		if r.Host != 0 {
			j.Host = r.Host.String()
		}
		if r.Address != "" {
			j.Addrs = append(j.Addrs, r.Address)
		}
		list = append(list, j)
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(list)
}

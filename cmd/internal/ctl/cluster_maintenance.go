package ctl

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/hosts"
	"ostor/gateway/admin"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

func clusterMaintenanceCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "maintenance [DIR] HOST",
		Short: "announce work on a host, so that status and alerts keep quiet about it",
		Long: `maintenance announces work on a host for some time. HOST is its name, address or id. Run the command
on any host, before or during the work. It moves no servers: stop the host cleanly, and its agent
hands them over.

Until the time is over, ostor status shows the problems of that host as notes, and the alerts about
it do not fire. If clients can't use a part of their data, status and alerts still say so.

A reboot of less than 5 minutes needs no announcement. A second announcement replaces the first one.
ostor cluster hosts shows all of them, and the audit log has each change.

` + exitCodes,
		Example: `  ostor cluster maintenance host3 --for 2h
  ostor cluster maintenance host3 --end`,
		Args: cobra.RangeArgs(1, 2),
	}
	settings := config.Add(cmd, "local-dir")
	out := addResult(cmd)
	lasts := cmd.Flags().String("for", "", "how long the work lasts from now on: a `TIME` such as 30m or 2h, up to 7d")
	end := cmd.Flags().Bool("end", false, "end the maintenance now")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// HOST is the last argument. dir has the optional argument before it.
		dir := args[:len(args)-1]
		host := args[len(args)-1]
		if host == "" {
			return usagef("HOST is empty: ostor cluster hosts lists the hosts")
		}
		d, err := maintenanceTime(*lasts, *end)
		if err != nil {
			return err
		}
		o, err := clusterOptions(cmd, dir, settings)
		if err != nil {
			return err
		}
		m, err := awaitMount(cmd.Context(), statusLimit, func(ctx context.Context) (admin.Maintenance, error) {
			return hosts.Maintain(ctx, o, host, d)
		})
		if err != nil {
			return err
		}
		name := escape.Line(cmp.Or(m.HostName, m.Host))
		facts := fields{"id": m.Host, "name": m.HostName}
		if *end {
			return out.print(facts, "%s is not in maintenance.", name)
		}
		facts["maintenance_until"] = m.Until
		return out.print(facts, "%s is in maintenance until %s.", name, m.Until.Local().Format(time.DateTime))
	}
	return cmd
}

// maintenanceTime returns how long the maintenance lasts, from the flags --for and --end. It
// returns 0 for --end.
func maintenanceTime(lasts string, end bool) (time.Duration, error) {
	switch {
	case end && lasts != "":
		return 0, usagef("give either --for or --end")
	case end:
		return 0, nil
	case lasts == "":
		return 0, usagef("say how long the work lasts, as in --for 2h, or end it with --end")
	}
	d, err := parse.Duration(lasts)
	if err == nil {
		err = hosts.CheckMaintenance(d)
	}
	if err != nil {
		return 0, usagef("--for: %v", err)
	}
	return d, nil
}

// maintenanceColumn formats the end of a host's maintenance for a table. The text has no space, so
// that it counts as one column.
func maintenanceColumn(until time.Time) string {
	if until.IsZero() {
		return "-"
	}
	return until.Local().Format("2006-01-02T15:04")
}

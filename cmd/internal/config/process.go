package config

import (
	"context"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/settings"
)

// Process makes cmd the command of a program that serves a part of a cluster. Its argument is the
// ostor directory, or OSTOR_MOUNT. run starts the servers, prints "ready", and returns when ctx is
// cancelled and the servers have stopped.
func Process(cmd *cobra.Command, program settings.Programs,
	run func(ctx context.Context, p *daemon.Process) error) *cobra.Command {
	cmd.Args = cobra.MaximumNArgs(1)
	Service{Program: program, Store: DirArg,
		Run: func(args []string, c daemon.Config, log *slog.Logger) error {
			dir, err := DirArg(args)
			if err != nil {
				return err
			}
			// With this flag, the process only checks whether it could start with its settings in
			// place of the agent that is still running.
			if cmd.Flags().Changed(daemon.CheckFlag) {
				return checkBeside(cmd, c, dir, log)
			}
			return daemon.Run(cmd.Context(), c, dir, log.With(logkey.Process, nameOf(cmd, &c)), run)
		}}.Attach(cmd)
	return cli.TakeMount(cmd)
}

// nameOf names a process in the log, for example ns/0800000000000000, s3gw/10.0.0.1:9000 or agentd.
func nameOf(cmd *cobra.Command, c *daemon.Config) string {
	name := strings.TrimPrefix(cmd.Name(), "ostor-")
	// A command has the flag --service or --listen, or neither.
	for setting, value := range map[string]string{"service": c.Service, "listen": c.Listen} {
		if cmd.Flags().Lookup(setting) != nil && value != "" {
			name += "/" + value
		}
	}
	return name
}

// ParseService parses the value of --service, which must be the id of a service of type want.
func ParseService(s string, want cluster.ServiceType) (cluster.ServiceID, error) {
	n, err := cluster.ParseID(s)
	if err != nil || cluster.ServiceID(n).Type() != want {
		return 0, cli.Usage(fault.New(fault.Invalid,
			"--service %q: want the id of a %s, 16 hex digits beginning with %02x", s, want, uint8(want)))
	}
	return cluster.ServiceID(n), nil
}

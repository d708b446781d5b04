package service

import (
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery/cfgd"
	"ostor/internal/cli"
)

// ConfigService returns ostor-cfgd.
func ConfigService() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ostor-cfgd [DIR]",
		Short: "serve a replica of the cluster's configuration",
		Long: `ostor cfgd serves the replica of the cluster's configuration in the directory DIR. ostor ctl create or
ostor ctl join makes that directory. It must be on a disk of this host, not on the cluster file system.

The configuration service is only needed to change the configuration. S3 and the takeover of services
go on while it is down. Run three replicas, so that one of them can be away.

It prints "ready ADDRESS" once it knows the configuration.

` + config.ReloadHelp + cli.ExitCodes,
		Example: `  ostor cfgd
  ostor cfgd /var/lib/ostor/configuration --log debug`,
		Args: cobra.MaximumNArgs(1),
	}
	run := func(args []string, _ daemon.Config, log *slog.Logger) error {
		dir := daemon.ConfigurationDir
		if len(args) == 1 {
			dir = args[0]
		}
		return cfgd.Run(cmd.Context(), cfgd.Options{Dir: dir, Logger: log, Publish: daemon.PublishConfiguration,
			HasProof: daemon.HasProof, Ready: func(address string) {
				fmt.Println("ready", address)
				cli.NotifyReady()
			}})
	}
	config.Service{Flags: []string{"log", "log-json"}, Run: run}.Attach(cmd)
	return config.WarnOfVariables(cmd)
}

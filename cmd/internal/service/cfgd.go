package service

import (
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery/cfgd"
	"ostor/internal/cli"
	"ostor/internal/settings"
)

// ConfigService returns ostor-cfgd.
func ConfigService() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ostor-cfgd [DIR]",
		Short: "serve a replica of the cluster's configuration",
		Long: `ostor cfgd runs one replica of the configuration service, which records the hosts, volumes and
gateways of a cluster. ostor cluster create and ostor cluster join set it up for you.

DIR holds the replica, and is made by ostor ctl create or ostor ctl join. It must be on a local disk
of this host, not on the cluster file system.

The service is needed only to change the configuration. S3 requests and takeovers continue while it
is down. Run three replicas, so that the service keeps working when one of them fails.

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
	config.Service{Program: settings.Cfgd, Run: run}.Attach(cmd)
	return config.WarnOfVariables(cmd)
}

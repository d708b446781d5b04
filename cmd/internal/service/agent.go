package service

import (
	"context"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/backup/schedule"
	"ostor/internal/cli"
)

// Agent returns ostor-agentd.
func Agent() *cobra.Command {
	return config.WarnOfVariables(config.Process(&cobra.Command{
		Use:   "ostor-agentd DIR",
		Short: "run the services of this host, and take over the services of lost hosts",
		Long: `ostor agentd runs name servers and object servers of the ostor directory DIR (or OSTOR_MOUNT) as child
processes and restarts them. With --gateway it also runs S3 gateways. Run one agent on each host.

The agents share all services of all volumes among the hosts that are alive. When nothing was heard
from a host for 10 s (with the default --lease-profile), the others take over its services. The agents need
only the directory for that. docs/reference/guarantees.md says how long clients wait.

With --backup-dir, the object servers of this host repair damage from the backups there. Of the
agents with --backup-every, one at a time makes these backups.

First it checks its settings, its certificate and the mount. If one is wrong, it takes no services,
and ends with exit code 2. It prints "ready ADDRESS" once it works. SIGTERM stops the services
cleanly; other hosts then take them over at once. Don't run ostor ns, ostor os or ostor serve by hand
on the same directory: the agents would take the services over. ostor ctl agent-status DIR shows
which host runs which service.

` + config.ReloadHelp + cli.ExitCodes,
		Example: `On a host that has joined a cluster:
  ostor agentd

On each host of a cluster without ostor ctl, with its own address and certificate:
  ostor agentd /mnt/cluster/ostor --gateway 10.0.0.1:9000 \
    --rpc 10.0.0.1:2530 --tls-cert c.pem --tls-key k.pem --tls-ca ca.pem

On the only host of a cluster. Other hosts can't reach its services:
  ostor agentd /mnt/cluster/ostor --gateway 127.0.0.1:9000`,
	}, []string{"gateway", "rpc", "cache", "memtable", "log-size", "garbage-delay", "scrub-rate", "scrub-reads",
		"trash-for", "domain", "website-domain", "region", "trusted-proxy", "proxy-header", "https-cert", "https-key",
		"access-log", "audit-webhook", "kms", "kms-token", "oidc-issuer", "oidc-url", "oidc-ca", "oidc-token",
		"console", "public-url", "sign-on", "volume", "cluster-key", "sigv2", "default-cors", "hold-for",
		"shutdown-delay", "backup-dir", "backup-every", "backup-keep", "backup-key-file", "backup-profile",
		"backup-rate"}, runAgent))
}

func runAgent(ctx context.Context, p *daemon.Process) error {
	if err := schedule.Check(p.Config, p.Path); err != nil {
		return err
	}
	stop := schedule.Start(ctx, p.Env)
	defer stop()
	return daemon.RunAgent(ctx, p)
}

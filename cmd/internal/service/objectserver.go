package service

import (
	"context"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/cluster"
)

// ObjectServer returns ostor-os.
func ObjectServer() *cobra.Command {
	return config.WarnOfVariables(config.Process(&cobra.Command{
		Use:   "ostor-os DIR --service ID",
		Short: "run one object server",
		Long: `ostor os keeps the bytes of objects in 12 pools, in services/<ID> of the ostor directory DIR (or
OSTOR_MOUNT). It prints "ready ADDRESS" once it serves. Gateways find it through that directory. It
refuses to start while another process owns the service. It repairs damaged objects from the backups
in --backup-dir.

` + config.ReloadHelp + cli.ExitCodes,
		Example: `  ostor os /mnt/cluster/ostor --service 1000000000000000
  ostor os /mnt/cluster/ostor --service 1000000000000000 --rpc 10.0.0.1:2541 \
    --tls-cert c.pem --tls-key k.pem --tls-ca ca.pem`,
	}, []string{"service", "takeover", "over", "dry-run", "rpc",
		"cache", "memtable", "log-size", "scrub-rate", "scrub-reads", "trash-for",
		"backup-dir", "backup-key-file", "backup-profile", "backup-rate"}, runObjectServer))
}

func runObjectServer(ctx context.Context, p *daemon.Process) error {
	return runServer(ctx, p, cluster.TypeObject, "ostor-os")
}

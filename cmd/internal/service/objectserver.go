package service

import (
	"context"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/settings"
)

// ObjectServer returns ostor-os.
func ObjectServer() *cobra.Command {
	return config.WarnOfVariables(config.Process(&cobra.Command{
		Use:   "ostor-os DIR --service ID",
		Short: "run one object server",
		Long: `ostor os runs one object server, which keeps the contents of objects. Normally an agent starts it
for you.

Its files are in services/ID in the store's directory DIR (or OSTOR_MOUNT), and gateways find it
through that directory. It prints "ready ADDRESS" once it serves. It refuses to start while another
process owns the service. With --backup-dir, it repairs damaged objects from the snapshots in that
repository.

` + config.ReloadHelp + cli.ExitCodes,
		Example: `  ostor os /mnt/cluster/ostor --service 1000000000000000
  ostor os /mnt/cluster/ostor --service 1000000000000000 --rpc 10.0.0.1:2541 \
    --tls-cert c.pem --tls-key k.pem --tls-ca ca.pem`,
	}, settings.OS, runObjectServer))
}

func runObjectServer(ctx context.Context, p *daemon.Process) error {
	return runServer(ctx, p, cluster.TypeObject, "ostor-os")
}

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

// NameServer returns ostor-ns.
func NameServer() *cobra.Command {
	return config.WarnOfVariables(config.Process(&cobra.Command{
		Use:   "ostor-ns DIR --service ID",
		Short: "run one name server",
		Long: `ostor ns runs one name server, which keeps the names and metadata of a share of the objects.
Normally an agent starts it for you.

Its files are in services/ID in the store's directory DIR (or OSTOR_MOUNT), and gateways find it
through that directory. It prints "ready ADDRESS" once it serves. It refuses to start while another
process owns the service.

` + config.ReloadHelp + cli.ExitCodes,
		Example: `  ostor ns /mnt/cluster/ostor --service 0800000000000000
  ostor ns /mnt/cluster/ostor --service 0800000000000000 --rpc 10.0.0.1:2540 \
    --tls-cert c.pem --tls-key k.pem --tls-ca ca.pem`,
	}, settings.NS, runNameServer))
}

func runNameServer(ctx context.Context, p *daemon.Process) error {
	return runServer(ctx, p, cluster.TypeName, "ostor-ns")
}

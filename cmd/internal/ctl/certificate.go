package ctl

import (
	"net"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/provision"
	"ostor/internal/cli"
	"ostor/internal/fault"
)

func makeCertificateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "make-certificate --authority DIR -a ADDRESS DIR",
		Short: "make the certificate of a host with your own authority",
		Long: `make-certificate makes a host's certificate for the calls between services. You need it only in a
cluster without a configuration service, for example in Kubernetes. A host that was added with
add-host already has a certificate.

--authority names a directory with the certificate (tls.crt) and the private key (tls.key) of your
certificate authority. The command writes tls.crt, tls.key and ca.crt to the last argument, DIR.
Pass these files to the host's services as --tls-cert, --tls-key and --tls-ca.

` + exitCodes,
		Example: `  ostor ctl make-certificate --authority /etc/ostor/authority -a 10.0.0.1 /etc/ostor/tls`,
		Args:    cobra.ExactArgs(1),
	}
	authority := cmd.Flags().String("authority", "", "`DIR` with the certificate and the key of the authority")
	addresses := cmd.Flags().StringSliceP("address", "a", nil,
		"`ADDRESS` or name at which other hosts reach this one; may be repeated")
	out := addResult(cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if *authority == "" || len(*addresses) == 0 {
			return cli.Usage(fault.New(fault.Invalid, "name the authority and an address of this host"))
		}
		for _, a := range *addresses {
			if net.ParseIP(a) == nil && strings.ContainsAny(a, ":[]/") {
				return cli.Usage(fault.New(fault.Invalid, "--address %s: want an IP address or a name, "+
					"without a port", a))
			}
		}
		if err := provision.MakeCertificate(*authority, *addresses, args[0]); err != nil {
			return err
		}
		return out.print(fields{"addresses": *addresses, "directory": args[0]}, "made the certificate of %s in %s",
			strings.Join(*addresses, ", "), args[0])
	}
	return cmd
}

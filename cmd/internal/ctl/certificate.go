package ctl

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/discovery/authority"
	"ostor/discovery/configuration"
	"ostor/internal/command"
	"ostor/internal/fault"
	"ostor/internal/role"
	"ostor/internal/typed"
)

// The names of the files of a certificate and its private key, as in Kubernetes secrets.
const (
	certificateFile = "tls.crt"
	privateKeyFile  = "tls.key"
	authorityFile   = "ca.crt"
)

func makeCertificateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "make-certificate --authority DIR -a ADDRESS DIR",
		Short: "make the certificate of a host with your own authority",
		Long: `make-certificate makes a certificate for the calls between the services of hosts. It is for clusters
without a configuration service, such as pods of Kubernetes. Hosts that were added with add-host have one.

The directory of --authority has the certificate of the authority, tls.crt, and its private key,
tls.key. The command writes tls.crt, tls.key and ca.crt to DIR. Give them to the services of the host
as --tls-cert, --tls-key and --tls-ca.

` + exitCodes,
		Example: `  ostor-ctl make-certificate --authority /etc/ostor/authority -a 10.0.0.1 /etc/ostor/tls`,
		Args:    cobra.ExactArgs(1),
	}
	from := cmd.Flags().String("authority", "", "`DIR` with the certificate and the key of the authority")
	addresses := cmd.Flags().StringSliceP("address", "a", nil,
		"`ADDRESS` or name at which other hosts reach this one; may be repeated")
	out := addResult(cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if *from == "" || len(*addresses) == 0 {
			return command.Usage(fault.New(fault.Invalid, "name the authority and an address of this host"))
		}
		for _, a := range *addresses {
			if net.ParseIP(a) == nil && strings.ContainsAny(a, ":[]/") {
				return command.Usage(fault.New(fault.Invalid, "--address %s: want an IP address or a name, "+
					"without a port", a))
			}
		}
		if err := makeCertificate(*from, *addresses, args[0]); err != nil {
			return err
		}
		return out.print(fields{"addresses": *addresses, "directory": args[0]}, "made the certificate of %s in %s",
			strings.Join(*addresses, ", "), args[0])
	}
	return cmd
}

// makeCertificate writes a certificate for the addresses of a host, and its key, to a directory.
func makeCertificate(from string, addresses []string, to string) error {
	issuer, err := typed.PEMFile(filepath.Join(from, certificateFile))
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "--authority")
	}
	issuerKey, err := typed.PEMFile(filepath.Join(from, privateKeyFile))
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "--authority")
	}
	key, public, err := authority.NewKey()
	if err != nil {
		return err
	}
	state := &configuration.State{Authority: configuration.Authority{Certificate: string(issuer)},
		Secrets: &configuration.Secrets{AuthorityKey: string(issuerKey)}}
	certificate, err := authority.Issue(state, public, role.Host, addresses[0], addresses, time.Now())
	if err != nil {
		return err
	}
	if err := checkCertificate(certificate, string(issuer)); err != nil {
		return err
	}
	if err := daemon.MakeDir(to); err != nil {
		return err
	}
	return errors.Join(
		daemon.ReplaceFile(filepath.Join(to, privateKeyFile), []byte(key), 0o600),
		daemon.ReplaceFile(filepath.Join(to, certificateFile), []byte(certificate), 0o644),
		daemon.ReplaceFile(filepath.Join(to, authorityFile), issuer, 0o644))
}

// checkCertificate returns an error if other hosts would refuse the certificate.
func checkCertificate(certificate, issuer string) error {
	trusted, err := authority.Pool(issuer)
	if err != nil {
		return err
	}
	block, _ := pem.Decode([]byte(certificate))
	c, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return err
	}
	if _, err := c.Verify(x509.VerifyOptions{Roots: trusted}); err != nil {
		return fault.Wrap(fault.Invalid, err, "--authority must have the certificate of an authority")
	}
	return nil
}

// Package nginx has the flags and the output of the command ostor-configure-nginx.
package nginx

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/nginxconf"
	"ostor/daemon"
	"ostor/internal/cli"
)

const exitCodes = `Exit codes: 0 done; 1 failed, the message says why, and the file is as before; 2 wrong usage.`

const defaultFile = "/etc/nginx/conf.d/ostor-s3.conf"

// Command returns ostor-configure-nginx.
func Command() *cobra.Command { return config.WarnOfVariables(root()) }

func root() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ostor-configure-nginx",
		Short: "put nginx in front of the S3 gateways of this host",
		Long: `ostor configure-nginx writes the configuration with which nginx serves S3 through the gateways of this
host, keeps it up to date, and removes it.

` + exitCodes,
		Example: `  ostor configure-nginx create -D s3.example.com -p 80
  ostor configure-nginx update`,
	}
	cmd.AddCommand(createCommand(), updateCommand(), removeCommand())
	return cmd
}

// flags are shared by all commands.
type flags struct {
	settings func() (daemon.Config, error)
	file     *string
	volume   *string
	asJSON   *bool
}

func addFlags(cmd *cobra.Command) *flags {
	return &flags{
		settings: config.Add(cmd, "local-dir", "run-dir", "gateway", "console", "hold-for"),
		file:     cmd.Flags().String("file", defaultFile, "`FILE` to write"),
		volume: cmd.Flags().StringP("volume", "V", "",
			"`ID` of the volume whose gateways to use, when this host has gateways of several volumes"),
		asJSON: cmd.Flags().Bool("json", false, "print a JSON object"),
	}
}

func createCommand() *cobra.Command {
	var s nginxconf.Site
	cmd := &cobra.Command{
		Use: "create -D DOMAIN -p PORT [--website-domain DOMAIN] [--console-domain DOMAIN] " +
			"[--ssl --ssl-cert FILE --ssl-key FILE]",
		Short: "write a new configuration of nginx",
		Long: `create writes /etc/nginx/conf.d/ostor-s3.conf. nginx then serves S3 on PORT, for DOMAIN and for the
buckets at BUCKET.DOMAIN, and passes the requests to the S3 gateways of this host.

The gateways notice it within a second: they use the domain too, and trust forwarding headers
from the programs of this host.

nginx talks HTTP to the gateways. With --fastcgi it talks FastCGI. That makes reads slower, and some
clients cannot use metadata with "_" in its name then.

With --website-domain, the websites of buckets are at BUCKET.WEBSITE-DOMAIN. For websites at the
domains of customers, add these to server_name.

With --console-domain, the web console is at that domain, on the same port. Its address on this host is
the setting console.

The certificate must be for DOMAIN and *.DOMAIN, for *.WEBSITE-DOMAIN, and for the domain of the console.
nginx reads it again after systemctl reload nginx.

` + exitCodes,
		Example: `  ostor configure-nginx create -D s3.mydomain.com -p 80
  ostor configure-nginx create -D s3.mydomain.com -p 443 --ssl --ssl-cert file.cert --ssl-key file.key
  ostor configure-nginx create -D s3.mydomain.com -p 80 --console-domain console.mydomain.com`,
		Args: cobra.NoArgs,
	}
	f := addFlags(cmd)
	cmd.Flags().StringVarP(&s.Domain, "domain", "D", "", "`DOMAIN` of the S3 endpoint")
	cmd.Flags().StringSliceVar(&s.Websites, "website-domain", nil,
		"base `DOMAIN` for the websites of buckets; may be repeated")
	cmd.Flags().StringVar(&s.Console, "console-domain", "", "`DOMAIN` of the web console")
	cmd.Flags().Uint16VarP(&s.Port, "port", "p", 0, "`PORT` on which nginx listens")
	cmd.Flags().BoolVar(&s.SSL, "ssl", false, "serve HTTPS")
	cmd.Flags().StringVar(&s.Cert, "ssl-cert", "", "PEM `FILE` with the certificate and its intermediate certificates")
	cmd.Flags().StringVar(&s.Key, "ssl-key", "", "PEM `FILE` with the private key")
	cmd.Flags().BoolVar(&s.FastCGI, "fastcgi", false, "talk FastCGI to the gateways")
	for _, name := range []string{"domain", "port"} {
		if err := cmd.MarkFlagRequired(name); err != nil {
			panic(err) // there is no such flag
		}
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := f.settings()
		if err != nil {
			return err
		}
		r, err := nginxconf.Create(f.host(c), s)
		return f.report(cmd, r, err)
	}
	return cmd
}

func updateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update",
		Short: "write the current gateways of this host into the configuration of nginx",
		Long: `update adds and removes gateways in /etc/nginx/conf.d/ostor-s3.conf, and raises its own timeouts
if the setting hold-for needs it. Everything else in the file stays as it is, also what you have
changed. Run it after ostor ctl add-s3gw and remove-s3gw, a change of hold-for, and an upgrade.

` + exitCodes,
		Example: `  ostor configure-nginx update && systemctl reload nginx.service`,
		Args:    cobra.NoArgs,
	}
	f := addFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := f.settings()
		if err != nil {
			return err
		}
		r, err := nginxconf.Update(f.host(c))
		return f.report(cmd, r, err)
	}
	return cmd
}

func removeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove",
		Short: "remove the configuration of nginx, and the trust of the gateways in this host",
		Long: `remove deletes /etc/nginx/conf.d/ostor-s3.conf. The gateways stop using its domain, and ignore
forwarding headers from this host.

Exit codes: 0 done, or there was nothing to remove; 1 failed, the message says why; 2 wrong usage.`,
		Example: `  ostor configure-nginx remove && systemctl reload nginx.service`,
		Args:    cobra.NoArgs,
	}
	settings := config.Add(cmd, "local-dir")
	file := cmd.Flags().String("file", defaultFile, "`FILE` to remove")
	asJSON := cmd.Flags().Bool("json", false, "print a JSON object")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := settings()
		if err != nil {
			return err
		}
		changed, err := nginxconf.Remove(nginxconf.Host{Config: c, File: *file})
		if err != nil {
			return err
		}
		if *asJSON {
			return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"file": *file, "changed": changed})
		}
		text := *file + " is removed. Next: systemctl reload nginx.service\n"
		if !changed {
			text = "There is no " + *file + ".\n"
		}
		_, err = io.WriteString(cmd.OutOrStdout(), text)
		return err
	}
	return cmd
}

func (f *flags) host(c daemon.Config) nginxconf.Host {
	return nginxconf.Host{Config: c, File: *f.file, Volume: *f.volume}
}

// report says what was done, and what to do next. It returns err if that is not nil.
func (f *flags) report(cmd *cobra.Command, r nginxconf.Result, err error) error {
	for _, warning := range r.Warnings {
		cmd.PrintErrln("warning:", warning)
	}
	w := cmd.OutOrStdout()
	switch {
	case errors.As(err, &nginxconf.ValueError{}):
		return cli.Usage(err)
	case err != nil:
		return err
	case *f.asJSON:
		return json.NewEncoder(w).Encode(r)
	}
	text := fmt.Sprintf("%s has the gateways %s\n", r.File, strings.Join(r.Gateways, ", "))
	switch {
	case !r.Changed:
		text += "Nothing has changed.\n"
	case r.Tested:
		text += "nginx accepts the file. Next: systemctl reload-or-restart nginx.service\n"
	default:
		text += "nginx is not installed. Install it, then: systemctl start nginx.service\n"
	}
	_, err = io.WriteString(w, text)
	return err
}

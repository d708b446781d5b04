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
		Long: `ostor configure-nginx puts nginx in front of the S3 gateways of this host. Its commands write
nginx's configuration file, update it when the gateways change, and remove it.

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

// addFlags adds the flags that create and update share to cmd.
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

Within a second, the gateways start to use the domain too, and to trust forwarding headers from
programs on this host.

nginx talks HTTP to the gateways. With --fastcgi it talks FastCGI instead, which makes reads slower.
With FastCGI, some clients also cannot use metadata that has "_" in its name.

With --website-domain, nginx serves the website of a bucket at BUCKET.WEBSITE-DOMAIN. To serve a
website at a customer's own domain, add that domain to server_name in the file.

With --console-domain, nginx serves the web console at that domain, on the same port. It passes
these requests to the address in the setting console.

The certificate must cover DOMAIN and *.DOMAIN. If you use the two flags above, it must also cover
*.WEBSITE-DOMAIN and the console's domain. After you renew it, run systemctl reload nginx.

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
			panic(err) // cannot happen: the flag exists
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
		Long: `update writes the current gateways of this host into /etc/nginx/conf.d/ostor-s3.conf. It also raises
the timeouts that it has written there, if the setting hold-for needs longer ones. The rest of the
file stays as it is, including your own changes.

Run update after ostor ctl add-s3gw or remove-s3gw, after you change hold-for, and after an upgrade.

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
		Short: "remove the configuration of nginx, and stop trusting its headers",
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

// report prints the result of create or update, and says what to do next. If that command has
// failed with err, report prints only the warnings, and returns the error.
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

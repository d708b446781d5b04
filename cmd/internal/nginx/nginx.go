// Package nginx has the flags and the output of the command ostor-configure-nginx.
package nginx

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/gateway/proxies"
	"ostor/internal/command"
	"ostor/internal/fault"
)

const exitCodes = `Exit codes: 0 done; 1 failed, the message says why, and the file is as before; 2 wrong usage.`

const defaultFile = "/etc/nginx/conf.d/ostor-s3.conf"

// Command returns ostor-configure-nginx.
func Command() *cobra.Command { return config.WarnOfVariables(root()) }

func root() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ostor-configure-nginx",
		Short: "put nginx in front of the S3 gateways of this host",
		Long: `ostor-configure-nginx writes the configuration with which nginx serves S3 through the gateways of this
host, keeps it up to date, and removes it.

` + exitCodes,
		Example: `  ostor-configure-nginx create -D s3.example.com -p 80
  ostor-configure-nginx update`,
	}
	cmd.AddCommand(createCommand(), updateCommand(), removeCommand())
	return cmd
}

// flags are those of all commands.
type flags struct {
	settings func() (daemon.Config, error)
	file     *string
	volume   *string
	asJSON   *bool
}

func addFlags(cmd *cobra.Command) *flags {
	return &flags{
		settings: config.Add(cmd, "local-dir", "run-dir", "gateway", "console"),
		file:     cmd.Flags().String("file", defaultFile, "`FILE` to write"),
		volume: cmd.Flags().StringP("volume", "V", "",
			"`ID` of the volume whose gateways to use, when this host has gateways of several volumes"),
		asJSON: cmd.Flags().Bool("json", false, "print a JSON object"),
	}
}

// gateways returns the addresses of the gateways of this host, which are safe to write into the
// file of nginx.
func (f *flags) gateways(c daemon.Config) ([]string, error) {
	if err := checkGateways(c.Gateways); err != nil {
		return nil, command.Usage(err)
	}
	all, err := daemon.GatewaysOfHost(c, *f.volume)
	if err != nil {
		return nil, err
	}
	return all, fault.Wrap(fault.Invalid, checkGateways(all), "the configuration of the cluster")
}

func createCommand() *cobra.Command {
	s := site{}
	cmd := &cobra.Command{
		Use: "create -D DOMAIN -p PORT [--website-domain DOMAIN] [--console-domain DOMAIN] " +
			"[--ssl --ssl-cert FILE --ssl-key FILE]",
		Short: "write a new configuration of nginx",
		Long: `create writes /etc/nginx/conf.d/ostor-s3.conf. nginx then serves S3 on PORT, for DOMAIN and for the
buckets at BUCKET.DOMAIN, and passes the requests to the S3 gateways of this host.

The gateways notice it within a second: they use the domain too, and believe the programs of this
host when these say which client a request comes from.

nginx talks HTTP to the gateways. With --fastcgi it talks FastCGI. That makes reads slower, and some
clients cannot use metadata with "_" in its name then.

With --website-domain, the websites of buckets are at BUCKET.WEBSITE-DOMAIN. For websites at the
domains of customers, add these to server_name.

With --console-domain, the web console is at that domain, on the same port. Its address on this host is
the setting console.

The certificate must be for DOMAIN and *.DOMAIN, for *.WEBSITE-DOMAIN, and for the domain of the console.
nginx reads it again after systemctl reload nginx.

` + exitCodes,
		Example: `  ostor-configure-nginx create -D s3.mydomain.com -p 80
  ostor-configure-nginx create -D s3.mydomain.com -p 443 --ssl --ssl-cert file.cert --ssl-key file.key
  ostor-configure-nginx create -D s3.mydomain.com -p 80 --console-domain console.mydomain.com`,
		Args: cobra.NoArgs,
	}
	f := addFlags(cmd)
	cmd.Flags().StringVarP(&s.Domain, "domain", "D", "", "`DOMAIN` of the S3 endpoint")
	cmd.Flags().StringSliceVar(&s.Websites, "website-domain", nil,
		"base `DOMAIN` for the websites of buckets; may be repeated")
	cmd.Flags().StringVar(&s.Console, "console-domain", "", "`DOMAIN` of the web console")
	cmd.Flags().Uint16VarP(&s.Port, "port", "p", 0, "`PORT` on which nginx listens")
	cmd.Flags().BoolVar(&s.SSL, "ssl", false, "serve HTTPS")
	cmd.Flags().StringVar(&s.Cert, "ssl-cert", "", "PEM `FILE` with the certificate, and those between it and its CA")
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
		if err := s.check(); err != nil {
			return command.Usage(err)
		}
		if err := s.withConsole(c.Console); err != nil {
			return err
		}
		if !strings.EqualFold(c.ProxyHeader, string(proxies.XForwardedFor)) {
			return fault.New(fault.Invalid, "nginx will name its clients in %s, but the setting proxy-header is %s: "+
				"remove that setting", proxies.XForwardedFor, c.ProxyHeader)
		}
		if c.HTTPSCert != "" {
			return fault.New(fault.Invalid, "the gateways serve HTTPS themselves, but nginx talks HTTP to them: "+
				"remove https-cert and https-key from their settings, and give the files to nginx with --ssl")
		}
		if s.Gateways, err = f.gateways(c); err != nil {
			return err
		}
		s.IPv6 = hasIPv6()
		text, err := s.render()
		if err != nil {
			return err
		}
		tested, restore, err := install(*f.file, text)
		if err != nil {
			return err
		}
		if err := daemon.WriteHostProxy(c.Local, daemon.HostProxy{Domain: s.Domain, Websites: s.Websites,
			URL: s.url()}); err != nil {
			return errors.Join(err, restore())
		}
		return f.report(cmd.OutOrStdout(), true, tested, s.Gateways)
	}
	return cmd
}

func updateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update",
		Short: "write the current gateways of this host into the configuration of nginx",
		Long: `update adds and removes gateways in /etc/nginx/conf.d/ostor-s3.conf. Everything else in the file
stays as it is, also what you have changed. Run it after ostor-ctl add-s3gw and remove-s3gw.

` + exitCodes,
		Example: `  ostor-configure-nginx update && systemctl reload nginx.service`,
		Args:    cobra.NoArgs,
	}
	f := addFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := f.settings()
		if err != nil {
			return err
		}
		old, err := os.ReadFile(*f.file)
		if err != nil {
			return fault.Wrap(fault.NotFound, err, "there is nothing to update; run ostor-configure-nginx create")
		}
		gateways, err := f.gateways(c)
		if err != nil {
			return err
		}
		text, err := replaceGateways(string(old), gateways)
		if err != nil {
			return fault.Wrap(fault.Invalid, err, "%s", *f.file)
		}
		if text == string(old) {
			return f.report(cmd.OutOrStdout(), false, false, gateways)
		}
		tested, _, err := install(*f.file, text)
		if err != nil {
			return err
		}
		return f.report(cmd.OutOrStdout(), true, tested, gateways)
	}
	return cmd
}

func removeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove",
		Short: "remove the configuration of nginx, and the trust of the gateways in this host",
		Long: `remove deletes /etc/nginx/conf.d/ostor-s3.conf. The gateways no longer use its domain, and no longer
believe the programs of this host when these say which client a request comes from.

Exit codes: 0 done, or there was nothing to remove; 1 failed, the message says why; 2 wrong usage.`,
		Example: `  ostor-configure-nginx remove && systemctl reload nginx.service`,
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
		err = os.Remove(*file)
		changed := err == nil
		if errors.Is(err, os.ErrNotExist) {
			err = nil
		}
		if err = errors.Join(err, daemon.RemoveHostProxy(c.Local)); err != nil {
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

// report says what was done, and what to do next.
func (f *flags) report(w io.Writer, changed, tested bool, gateways []string) error {
	if *f.asJSON {
		return json.NewEncoder(w).Encode(struct {
			File     string   `json:"file"`
			Changed  bool     `json:"changed"`
			Tested   bool     `json:"tested"` // nginx accepts the file
			Gateways []string `json:"gateways"`
		}{*f.file, changed, tested, gateways})
	}
	text := fmt.Sprintf("%s has the gateways %s\n", *f.file, strings.Join(gateways, ", "))
	switch {
	case !changed:
		text += "Nothing has changed.\n"
	case tested:
		text += "nginx accepts the file. Next: systemctl reload-or-restart nginx.service\n"
	default:
		text += "nginx is not installed. Install it, then: systemctl start nginx.service\n"
	}
	_, err := io.WriteString(w, text)
	return err
}

// install writes the file and lets nginx test its whole configuration. If nginx refuses it, the
// former file comes back: nginx would not start again. restore brings it back later.
func install(file, text string) (tested bool, restore func() error, err error) {
	former, err := os.ReadFile(file)
	isNew := errors.Is(err, os.ErrNotExist)
	if err != nil && !isNew {
		return false, nil, err
	}
	restore = func() error {
		if isNew {
			return os.Remove(file)
		}
		return daemon.ReplaceFile(file, former, 0o644)
	}
	if err := daemon.ReplaceFile(file, []byte(text), 0o644); err != nil {
		return false, nil, fault.Wrap(fault.Invalid, err, "write the configuration of nginx; is nginx installed?")
	}
	nginx, err := findNginx()
	if err != nil {
		return false, restore, nil //nolint:nilerr // the file can be written before nginx is installed
	}
	out, err := exec.Command(nginx, "-t").CombinedOutput()
	if err == nil {
		return true, restore, nil
	}
	return false, nil, errors.Join(fault.New(fault.Invalid,
		"nginx refuses the new configuration, so %s is as before:\n%s", file, strings.TrimSpace(string(out))),
		restore())
}

// findNginx looks also where the PATH of users does not lead.
func findNginx() (string, error) {
	for _, name := range []string{"nginx", "/usr/sbin/nginx", "/usr/local/sbin/nginx"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", fault.New(fault.NotFound, "there is no nginx")
}

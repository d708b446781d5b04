package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// Command returns ostor config. servers are the commands whose start it checks.
func Command(servers ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config [DIR]",
		Short: "check the settings of this host, and print where each comes from",
		Long: `config checks the settings of this host, and prints each setting with its source: a flag, an
environment variable, a line of a file, or the default. Run it after you edit a configuration file,
and before you restart the server. It changes nothing, and it hides passwords and tokens, also
inside URLs.

config makes the checks that a server makes when it starts. --for chooses the server. config reads
the certificates, keys and other files that the settings name, and checks the addresses. A port that
is already in use does not count as a mistake. It also checks the store's directory DIR (for serve,
./ostor-data by default), and warns about settings and files that have no effect. To try a value,
give it as a flag: config accepts the flag of every setting.

The output is what a program would read if you started it now, as this user and with this
environment. A service that is already running may have other flags and variables. For the settings
of the whole cluster, see ostor ctl get-settings.

Exit codes: 0 the settings are valid; 1 the output failed; 2 wrong usage, or a mistake in a setting.`,
		Example: `  ostor config
  ostor config --config new.yaml --json
  ostor config --for s3gw /mnt/cluster/ostor
  ostor config >/dev/null && systemctl reload ostor     check the files, then apply them`,
		Args: cobra.MaximumNArgs(1),
	}
	r := newReader(cmd, slices.Sorted(maps.Keys(help)))
	for name := range help {
		cmd.Flags().Lookup(name).Hidden = true
	}
	asJSON := cmd.Flags().Bool("json", false, `print {"settings": [{"name": ..., "value": ..., "source": ...}]}`)
	server := cmd.Flags().String("for", "", "check for this `SERVER`: serve, server, agentd or s3gw (default "+
		"agentd on a host of a cluster or with the setting gateway, otherwise serve)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		l, server, err := r.readFor(*server, servers)
		if err != nil {
			return cli.Usage(err)
		}
		if err := l.warn(cmd); err != nil {
			return err
		}
		if err := r.warnOfIgnored(l, server, cmd.ErrOrStderr()); err != nil {
			return err
		}
		dir, err := DirArg(args)
		if err != nil && !errors.Is(err, cli.ErrNoDir) {
			return err
		}
		if err != nil && server == serveName {
			dir = DefaultDir
		}
		log, err := l.config.Logger(cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		if len(servers) > 0 {
			if err := checkStart(server, l.config, dir, len(args) > 0, log); err != nil {
				return cli.Usage(fault.New(fault.Invalid, "ostor %s would not start: %v", server, l.locate(err)))
			}
		}
		return l.print(cmd.OutOrStdout(), *asJSON)
	}
	return cmd
}

// shownSetting is a row of ostor config.
type shownSetting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	source
}

func (l *loader) print(w io.Writer, asJSON bool) error {
	var rows []shownSetting
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		rows = append(rows, shownSetting{name, withoutSecret(name, spell(&l.config, name)), l.sources[name]})
	}
	if asJSON {
		e := json.NewEncoder(w)
		e.SetEscapeHTML(false)
		return e.Encode(map[string]any{"settings": rows})
	}
	text := "SETTING\tVALUE\tSOURCE\n"
	for _, row := range rows {
		text += escape.Sprintf("%s\t%s\t%s\n", row.Name, row.Value, row.place())
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if _, err := fmt.Fprint(table, text); err != nil {
		return err
	}
	return table.Flush()
}

// hidden stands in the place of a secret.
const hidden = "(hidden)"

var (
	secrets = []string{"root-password", "backup-passphrase", "audit-token"}
	// secretFiles name the file of a secret. By mistake they may have the secret itself.
	secretFiles = []string{"root-password-file", "backup-key-file", "cluster-key", "metrics-token", "kms-token",
		"oidc-token", "tls-key", "https-key"}
	urls = []string{"audit-webhook", "traces", "kms", "oidc-issuer", "oidc-url", "public-url", "backup-dir"}
	// secretPaths are the URLs whose path can be a token.
	secretPaths = []string{"audit-webhook", "traces"}
)

// withoutSecret returns what may be shown of a value.
func withoutSecret(name, text string) string {
	switch {
	case text == "":
		return text
	case slices.Contains(secrets, name):
		return hidden
	case filepath.IsAbs(text):
		return text
	case slices.Contains(secretFiles, name) && !exists(text):
		return hidden
	case slices.Contains(urls, name), strings.Contains(text, "://"):
		return withoutCredentials(text, slices.Contains(secretPaths, name))
	}
	return text
}

// withoutCredentials hides the user, the query and perhaps the path of a URL. It does not use
// package url, which takes a password with a slash for a port and a path.
func withoutCredentials(url string, hidePath bool) string {
	shown := ""
	if at := strings.Index(url, "://"); at >= 0 && !strings.ContainsAny(url[:at], ":/?#@") {
		shown, url = url[:at+3], url[at+3:]
	}
	if at := strings.LastIndex(url, "@"); at >= 0 {
		if strings.ContainsAny(url[:at], "/?#") { // nobody can tell which part is the host
			return shown + hidden
		}
		shown, url = shown+hidden+"@", url[at+1:]
	}
	ends := "?#"
	if hidePath {
		ends += "/"
	}
	if at := strings.IndexAny(url, ends); at >= 0 && at < len(url)-1 {
		url = url[:at+1] + hidden
	}
	return shown + url
}

package config

import (
	"errors"
	"io/fs"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/internal/backup/schedule"
	"ostor/internal/fault"
	"ostor/internal/settings"
)

// The servers whose settings ostor config checks.
const (
	serveName   = "serve"
	serverName  = "server"
	agentName   = "agentd"
	gatewayName = "s3gw"
)

// programs maps the name of a server to the bit by which the table of settings says which settings
// that server uses.
var programs = map[string]settings.Programs{serveName: settings.Serve, serverName: settings.Serve,
	agentName: settings.Agentd, gatewayName: settings.S3GW}

// serverOf returns the name of the server that cmd runs, such as "agentd" for ostor-agentd.
func serverOf(cmd *cobra.Command) string { return strings.TrimPrefix(cmd.Name(), "ostor-") }

// serverFor checks the name of a server. Without a name, it returns the server that the settings of
// this host are meant for.
func (r *reader) serverFor(name string, layers *layers) (string, error) {
	if name == "" {
		// Ignore an error here. The caller reads the settings again, and then gets it.
		l, _ := r.load(layers)
		name = serveName
		if len(l.config.Gateways) > 0 || isMember(&l.config) {
			name = agentName
		}
	}
	if _, known := programs[name]; !known {
		return "", fault.New(fault.Invalid, "--for is %q: want serve, server, agentd or s3gw", name)
	}
	return name, nil
}

// loadFor parses the settings as the named server would. It changes r.own to the settings that this
// server uses.
func (r *reader) loadFor(server string, layers *layers) (*loader, error) {
	r.own = settings.Names(settings.UsedBy(programs[server]))
	return r.load(layers)
}

// isMember reports whether this host has been added to a cluster.
func isMember(c *daemon.Config) bool {
	_, err := daemon.ReadMembership(c.Local)
	return c.Local != "" && err == nil
}

// checkStart returns the error with which a server would refuse its settings. It changes nothing.
// dir is the ostor directory, or "" if it is not known. named is true if the server gets dir as an
// argument on its command line.
func checkStart(server string, c daemon.Config, dir string, named bool, log *slog.Logger) error {
	// listens maps the names of settings to the addresses on which the server would listen.
	listens := map[string][]string{"listen": {c.Listen}}
	switch server {
	case agentName:
		listens = map[string][]string{"gateway": c.Gateways}
		// On a host of a cluster, the agent replaces the default "unix" by the host's address.
		if m, err := daemon.ReadMembership(c.Local); err == nil && c.RPC == "unix" {
			c.RPC = m.Address
		}
	case serveName, serverName:
		FindKeyFiles(&c)
		// Check the settings for the first user and for the default buckets.
		if err := c.CheckFirstSteps(); err != nil {
			return err
		}
		// Refuse a directory with foreign files, unless it is a drive of MinIO that the server will
		// import. ostor server imports drives. So does ostor serve in the container image, if it
		// has no arguments.
		mayImport := server == serverName || !named
		imports := daemon.IsDrive(dir) && mayImport
		if dir != "" && !imports {
			allowBucketDirs := server == serverName
			err := c.CheckContent(dir, allowBucketDirs)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		// Without an address, the server finds a free port for the console.
		if c.Console == "" {
			c.Console = "127.0.0.1:0"
		}
	}

	// The console runs only beside a gateway, and an agent may have no gateway.
	hasGateway := server != agentName || len(c.Gateways) > 0 || isMember(&c)
	if hasGateway && c.Console != "" && c.Console != daemon.NoConsole {
		listens["console"] = []string{c.Console}
	}

	// Check the schedule of backups, then what every server needs, then what a gateway needs.
	if server != gatewayName {
		if err := schedule.Check(c, dir); err != nil {
			return err
		}
	}
	runsStorageServices := server != gatewayName
	if err := c.CheckHost(log, dir, runsStorageServices, listens); err != nil || !hasGateway {
		return err
	}
	return c.CheckGateway(log, dir)
}

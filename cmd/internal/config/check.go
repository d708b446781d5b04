package config

import (
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/internal/backup/schedule"
	"ostor/internal/fault"
)

// The servers whose settings ostor config checks.
const (
	serveName   = "serve"
	serverName  = "server"
	agentName   = "agentd"
	gatewayName = "s3gw"
)

// usedSettings is the annotation in which a Service lists the settings that it uses.
const usedSettings = "ostor_settings"

func serverOf(cmd *cobra.Command) string { return strings.TrimPrefix(cmd.Name(), "ostor-") }

// readFor reads the settings as a server does. Without a name, that is the server which the
// settings are meant for. It returns the name too.
func (r *reader) readFor(name string, servers []*cobra.Command) (*loader, string, error) {
	// A pipe can be read only once, so the layers are kept for the second reading.
	layers, err := r.layers()
	if err != nil {
		return nil, "", err
	}
	if name == "" {
		l, _ := r.load(layers) // the second reading has the error
		if name = serveName; len(l.config.Gateways) > 0 || isMember(&l.config) {
			name = agentName
		}
	}
	if i := slices.IndexFunc(servers, func(c *cobra.Command) bool { return serverOf(c) == name }); i >= 0 {
		r.own = strings.Fields(servers[i].Annotations[usedSettings])
	} else if name != serveName && name != agentName {
		return nil, "", fault.New(fault.Invalid, "--for is %q: want serve, server, agentd or s3gw", name)
	}
	l, err := r.load(layers)
	return l, name, err
}

func isMember(c *daemon.Config) bool {
	_, err := daemon.ReadMembership(c.Local)
	return c.Local != "" && err == nil
}

// checkStart returns the error with which a server refuses its settings. It changes nothing. dir is
// the ostor directory, or "" if it is not known. named says that it is an argument.
func checkStart(server string, c daemon.Config, dir string, named bool, log *slog.Logger) error {
	listens := map[string][]string{"listen": {c.Listen}}
	switch server {
	case agentName:
		listens = map[string][]string{"gateway": c.Gateways}
		if m, err := daemon.ReadMembership(c.Local); err == nil && c.RPC == "unix" {
			c.RPC = m.Address
		}
	case serveName, serverName:
		FindKeyFiles(&c)
		if err := c.CheckFirstSteps(); err != nil {
			return err
		}
		// A drive of MinIO is imported by server, and in the image by serve without arguments.
		if imports := daemon.IsDrive(dir) && (server == serverName || !named); dir != "" && !imports {
			err := c.CheckContent(dir, server == serverName)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		if c.Console == "" { // it finds a free port
			c.Console = "127.0.0.1:0"
		}
	}
	hasGateway := server != agentName || len(c.Gateways) > 0 || isMember(&c)
	if hasGateway && c.Console != "" && c.Console != daemon.NoConsole {
		listens["console"] = []string{c.Console}
	}
	if server != gatewayName {
		if err := schedule.Check(c, dir); err != nil {
			return err
		}
	}
	if err := c.CheckHost(log, dir, server != gatewayName, listens); err != nil || !hasGateway {
		return err
	}
	return c.CheckGateway(log, dir)
}

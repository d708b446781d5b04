package daemon

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"ostor/discovery/agent"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/settings"
)

// An agent passes all its settings to its children, so a child runs with the agent's values even if
// a file or the cluster has changed since. The settings travel as environment variables, because
// arguments would show secrets in the list of processes, and because a program of another release
// refuses a flag that it does not know. The arguments have only what distinguishes one child from
// another, which also helps in the list of processes.

// args returns the arguments of a service's command.
func (r *runner) args(s agent.Start) ([]string, error) {
	c := &r.env.Config
	args := []string{r.env.Path, "--local-dir", c.Local, "--run-dir", c.Run}
	if s.Service.Type() == cluster.TypeGateway {
		volume := c.Volume
		if s.Gateway.Volume != 0 {
			volume = s.Gateway.Volume.String()
		}
		return append(args, "--listen", s.Gateway.Address, "--volume", volume), nil
	}
	address := "unix"
	// The port of --rpc belongs to the agent. A service gets the same host with any free port.
	if c.RPC != "unix" && c.RPC != "" {
		host, _, err := net.SplitHostPort(c.RPC)
		if err != nil {
			return nil, fault.New(fault.Invalid, "--rpc is %q: want unix or host:port", c.RPC)
		}
		address = net.JoinHostPort(host, "0")
	}
	return append(args, "--service", s.Service.String(), "--rpc", address,
		"--takeover="+strconv.FormatBool(s.Takeover), "--over", fmt.Sprint(uint64(s.Over))), nil
}

// variables returns the settings of the agent as environment variables for a child, in the form
// NAME=value.
func (r *runner) variables() []string {
	// Adjust a copy of the settings: the child gets the current log level and the resolved access
	// log, but none of the addresses on which the agent itself listens.
	c := r.env.Config
	if r.level != nil {
		c.Log = strings.ToLower(r.level.Level().String())
	}
	c.AccessLog = r.env.Config.accessLogPath(r.env.Path)
	c.AccessLogSize = r.env.Config.accessLogMiB()
	c.RPC = Defaults().RPC
	c.Metrics = ""

	fields := settings.FieldsOf(&c)
	all := []string{settings.FromAgentVariable + "=1"}
	for _, s := range settings.UsedBy(settings.Agentd) {
		// Leave out a passphrase that is ambiguous in the configuration file. The child reads it
		// from that file itself, so that it sees all possible meanings.
		if s.Name == "backup-passphrase" && c.UnclearPassphrase != nil {
			continue
		}
		all = append(all, s.Variable()+"="+fields.Get(s).Text)
	}
	return all
}

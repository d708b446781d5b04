package config

import (
	"context"
	"log/slog"
	"net"
	"slices"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/internal/fault"
)

// AddCheckFlag adds a hidden flag to the agent's command. A running agent starts its successor with
// this flag, to learn whether the successor would accept its settings.
func AddCheckFlag(cmd *cobra.Command) {
	cmd.Flags().StringSlice(daemon.CheckFlag, nil, "only check the settings, beside an agent that has these `PORTS`")
	cmd.Flags().Lookup(daemon.CheckFlag).Hidden = true
}

// checkBeside runs while another agent is still running. It returns the error with which this agent
// would refuse to start once the other one has stopped.
func checkBeside(cmd *cobra.Command, c daemon.Config, dir string, log *slog.Logger) error {
	const dirIsArgument = true
	if err := checkStart(agentName, c, dir, dirIsArgument, log); err != nil {
		return err
	}

	// Check that each port of this agent is free, or belongs to the running agent.
	portsInUse, err := cmd.Flags().GetStringSlice(daemon.CheckFlag)
	if err != nil {
		return err
	}
	listens := map[string][]string{"rpc": {c.RPC}, "metrics": {c.Metrics}, "gateway": c.Gateways}
	const onlyVolume = ""
	// The console runs only beside a gateway.
	if gateways, _ := daemon.GatewaysOfHost(c, onlyVolume); len(gateways) > 0 {
		listens["gateway"] = slices.Concat(gateways, c.Gateways)
		listens["console"] = []string{c.Console}
	}
	for setting, addresses := range listens {
		for _, address := range addresses {
			if err := checkPortFree(cmd.Context(), address, portsInUse); err != nil {
				return fault.Wrap(fault.Invalid, err, "--%s", setting)
			}
		}
	}
	return nil
}

// checkPortFree checks that an address is free, by listening on it for a moment. It skips addresses
// without a port, and the ports in own, which the running agent will release.
func checkPortFree(ctx context.Context, address string, own []string) error {
	// After an error, port is empty, and the address is skipped.
	host, port, _ := net.SplitHostPort(address)
	if port == "" || host == "unix" || slices.Contains(own, port) {
		return nil
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return l.Close()
}

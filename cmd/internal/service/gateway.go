package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/settings"
)

// Gateway returns ostor-s3gw.
func Gateway() *cobra.Command {
	return config.WarnOfVariables(config.Process(&cobra.Command{
		Use:   "ostor-s3gw DIR",
		Short: "run an S3 gateway",
		Long: `ostor s3gw runs one gateway, which answers S3 requests for a volume of the store in DIR (or
OSTOR_MOUNT). Normally an agent starts it for you.

The gateway finds the name servers and object servers through the store's directory, even after they
move or restart. It prints "ready URL" once it serves.

` + config.ReloadHelp + cli.ExitCodes,
		Example: `  ostor s3gw /mnt/cluster/ostor --listen 127.0.0.1:9000
  ostor s3gw /mnt/cluster/ostor --listen 127.0.0.1:9001 --volume 0100000000000001 --domain s3.example.com`,
	}, settings.S3GW, runGateway))
}

// runGateway runs an S3 gateway and the console until ctx is cancelled.
func runGateway(ctx context.Context, p *daemon.Process) (err error) {
	// Find the volume's servers and its accounts.
	sockets := p.GatewaySockets()
	if err := p.ReadGatewayFiles(); err != nil {
		return err
	}
	v, err := daemon.GatewayVolume(p.FS, p.Config.Volume)
	if err != nil {
		return err
	}
	topology, err := p.Topology(v)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, topology.Close()) }()
	accounts, err := daemon.OpenAccounts(p.FS, p.Config, topology)
	if err != nil {
		return err
	}

	// Start to serve. The listening socket may come from the agent.
	l, err := sockets.ListenS3(p.Config.Listen)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "listen for S3; choose another address with --listen")
	}
	// Trace starts to send traces, and the function that it returns stops that.
	defer p.Trace("ostor-s3gw", l.Addr().String())()
	server, err := daemon.StartGateway(p.Env, topology, accounts, l, p.Registry)
	if err != nil {
		return err
	}
	const sharedPort = true // All gateways of a host serve the console on the same port.
	console, err := server.ServeConsole(&p.Config, sharedPort)
	if err != nil {
		return errors.Join(err, server.Shutdown(ctx))
	}
	if console != "" {
		p.Log.Info("serving the console", "url", console)
	}
	fmt.Println("ready", server.URL)

	// Serve blocks until ctx is cancelled. The delay then lets a load balancer notice the stop
	// before connections are refused.
	sockets.Serve(ctx, server)
	if p.Config.ShutdownDelay > 0 {
		server.Drain()
		time.Sleep(p.Config.ShutdownDelay)
	}
	return cli.WaitAndStop(ctx, server.Shutdown)
}

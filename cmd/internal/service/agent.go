package service

import (
	"context"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/backup/schedule"
	"ostor/internal/cli"
	"ostor/internal/settings"
)

// Agent returns ostor-agentd.
func Agent() *cobra.Command {
	// The wrappers around RunE below set these two variables before the agent runs.
	var process *daemon.AgentProcess
	followsMoves := false
	cmd := agentCommand(func(ctx context.Context, p *daemon.Process) error {
		p.FollowsMoves = followsMoves
		return runAgent(ctx, process, p)
	})
	cmd = followingMoves(cmd, &followsMoves)
	config.AddCheckFlag(cmd)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// Keep the context that only a signal cancels, because run replaces the command's context.
		signalled := cmd.Context()
		process = daemon.BeginAgent()
		return process.End(signalled, run(cmd, args))
	}
	return cmd
}

// agentCommand returns the command with its help and settings. run runs the agent.
func agentCommand(run func(context.Context, *daemon.Process) error) *cobra.Command {
	return config.WarnOfVariables(config.Process(&cobra.Command{
		Use:   "ostor-agentd DIR",
		Short: "run the services of this host, and take over the services of lost hosts",
		Long: `ostor agentd is the agent that runs a host's services in a cluster. Run one agent on each host;
ostor cluster create and ostor cluster join set that up for you. The agent starts name servers and
object servers for the store in DIR (or OSTOR_MOUNT) as child processes, and restarts them if they
exit. With --gateway, it also runs S3 gateways.

The agents spread the services of all volumes over the hosts that are alive. If a host falls silent,
the other agents take over its services. For that, they need only the shared directory. The setting
profile chooses how soon they do so, and docs/reference/guarantees.md says how long clients wait.
ostor ctl agent-status shows which host runs which service.

With --backup-dir, the object servers of this host repair damage from the snapshots in that
repository. If several agents have --backup-every, only one of them at a time makes the snapshots.

At its start, the agent checks its settings, its certificate and the mount. If a check fails, it
takes no services and exits with code 2. Otherwise it prints "ready ADDRESS". On SIGTERM it stops
its services cleanly, and other hosts take them over at once. Under systemd, it reports that it has
started when its gateways serve. ostor cluster restart restarts the agents of all hosts in turn.

Do not run ostor ns, ostor os or ostor serve by hand on the same directory, because the agents would
take their services over.

` + config.ReloadHelp + cli.ExitCodes,
		Example: `On a host that has joined a cluster:
  ostor agentd

On each host of a cluster without ostor ctl, with its own address and certificate:
  ostor agentd /mnt/cluster/ostor --gateway 10.0.0.1:9000 \
    --rpc 10.0.0.1:2530 --tls-cert c.pem --tls-key k.pem --tls-ca ca.pem

On the only host of a cluster. Other hosts can't reach its services:
  ostor agentd /mnt/cluster/ostor --gateway 127.0.0.1:9000`,
	}, settings.Agentd, run))
}

// runAgent runs the agent of this host until it stops, together with the schedule of backups.
func runAgent(ctx context.Context, process *daemon.AgentProcess, p *daemon.Process) error {
	if err := schedule.Check(p.Config, p.Path); err != nil {
		return err
	}
	stop := schedule.Start(ctx, p.Env)
	defer stop()
	p.WatchHostFiles(ctx)
	return process.Run(ctx, p)
}

package ctl

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/internal/cli"
	"ostor/internal/ops/restart"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

func clusterRestartCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restart [DIR] [HOST...]",
		Short: "restart the hosts one after the other, to apply a change",
		Long: `restart restarts the agent of each host with its servers and gateways, one host after the other. They
read their settings again, and run the program that is installed now. Run the command on any one
host. To restart only some hosts, give their names, addresses or ids.

Clients get no errors. A gateway's port stays open during its restart, so new connections wait for a
few seconds. Running requests get about 80 s to finish.

First, each host checks that it could start with its settings. Before each restart, all hosts must
serve. The command stops at the first host that does not come back, and says why. It names hosts of
0.5.0 and older, which you must restart by hand. Each restart is in the audit log.

Only one such command runs at a time. If you interrupt it, the current host finishes its restart.

An agent without the packaged systemd unit replaces its own process. It keeps its arguments and
variables. In Kubernetes the pod stays, so use kubectl rollout restart for a new image or variable.

Exit codes: 0 all chosen hosts have restarted; 1 not all have, the message says why; 2 wrong usage.`,
		Example: `  ostor cluster restart                all hosts
  ostor cluster restart host2 host3    only these
  ostor cluster restart --dry-run      check that all hosts could restart
  ostor cluster restart /mnt/cluster/ostor --json`,
	}
	settings := config.Add(cmd, "tls-cert", "tls-key", "tls-ca", "local-dir")
	out := addResult(cmd)
	var rollout restart.Rollout
	flags := cmd.Flags()
	flags.BoolVar(&rollout.DryRun, "dry-run", false, "check the cluster and the settings, but restart nothing")
	flags.BoolVar(&rollout.Force, "force", false, "go on although other hosts or servers are down")
	flags.BoolVar(&rollout.SkipCheck, "skip-check", false,
		"do not check that the hosts could start with their settings")
	timeout := flags.String("timeout", "10m", "how long each host may take, as a `DURATION`")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		rollout.Timeout, err = parse.Duration(*timeout)
		if err != nil || rollout.Timeout < time.Second {
			return usagef("--timeout is %q: want a time of at least 1s, such as 10m", *timeout)
		}
		// The first argument is DIR if it looks like a path or names a store. The others are hosts.
		var dir []string
		if len(args) > 0 && isPathOrStore(args[0]) {
			dir = args[:1]
			args = args[1:]
		}
		rollout.Hosts = args
		o, err := clusterOptions(cmd, dir, settings)
		if err != nil {
			return err
		}
		if err := daemon.IsStore(o.Dir); err != nil {
			return err
		}
		// Report wrong TLS settings before any host is called.
		if _, err := o.Settings.TLS(); err != nil {
			return err
		}
		rollout.FS, err = fsbackend.NewOS(o.Dir)
		if err != nil {
			return err
		}
		log, end := o.Settings.CommandAudit(rollout.FS)
		defer end()
		rollout.Audit = log
		rollout.Operator = daemon.Commander()
		rollout.Call = o.Settings.CallForRestart
		return runRollout(&rollout, out)
	}
	return cmd
}

func isPathOrStore(arg string) bool { return strings.Contains(arg, "/") || isStore(arg) }

// runRollout restarts the hosts one after the other, and prints the progress and the result.
func runRollout(r *restart.Rollout, out result) error {
	w := out.cmd.OutOrStdout()
	if *out.asJSON {
		// The standard output must have nothing but the JSON result.
		w = out.cmd.ErrOrStderr()
	}
	r.Progress = func(line string) { escape.Printf(w, "%s\n", line) }
	results, err := r.Run(out.cmd.Context())
	if err != nil && out.cmd.Context().Err() != nil && len(hostsWith(results, restart.Unfinished)) == 0 {
		// The command was stopped while no host was restarting.
		err = errors.New("interrupted")
	}
	err = withRestartAdvice(err, results)
	facts := fields{"dry_run": r.DryRun, "hosts": append([]restart.Result{}, results...)}
	text := fmt.Sprintf("Restarted %s.", parse.FormatCount(len(hostsWith(results, restart.Restarted)), "host"))
	if r.DryRun {
		text = "All checks have passed. This was a dry run, so nothing has changed."
	}

	// After an error, only --json still prints a result.
	if err != nil {
		facts["error"] = err.Error()
		if !*out.asJSON {
			return err
		}
	}
	return errors.Join(err, out.print(facts, "%s", text))
}

// withRestartAdvice returns err, the error of ostor cluster restart, with advice for the operator.
// It returns an error even for a nil err if some hosts were left out, because they still have their
// old settings.
func withRestartAdvice(err error, results []restart.Result) error {
	var advice []error
	// add appends a sentence to the advice.
	add := func(format string, args ...any) { advice = append(advice, fmt.Errorf(cli.Hint(format), args...)) }
	switch failed := hostsWith(results, restart.Failed); {
	case errors.Is(err, restart.ErrCannotStart):
		add("No host has restarted. Correct this, and repeat the command. The check cannot see changed variables, " +
			"such as those in /etc/ostor/backup.env: if they are the cure, add --skip-check")
		return errors.Join(err, advice[0])
	case errors.Is(err, restart.ErrUnhealthy):
		add("See ostor status. To restart the other hosts all the same, add --force")
	case len(failed) > 0:
		add("Correct this, and restart the agent on %s, for example with systemctl restart ostor-agentd", failed[0])
	}

	// Name the hosts that were not restarted, provided that the restarts had begun. A result has a
	// duration only if the restart of its host was tried.
	hasBegun := slices.ContainsFunc(results, func(r restart.Result) bool { return r.Seconds > 0 })
	if pending := hostsWith(results, restart.Pending); hasBegun && len(pending) > 0 {
		add("To go on with the remaining hosts: ostor cluster restart %s", strings.Join(pending, " "))
	}
	if old := hostsWith(results, restart.TooOld); len(old) > 0 {
		add("This command cannot restart hosts of 0.5.0 and older: %s. On one after the other, "+
			"run systemctl restart ostor-agentd, and wait until ostor status is well", strings.Join(old, " "))
	}
	if down := hostsWith(results, restart.NotRunning); len(down) > 0 && err == nil {
		add("These hosts do not run, and read their settings when they start: %s", strings.Join(down, " "))
	}
	return errors.Join(err, errors.Join(advice...))
}

// hostsWith returns the names of the hosts that have the given outcome, quoted for a shell.
func hostsWith(results []restart.Result, outcome restart.Outcome) (names []string) {
	for _, r := range results {
		if r.Outcome == outcome {
			names = append(names, cli.Quote(r.Name))
		}
	}
	return names
}

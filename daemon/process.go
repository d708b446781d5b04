package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/internal/observe/logkey"
	"ostor/internal/observe/loglevel"
)

// ExitLost is the exit code of a process that has lost its ownership, its storage or its mount. No
// acknowledged write is lost, and the process should be started again.
const ExitLost = 3

// lostError is an error that gives the process the exit code ExitLost.
type lostError struct{ error }

func (e lostError) Unwrap() error { return e.error }
func (e lostError) ExitCode() int { return ExitLost }

// lostText is the message with which a process exits with ExitLost.
const lostText = "the process ends, because it may no longer reply"

// ExitOnLoss is the Env.OnLost for commands. It ends the process at once, without writing anything
// more.
func ExitOnLoss(err error) {
	fmt.Fprintf(os.Stderr, "%s: %v\n", lostText, err)
	os.Exit(ExitLost)
}

// Process is a process that serves a part of a cluster: one service, some gateways, or an agent.
type Process struct {
	*Env
	Registry *prometheus.Registry
	Metrics  *Metrics

	// FollowsMoves says that the next start of this agent calls FollowMove, and so finds a store
	// that ostor cluster move has given another directory.
	FollowsMoves bool

	// stop cancels the context of Run. It is a pointer, because a field of function type would keep
	// other programs from comparing Process values.
	stop *context.CancelCauseFunc
}

// Run opens the ostor directory dir, serves metrics, and calls run. run must start the servers, and
// stop them when its context ends. That context also ends when the mount is replaced. If the old
// mount hangs then, nothing can stop cleanly, and the process exits with ExitLost.
func Run(ctx context.Context, c Config, dir string, log *slog.Logger,
	run func(context.Context, *Process) error) (err error) {
	defer func() { err = WithRescued(ExplainOwner(err, c, dir), dir) }()
	profile, err := c.LeaseProfile()
	if err != nil {
		return err
	}
	mount, err := findMount(dir)
	if err != nil {
		return err
	}

	// Open the store, and serve the metrics.
	env, err := OpenEnv(c, dir, log)
	if err != nil {
		return err
	}
	env.inCluster = true
	// If an agent has started this process, the agent has already warned about the mount.
	if !loglevel.IsChild() {
		env.WarnOfMount()
	}
	untune := env.TuneRuntime()
	defer untune()
	env.OnLost = func(err error) {
		log.Error(lostText, logkey.Error, err)
		os.Exit(ExitLost)
	}
	env.AwaitSpace = true
	p := &Process{Env: env, Registry: prometheus.NewRegistry()}
	p.Metrics, err = ServeMetrics(env, p.Registry)
	if err != nil {
		// If this host has lost its IP address, that is the likely cause of the failure, so report
		// it first.
		return errors.Join(env.checkAddress(), err)
	}
	defer func() { err = errors.Join(err, p.Metrics.Close()) }()

	// Stop when the mount is replaced. The watch has a context of its own, which outlasts ctx, so
	// that it also notices a mount that hangs during the stop.
	running, ended := context.WithCancel(context.WithoutCancel(ctx))
	defer ended()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	p.stop = &stop
	mount.watch(running, env.processJobs(), env.FS, profile.N, func(err error) {
		// Exit at once if a restore has begun, because a clean stop would write into the restored
		// store. Otherwise stop cleanly, and exit only if the old mount hangs.
		if errors.Is(err, errRestoredOver) {
			env.OnLost(err)
		}
		stop(err)
		whenHung(running, env.FS, 2*profile.N, func() { env.OnLost(err) })
	})
	env.SurvivePauses(ctx)

	// Run the servers. If they were stopped for a move or a new mount, return that as the error.
	err = run(ctx, p)
	if errors.Is(context.Cause(ctx), errStoppedForMove) {
		return errors.Join(errStoppedForMove, err)
	}
	var lost lostError
	if errors.As(context.Cause(ctx), &lost) {
		log.Warn("stopped because the mount was replaced", logkey.Error, err)
		return lost
	}
	return err
}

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

// ExitLost is the exit code of a process that lost its ownership, its storage or its mount. It lost
// nothing that it acknowledged: start it again.
const ExitLost = 3

// lostError ends a process with ExitLost.
type lostError struct{ error }

func (e lostError) Unwrap() error { return e.error }
func (e lostError) ExitCode() int { return ExitLost }

// lostText is why a process with ExitLost ends.
const lostText = "the process ends, because it may no longer reply"

// ExitOnLoss is the OnLost of commands: it ends the process at once, without writing anything more.
func ExitOnLoss(err error) {
	fmt.Fprintf(os.Stderr, "%s: %v\n", lostText, err)
	os.Exit(ExitLost)
}

// Process is a process that serves a part of a cluster: one service, some gateways, or an agent.
type Process struct {
	*Env
	Registry *prometheus.Registry
	Metrics  *Metrics

	// FollowsMoves says that the next start of this agent calls FollowMove.
	FollowsMoves bool

	// stop ends the context of Run. It is a pointer, so that programs can still compare a Process.
	stop *context.CancelCauseFunc
}

// Run opens the ostor directory dir and its metrics for run, which starts servers and stops them
// when its context ends. The context also ends when the mount is replaced. If the old mount hangs,
// nothing can stop cleanly, and the process exits with ExitLost.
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
	env, err := OpenEnv(c, dir, log)
	if err != nil {
		return err
	}
	env.inCluster = true
	if !loglevel.IsChild() { // its agent has warned
		env.WarnOfMount()
	}
	defer env.TuneRuntime()()
	env.OnLost = func(err error) {
		log.Error(lostText, logkey.Error, err)
		os.Exit(ExitLost)
	}
	env.AwaitSpace = true
	p := &Process{Env: env, Registry: prometheus.NewRegistry()}
	p.Metrics, err = ServeMetrics(env, p.Registry)
	if err != nil {
		return errors.Join(env.checkAddress(), err) // a lost address is the likelier cause
	}
	defer func() { err = errors.Join(err, p.Metrics.Close()) }()
	running, ended := context.WithCancel(context.WithoutCancel(ctx))
	defer ended()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	p.stop = &stop
	mount.watch(running, env.processJobs(), env.FS, profile.N, func(err error) {
		if errors.Is(err, errRestoredOver) {
			env.OnLost(err)
		}
		stop(err)
		whenHung(running, env.FS, 2*profile.N, func() { env.OnLost(err) })
	})
	env.SurvivePauses(ctx)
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

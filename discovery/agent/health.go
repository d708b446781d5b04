package agent

import (
	"context"
	"time"

	"ostor/fsbackend"
	"ostor/internal/health"
	"ostor/internal/health/survey"
)

// This file keeps released names compiling. The code behind them is in internal/health.

type (
	// Count says how many things of one kind work, and how many there are.
	Count = health.Count
	// Problem is a fault of the store that an administrator should act on.
	Problem = health.Problem
	// Supervisor says what starts the processes of ostor, so that advice fits the environment.
	Supervisor = health.Supervisor
	// Health is the state of a whole cluster in a few numbers.
	Health = survey.Health
	// Backup is the state of the whole-store backups.
	Backup = survey.Backup
	// HostVersion is the version of ostor that runs on a host.
	HostVersion = survey.HostVersion
	// Answer is what an agent with its services, or a process without an agent, says about itself.
	Answer = survey.Answer
)

// The states of a cluster.
const (
	Well     = health.Well
	Degraded = health.Degraded
	Down     = health.Down
	Unknown  = health.Unknown
)

// The values of Supervisor.
const (
	Shell        = health.Shell
	SystemdServe = health.SystemdServe
	SystemdAgent = health.SystemdAgent
	Kubernetes   = health.Kubernetes
)

// Inquiry says how to find the health of a cluster. The files on the mount are some seconds old, so
// only an inquiry that asks the processes too can promise that all is well.
type Inquiry survey.Inquiry

// Health is like ReadHealth, but it also asks the running processes about their state.
func (q Inquiry) Health(ctx context.Context, fsys fsbackend.FS, now time.Time) (Health, error) {
	h, _, err := survey.Inquiry(q).Read(ctx, fsys, now)
	return h, err
}

// ReadHealth finds out from the mount whether all hosts and services of a cluster work, and whether
// contents are known to be lost. When a host seems to be silent, ReadHealth waits for its next
// heartbeat, because clocks may differ. wait is the timeout for that.
func ReadHealth(ctx context.Context, fsys fsbackend.FS, now time.Time, wait time.Duration) (Health, error) {
	return Inquiry{Wait: wait}.Health(ctx, fsys, now)
}

// PercentFree returns the free space of a storage in percent of its size.
func PercentFree(free, size uint64) uint64 { return health.Space{Free: free, Size: size}.PercentFree() }

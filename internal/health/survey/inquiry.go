package survey

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/health"
)

// Inquiry says how to find the health of a cluster. The files on the mount are some seconds old, so
// only an inquiry that asks the processes too can promise that all is well.
type Inquiry struct {
	Supervisor health.Supervisor
	// Wait is how long a host that seems to be silent may take for its next heartbeat.
	Wait time.Duration
	// Ask asks the agents of some hosts for their facts. If hosts is empty, it asks the processes
	// of the services. It must return within seconds. If Ask is nil, the inquiry reads only the
	// mount.
	Ask func(ctx context.Context, hosts []discovery.Heartbeat) []Answer
	// Partial says that Ask reaches only some processes. It is then no problem if a service has not
	// answered.
	Partial bool
	// AskReplicas returns an error or nil for each replica of the configuration. It may be nil.
	AskReplicas func(ctx context.Context, s *configuration.State) []error

	// Dir and Spell are for the commands in the advice, as in [health.Environment].
	Dir   string
	Spell func(command string) string
}

// Answer is what an agent with its services, or a process without an agent, says about itself.
type Answer struct {
	Host      cluster.HostID
	Name      string // "" if the name is not known
	Err       error  // why the host did not answer; nil if it did
	Version   string
	Services  []cluster.ServiceID // the services that have answered
	Processes []health.Process

	// Problems and Jobs let a custom Inquiry.Ask report problems that it has found with checks of
	// its own. They are added to the verdict as they are. ostor itself leaves them empty.
	Problems []health.Problem
	Jobs     map[string]health.Problem
}

// askAgainAfter is the pause before the second survey.
const askAgainAfter = time.Second

// Read surveys a store, and returns its health with the files that it has read. If a busy moment
// could explain a problem, it surveys the store again and returns that result.
func (q Inquiry) Read(ctx context.Context, fsys fsbackend.FS, now time.Time) (Health, Files, error) {
	begun := time.Now()
	s := &survey{Inquiry: q, fs: fsys}
	h, err := s.run(ctx, now, nil) // There is no earlier survey.
	if err != nil {
		return h, s.Files, err
	}
	isWorthRepeating := h.fleeting && !q.Partial && len(s.answers) > 0
	if !isWorthRepeating {
		return h, s.Files, nil
	}
	if pause.For(ctx, askAgainAfter) != nil {
		return h, s.Files, nil //nolint:nilerr // the first survey is a result too
	}
	again := &survey{Inquiry: q, fs: fsys}
	h, err = again.run(ctx, now.Add(time.Since(begun)), s)
	return h, again.Files, err
}

// survey is one pass over the mount and the processes.
type survey struct {
	Inquiry
	Files
	fs        fsbackend.FS
	facts     health.Facts
	answers   []Answer
	unmanaged int // the number of services that accept connections and have no agent
}

// run gathers the facts, and judges them. earlier is the previous survey of the same inquiry, or
// nil.
func (s *survey) run(ctx context.Context, now time.Time, earlier *survey) (Health, error) {
	begun := time.Now()
	s.facts = health.Facts{Now: now, Env: health.Environment{Supervisor: s.Supervisor, Dir: s.Dir, Spell: s.Spell}}
	if err := s.readFiles(); err != nil {
		return Health{}, err
	}

	// Gather the facts. The replicas of the configuration are asked meanwhile.
	var replicas sync.WaitGroup
	defer replicas.Wait()
	replicas.Go(func() { s.askReplicas(ctx) })
	if earlier != nil {
		recall(s.Hosts, earlier.Hosts)
	} else if err := ConfirmSilence(ctx, s.fs, s.Hosts, now, s.Wait); err != nil {
		return Health{}, err
	}
	findApart(s.Hosts)
	s.addHosts()
	s.addMove()
	s.addServers(ctx)
	s.addGateways()
	s.ask(ctx)
	s.findHandovers(now.Add(time.Since(begun)))
	backups, repairs := s.readRecords()
	replicas.Wait()
	if earlier != nil {
		s.keepReplicasThatAnswered(earlier)
	}

	// Judge the facts, and add what the status shows besides the verdict.
	h := healthOf(health.Judge(s.facts))
	h.Unmanaged = s.unmanaged
	h.Volumes = s.volumeIDs
	h.Backup = backups
	h.Repairs = repairs
	h.Versions = s.versions()
	for _, a := range s.answers {
		h.add(a.Problems...)
		for _, name := range slices.Sorted(maps.Keys(a.Jobs)) {
			h.add(a.Jobs[name])
		}
	}
	return h, nil
}

// askReplicas adds to the facts whether each replica of the configuration answers.
func (s *survey) askReplicas(ctx context.Context) {
	if s.AskReplicas == nil || len(s.wholePlan.Replicas) == 0 {
		return
	}
	for i, err := range s.AskReplicas(ctx, s.wholePlan) {
		r := s.wholePlan.Replicas[i]
		s.facts.Replicas = append(s.facts.Replicas, health.Replica{Host: r.Host, Address: r.Address, NoAnswer: err})
	}
}

// keepReplicasThatAnswered clears the error of each replica that has answered the earlier survey.
// So a replica counts as silent only if it has failed twice.
func (s *survey) keepReplicasThatAnswered(earlier *survey) {
	for i := range s.facts.Replicas {
		r := &s.facts.Replicas[i]
		// The replica has answered the earlier survey if that survey has an entry for it without an
		// error.
		if slices.Contains(earlier.facts.Replicas, health.Replica{Host: r.Host, Address: r.Address}) {
			r.NoAnswer = nil
		}
	}
}

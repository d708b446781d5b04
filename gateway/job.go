package gateway

import (
	"context"
	"slices"
	"time"

	"ostor/gateway/changes"
	"ostor/gateway/intent"
	"ostor/gateway/inventory"
	"ostor/internal/base/worker"
)

// The files job_*.go connect the background jobs with the gateway. A new job gets such a file, and
// a line in each function below. Package worker runs the jobs.

// jobs are the background jobs to which requests hand work. They accept work as soon as [New] has
// returned, but run only after [Serve] has started them.
type jobs struct {
	logs        logJob
	events      eventJob
	replication replicationJob
}

func (j *jobs) init(g *Gateway, o *Options) error {
	j.logs.init(g, o.LogEvery)
	j.replication.init(g, o.LocalTargets)
	return j.events.init(g, o)
}

// Changes returns the readers of the change queues for events and replication. [Serve] starts and
// closes them.
func (g *Gateway) Changes() []*changes.Reader { return g.jobs.readers() }

func (j *jobs) readers() []*changes.Reader {
	return []*changes.Reader{j.events.reader, j.replication.reader}
}

// startedJobs are all background jobs of a [Server].
type startedJobs struct {
	*jobs
	finisher    *intent.Finisher // finishes operations that other gateways left behind
	inventories *inventory.Runner
}

func (g *Gateway) startJobs() startedJobs {
	j := startedJobs{&g.jobs, intent.NewFinisher(g.intents, nil), g.newInventories()}
	j.finisher.Start()
	j.logs.Start()
	j.inventories.Start()
	for _, r := range j.readers() {
		r.Start()
	}
	return j
}

func (j startedJobs) status() []worker.Status {
	return slices.Concat(j.events.reader.Jobs(), j.replication.reader.Jobs(), j.logs.Jobs(), j.inventories.Jobs(),
		j.finisher.Jobs())
}

// reportTimeout is how long a stopping gateway goes on delivering the changes that wait in one
// queue, such as that of events. Other gateways deliver the rest.
const reportTimeout = time.Second

// stop ends the jobs. Until ctx ends, it delivers the waiting changes and the access logs.
func (j startedJobs) stop(ctx context.Context) {
	for _, r := range j.readers() {
		reporting, cancel := context.WithTimeout(ctx, reportTimeout)
		r.Close(reporting)
		cancel()
	}
	j.events.sender.Close()
	j.logs.Close(ctx)
	j.finisher.Close()
	j.inventories.Close()
}

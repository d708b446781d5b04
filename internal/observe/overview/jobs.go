package overview

import (
	"context"
	"slices"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/cluster"
	"ostor/internal/observe/jobs"
)

// jobsTimeout is how long Jobs waits for the hosts. It is below the 10 s after which the management
// API gives up on the mount.
const jobsTimeout = 8 * time.Second

// Jobs lists the background jobs of all hosts. It implements admin.Options.Jobs. Its calls may
// overlap.
func (d *Describer) Jobs(ctx context.Context) (admin.JobList, error) {
	ctx, cancel := context.WithTimeout(ctx, jobsTimeout)
	defer cancel()
	list, err := d.o.Processes.Jobs(ctx)
	all := admin.JobList{Jobs: []admin.Job{}, Silent: list.Silent}
	for _, j := range d.withOwnJobs(list.Jobs) {
		job := admin.Job{Name: j.Name, State: string(j.State), Host: j.Host.String(), HostName: j.HostName,
			Done: j.Progress.Done, Total: j.Progress.Total, Unit: j.Progress.Unit, Rounds: j.Rounds,
			Failures: j.Failures, LastSuccess: j.LastSuccess.UTC(), Next: j.Next.UTC(), LastError: j.LastError,
			LastErrorAt: j.LastErrorAt.UTC()}
		if j.Service != 0 {
			job.Service = j.Service.String()
			job.ServiceType = typeNames[j.Service.Type()]
		}
		all.Jobs = append(all.Jobs, job)
	}
	return all, err
}

// withOwnJobs adds the jobs of this process's gateway to a list, unless the list has jobs of a
// gateway on this host already.
func (d *Describer) withOwnJobs(others []jobs.Job) []jobs.Job {
	g := d.gateway.Load()
	if g == nil {
		return others
	}
	host := d.o.Host
	isOwn := func(j jobs.Job) bool { return j.Host == host && j.Service.Type() == cluster.TypeGateway }
	if slices.ContainsFunc(others, isOwn) {
		return others
	}
	name := d.o.HostName()
	for _, s := range g.Jobs() {
		others = append(others, jobs.Job{Host: host, HostName: name, Service: g.JobsID, Status: s})
	}
	slices.SortFunc(others, jobs.Compare)
	return others
}

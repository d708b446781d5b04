package worker

import (
	"context"
	"sync"
)

// Group is a set of jobs that are stopped together. The zero value is ready to use, and safe for
// concurrent use.
type Group struct {
	running sync.WaitGroup

	mu      sync.Mutex
	jobs    []*runner // append-only, so a copy of the slice can be read without the lock
	stopped bool
}

// Start runs a job until ctx ends or the group is stopped. After [Group.Stop], Start does nothing.
// The returned function stops only this job, and waits for it.
func (g *Group) Start(ctx context.Context, j Job) (stop func()) {
	r := &runner{Job: j, status: Status{Name: j.Name}}
	r.noteWait(j.First)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped {
		return func() {}
	}
	ctx, r.cancel = context.WithCancel(ctx)
	g.jobs = append(g.jobs, r)
	ended := make(chan struct{})
	g.running.Go(func() {
		defer close(ended)
		r.loop(ctx)
	})
	return func() {
		r.cancel()
		<-ended
	}
}

// Stop cancels the context of all jobs, and waits for them. It may be called again.
func (g *Group) Stop() {
	g.mu.Lock()
	g.stopped = true
	jobs := g.jobs
	g.mu.Unlock()
	for _, r := range jobs {
		r.cancel()
	}
	g.Wait()
}

// Wait returns when all jobs have ended.
func (g *Group) Wait() { g.running.Wait() }

// Status describes the jobs in the order of their start, including those that have ended.
func (g *Group) Status() []Status {
	g.mu.Lock()
	jobs := g.jobs
	g.mu.Unlock()
	all := make([]Status, len(jobs))
	for i, r := range jobs {
		all[i] = r.describe()
	}
	return all
}

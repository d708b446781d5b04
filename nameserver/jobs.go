package nameserver

import (
	"slices"

	"ostor/internal/base/worker"
)

// startJobs starts the background work. Each job is defined in the file of its topic.
func (s *Server) startJobs() {
	jobs := []worker.Job{s.garbageJob(), s.guardJob(), s.indexJob(), s.usageJob(), s.receiptJob()}
	if s.opts.Lifecycle != nil {
		jobs = append(jobs, s.lifecycleJob(), s.abandonedJob())
	}
	// Without Moves the server does not know the slot table, so it must not remove the entries of
	// any slot (invariant 6 of slots.go).
	if m := s.opts.Moves; m != nil {
		jobs = append(jobs, s.moveJob(), s.sweepJob())
		// Placement is 0 in a volume of release 0.1.0. That needs no balancing, because each of its
		// buckets uses all slots.
		if m.Placement != 0 {
			jobs = append(jobs, s.balanceJob())
		}
	}
	for _, j := range jobs {
		s.jobs.Start(s.run, j)
	}
}

// Jobs describes the background jobs.
func (s *Server) Jobs() []worker.Status {
	all := slices.Concat(s.jobs.Status(), s.records.member.Jobs())
	if s.copy != nil {
		all = append(all, s.copy.member.Jobs()...)
	}
	return all
}

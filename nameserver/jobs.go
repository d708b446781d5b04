package nameserver

import (
	"slices"

	"ostor/internal/base/worker"
)

// startJobs starts the background work. Each job stands in the file of its topic.
func (s *Server) startJobs() {
	jobs := []worker.Job{s.garbageJob(), s.guardJob(), s.indexJob(), s.usageJob(), s.receiptJob()}
	if s.opts.Lifecycle != nil {
		jobs = append(jobs, s.lifecycleJob(), s.abandonedJob())
	}
	if m := s.opts.Moves; m != nil { // otherwise it does not know the slot table (invariant 6 of slots.go)
		jobs = append(jobs, s.moveJob(), s.sweepJob())
		if m.Placement != 0 { // the buckets of a volume of 0.1.0 are spread already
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

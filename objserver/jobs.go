package objserver

import "ostor/internal/base/worker"

// startJobs starts the background jobs. Each job is defined in the file of its topic.
func (s *Server) startJobs() {
	if s.opts.JanitorEvery > 0 {
		s.jobs.Start(s.closing, s.janitorJob())
	}
	if s.opts.ScrubEvery > 0 {
		s.jobs.Start(s.closing, s.scrubJob())
	}
	if s.repairs.isOn() {
		s.jobs.Start(s.closing, s.repairs.job())
	}
	if s.opts.Names != nil && s.opts.OrphanEvery > 0 {
		s.jobs.Start(s.closing, s.orphanJob())
	}
}

// Jobs describes the background jobs.
func (s *Server) Jobs() []worker.Status { return s.jobs.Status() }

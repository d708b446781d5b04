package daemon

import (
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/fsbackend/store"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/health"
	"ostor/internal/health/report"
	"ostor/internal/observe/loglevel"
	"ostor/internal/observe/metrics"
)

// The functions in this file collect the facts that a process reports about itself to ostor status.

// processFacts adds the facts that every process has: its version, its failing jobs, its
// certificates, and the hazards of its mount.
func (e *Env) processFacts(p *health.Process) {
	p.Version = cli.Version()
	p.FailingJobs = append(p.FailingJobs, report.Failing(e.processJobs().Status())...)
	files := []struct{ setting, file string }{{"https-cert", e.Config.HTTPSCert}, {"tls-cert", e.Config.TLSCert}}
	for _, c := range files {
		if cert := metrics.ReadCertificate(c.file); cert != nil {
			p.Certificates = append(p.Certificates,
				health.Certificate{Setting: c.setting, Start: cert.NotBefore, End: cert.NotAfter})
		}
	}
	// A child of an agent leaves the mount's hazards out, because its agent reports them.
	if loglevel.IsChild() {
		return
	}
	for _, h := range e.verdict.Again().Hazards {
		if !e.accepts(h) {
			p.Hazards = append(p.Hazards, h.ID)
		}
	}
}

// serverFacts adds the facts about the name servers and object servers of this process.
func (m *Metrics) serverFacts(p *health.Process) {
	m.mu.Lock()
	services := m.services
	m.mu.Unlock()
	for _, s := range services {
		p.Stores = append(p.Stores, storeFacts(s.ID, s.storeStats()))
		p.FailingJobs = append(p.FailingJobs, report.Failing(s.Jobs())...)
	}
}

func storeFacts(id cluster.ServiceID, s store.Stats) health.Store {
	return health.Store{Service: id, Damaged: s.Damaged || s.Tree.Damaged, Failed: s.Failed, Full: s.NoSpace}
}

// gatewayFacts returns a function that adds the facts about a gateway: its connectivity, a missing
// cluster key, the services for which it holds requests, and its failing jobs.
func (e *Env) gatewayFacts(g *Gateway, t *discovery.Topology, key *keyPresence) func(*health.Process) {
	return func(p *health.Process) {
		p.Gateway = &health.Gateway{ID: gatewayID(e.Host.ID, 0), CutOff: t.Connectivity() != discovery.Connected,
			KeyMissing: key.isMissing()}
		for id, requests := range g.handler.Held() {
			if requests > 0 {
				p.Gateway.Await(id)
			}
		}
		p.FailingJobs = append(p.FailingJobs, report.Failing(g.Jobs())...)
	}
}

// agentFacts returns a function that adds the facts about an agent. If the operator accepts an
// unsafe mount, the facts do not say that the mount hides the overwrites of other hosts.
func (e *Env) agentFacts(a *agent.Agent) func(*health.Process) {
	return func(p *health.Process) {
		p.Agent = new(a.Facts())
		if e.Config.AcceptUnsafeMount {
			p.Agent.HidesOverwrites = false
		}
	}
}

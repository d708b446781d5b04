package health

import (
	"fmt"
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/text/parse"
)

var storeDamaged = Row[shared[Store]]{
	Info: Info{ID: "store-damaged", State: Down, Meaning: "A server has met a damaged page of its tables."},
	Find: storesThat(func(s Store) bool { return s.Damaged }),
	Report: func(f *Facts, s shared[Store]) Finding {
		return Finding{What: f.serviceOf(s) + " has a damaged page: requests for its keys fail", Hosts: s.hosts,
			Advice: "restore a name server (its id begins with 08) from a backup, or rebuild an object server (its " +
				"id begins with 10). docs/reference/repair.md has the steps"}
	},
}

var storeFailed = Row[shared[Store]]{
	Info: Info{ID: "store-failed", State: Down, Fleeting: true,
		Meaning: "A server has stopped after a failed write or sync."},
	Find: storesThat(func(s Store) bool { return s.Failed }),
	Report: func(f *Facts, s shared[Store]) Finding {
		return Finding{What: f.serviceOf(s) + " has stopped answering, because it could not write to its files",
			Advice: "repair the file system. For the error, see " + f.Env.Supervisor.Log(f.onlyName(s.hosts)),
			Hosts:  s.hosts}
	},
}

var certificateEnds = Row[shared[Certificate]]{
	Info: Info{ID: "certificate-ends", State: Degraded, MayBeDown: true,
		Meaning: "A certificate has ended, or ends within 14 days and within a third of its lifetime."},
	Find: func(f *Facts) []shared[Certificate] {
		return reported(f, func(_ *Host, p *Process) []Certificate {
			return where(p.Certificates, func(c Certificate) bool { return c.End.Sub(f.Now) < c.warning() })
		})
	},
	Report: func(f *Facts, c shared[Certificate]) Finding {
		return Finding{Cause: c.cause.Setting, Hosts: c.hosts, Down: c.cause.End.Before(f.Now),
			What: "the certificate of " + f.SomeHosts(c.hosts) + " is valid only until " + localTime(c.cause.End),
			Advice: "put a new certificate into the file that the setting " + c.cause.Setting + " names. No restart " +
				"is needed"}
	},
}

var clusterKeyMissing = Row[[]cluster.HostID]{
	Info: Info{ID: "cluster-key-missing", State: Degraded, Meaning: "The cluster key is missing or damaged."},
	Find: gatewaysThat(func(_ *Facts, _ *Host, g *Gateway) bool { return g.KeyMissing }),
	Report: func(f *Facts, hosts []cluster.HostID) Finding {
		return Finding{Hosts: hosts,
			What: "the cluster key is missing or damaged for " + f.SomeHosts(hosts) + ": no gateway can start there",
			Advice: "put a copy back before ostor restarts. The file is control/cluster.key in " + f.Env.store() +
				", and docs/reference/repair.md says where to find a copy"}
	},
}

var gatewayCutOff = Row[[]cluster.HostID]{
	Info: Info{ID: "gateway-cut-off", State: Unknown, Fleeting: true, Symptom: true,
		Meaning: "Gateways can't reach the storage or the servers."},
	Find: gatewaysThat(func(f *Facts, h *Host, g *Gateway) bool { return g.CutOff && !f.hasBrokenLink(h.ID) }),
	Report: func(f *Facts, hosts []cluster.HostID) Finding {
		return Finding{What: "the gateway on " + f.SomeHosts(hosts) + " can't reach the storage or the servers",
			Advice: "check the mount and the network there", Hosts: hosts}
	},
}

var requestsHeld = Row[[]cluster.HostID]{
	Info: Info{ID: "requests-held", State: Unknown, Fleeting: true, Symptom: true,
		Meaning: "Gateways hold requests, and neither a handover nor a broken link explains it."},
	Find: gatewaysThat(func(f *Facts, h *Host, g *Gateway) bool {
		isUnexplained := func(id cluster.ServiceID) bool { return !f.explainsWait(h, id) }
		return g.AwaitsMount || slices.ContainsFunc(g.Awaited, isUnexplained)
	}),
	Report: func(f *Facts, hosts []cluster.HostID) Finding {
		return Finding{Hosts: hosts,
			What: "the gateway on " + f.SomeHosts(hosts) + " holds requests, because a server or the file system " +
				"does not answer",
			Advice: "wait for 40 s, because a service may be moving to another host. If the problem stays, check the " +
				"mount and the network of that host. Between the hosts, all TCP ports must be open"}
	},
}

// explainsWait reports whether there is a known reason why a gateway on host h waits for the
// service id: a move of slots, a handover, or a broken network link.
func (f *Facts) explainsWait(h *Host, id cluster.ServiceID) bool {
	// A gateway waits for a volume while slots move between name servers, which is routine.
	if id.Type() == cluster.TypeVolume {
		return true
	}
	at := slices.IndexFunc(f.Services, func(s *Service) bool { return s.ID == id })
	if at < 0 {
		return false
	}
	s := f.Services[at]
	// After a recent handover the server may serve again already, and the gateway is about to find
	// it.
	if f.isRecent(s.Released, HandoverLimit) {
		return true
	}
	return f.hasBrokenLink(h.ID) && f.hasBrokenLink(s.Host)
}

// storesThat returns a function for Row.Find that finds the servers whose storage engine meets a
// condition.
func storesThat(holds func(Store) bool) func(*Facts) []shared[Store] {
	return func(f *Facts) []shared[Store] {
		return reported(f, func(_ *Host, p *Process) []Store { return where(p.Stores, holds) })
	}
}

// gatewaysThat returns a function for Row.Find. That function finds at most one cause: the list of
// all hosts with a gateway that meets a condition.
func gatewaysThat(holds func(*Facts, *Host, *Gateway) bool) func(*Facts) [][]cluster.HostID {
	return func(f *Facts) [][]cluster.HostID {
		return allOf(f.hostsWhere(func(h *Host, p *Process) bool { return p.Gateway != nil && holds(f, h, p.Gateway) }))
	}
}

// serviceOf names the server of a storage engine, as in "service ID on host host1".
func (f *Facts) serviceOf(s shared[Store]) string {
	return fmt.Sprintf("service %s on %s", s.cause.Service, f.SomeHosts(s.hosts))
}

// warning returns how long before its expiry a certificate becomes a problem. The alert for
// Prometheus uses the same rule. The time is 14 days, but at most a third of the lifetime, because
// tools renew a short-lived certificate only when that third is left.
func (c Certificate) warning() time.Duration {
	lifetime := max(c.End.Sub(c.Start), 0)
	return min(14*parse.Day, lifetime/3)
}

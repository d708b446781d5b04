package health

import (
	"fmt"

	"ostor/internal/cluster"
	"ostor/internal/mounts"
)

var mountUnsafe = Row[shared[string]]{
	Info: Info{ID: "mount-unsafe", State: Degraded,
		Meaning: "A mount has a type or an option that is known not to be safe."},
	Find: func(f *Facts) []shared[string] {
		return reported(f, func(_ *Host, p *Process) []string { return p.Hazards })
	},
	Report: func(f *Facts, id shared[string]) Finding {
		finding := Finding{What: "the mount of " + f.SomeHosts(id.hosts) + " is not safe", Cause: id.cause,
			Hosts: id.hosts}
		host := f.onlyName(id.hosts)
		hazard, known := mounts.HazardByID(id.cause)
		// If this version of ostor does not know the hazard, the host runs a newer version. The
		// host's log then explains the hazard.
		if !known {
			finding.Advice = "for the cause, see " + f.Env.Supervisor.Log(host)
			return finding
		}
		finding.What = fmt.Sprintf("%s: %s", finding.What, hazard)
		finding.Advice = hazard.Remedy + ". To accept the risk instead, " + f.Env.acceptMount(host)
		return finding
	},
}

var mountLateNames = Row[[]cluster.HostID]{
	Info: Info{ID: "mount-late-names", State: Degraded, Meaning: "A mount shows the new files of other hosts late."},
	Find: agentsThat(func(a *Agent) bool { return a.LateNames }),
	Report: func(f *Facts, hosts []cluster.HostID) Finding {
		return Finding{Hosts: hosts,
			What: "the mount of " + f.SomeHosts(hosts) + " shows the new files of other hosts late, so a service " +
				"could get two owners",
			Advice: "mount the file system on every host without a cache of names and listings. " +
				"docs/file-systems.md has the options"}
	},
}

var mountHidesOverwrites = Row[[]cluster.HostID]{
	Info: Info{ID: "mount-hides-overwrites", State: Degraded,
		Meaning: "A mount keeps showing old bytes of a file that another host has overwritten."},
	Find: agentsThat(func(a *Agent) bool { return a.HidesOverwrites }),
	Report: func(f *Facts, hosts []cluster.HostID) Finding {
		return Finding{Hosts: hosts,
			What: "the mount of " + f.SomeHosts(hosts) + " does not show what other hosts overwrite, so takeovers " +
				"may fail",
			Advice: "mount the file system with the options in docs/file-systems.md, and restart the agent. To " +
				"accept the risk instead, " + f.Env.acceptMount(f.onlyName(hosts))}
	},
}

// agentsThat returns a function for Row.Find. That function finds at most one cause: the list of
// all hosts whose agent meets a condition.
func agentsThat(holds func(*Agent) bool) func(*Facts) [][]cluster.HostID {
	return func(f *Facts) [][]cluster.HostID {
		return allOf(f.hostsWhere(func(_ *Host, p *Process) bool { return p.Agent != nil && holds(p.Agent) }))
	}
}

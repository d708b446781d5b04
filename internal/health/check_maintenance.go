package health

import (
	"slices"

	"ostor/internal/cluster"
)

var hostMaintenance = Row[*Host]{
	Info: Info{ID: "host-maintenance", State: Noted, Meaning: "An operator has announced maintenance of a host."},
	Find: func(f *Facts) []*Host {
		// Skip a host if its maintenance has turned one of its problems into a note. That note
		// mentions the maintenance already.
		return where(f.Hosts, func(h *Host) bool { return f.inMaintenance(h.ID) && !f.found.muted[h.ID] })
	},
	Report: func(f *Facts, h *Host) Finding {
		return Finding{What: f.maintenanceOf(h.ID), Advice: f.endMaintenance(h.ID), Hosts: []cluster.HostID{h.ID}}
	},
}

func (f *Facts) inMaintenance(host cluster.HostID) bool { return f.Now.Before(f.Maintenance[host]) }

// isMuted reports whether maintenance turns a problem of some hosts into a note. That needs all of
// these hosts to be in maintenance, and clients to be unaffected.
func (f *Facts) isMuted(p Problem, hosts []cluster.HostID) bool {
	if p.Down || len(hosts) == 0 {
		return false
	}
	allInMaintenance := len(where(hosts, f.inMaintenance)) == len(hosts)
	if !allInMaintenance {
		return false
	}
	if !p.Unknown {
		return true
	}

	// The state of the hosts is unknown. That cannot affect clients if the hosts run no servers,
	// and a gateway serves on another host.
	isThere := func(s *Service) bool { return slices.Contains(hosts, s.Host) }
	servesElsewhere := func(g *Service) bool { return g.Condition == Serving && !isThere(g) }
	return !slices.ContainsFunc(f.servers(), isThere) && slices.ContainsFunc(f.gateways(), servesElsewhere)
}

// mute turns a problem of hosts in maintenance into a note. It records that the note mentions the
// maintenance of the first host, so that this host gets no further note about it.
func (f *Facts) mute(p Problem, hosts []cluster.HostID) Note {
	host := hosts[0]
	f.found.muted[host] = true
	return Note{ID: p.ID, What: f.maintenanceOf(host) + ": " + p.What, Advice: f.endMaintenance(host), Host: p.Host}
}

// maintenanceOf returns the words that say until when a host is in maintenance.
func (f *Facts) maintenanceOf(host cluster.HostID) string {
	return "host " + f.Name(host) + " is in maintenance until " + localTime(f.Maintenance[host])
}

// endMaintenance returns the advice on how to end the maintenance of a host.
func (f *Facts) endMaintenance(host cluster.HostID) string {
	return "when the work is done, run " + f.maintenanceCommand(host, "--end")
}

// maintenanceCommand returns the command line of ostor cluster maintenance for a host, with some
// flags.
func (f *Facts) maintenanceCommand(host cluster.HostID, flags ...string) string {
	return f.clusterCommand("ostor cluster maintenance", append([]string{f.Name(host)}, flags...)...)
}

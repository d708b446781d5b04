package health

import (
	"slices"
	"strings"

	"ostor/internal/cluster"
)

var hostCutOff = Row[*Host]{
	Info: Info{ID: "host-cut-off", State: Degraded, MayBeDown: true, Blame: Out,
		Meaning: "A host has lost the network, and hands its servers over."},
	Find: hostsThat(func(h *Host) bool { return h.CutOff && h.Apart }),
	Report: func(f *Facts, h *Host) Finding {
		return h.finding("host "+f.Name(h.ID)+" is cut off from the network, so the other hosts take its services over",
			"repair its network. Until then, take the host out of the load balancer, because its gateways answer "+
				"every request with 503")
	},
}

var hostApart = Row[[]*Host]{
	Info: Info{ID: "host-apart", State: Degraded, MayBeDown: true, Blame: Out, Fleeting: true,
		Meaning: "Hosts can't reach most of the other hosts, and have not given their servers up."},
	Find: func(f *Facts) [][]*Host {
		return allOf(where(f.Hosts, func(h *Host) bool { return h.Apart && f.isBlameless(h.ID) }))
	},
	Report: func(f *Facts, hosts []*Host) Finding {
		finding := Finding{Advice: "repair the network. If only one host is affected and the repair takes time, " +
			"stop its agent, so that the other hosts take its services over"}
		for _, h := range hosts {
			finding.Hosts = append(finding.Hosts, h.ID)
		}
		finding.What = f.SomeHosts(finding.Hosts) + " can't reach most of the other hosts"
		return finding
	},
}

var hostLocalOnly = Row[*Host]{
	Info: Info{ID: "host-local-only", State: Degraded, Blame: Impaired,
		Meaning: "The agent of a host has no network address, although there are other hosts."},
	Find: hostsThat(func(h *Host) bool { return len(h.NeverReached) > 0 && h.hasOnlySockets() }),
	Report: func(f *Facts, h *Host) Finding {
		return h.finding("host "+f.Name(h.ID)+" can't be reached by other hosts: its agent has no network address",
			"add the host to the cluster: see "+f.Env.Command("ostor cluster join --help")+". If you start its "+
				"agent by hand, give it certificates and --rpc ADDRESS:2530")
	},
}

var hostNeverReached = Row[*Host]{
	Info: Info{ID: "host-never-reached", State: Degraded, Blame: Impaired,
		Meaning: "A host has not reached some other hosts since its agent began."},
	Find: func(f *Facts) []*Host {
		return where(f.Hosts, func(h *Host) bool { return slices.ContainsFunc(h.NeverReached, f.shouldAnswer) })
	},
	Report: func(f *Facts, h *Host) Finding {
		others := f.SomeHosts(where(h.NeverReached, f.shouldAnswer))
		return h.finding("host "+f.Name(h.ID)+" has never reached "+others,
			"open all TCP ports between the hosts. Check their addresses and certificates too, as "+
				f.Env.Command("ostor ctl add-host --help")+" describes. If some hosts still run ostor 0.1.0, stop "+
				"ostor on all hosts, then start the new version")
	},
}

// link is a broken network connection between two hosts: the first can't reach the second.
type link struct{ from, to cluster.HostID }

// linkBroken reports two hosts that can't reach each other. It blames neither of them, so that the
// later check hostNoAnswer can still report a host that has just died.
var linkBroken = Row[link]{
	Info: Info{ID: "link-broken", State: Degraded,
		Meaning: "Two hosts can't reach each other. Clients can use all data through the other hosts."},
	Find: (*Facts).brokenLinks,
	Report: func(f *Facts, l link) Finding {
		finding := Finding{What: "host " + f.Name(l.from) + " can't reach host " + f.Name(l.to),
			Advice: "check the network and the firewall between them. Until then, requests at their gateways can " +
				"wait or fail, so send clients to the other hosts",
			Hosts: []cluster.HostID{l.from, l.to}}
		if inMaintenance := where(finding.Hosts, f.inMaintenance); len(inMaintenance) > 0 {
			// If one of the two hosts is in maintenance, that explains the broken link. So name
			// only that host, which turns the finding into a note.
			finding.Hosts = inMaintenance
		}
		return finding
	},
}

// brokenLinks returns the pairs of hosts that can't reach each other. Each pair appears once, even
// if both hosts report it.
func (f *Facts) brokenLinks() (links []link) {
	for _, h := range f.Hosts {
		if !f.shouldAnswer(h.ID) {
			continue
		}
		for _, other := range where(h.Unreachable, f.shouldAnswer) {
			if !slices.Contains(links, link{from: other, to: h.ID}) {
				links = append(links, link{from: h.ID, to: other})
			}
		}
	}
	return links
}

// shouldAnswer reports whether a host should be reachable: its agent runs, and it reaches most
// other hosts. For any other host, an earlier check explains why it can't be reached.
func (f *Facts) shouldAnswer(id cluster.HostID) bool {
	h := f.Host(id)
	return h != nil && h.Agent == Running && !h.Apart
}

// hasBrokenLink reports whether a host is one of two working hosts that can't reach each other.
func (f *Facts) hasBrokenLink(id cluster.HostID) bool {
	return slices.ContainsFunc(f.brokenLinks(), func(l link) bool { return l.from == id || l.to == id })
}

// livesBehindBrokenLink reports whether a broken network link explains that a host does not answer.
// Only the host's own report of the broken link counts, because that report shows that the host was
// still alive after the link broke.
func (f *Facts) livesBehindBrokenLink(h *Host) bool {
	return f.shouldAnswer(h.ID) && slices.ContainsFunc(h.Unreachable, f.shouldAnswer)
}

// hasOnlySockets reports whether the agent of the host listens only on unix sockets.
func (h *Host) hasOnlySockets() bool {
	isNetwork := func(address string) bool { return !strings.HasPrefix(address, "unix:") }
	return len(h.Addresses) > 0 && !slices.ContainsFunc(h.Addresses, isNetwork)
}

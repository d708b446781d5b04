package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ostor/internal/cluster"
)

// shownNames is the most hosts or services that a problem lists by name.
const shownNames = 3

// listOf joins up to shownNames names with commas, and shortens a longer list with "...".
func listOf(names []string) string {
	if len(names) > shownNames {
		return strings.Join(names[:shownNames], ", ") + ", ..."
	}
	return strings.Join(names, ", ")
}

// SomeHosts names a few hosts and counts the others, as in "the hosts host1, host2".
func (f *Facts) SomeHosts(ids []cluster.HostID) string {
	var names []string
	for _, id := range ids {
		if name := f.Name(id); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	switch {
	case len(names) == 1:
		return "host " + names[0]
	case len(names) <= shownNames:
		return "the hosts " + listOf(names)
	}
	return fmt.Sprintf("%d hosts (%s)", len(names), listOf(names))
}

// onlyName returns the name of the host if ids has exactly one. Otherwise, or if the name is not
// known, it returns "".
func (f *Facts) onlyName(ids []cluster.HostID) string {
	if len(ids) != 1 {
		return ""
	}
	return f.Names[ids[0]]
}

// onHosts returns preposition followed by the hosts of some services, or "" if no host is known.
func (f *Facts) onHosts(preposition string, services []*Service) string {
	hosts := hostsOf(services)
	if len(hosts) == 0 {
		return ""
	}
	return preposition + f.SomeHosts(hosts)
}

// hostsOf returns the known hosts of some services, without duplicates.
func hostsOf(services []*Service) (hosts []cluster.HostID) {
	for _, s := range services {
		if s.Host != 0 && !slices.Contains(hosts, s.Host) {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}

// plural names some services, as in "gateway 8000000000000001" or "2 gateways (8000000000000001,
// 8000000000000002)".
func plural(ids []cluster.ServiceID, noun string) string {
	if len(ids) == 1 {
		return fmt.Sprintf("%s %s", noun, ids[0])
	}
	var names []string
	for _, id := range ids {
		names = append(names, id.String())
	}
	return fmt.Sprintf("%d %ss (%s)", len(ids), noun, listOf(names))
}

// someServices names some services, as in "gateway ID" or "2 gateways (ID, ID)".
func someServices(services []*Service, noun string) string {
	var ids []cluster.ServiceID
	for _, s := range services {
		ids = append(ids, s.ID)
	}
	return plural(ids, noun)
}

// servicesAre begins a sentence about some services, as in "gateway ID is" or "2 gateways (ID, ID)
// are".
func servicesAre(services []*Service, noun string) string {
	if len(services) == 1 {
		return someServices(services, noun) + " is"
	}
	return someServices(services, noun) + " are"
}

// localTime formats a time in the same way as the other lines of the status.
func localTime(t time.Time) string { return t.Local().Format(time.DateTime) }

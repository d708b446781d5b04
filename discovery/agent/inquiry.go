package agent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
)

// Inquiry says how to find the health of a cluster. The files on the mount are some seconds old, so
// only an inquiry that asks the processes too can promise that all is well.
type Inquiry struct {
	Supervisor Supervisor
	// Wait is how long a host that seems to be silent may take for its next heartbeat.
	Wait time.Duration
	// Ask asks the agents of some hosts. Without hosts it asks the processes of the services. It
	// must return within seconds. nil = only the mount counts.
	Ask func(ctx context.Context, hosts []discovery.Heartbeat) []Answer
	// Partial says that Ask reaches only some processes, so that the others are not missed.
	Partial bool
	// AskReplicas returns an error or nil for each replica of the configuration. It may be nil.
	AskReplicas func(ctx context.Context, s *configuration.State) []error
}

// Answer is what an agent with its services, or a process without an agent, says about itself.
type Answer struct {
	Host     cluster.HostID
	Name     string // "" = not known
	Err      error  // it did not answer
	Version  string
	Services []cluster.ServiceID // that have answered
	Problems []Problem
	Jobs     map[string]Problem // the failing ones, by name
}

// HostVersion is the version of ostor that runs on a host.
type HostVersion struct {
	ID      cluster.HostID `json:"host_id"`
	Name    string         `json:"hostname"`
	Version string         `json:"version"` // "unknown" if the host can't be asked
}

// Health is ReadHealth with the answers of the processes.
func (q Inquiry) Health(ctx context.Context, fsys fsbackend.FS, now time.Time) (Health, error) {
	h, _, err := q.read(ctx, fsys, now)
	return h, err
}

// askAgainAfter is the pause before the second question.
const askAgainAfter = time.Second

// ask returns the answers of the hosts that seem to work. If something is wrong with them, it asks
// again and returns these answers: a handover or a busy moment is no problem.
func (q Inquiry) ask(ctx context.Context, h *Health, hosts []*hostHealth) []Answer {
	var beats []discovery.Heartbeat
	for _, host := range hosts {
		if host.works() && len(host.Addresses) > 0 {
			beat := host.Heartbeat
			beat.Hostname = h.names[host.Host] // so that all problems call a host by one name
			beats = append(beats, beat)
		}
	}
	if q.Ask == nil || len(beats) == 0 && h.Unmanaged == 0 { // nothing runs
		return nil
	}
	answers := q.Ask(ctx, beats)
	doubt := slices.ContainsFunc(answers, func(a Answer) bool {
		return a.Err != nil || len(a.Problems)+len(a.Jobs) > 0
	})
	if !q.Partial && (doubt || len(h.mute(answers)) > 0) && pause.For(ctx, askAgainAfter) == nil {
		return q.Ask(ctx, beats)
	}
	return answers
}

// mute returns the services that count as working, but are in no answer.
func (h *Health) mute(answers []Answer) (ids []cluster.ServiceID) {
	answered := map[cluster.ServiceID]bool{}
	for _, a := range answers {
		for _, id := range a.Services {
			answered[id] = true
		}
	}
	for id := range h.working {
		if !answered[id] {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// checkSilence stops counting the hosts and services as working that could not be asked.
func (h *Health) checkSilence(answers []Answer) {
	silent := map[cluster.HostID]bool{}
	for _, a := range answers {
		if a.Err == nil {
			continue
		}
		silent[a.Host] = true
		if h.wellHosts[a.Host] {
			h.Hosts.Well--
		}
		name := h.hostName(a.Host)
		h.addUnknown(fmt.Sprintf("host %s does not answer: %v", name, a.Err),
			"run this command again in 30 s. If the host is down, other hosts have taken over by then. If it runs, "+
				"check the network, and give this command the same tls-cert, tls-key and tls-ca as the agents. If "+
				"ostor hangs there, "+h.supervisor.restart(name))
	}
	var ids []cluster.ServiceID
	for _, id := range h.mute(answers) {
		h.countOf(id).Well--
		if !silent[h.working[id]] {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return
	}
	advice := "wait a minute, because the agent restarts a service that hangs. If the problem stays, look for the " +
		"cause in " + h.supervisor.Log(h.names[h.working[ids[0]]])
	if h.Unmanaged > 0 {
		advice = "run this command on the host where ostor runs, as the same user and with the same TLS settings. " +
			"If there is still no answer, " + h.supervisor.restart("")
	}
	h.addUnknown("no answer from "+plural(ids, "service")+h.onHosts(" on ", ids, h.working), advice)
}

// checkAnswers adds what the processes report. Many jobs fail while data is away, and others have
// a problem of their own: both would only hide the cause.
func (h *Health) checkAnswers(answers []Answer) {
	causeKnown := h.State() == Down || h.State() == Unknown
	for _, a := range answers {
		for _, p := range a.Problems {
			if !p.Unknown || !causeKnown {
				h.addOnce(p)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(a.Jobs)) {
			if !causeKnown && !h.explained[name] {
				h.addOnce(a.Jobs[name])
			}
		}
	}
}

// addOnce adds a problem, unless another process of the same host has reported it.
func (h *Health) addOnce(p Problem) {
	if !slices.Contains(h.Problems, p) {
		h.Problems = append(h.Problems, p)
	}
}

// listVersions notes the version of each host, also of those that should run and don't.
func (h *Health) listVersions(rows []HostRow, answers []Answer) {
	versions := map[cluster.HostID]string{}
	for _, r := range rows {
		versions[r.Host] = Unknown
	}
	for _, a := range answers {
		versions[a.Host] = cmp.Or(a.Version, Unknown)
	}
	for id, version := range versions {
		h.Versions = append(h.Versions, HostVersion{id, h.hostName(id), version})
	}
	slices.SortFunc(h.Versions, func(a, b HostVersion) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
}

// checkReplicas adds the replicas of the configuration that do not answer. errs has an entry for
// each replica. The problem of a silent host has the advice for its replica.
func (h *Health) checkReplicas(replicas []configuration.Replica, errs []error, hosts []*hostHealth) {
	failed := 0
	for i, err := range errs {
		if err == nil {
			continue
		}
		failed++
		r := replicas[i]
		if !slices.ContainsFunc(hosts, func(host *hostHealth) bool { return host.Host == r.Host && !host.works() }) {
			gone := "If the replica is gone for good, run ostor ctl leave " + r.Address
			if name := h.names[r.Host]; name != "" {
				gone = "If the host is gone for good, run ostor cluster remove " + name
			}
			h.add(false, fmt.Sprintf("the replica of the configuration on %s does not answer",
				cmp.Or(h.names[r.Host], r.Address)),
				"on that host, run systemctl restart ostor-cfgd. "+gone)
		}
	}
	if failed > 0 && 2*failed >= len(errs) {
		h.add(false, "the configuration can't be changed: too few of its replicas answer",
			"start ostor-cfgd again on the hosts of the replicas. Clients are not affected meanwhile, and hosts "+
				"still take over from each other. If the replicas are gone for good, see ostor ctl "+
				"rebuild-config --help")
	}
}

// hostName returns the name of a host, or its id if that is all that is known.
func (h *Health) hostName(id cluster.HostID) string { return cmp.Or(h.names[id], id.String()) }

// hostNames names a few hosts.
func (h *Health) hostNames(ids []cluster.HostID) string {
	var names []string
	for _, id := range ids {
		names = append(names, h.hostName(id))
	}
	slices.Sort(names)
	return someHosts(slices.Compact(names))
}

// onHosts returns a preposition with the hosts of some services, "" if none is known.
func (h *Health) onHosts(preposition string, ids []cluster.ServiceID, of map[cluster.ServiceID]cluster.HostID) string {
	var hosts []cluster.HostID
	for _, id := range ids {
		if of[id] != 0 {
			hosts = append(hosts, of[id])
		}
	}
	if len(hosts) == 0 {
		return ""
	}
	return preposition + h.hostNames(hosts)
}

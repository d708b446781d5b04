package health

import (
	"slices"
	"strings"

	"ostor/internal/cluster"
)

// Count says how many things of one kind work, and how many there are.
type Count struct {
	Well int `json:"well"`
	All  int `json:"all"`
}

// Verdict is the result of all checks.
type Verdict struct {
	Problems []Problem // the worst first
	Notes    []Note

	Hosts, Names, Objects, Gateways Count

	// Excused are the hosts that may be down, because they restart or are in maintenance.
	Excused []Excuse
	// Fleeting says that a problem may be gone in a moment, so that it is worthwhile to gather the
	// facts again.
	Fleeting bool
}

// Excuse says why a host may be down without being a problem.
type Excuse struct {
	Host cluster.HostID
	Name string
	By   ID // the check that excuses the host
}

// found records what the earlier checks have found, for the checks that follow.
type found struct {
	blamed map[cluster.HostID]Info // the first check that has blamed each host
	muted  map[cluster.HostID]bool // maintenance has turned a problem of the host into a note
	ids    map[ID]bool             // the checks that have found something
}

// Judge runs all checks.
func Judge(facts Facts) Verdict { return judge(&facts, Checks) }

// judge runs some checks in their order. It skips the checks for symptoms once the store is known
// to be down, or its state is unknown.
func judge(f *Facts, checks []Check) Verdict {
	var v Verdict
	f.found = found{blamed: map[cluster.HostID]Info{}, muted: map[cluster.HostID]bool{}, ids: map[ID]bool{}}
	for _, check := range checks {
		info := check.About()
		state := StateOf(v.Problems)
		hasKnownCause := state == Down || state == Unknown
		if info.Symptom && hasKnownCause {
			continue
		}
		for _, finding := range check.findings(f) {
			v.add(f, info, finding)
		}
	}
	Sort(v.Problems)
	v.count(f)
	return v
}

// add adds a finding to the verdict, as a problem or as a note. It drops a finding that blames only
// hosts that an earlier check has blamed.
func (v *Verdict) add(f *Facts, info Info, finding Finding) {
	// To blame a host is to say that it does not work. Record this check as the first to blame each
	// of the finding's hosts that no check has blamed yet.
	if info.Blame != NoBlame {
		if !slices.ContainsFunc(finding.Hosts, f.isBlameless) {
			return
		}
		for _, host := range where(finding.Hosts, f.isBlameless) {
			f.found.blamed[host] = info
		}
	}
	f.found.ids[info.ID] = true
	// If the hosts are out of action, say which of their services are unavailable to clients.
	if info.Blame == Out && info.State != Noted {
		f.addOutage(&finding)
	}

	p := info.problem(finding)
	if len(finding.Hosts) == 1 {
		p.Host = f.Name(finding.Hosts[0])
	}
	switch {
	case info.State == Noted:
		v.Notes = append(v.Notes, Note{ID: p.ID, What: p.What, Advice: p.Advice, Host: p.Host})
	case f.isMuted(p, finding.Hosts):
		// The hosts are in maintenance and clients are unaffected, so the problem is only a note.
		v.Notes = append(v.Notes, f.mute(p, finding.Hosts))
	// Add each problem only once, although several processes of a host can report it.
	case !slices.Contains(v.Problems, p):
		v.Problems = append(v.Problems, p)
		// A fleeting problem may be only a busy moment, so the facts are worth gathering again.
		v.Fleeting = v.Fleeting || info.Fleeting
	}
}

// problem turns a finding of the check into a Problem.
func (i Info) problem(finding Finding) Problem {
	down := i.State == Down || finding.Down
	return Problem{ID: i.ID, Cause: finding.Cause, What: finding.What, Advice: finding.Advice, Down: down,
		Unknown: i.State == Unknown && !down}
}

// addOutage extends a finding about hosts: it adds a text about the services on these hosts that
// clients cannot use. If there are such services, the finding becomes Down.
func (f *Facts) addOutage(finding *Finding) {
	isThere := func(s *Service) bool { return slices.Contains(finding.Hosts, s.Host) }
	parts := []string{finding.What}
	if servers := where(f.missedServers(), isThere); len(servers) > 0 {
		parts = append(parts, unavailable(servers))
		finding.Down = true
	}
	if f.hasNoGateway() && slices.ContainsFunc(f.gateways(), isThere) {
		parts = append(parts, "no gateway serves, so S3 clients can't connect")
		finding.Down = true
	}
	finding.What = strings.Join(parts, "; ")
}

// isBlameless reports whether no check so far has found that the host does not work.
func (f *Facts) isBlameless(host cluster.HostID) bool { return f.found.blamed[host].Blame == NoBlame }

// isOut reports whether an earlier problem or note says that a host is out of action. That finding
// also covers the host's gateways and its replica of the configuration.
func (f *Facts) isOut(host cluster.HostID) bool { return f.found.blamed[host].Blame == Out }

// isOutByFault reports whether an earlier problem, and not just a note, already says which of a
// host's services are unavailable to clients.
func (f *Facts) isOutByFault(host cluster.HostID) bool {
	return f.isOut(host) && f.found.blamed[host].State != Noted
}

// hasFound reports whether any of the given checks, which must have run earlier, has found
// something.
func (f *Facts) hasFound(checks ...Check) bool {
	return slices.ContainsFunc(checks, func(c Check) bool { return f.found.ids[c.About().ID] })
}

// count counts the working hosts and services. It also lists the hosts that may be down, because
// they restart or are in maintenance.
func (v *Verdict) count(f *Facts) {
	for _, h := range f.Hosts {
		if h.isCounted() {
			// A host works if no check has blamed it for a problem.
			v.Hosts.add(f.isBlameless(h.ID))
		}
		switch {
		case f.inMaintenance(h.ID):
			v.Excused = append(v.Excused, Excuse{Host: h.ID, Name: f.Name(h.ID), By: hostMaintenance.ID})
		case f.found.blamed[h.ID].ID == hostRestarts.ID:
			// The first check that has blamed the host says that it restarts.
			v.Excused = append(v.Excused, Excuse{Host: h.ID, Name: f.Name(h.ID), By: hostRestarts.ID})
		}
	}
	for _, s := range f.Services {
		switch s.ID.Type() {
		case cluster.TypeName:
			v.Names.add(s.Condition == Serving)
		case cluster.TypeGateway:
			v.Gateways.add(s.Condition == Serving)
		default:
			v.Objects.add(s.Condition == Serving)
		}
	}
}

// add adds one to c.All, and also to c.Well if works is true.
func (c *Count) add(works bool) {
	c.All++
	if works {
		c.Well++
	}
}

package health

import (
	"cmp"
	"slices"

	"ostor/internal/cluster"
)

var configurationUnreadable = Row[error]{
	Info: Info{ID: "configuration-unreadable", State: Degraded,
		Meaning: "The copy of the configuration on the mount can't be read."},
	Find: func(f *Facts) []error { return onlyIf(f.ConfigurationError != nil, f.ConfigurationError) },
	Report: func(_ *Facts, err error) Finding {
		return Finding{What: "the configuration on the mount can't be read: " + err.Error(),
			Advice: "check the mount. If only this file is damaged, the configuration service (ostor-cfgd) replaces " +
				"it at the next change of the configuration"}
	},
}

var replicaNoAnswer = Row[Replica]{
	Info: Info{ID: "replica-no-answer", State: Degraded, Fleeting: true,
		Meaning: "A replica of the configuration does not answer, although its host works."},
	Find: func(f *Facts) []Replica {
		if f.hasLostQuorum() {
			return nil
		}
		return where(f.Replicas, func(r Replica) bool { return f.isMissedReplica(r) && !f.isOut(r.Host) })
	},
	Report: func(f *Facts, r Replica) Finding {
		gone := "If the replica is gone for good, run " + f.Env.Command("ostor ctl leave", r.Address)
		if name := f.Names[r.Host]; name != "" {
			gone = "If the host is gone for good, run " + f.Env.Command("ostor cluster remove", name)
		}
		return Finding{What: "the replica of the configuration on " + f.replicaName(r) + " does not answer",
			Advice: "on that host, run systemctl restart ostor-cfgd. " + gone, Hosts: []cluster.HostID{r.Host}}
	},
}

var quorumLost = Row[[]Replica]{
	Info: Info{ID: "quorum-lost", State: Degraded, Fleeting: true,
		Meaning: "Half of the replicas of the configuration or more do not answer."},
	Find: func(f *Facts) [][]Replica {
		return onlyIf(f.hasLostQuorum() && slices.ContainsFunc(f.Replicas, f.isMissedReplica), f.muteReplicas())
	},
	Report: func(f *Facts, mute []Replica) Finding {
		finding := Finding{Advice: "start ostor-cfgd again on the hosts of the replicas. Clients are not affected " +
			"meanwhile, and hosts still take over from each other. If the replicas are gone for good, see " +
			f.Env.Command("ostor ctl rebuild-config --help")}
		var names []string
		for _, r := range mute {
			names = append(names, f.replicaName(r))
			finding.Hosts = append(finding.Hosts, r.Host)
		}
		finding.What = "the configuration can't be changed: too few of its replicas answer. There is no answer from " +
			listOf(names)
		return finding
	},
}

// replicaName returns the name of a replica's host, or the replica's address if the name is not
// known.
func (f *Facts) replicaName(r Replica) string { return cmp.Or(f.Names[r.Host], r.Address) }

// muteReplicas returns the replicas of the configuration that have not answered.
func (f *Facts) muteReplicas() []Replica {
	return where(f.Replicas, func(r Replica) bool { return r.NoAnswer != nil })
}

// hasLostQuorum reports whether half of the replicas or more do not answer.
func (f *Facts) hasLostQuorum() bool {
	mute := len(f.muteReplicas())
	return mute > 0 && 2*mute >= len(f.Replicas)
}

// isMissedReplica reports whether a replica of the configuration does not answer, and neither a
// restart of its host nor a broken network link explains that.
func (f *Facts) isMissedReplica(r Replica) bool {
	if r.NoAnswer == nil {
		return false
	}
	h := f.Host(r.Host)
	if h == nil {
		return true
	}
	if h.NoAnswer != nil && f.livesBehindBrokenLink(h) {
		return false
	}
	return !f.isRestarting(h)
}

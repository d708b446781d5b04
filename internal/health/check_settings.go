package health

import (
	"fmt"
	"slices"
	"strings"

	"ostor/internal/cluster"
	"ostor/internal/settings"
	"ostor/internal/text/escape"
)

// Settings is the result of comparing the settings with which the agents run.
type Settings struct {
	Differences []Difference
	// Waiting are the hosts on which the settings in Changed apply only after a restart.
	Waiting []cluster.HostID
	Changed []string
}

// Difference is a setting that should be equal on all hosts but is not, and that a restart would
// not make equal.
type Difference struct {
	Setting *settings.Setting
	Groups  []SameValue // the hosts, grouped by their value; the largest group first
}

// SameValue is a group of hosts that agree on a setting.
type SameValue struct {
	Value string // the value without secrets; "" if the setting is not set
	Hosts []cluster.HostID
	Own   []cluster.HostID // the hosts among Hosts that have set the value locally
}

// settingsDiffer reports all differences as one problem, because a host that was reinstalled lacks
// many settings at once.
var settingsDiffer = Row[[]Difference]{
	Info: Info{ID: "settings-differ", State: Degraded,
		Meaning: "The hosts differ in a setting that should be equal on all of them."},
	Find: func(f *Facts) [][]Difference { return allOf(f.Settings.Differences) },
	Report: func(f *Facts, all []Difference) Finding {
		var described []string
		var unusual []cluster.HostID // the hosts that differ from the largest group
		for _, d := range all {
			described = append(described, f.describeDifference(d))
			for _, group := range d.Groups[1:] {
				unusual = append(unusual, group.Hosts...)
			}
		}
		return Finding{What: "the hosts have different settings: " + strings.Join(described, "; "),
			Advice: f.adviseOnDifferences(all), Hosts: distinct(unusual)}
	},
}

// describeDifference describes a difference, as in "profile is default on host host1, but fast on
// host host2".
func (f *Facts) describeDifference(d Difference) string {
	var parts []string
	for _, group := range d.Groups[:min(len(d.Groups), shownNames)] {
		value := escape.Word(group.Value)
		if group.Value == "" {
			value = "not set"
		}
		parts = append(parts, value+" on "+f.SomeHosts(group.Hosts))
	}
	return d.Setting.Name + " is " + strings.Join(parts, ", but ")
}

// adviseOnDifferences returns the advice on how to make the differing settings equal on all hosts.
func (f *Facts) adviseOnDifferences(all []Difference) string {
	if f.Env.Supervisor == Kubernetes {
		return "wait until the rollout has replaced all pods. If none runs, give all pods the same settings"
	}
	// A shared setting can be set for all hosts at once. Any other must be set on each host.
	var shareable, ofHosts []string
	var own []cluster.HostID // the hosts whose local value would override the shared one
	for _, d := range all {
		if !d.Setting.IsShared() {
			ofHosts = append(ofHosts, d.Setting.Name)
			continue
		}
		shareable = append(shareable, d.Setting.Name+"=VALUE")
		for _, group := range d.Groups {
			own = append(own, group.Own...)
		}
	}
	var steps []string
	if len(shareable) > 0 {
		steps = append(steps, "choose for all hosts with "+f.clusterCommand("ostor config set", shareable...))
	}
	if len(own) > 0 {
		steps = append(steps, fmt.Sprintf("remove the own values of %s, whose places %s shows there",
			f.SomeHosts(distinct(own)), f.Env.Command("ostor config")))
	}
	if len(ofHosts) > 0 {
		steps = append(steps, "give each host the same "+strings.Join(ofHosts, " and ")+" in its files")
	}
	return strings.Join(steps, ", and ") + ". Then run " + f.clusterCommand("ostor cluster restart")
}

var settingsWait = Row[Settings]{
	Info: Info{ID: "settings-wait", State: Noted, Meaning: "A changed setting applies when some hosts restart."},
	Find: func(f *Facts) []Settings { return onlyIf(len(f.Settings.Waiting) > 0, f.Settings) },
	Report: func(f *Facts, s Settings) Finding {
		advice := "run " + f.clusterCommand("ostor cluster restart")
		if f.Env.Supervisor == Kubernetes {
			advice = "restart the pods with kubectl rollout restart"
		}
		return Finding{What: "the change of " + listOf(s.Changed) + " waits for a restart of " + f.SomeHosts(s.Waiting),
			Advice: advice, Hosts: s.Waiting}
	},
}

// clusterCommand returns a command line that acts on the whole cluster. A host knows its store by
// itself only if it has joined a configuration service. So in a cluster without that service, the
// command gets the directory of the store as an argument.
func (f *Facts) clusterCommand(name string, args ...string) string {
	if f.Configured.IsZero() {
		return f.Env.OnStore(name, args...)
	}
	return f.Env.Command(name, args...)
}

// distinct returns the hosts sorted and without duplicates.
func distinct(hosts []cluster.HostID) []cluster.HostID {
	return slices.Compact(slices.Sorted(slices.Values(hosts)))
}

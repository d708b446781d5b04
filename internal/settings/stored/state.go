package stored

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/settings"
)

// State has the settings of a cluster, and the settings with which its hosts run.
type State struct {
	Settings discovery.Settings
	Reports  Hosts // sorted by host name
	// Silent has the names of the cluster's hosts that have published no report of their settings.
	// The agent of such a host is stopped, or is of an older release, which ignores the values that
	// the cluster sets for hosts.
	Silent []string
	// WithoutGateway has the hosts that run no gateway, if the caller knows them. They may differ
	// in the settings that only gateways use.
	WithoutGateway []cluster.HostID

	ports map[string]string // what listens on each port, according to the cluster's configuration
}

// Hosts are the reports of some hosts.
type Hosts []*Report

// Names returns the names of the hosts. The result is never nil.
func (h Hosts) Names() []string {
	names := make([]string, len(h))
	for i, r := range h {
		names[i] = r.Name
	}
	return names
}

// IDs returns the ids of the hosts.
func (h Hosts) IDs() (ids []cluster.HostID) {
	for _, r := range h {
		ids = append(ids, r.Host)
	}
	return ids
}

// sortByName gives the hosts an order that does not depend on their random ids.
func (h Hosts) sortByName() {
	slices.SortStableFunc(h, func(a, b *Report) int { return strings.Compare(a.Name, b.Name) })
}

// Read reads the settings of a cluster and the reports of its hosts.
func Read(fsys fsbackend.FS) (*State, error) {
	shared, err := discovery.LoadSettings(fsys)
	if err != nil {
		return nil, err
	}
	hosts, err := discovery.Hosts(fsys)
	if err != nil {
		return nil, err
	}
	s, err := ReadHosts(fsys, shared, hosts)
	if err != nil {
		return nil, err
	}
	if err := s.readConfiguration(fsys); err != nil {
		return nil, err
	}
	s.Reports.sortByName() // Sort again, because the configuration may have renamed some hosts.
	return s, nil
}

// ReadHosts is like Read, for a caller that has already loaded the settings and the list of hosts.
// It leaves State.Silent empty.
func ReadHosts(fsys fsbackend.FS, shared discovery.Settings, hosts []cluster.HostID) (*State, error) {
	s := &State{Settings: shared, ports: map[string]string{}}
	for _, host := range hosts {
		r, err := readReport(fsys, host)
		if err != nil {
			return nil, err
		}
		if r != nil {
			r.Name = cmp.Or(r.Name, host.String())
			s.Reports = append(s.Reports, r)
		}
	}
	s.Reports.sortByName()
	return s, nil
}

// readConfiguration adds to s what the cluster's configuration says: the names of the hosts, which
// of them have no report, and the ports in use. It does nothing if that configuration is missing or
// damaged.
func (s *State) readConfiguration(fsys fsbackend.FS) error {
	plan, err := discovery.LoadConfiguration(fsys)
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Corrupt) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, h := range plan.Hosts {
		s.ports[settings.PortOf(h.Address)] = "the agents"
		at := slices.IndexFunc(s.Reports, func(r *Report) bool { return r.Host == h.ID })
		if at >= 0 {
			s.Reports[at].Name = h.Name
		} else {
			s.Silent = append(s.Silent, h.Name)
		}
	}
	for _, r := range plan.Replicas {
		s.ports[settings.PortOf(r.Address)] = "the replicas of the configuration"
	}
	for _, g := range plan.Gateways {
		s.ports[settings.PortOf(g.Address)] = "S3"
	}
	slices.Sort(s.Silent)
	return nil
}

// Value returns the cluster's value of a setting as people write it, or else the default.
func (s *State) Value(row *settings.Setting) (text string, isSet bool) {
	if row.Scope == settings.Cluster {
		// Parse does not check the range, so a number that only a newer release allows is shown
		// too.
		v, _ := row.Parse(strconv.Itoa(s.Settings.Number(row.Name)))
		return v.Text, s.Settings.IsSet(row.Name)
	}
	if text, isSet := s.Settings.ForHosts()[row.Name]; isSet {
		return text, true
	}
	return row.DefaultValue().Text, false
}

// HostValue is the value of a setting on one host.
type HostValue struct{ Host, Value string }

// Overrides returns the hosts that have a value of their own for a setting.
func (s *State) Overrides(row *settings.Setting) (all []HostValue) {
	for _, r := range s.Reports {
		if running := r.Settings[row.Name]; running.Source == settings.FromHost {
			all = append(all, HostValue{r.Name, running.Value})
		}
	}
	return all
}

// Waiting returns the hosts that need a restart to pick up the cluster's current value of a
// setting.
func (s *State) Waiting(row *settings.Setting) (hosts Hosts) {
	for _, r := range s.Reports {
		if s.waits(r, row) {
			hosts = append(hosts, r)
		}
	}
	return hosts
}

// waits reports whether the host of r needs a restart to pick up the cluster's value of a setting.
func (s *State) waits(r *Report, row *settings.Setting) bool {
	running, isReported := r.Settings[row.Name]
	// No restart is needed for a setting that applies at once (Reloads), or that cannot be set both
	// on a host and for the cluster (IsShared).
	if !isReported || row.Reloads || !row.IsShared() {
		return false
	}
	shared, isSet := s.Value(row)
	switch running.Source {
	case settings.FromCluster:
		return running.Value != shared
	case settings.FromDefault:
		return isSet && running.Value != shared
	default:
		// The host has its own value, which a restart would not change.
		return false
	}
}

// Restart names the hosts that need a restart, and the settings that it will change.
type Restart struct {
	Hosts    Hosts
	Settings []string
}

// Restart returns the restart that would apply all changes. It has no hosts if none is needed.
func (s *State) Restart() (needed Restart) {
	var waiting Hosts
	for _, row := range settings.All() {
		if hosts := s.Waiting(row); len(hosts) > 0 {
			waiting = append(waiting, hosts...)
			needed.Settings = append(needed.Settings, row.Name)
		}
	}
	for _, r := range s.Reports {
		if slices.Contains(waiting, r) {
			needed.Hosts = append(needed.Hosts, r)
		}
	}
	return needed
}

// Difference is a setting that should be equal on all hosts, and is not.
type Difference struct {
	Setting *settings.Setting
	Groups  []Group // the largest first
}

// Group has the hosts that have the same value for one setting.
type Group struct {
	Value string // the value without its secret parts; "" if the setting is unset or off
	Hosts Hosts
	Own   Hosts // the subset of Hosts that have set the value locally
}

// Differences returns the settings that should be equal on all hosts and are not, sorted by name.
// It leaves out a difference that the next restart will remove.
func (s *State) Differences() (all []Difference) {
	for _, row := range settings.All() {
		if !s.mustBeEqual(row) {
			continue
		}
		if groups := s.groups(row); len(groups) > 1 {
			all = append(all, Difference{row, groups})
		}
	}
	return all
}

// mustBeEqual reports whether all hosts should have the same value for a setting. With EqualIf,
// that is so only if some host has a value other than the default for that other setting.
func (s *State) mustBeEqual(row *settings.Setting) bool {
	if !row.Equal || row.EqualIf == "" {
		return row.Equal
	}
	condition := settings.Get(row.EqualIf)
	unused := essence(condition, condition.DefaultValue().Text)
	return slices.ContainsFunc(s.groups(condition), func(g Group) bool { return g.Value != unused })
}

// groups groups the hosts by the value that they will have for a setting after their next restart.
// The largest group comes first.
func (s *State) groups(row *settings.Setting) (groups []Group) {
	for _, r := range s.Reports {
		running, isReported := r.Settings[row.Name]
		isUnused := row.IsOnlyForGateways() && slices.Contains(s.WithoutGateway, r.Host)
		if !isReported || isUnused {
			continue
		}
		// If the host waits for a restart, count the cluster's value, which it will have
		// afterwards.
		if s.waits(r, row) {
			running.Value, _ = s.Value(row)
		}
		// Compare only the part of the value that should be equal on all hosts. For a secret or an
		// address, that is whether it is set.
		value := essence(row, running.Value)
		at := slices.IndexFunc(groups, func(g Group) bool { return g.Value == value })
		if at < 0 {
			at = len(groups)
			groups = append(groups, Group{Value: value})
		}
		groups[at].Hosts = append(groups[at].Hosts, r)
		if running.Source == settings.FromHost {
			groups[at].Own = append(groups[at].Own, r)
		}
	}
	slices.SortStableFunc(groups, func(a, b Group) int { return len(b.Hosts) - len(a.Hosts) })
	return groups
}

// essence returns the part of a value that should be equal on all hosts. For a secret or an
// address, that is only whether it is set. The order of a list does not count.
func essence(row *settings.Setting, text string) string {
	switch {
	case text == "", row.CanBeOff && text == "off":
		return ""
	case row.IsSecret(), row.Type == settings.Address: // A host may have its own file or port.
		return "set"
	case row.Type.Form == settings.FormList:
		return strings.Join(slices.Sorted(strings.SplitSeq(text, ",")), ",")
	}
	return row.Shown(text)
}

package stored

import (
	"maps"
	"slices"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/settings"
)

// Store checks the changes that a command or a gateway wants to make to the settings of the
// cluster.
type Store struct {
	FS fsbackend.FS
	// ByCommand says that the caller runs on a host and can write to the store. It may then change
	// the settings with the scope settings.SharedByCommand.
	ByCommand bool
	// Listen is the address on which this process serves S3, so that no other setting gets its
	// port. The store of ostor serve has no configuration from which that address could be read.
	Listen string
}

// Change is what an operator has asked for, with the names and values as they were typed.
type Change struct {
	Set   map[string]string
	Unset []string
}

// Check validates a change, and returns it in the form in which the store keeps it. It writes
// nothing. It returns fault.Invalid for a mistake, and fault.Denied for a setting that only a
// command may change.
func (st *Store) Check(c Change) (discovery.SettingsChange, error) {
	checked, err := st.checkEach(c)
	if err != nil {
		return checked, err
	}

	// Apply the change to a copy of the state, and check the settings that depend on each other.
	before, err := Read(st.FS)
	if err != nil {
		return checked, err
	}
	// No setting may take the port on which this process serves S3.
	if port := settings.PortOf(st.Listen); port != "" {
		before.ports[port] = "S3"
	}
	after := *before
	after.Settings = checked.Apply(before.Settings)
	// Go through the settings that both a host and the cluster can set. row.Needs names another
	// setting, without which this one must not be set.
	for _, row := range settings.Where((*settings.Setting).IsShared) {
		// Check only the settings that the change touches. An existing mistake in another setting
		// must not keep the operator from fixing this one.
		if touches(checked, row.Name) || touches(checked, row.Needs) {
			if err := after.checkNeeds(row); err != nil {
				return checked, err
			}
		}
		if touches(checked, row.Name) && row.Type == settings.Address {
			if err := after.checkPort(row); err != nil {
				return checked, err
			}
		}
	}
	return checked, nil
}

// Names returns the names of the settings that a checked change touches, ascending.
func Names(c discovery.SettingsChange) []string {
	return slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(c.Unset), maps.Keys(c.Set))))
}

// touches reports whether a change sets or unsets the setting name.
func touches(c discovery.SettingsChange, name string) bool { return slices.Contains(Names(c), name) }

// checkEach checks each setting of a change by itself.
func (st *Store) checkEach(c Change) (discovery.SettingsChange, error) {
	checked := discovery.SettingsChange{Set: map[string]string{}}
	if len(c.Set) == 0 && len(c.Unset) == 0 {
		return checked, fault.New(fault.Invalid, "name at least one setting")
	}
	for _, name := range slices.Sorted(maps.Keys(c.Set)) {
		row, err := st.find(name, checked)
		if err != nil {
			return checked, err
		}
		checked.Set[row.Name], err = row.Stored(c.Set[name])
		if err != nil {
			return checked, err
		}
	}
	for _, name := range c.Unset {
		row, err := st.find(name, checked)
		if err != nil {
			return checked, err
		}
		checked.Unset = append(checked.Unset, row.Name)
	}
	return checked, nil
}

// find returns the setting that name stands for. It returns an error if the caller may not change
// that setting, or if the change c already has it.
func (st *Store) find(name string, c discovery.SettingsChange) (*settings.Setting, error) {
	row, err := Find(name)
	switch {
	case err != nil:
		return nil, err
	case touches(c, row.Name):
		return nil, fault.New(fault.Invalid, "%s is named twice", row.Name)
	case row.Scope == settings.SharedByCommand && !st.ByCommand:
		return nil, fault.New(fault.Denied, "%s concerns the files, secrets or backups of the hosts, so a key is not "+
			"enough to change it: run ostor config set on a host", row.Name)
	}
	return row, nil
}

// Find returns the setting of the cluster that name stands for, in any of its spellings. It returns
// fault.Invalid if there is none, or if the setting can only be set on a host.
func Find(name string) (*settings.Setting, error) {
	row := settings.Find(settings.Spelled(name))
	if row != nil && row.OfCluster() {
		return row, nil
	}
	if ofCluster := settings.ClusterSettingFor(name); ofCluster != nil {
		return ofCluster, nil
	}
	if row != nil {
		// The setting exists, but only for single hosts. row.Stored refuses any value for it, with
		// an error that says where to set it.
		_, err := row.Stored("")
		return nil, err
	}
	if meant, ok := settings.Similar(name, settings.Names(settings.All())); ok {
		return nil, fault.New(fault.Invalid, "there is no setting %.60q; did you mean %s?", name, meant)
	}
	return nil, fault.New(fault.Invalid, "there is no setting %.60q; ostor config list --all shows the settings", name)
}

// checkNeeds returns an error if a setting is set while the setting that it needs is not. It checks
// the cluster's values, and the values that hosts have set themselves.
func (s *State) checkNeeds(row *settings.Setting) error {
	if row.Needs == "" {
		return nil
	}
	if _, isSet := s.Value(settings.Get(row.Needs)); isSet {
		return nil
	}

	// The cluster has no value for the setting row.Needs. So the cluster must not set row. Nor may
	// a host set row if it gets row.Needs from the cluster.
	preset := row.DefaultValue().Text
	if text, _ := s.Value(row); text != preset {
		return fault.New(fault.Invalid, "%s needs %s: the cluster must have both, or neither", row.Name, row.Needs)
	}
	for _, r := range s.Reports {
		own := r.Settings[row.Name]
		hasOwn := own.Source == settings.FromHost && own.Value != preset
		if hasOwn && r.Settings[row.Needs].Source == settings.FromCluster {
			return fault.New(fault.Invalid, "host %s has its own %s, which needs %s: remove it there first", r.Name,
				row.Name, row.Needs)
		}
	}
	return nil
}

// checkPort checks the cluster's value of row, which is a setting for an address. It returns an
// error if another part of ostor listens on the same port.
func (s *State) checkPort(row *settings.Setting) error {
	text, _ := s.Value(row)
	port := settings.PortOf(text)
	if port == "" {
		return nil
	}

	// Add the ports of the other address settings: the cluster's value, and the value of each host
	// that does not take the cluster's.
	taken := maps.Clone(s.ports)
	for _, other := range settings.Where((*settings.Setting).IsShared) {
		if other == row || other.Type != settings.Address {
			continue
		}
		shared, isSet := s.Value(other)
		taken[settings.PortOf(shared)] = other.Name
		for _, r := range s.Reports {
			if running := r.Settings[other.Name]; running.Source == settings.FromHost || !isSet {
				taken[settings.PortOf(running.Value)] = other.Name
			}
		}
	}
	if user, isTaken := taken[port]; isTaken {
		return fault.New(fault.Invalid, "%s: port %s is in use for %s: choose another", row.Name, port, user)
	}
	return nil
}

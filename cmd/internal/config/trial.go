package config

import (
	"log/slog"
	"maps"
	"slices"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/settings/stored"
)

// trial checks whether a server would start on this host if the cluster had other settings.
type trial struct {
	reader // a copy, so that the trial can replace the cluster's values
	server string
	dir    string
	host   *layers
}

// checkChange returns the error with which the server would refuse to start after a change of the
// cluster's settings. It tries a new value even if this host overrides it, because other hosts get
// that value.
func (t trial) checkChange(change discovery.SettingsChange) error {
	// Only the settings that hosts take from the cluster can keep a server from starting.
	isShared := func(name string) bool { return settings.Get(name).IsShared() }
	if !slices.ContainsFunc(stored.Names(change), isShared) {
		return nil
	}
	// If the server already cannot start, any setting may be unset. This lets the operator remove
	// several mistakes one by one.
	if len(change.Set) == 0 && !t.canStart() {
		return nil
	}

	// Apply the change to the cluster's values in t, which is only a copy, and check whether the
	// server could start with them.
	after := map[string]string{}
	maps.Copy(after, t.cluster)
	maps.Copy(after, change.Set)
	for _, name := range change.Unset {
		delete(after, name)
	}
	t.cluster = after
	t.forced = slices.Collect(maps.Keys(change.Set))

	defaults := daemon.Defaults()
	log, err := defaults.Logger(t.cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	if err := t.start(log); err != nil {
		return fault.New(fault.Invalid, "nothing is changed, because ostor %s would not start on this host: %v",
			t.server, err)
	}
	return nil
}

func (t trial) canStart() bool { return t.start(slog.New(slog.DiscardHandler)) == nil }

// start makes the checks that the server makes when it starts, and logs the warnings about the
// settings.
func (t trial) start(log *slog.Logger) error {
	l, err := t.loadFor(t.server, t.host)
	if err != nil {
		return err
	}
	l.warnOfValues(log)
	const dirIsArgument = true
	return l.locate(checkStart(t.server, l.config, t.dir, dirIsArgument, log))
}

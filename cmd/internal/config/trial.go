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

// trial makes the checks of a server's start on this host, with other values of the cluster.
type trial struct {
	reader // a copy, whose values of the cluster the trial replaces
	server string
	dir    string
	host   *layers
}

// checkChange returns the error that a change of the cluster's settings would cause in the start.
// It tries the new values even where this host has its own, because other hosts get them.
func (t trial) checkChange(change discovery.SettingsChange) error {
	isShared := func(name string) bool { return settings.Get(name).IsShared() }
	if !slices.ContainsFunc(stored.Names(change), isShared) {
		return nil
	}
	// A host that cannot start may unset anything, so that the operator can remove one mistake
	// after the other.
	if len(change.Set) == 0 && !t.canStart() {
		return nil
	}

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

// start returns the error of the start, and logs the warnings about the settings.
func (t trial) start(log *slog.Logger) error {
	l, err := t.loadFor(t.server, t.host)
	if err != nil {
		return err
	}
	l.warnOfValues(log)
	return l.locate(checkStart(t.server, l.config, t.dir, true, log))
}

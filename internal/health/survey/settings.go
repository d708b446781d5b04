package survey

import (
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/health"
	"ostor/internal/settings/stored"
)

// compareSettings adds to the facts how the settings of the running agents differ. It leaves silent
// hosts out, because their silence is reported as a problem anyway.
func (s *survey) compareSettings() {
	if s.settings == nil {
		return
	}
	var running []cluster.HostID
	for _, h := range s.Hosts {
		if !h.Silent {
			running = append(running, h.Host)
		}
	}
	state, err := stored.ReadHosts(s.fs, *s.settings, running)
	if err != nil {
		s.note(err)
		return
	}
	state.WithoutGateway = slices.DeleteFunc(running, s.hasGateway)
	for _, d := range state.Differences() {
		difference := health.Difference{Setting: d.Setting}
		for _, g := range d.Groups {
			difference.Groups = append(difference.Groups,
				health.SameValue{Value: g.Value, Hosts: g.Hosts.IDs(), Own: g.Own.IDs()})
		}
		s.facts.Settings.Differences = append(s.facts.Settings.Differences, difference)
	}
	restart := state.Restart()
	s.facts.Settings.Waiting = restart.Hosts.IDs()
	s.facts.Settings.Changed = restart.Settings
}

func (s *survey) hasGateway(host cluster.HostID) bool {
	return slices.ContainsFunc(s.facts.Services, func(service *health.Service) bool {
		return service.Host == host && service.ID.Type() == cluster.TypeGateway
	})
}

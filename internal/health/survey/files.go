package survey

import (
	"errors"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Files is what a survey has read about the members of a cluster.
type Files struct {
	Hosts   []*Host              // without the hosts that have left cleanly or are gone for good
	Plan    *configuration.State // the configuration, reduced to this storage; empty if there is none
	Volumes []discovery.Volume
	// Maintenance says when the announced maintenance of each host ends.
	Maintenance map[cluster.HostID]time.Time

	left      []discovery.Heartbeat // the last heartbeats of the hosts that have left cleanly
	wholePlan *configuration.State  // the configuration with all storages
	volumeIDs []cluster.ServiceID
	settings  *discovery.Settings // nil if the settings can't be read
}

// readFiles reads the heartbeats, the configuration, the settings and the volumes into s.Files. It
// also adds the names of the hosts to the facts.
func (s *survey) readFiles() error {
	all, left, err := readHosts(s.fs, s.facts.Now)
	if err != nil {
		return err
	}
	s.left = left
	s.wholePlan = s.readPlan()
	// Settings that can't be read are left out. Only those of a newer ostor are reported here.
	if settings, err := discovery.LoadSettings(s.fs); err == nil {
		s.settings = &settings
	} else if fault.IsNewer(err) {
		s.facts.Newer = append(s.facts.Newer, err)
	}
	s.volumeIDs, err = discovery.Volumes(s.fs)
	if err != nil {
		return err
	}
	for _, id := range s.volumeIDs {
		v, err := discovery.LoadVolume(s.fs, id)
		if err != nil {
			return err
		}
		s.Volumes = append(s.Volumes, v)
	}

	s.facts.Names = map[cluster.HostID]string{}
	for _, h := range all {
		s.facts.Names[h.Host] = h.Hostname
	}
	// The name in the configuration wins over the hostname, because commands know a host by that
	// name.
	for _, h := range s.wholePlan.Hosts {
		s.facts.Names[h.ID] = h.Name
	}
	s.facts.Configured = s.wholePlan.Changed
	s.Plan = planOfStorage(s.wholePlan, s.volumeIDs)
	s.Hosts = slices.DeleteFunc(slices.Clone(all), func(h *Host) bool { return s.isGone(h, all) })
	return nil
}

// readPlan returns the configuration of the cluster. If there is none, or it can't be read, the
// result is empty. Errors go into the facts.
func (s *survey) readPlan() *configuration.State {
	plan, err := discovery.LoadConfiguration(s.fs)
	switch {
	case err == nil:
		return plan
	case errors.Is(err, fault.NotFound):
	case fault.IsNewer(err):
		s.facts.Newer = append(s.facts.Newer, err)
	default:
		s.facts.ConfigurationError = err
	}
	return &configuration.State{}
}

// isGone reports whether a host is silent, and no part of the cluster any more. That is so after
// GoneAfter, or if the configuration lacks the host. Without a configuration, it is so if another
// host has taken its name.
func (s *survey) isGone(h *Host, all []*Host) bool {
	switch {
	case !h.Silent:
		return false
	case s.facts.Now.Sub(h.Wall) >= GoneAfter:
		return true
	case len(s.Plan.Hosts) > 0:
		_, planned := s.Plan.Host(h.Host)
		return !planned
	case h.Hostname == "":
		return false
	}
	// When Kubernetes replaces a pod, the replacement is a new host with the same name.
	// h.successorLeft says that such a host has existed, and has ended cleanly.
	isSuccessor := func(other *Host) bool { return other.Hostname == h.Hostname && !other.Silent }
	return h.successorLeft || slices.ContainsFunc(all, isSuccessor)
}

// planOfStorage returns the configuration with only the hosts and gateways that use the storage of
// these volumes. The other hosts send their heartbeats to another storage, so they must not count
// as missing here.
func planOfStorage(plan *configuration.State, volumes []cluster.ServiceID) *configuration.State {
	// All volumes are on one storage, so the first one that the configuration knows tells which.
	for _, id := range volumes {
		here, found := plan.Volume(id)
		if !found {
			continue
		}
		part := *plan
		part.Hosts = slices.DeleteFunc(slices.Clone(plan.Hosts), func(h configuration.Host) bool {
			return h.Storage != here.Storage
		})
		part.Gateways = slices.DeleteFunc(slices.Clone(plan.Gateways), func(g configuration.Gateway) bool {
			_, found := part.Host(g.Host)
			return !found
		})
		return &part
	}
	return plan
}

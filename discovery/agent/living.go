package agent

import (
	"slices"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/health/survey"
)

// Living returns the newest heartbeat of each host that has sent one recently and has an address to
// call, ascending by host.
func Living(fsys fsbackend.FS, now time.Time) (beats []discovery.Heartbeat, err error) {
	hosts, err := survey.ReadHosts(fsys, now)
	for _, h := range hosts {
		if !h.Silent && len(h.Addresses) > 0 {
			beats = append(beats, h.Heartbeat)
		}
	}
	return beats, err
}

// Absent returns the last heartbeats of the hosts that are not in living. These hosts are silent,
// or their agent was stopped.
func Absent(fsys fsbackend.FS, living []discovery.Heartbeat) (beats []discovery.Heartbeat, _ error) {
	ids, err := discovery.Hosts(fsys)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		if slices.ContainsFunc(living, func(b discovery.Heartbeat) bool { return b.Host == id }) {
			continue
		}
		// Skip a host without a readable heartbeat, as survey.ReadHosts does.
		if b, _, err := discovery.LastCompleteHeartbeat(fsys, id); err == nil && b.Seq != 0 {
			beats = append(beats, b)
		}
	}
	return beats, nil
}

// AnyRuns reports whether an agent runs on one of the hosts. Without agents, nobody starts services
// that are added to a volume.
func AnyRuns(fsys fsbackend.FS, now time.Time) (bool, error) {
	hosts, err := survey.ReadHosts(fsys, now)
	return slices.ContainsFunc(hosts, func(h *survey.Host) bool { return !h.Silent }), err
}

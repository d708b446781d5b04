package inspect

import (
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/internal/settings"
	"ostor/internal/settings/stored"
)

// heartbeat prints a heartbeat of a host's agent, and a line for each of its services.
func (in *inspector) heartbeat(f *file) error {
	h, isValid, err := decodeSmall(in, f, discovery.DecodeHeartbeat, "heartbeat", "a valid one")
	if !isValid {
		return err
	}
	in.line(f.abs, noOffset, "heartbeat", field{"host", h.Host.String()}, field{"number", h.Seq},
		field{"time", h.Wall.Format(time.RFC3339)}, field{"leaving", h.Leaving}, field{"trouble", h.Trouble})
	for _, r := range h.Running {
		in.line(f.abs, noOffset, "runs", field{"service", r.Service.String()}, field{"condition", string(r.Condition)},
			field{"restarts", r.Restarts}, field{"address", r.Address})
	}
	return nil
}

// unreachable prints which hosts another host can't reach.
func (in *inspector) unreachable(f *file) error {
	u, isValid, err := decodeSmall(in, f, discovery.DecodeUnreachable, "unreachable hosts", "a valid report")
	if !isValid {
		return err
	}
	for _, h := range u.Hosts {
		in.line(f.abs, noOffset, "unreachable", field{"from", u.Host.String()}, field{"host", h.String()},
			field{"no_link", u.NoLink})
	}
	return nil
}

// settings prints an epoch of the cluster's settings.
func (in *inspector) settings(f *file) error {
	s, isValid, err := decodeSmall(in, f, discovery.DecodeSettings, "settings", "valid ones")
	if !isValid {
		return err
	}
	in.line(f.abs, noOffset, "settings", field{"epoch", uint64(s.Epoch)})
	for _, one := range s.All() {
		in.line(f.abs, noOffset, "setting", field{"key", one.Key}, field{"value", one.Value})
	}
	forHosts := s.ForHosts()
	for _, row := range settings.All() {
		if text, isSet := forHosts[row.Name]; isSet {
			in.line(f.abs, noOffset, "setting", field{"key", row.Name}, field{"value", row.Shown(text)})
		}
	}
	return nil
}

// hostSettings prints the settings with which the agent of a host runs.
func (in *inspector) hostSettings(f *file) error {
	r, isValid, err := decodeSmall(in, f, stored.DecodeReport, "the settings of a host", "a valid report")
	if !isValid {
		return err
	}
	for _, row := range settings.All() {
		if running := r.Settings[row.Name]; running.Value != "" {
			in.line(f.abs, noOffset, "host-setting", field{"host", r.Host.String()}, field{"key", row.Name},
				field{"value", row.Shown(running.Value)}, field{"origin", string(running.Source)})
		}
	}
	return nil
}

// configuration prints what an epoch of the cluster's configuration has, without its secrets.
func (in *inspector) configuration(f *file) error {
	s, isValid, err := decodeSmall(in, f, configuration.Decode, "configuration", "a valid one")
	if !isValid {
		return err
	}
	in.line(f.abs, noOffset, "configuration", field{"epoch", uint64(s.Epoch)}, field{"replicas", len(s.Replicas)},
		field{"hosts", len(s.Hosts)}, field{"volumes", len(s.Volumes)}, field{"gateways", len(s.Gateways)})
	return nil
}

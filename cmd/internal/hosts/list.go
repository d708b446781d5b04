package hosts

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/fsbackend"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/text/parse"
)

// State describes the condition of a host in one word.
type State string

// The states of a host.
const (
	Up          State = "up"
	Drained     State = "drained"     // the host is up, and the operator wants no servers there
	Failing     State = "failing"     // the host sends heartbeats, but cannot run servers
	Unreachable State = "unreachable" // the last heartbeat is recent, but the host does not answer
	Down        State = "down"        // the host sends no heartbeats
	Stopped     State = "stopped"     // the agent has stopped cleanly, or has never run
	Removed     State = "removed"     // the agent runs, although its host was removed
)

// Host is a line of the list of hosts.
type Host struct {
	ID       cluster.HostID `json:"id"`
	Name     string         `json:"name"`
	Address  string         `json:"address"`
	State    State          `json:"state"`
	Trouble  string         `json:"trouble,omitempty"` // why the host is failing
	Version  string         `json:"version"`
	Servers  int            `json:"servers"`  // how many name and object servers are active on the host
	Gateways int            `json:"gateways"` // how many gateways are active on the host
	Replica  bool           `json:"replica"`  // the host keeps a replica of the configuration

	Maintenance time.Time `json:"maintenance_until,omitzero"` // zero if no maintenance is announced
}

// List returns the hosts of a store, sorted by name. It contacts each host, but needs no
// configuration service.
func List(ctx context.Context, o Options) ([]Host, error) {
	s, err := readSiteOfStore(o)
	if err != nil {
		return nil, err
	}
	// Ask the hosts for their state and version. Do not ask the replicas of the configuration.
	q := (&daemon.Env{Config: s.Settings, FS: s.fs, Path: s.Dir}).Inquiry(daemon.HeartbeatWait, nil)
	q.AskReplicas = nil
	view, err := q.Overview(ctx, s.fs, time.Now())
	if err != nil {
		return nil, err
	}
	list := []Host{}
	for _, row := range view.HostRows {
		h := s.describe(row, &view)
		// If the version of a living host is unknown, the host has not answered. It counts as
		// unreachable only if this command has a TLS certificate, because hosts do not answer a
		// caller without one.
		isLiving := h.State == Up || h.State == Drained
		if isLiving && h.Version == agent.Unknown && s.Settings.TLSCert != "" {
			h.State = Unreachable
		}
		list = append(list, h)
	}
	slices.SortStableFunc(list, func(a, b Host) int { return strings.Compare(a.Name, b.Name) })
	return list, nil
}

// readSiteOfStore is like readSite, but fails if the directory is not a store.
func readSiteOfStore(o Options) (*site, error) {
	if err := daemon.IsStore(o.Dir); err != nil {
		return nil, err
	}
	return readSite(o)
}

// describe returns the line for one host in the list of hosts, with its state and its numbers of
// active services.
func (s *site) describe(row agent.HostRow, view *agent.Overview) Host {
	h := Host{ID: row.Host, Name: row.Name, State: Up, Trouble: row.Trouble, Version: agent.Unknown,
		Maintenance: row.Maintenance.UTC()}
	if len(row.Addresses) > 0 && strings.HasPrefix(row.Addresses[0], "tcp:") {
		h.Address = hostOf(row.Addresses[0])
	}
	if s.state != nil {
		_, h.Replica = s.state.Replica(h.ID)
	}
	switch {
	case row.Status == agent.StatusSilent:
		h.State = Down
	case row.Status == agent.StatusStopped:
		h.State = Stopped
	case s.state != nil && slices.Contains(s.state.Removed, h.ID):
		h.State = Removed
	case row.Status == agent.StatusFailed:
		h.State = Failing
	case row.Drained:
		h.State = Drained
	}
	if at := slices.IndexFunc(view.Versions, func(v agent.HostVersion) bool { return v.ID == h.ID }); at >= 0 {
		h.Version = view.Versions[at].Version
	}
	for _, r := range view.Services {
		switch {
		// Count only the services that are active on this host.
		case r.Host != h.ID || r.Status != agent.StatusActive:
		case r.Service.Type() == cluster.TypeGateway:
			h.Gateways++
		default:
			h.Servers++
		}
	}
	return h
}

// Size returns a text that says how many hosts and replicas a store has, and what it still needs to
// survive the failure of a host. It returns "" for a store without a configuration.
func Size(dir string) string {
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		return ""
	}
	s, err := discovery.LoadConfiguration(fsys)
	if err != nil {
		return ""
	}
	text := fmt.Sprintf("The cluster has %s, and %s of its configuration.", parse.FormatCount(len(s.Hosts), "host"),
		parse.FormatCount(len(s.Replicas), "replica"))
	missing := wantedReplicas - len(s.Replicas)
	if missing <= 0 {
		return text
	}
	// Prefer to name a living member that has no replica yet.
	where := parse.FormatCount(missing, "more host")
	// After an error, no host counts as living, and the advice names none.
	living, _ := agent.Living(fsys, time.Now())
	for _, b := range living {
		h, isMember := s.Host(b.Host)
		if _, has := s.Replica(h.ID); isMember && !has {
			where = h.Name + ", which then gets a replica"
		}
	}
	return text + "\nSo that a host may fail, run this on " + where + ":\n  ostor cluster join " + cli.Quote(dir)
}

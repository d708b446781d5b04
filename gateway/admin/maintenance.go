package admin

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/health/maintenance"
)

// Maintenance is announced work on a host.
type Maintenance struct {
	Host     string    `json:"host" doc:"Its id."`
	HostName string    `json:"hostName,omitempty"`
	Until    time.Time `json:"until,omitzero" doc:"Missing if no maintenance is announced."`
}

// HostPath names a host in the path of an operation.
type HostPath struct {
	Host string `path:"host" doc:"Name or id of the host."`
}

func (m *Manager) registerMaintenance(api huma.API) {
	const path = "/hosts/{host}/maintenance"
	operation(api, "announce-maintenance", http.MethodPut, path,
		"Announce work on a host. Its problems become notes, unless clients are affected.", http.StatusOK,
		func(ctx context.Context, in *struct {
			HostPath
			Body struct {
				Seconds int64 `json:"seconds" minimum:"1" maximum:"604800" doc:"How long it lasts from now on."`
			}
		}) (*struct{ Body Maintenance }, error) {
			id, name, err := m.findHost(ctx, in.Host)
			if err != nil {
				return nil, err
			}
			announced, err := m.AnnounceMaintenance(ctx, id, name, time.Duration(in.Body.Seconds)*time.Second)
			return &struct{ Body Maintenance }{announced}, err
		})
	operation(api, "end-maintenance", http.MethodDelete, path, "End the maintenance of a host, if it has one",
		http.StatusNoContent, func(ctx context.Context, in *HostPath) (*empty, error) {
			id, name, err := m.findHost(ctx, in.Host)
			if err != nil {
				return nil, err
			}
			return nil, m.EndMaintenance(ctx, id, name)
		})
}

// findHost returns the host of the cluster whose name or id is text.
func (m *Manager) findHost(ctx context.Context, text string) (id cluster.HostID, name string, _ error) {
	c, err := m.DescribeCluster(ctx)
	if err != nil {
		return 0, "", err
	}
	var found []Host
	for _, h := range c.Hosts {
		if h.ID == text || strings.EqualFold(h.Name, text) {
			found = append(found, h)
		}
	}
	switch {
	case len(c.Hosts) == 0 && c.State == StateUnknown:
		return 0, "", errHangs
	case len(found) == 0:
		return 0, "", fault.New(fault.NotFound, "the cluster has no host %q", text)
	case len(found) > 1:
		return 0, "", fault.New(fault.Invalid, "%d hosts have the name %q: name one by its id", len(found), text)
	}
	number, err := cluster.ParseID(found[0].ID)
	return cluster.HostID(number), found[0].Name, err
}

// AnnounceMaintenance announces that a host is in maintenance for the duration d, from now on. name
// is the host's name, for the audit log.
func (m *Manager) AnnounceMaintenance(ctx context.Context, host cluster.HostID, name string, d time.Duration) (
	Maintenance, error) {
	if err := maintenance.Check(d); err != nil {
		return Maintenance{}, err
	}
	until := time.Now().Add(d).UTC().Round(time.Second)
	err := m.changeMaintenance(ctx, "announce-maintenance", host, name,
		func() error { return maintenance.Announce(m.Mount, host, until) })
	return Maintenance{Host: host.String(), HostName: name, Until: until}, err
}

// EndMaintenance ends the maintenance of a host, if it has one. name is the host's name, for the
// audit log.
func (m *Manager) EndMaintenance(ctx context.Context, host cluster.HostID, name string) error {
	return m.changeMaintenance(ctx, "end-maintenance", host, name,
		func() error { return maintenance.End(m.Mount, host) })
}

// changeMaintenance calls do, and records the change of the host's maintenance in the audit log.
// name is the host's name, or "" if that is not known.
func (m *Manager) changeMaintenance(ctx context.Context, action string, host cluster.HostID, name string,
	do func() error) error {
	if m.Mount == nil {
		return fault.New(fault.NotSupported, "this program can't announce maintenance")
	}
	subject := name
	if subject == "" {
		subject = host.String()
	}
	state := func(context.Context) (any, error) {
		ends, err := maintenance.Read(m.Mount, time.Now())
		return trackedState{value: Maintenance{Host: host.String(), HostName: name, Until: ends[host].UTC()}}, err
	}
	defer m.cluster.expire() // the cached description of the cluster lacks this change
	return m.change(ctx, action, subject, state, do)
}

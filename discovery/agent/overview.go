package agent

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/health/survey"
)

// Overview is the health of a cluster, with each host and each service.
type Overview struct {
	Health
	HostRows []HostRow // sorted by the name of the host
	Services []Row     // sorted by id, the highest first
}

// HostRow describes a host.
type HostRow struct {
	Host      cluster.HostID
	Name      string // "" if the name is not known
	Status    string // StatusActive, StatusSilent, StatusFailed, StatusStopped or StatusManual
	Heartbeat time.Time
	Addresses []string
	Trouble   string // why the host gets no services; "" if it can get some
	Drained   bool   // the administrator wants no services there

	Maintenance time.Time // the end of the host's announced maintenance; zero if it has none
}

// ReadOverview is like ReadHealth, but it also describes each host and each service. It reads only
// the files of services that no host reports. So it costs about the same with 2,000 services as
// with 20, unless many of them are down.
func ReadOverview(ctx context.Context, fsys fsbackend.FS, now time.Time, wait time.Duration) (Overview, error) {
	return Inquiry{Wait: wait}.Overview(ctx, fsys, now)
}

// Overview is like ReadOverview, but it also asks the running processes about their state.
func (q Inquiry) Overview(ctx context.Context, fsys fsbackend.FS, now time.Time) (Overview, error) {
	h, files, err := survey.Inquiry(q).Read(ctx, fsys, now)
	o := Overview{Health: h}
	if err != nil {
		return o, err
	}
	o.HostRows = hostRows(&files)
	for i := range o.HostRows {
		o.HostRows[i].Maintenance = files.Maintenance[o.HostRows[i].Host]
	}

	// Begin with the services in the heartbeats, and add those that should run but are in none.
	rows := reported(&files, now)
	beats := map[cluster.HostID]discovery.Heartbeat{}
	for _, host := range files.Hosts {
		beats[host.Host] = host.Heartbeat
	}
	for _, g := range files.Plan.Gateways {
		if _, found := rows[g.ID]; !found {
			rows[g.ID] = Row{Service: g.ID, Status: StatusStopped, Host: g.Host, Address: g.Address}
		}
	}
	for _, v := range files.Volumes {
		for _, id := range slices.Concat(v.Names, v.Objects()) {
			if _, found := rows[id]; found {
				continue
			}
			rows[id], err = unreported(fsys, id, beats, now)
			if err != nil {
				return o, err
			}
		}
	}

	// Complete the rows. The configured name of a host wins over the name in its heartbeat.
	for id, r := range rows {
		planned, _ := files.Plan.Host(r.Host)
		r.Service = id
		r.Hostname = cmp.Or(planned.Name, r.Hostname)
		o.Services = append(o.Services, r)
	}
	slices.SortFunc(o.Services, func(a, b Row) int { return cmp.Compare(b.Service, a.Service) })
	return o, nil
}

// hostRows describes the hosts that have an agent, and the configured hosts that have none.
func hostRows(files *survey.Files) (rows []HostRow) {
	known := map[cluster.HostID]bool{}
	for _, h := range files.Hosts {
		known[h.Host] = true
		planned, _ := files.Plan.Host(h.Host)
		r := HostRow{Host: h.Host, Name: cmp.Or(planned.Name, h.Hostname), Status: StatusActive, Heartbeat: h.Wall,
			Addresses: h.Addresses, Trouble: h.Trouble, Drained: planned.Drained}
		switch {
		case h.Silent:
			r.Status = StatusSilent
		// The host has lost its network (CutOff), or most other hosts cannot use its services
		// (Apart).
		case h.CutOff || h.Apart:
			r.Status = StatusFailed
			r.Trouble = cmp.Or(r.Trouble, "it can't reach the other hosts")
		case h.Trouble != "":
			r.Status = StatusFailed
		}
		rows = append(rows, r)
	}
	for _, p := range files.Plan.Hosts {
		if !known[p.ID] {
			rows = append(rows, HostRow{Host: p.ID, Name: p.Name, Status: StatusStopped,
				Addresses: []string{"tcp:" + p.Address}, Drained: p.Drained})
		}
	}
	slices.SortFunc(rows, func(a, b HostRow) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Host, b.Host))
	})
	return rows
}

// reported returns a row for each service that a heartbeat reports. If two hosts report the same
// service, the host where it serves wins.
func reported(files *survey.Files, now time.Time) map[cluster.ServiceID]Row {
	rows := map[cluster.ServiceID]Row{}
	for _, h := range files.Hosts {
		for _, r := range h.Running {
			if known, found := rows[r.Service]; !found || known.Status != StatusActive {
				rows[r.Service] = rowOf(&h.Heartbeat, r, now, h.Silent)
			}
		}
	}
	return rows
}

// unreported describes a service that no host reports, by its last claim.
func unreported(fsys fsbackend.FS, id cluster.ServiceID, beats map[cluster.HostID]discovery.Heartbeat,
	now time.Time) (Row, error) {
	s, err := lease.ReadStatus(fsys, discovery.ServiceDir(id), lease.Status{})
	// The files of the service are lost. The health report lists that as a problem.
	if errors.Is(err, fault.NotFound) {
		return Row{Status: StatusFailed}, nil
	}
	if err != nil {
		return Row{}, err
	}
	return serviceRow(fsys, serviceState{id: id, generation: cluster.Generation(s.Generation),
		host: cluster.HostID(s.Host), released: s.Released}, beats, now), nil
}

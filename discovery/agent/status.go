package agent

import (
	"cmp"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/health/survey"
)

// Statuses of a Row.
const (
	StatusActive   = "ACTIVE"   // the service serves
	StatusStarting = "STARTING" // its process is starting or about to start, or waits for a former owner's lease
	StatusFailed   = "FAILED"   // the host has given the service up for a while
	StatusSilent   = "SILENT"   // the newest heartbeat of the host is at least 20 s old
	StatusMoving   = "MOVING"   // a host has claimed the service, but does not list it in its heartbeat
	StatusManual   = "MANUAL"   // a host without an agent has claimed the service, so it was started by hand
	StatusStopped  = "STOPPED"  // the service was released, or never started
)

// Row is one line of the cluster's status: a service, or a host that cannot start services.
type Row struct {
	Service  cluster.ServiceID // 0 = the row describes the host
	Status   string
	Uptime   time.Duration  // how long the service has served; 0 unless it is active
	Host     cluster.HostID // the host of the row; 0 = none
	Hostname string
	Address  string // "" = not known
	Restarts uint64
	Trouble  string // why the host cannot start services; set only in the row of a host
}

// Status returns every service of all volumes and the gateways of all hosts, highest id first, and
// then the hosts that get no services. It reads only the mount.
func Status(fsys fsbackend.FS, now time.Time) ([]Row, error) {
	hosts, err := survey.ReadHosts(fsys, now)
	if err != nil {
		return nil, err
	}

	// The heartbeats show the gateways, and the hosts that get no services.
	rows := map[cluster.ServiceID]Row{}
	var unable []Row
	beats := map[cluster.HostID]discovery.Heartbeat{}
	for _, h := range hosts {
		b := h.Heartbeat
		beats[h.Host] = b
		trouble := b.Trouble
		// A host that is silent or stopping gets no row of its own.
		switch {
		case h.Silent, trouble == stoppingTrouble:
			trouble = ""
		case h.CutOff:
			trouble = "other hosts can't reach it"
		}
		if trouble != "" {
			unable = append(unable, Row{Status: StatusFailed, Host: h.Host, Hostname: b.Hostname, Trouble: trouble})
		}
		for _, r := range b.Running {
			if r.Service.Type() == cluster.TypeGateway {
				rows[r.Service] = rowOf(&b, r, now, h.Silent)
			}
		}
	}

	// The claims show the name servers and object servers.
	p := newPoller(fsys)
	services, err := p.services()
	if err != nil {
		return nil, err
	}
	for _, s := range services {
		rows[s.id] = serviceRow(fsys, s, beats, now)
	}
	list := make([]Row, 0, len(rows))
	for _, r := range rows {
		list = append(list, r)
	}
	slices.SortFunc(list, func(a, b Row) int { return cmp.Compare(b.Service, a.Service) })
	return append(list, unable...), nil
}

// serviceRow describes a service by its newest claim, and by the heartbeat of the host that made
// it.
func serviceRow(fsys fsbackend.FS, s serviceState, beats map[cluster.HostID]discovery.Heartbeat, now time.Time) Row {
	// A claimed service counts as moving, unless the heartbeats tell more.
	row := Row{Service: s.id, Status: StatusMoving, Host: s.host}
	// Generation 0 means that the service has never been claimed.
	if s.generation == 0 || s.released {
		row.Status = StatusStopped
	}
	b, hasAgent := beats[s.host]
	if !hasAgent {
		// If a host without an agent owns the service, somebody has started it by hand.
		if row.Status == StatusMoving {
			row.Status = StatusManual
			// If the owner has not published its address yet, it is still starting.
			if o, err := discovery.ReadOwner(fsys, discovery.ServiceDir(s.id)); err == nil {
				row.Address = o.Addresses[0]
			}
		}
		return row
	}
	row.Hostname = b.Hostname
	// If the owner's heartbeat lists the service, take the row from the heartbeat. The last
	// argument of rowOf says whether the heartbeat is so old that the host counts as silent.
	for _, r := range b.Running {
		if r.Service == s.id && !s.released {
			return rowOf(&b, r, now, now.Sub(b.Wall) >= survey.SilentFor)
		}
	}
	if row.Status == StatusMoving && now.Sub(b.Wall) >= survey.SilentFor {
		row.Status = StatusSilent
	}
	return row
}

// rowOf describes a service that the heartbeat b lists. silent says that b is too old to trust.
func rowOf(b *discovery.Heartbeat, r discovery.Running, now time.Time, silent bool) Row {
	row := Row{
		Service:  r.Service,
		Uptime:   r.Uptime,
		Host:     b.Host,
		Hostname: b.Hostname,
		Address:  r.Address,
		Restarts: r.Restarts,
	}
	switch {
	case silent:
		row.Status = StatusSilent
	case r.Condition == discovery.Active:
		row.Status = StatusActive
		// Add the age of the heartbeat to the uptime that it reports.
		row.Uptime += max(now.Sub(b.Wall), 0).Truncate(time.Second)
	case r.Condition == discovery.Failed:
		row.Status = StatusFailed
	default:
		row.Status = StatusStarting
	}
	return row
}

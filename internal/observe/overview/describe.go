package overview

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/ops/loss"
	"ostor/internal/space/freespace"
)

const (
	askEvery    = time.Minute     // how often services are asked for their sizes and their work
	askTimeout  = 2 * time.Second // how long to wait for the answers of all services together
	askedAtOnce = 16
	// spaceCacheRatio says how long a count of the used space is cached: this many times as long as
	// the count took, but at most askEvery.
	spaceCacheRatio = 50
)

// typeNames are the types of services as the management API names them.
var typeNames = map[cluster.ServiceType]string{
	cluster.TypeName: "name-server", cluster.TypeObject: "object-server", cluster.TypeGateway: "gateway",
}

// Describe returns the health, hosts, services and space of the cluster. It implements
// admin.Options.Cluster. Its calls must not overlap each other.
func (d *Describer) Describe(ctx context.Context) (c admin.Cluster, err error) {
	// Count the used space in the background, if the cached count is stale.
	var space sync.WaitGroup
	spaceIsDue := time.Now().After(d.spaceDue)
	if spaceIsDue {
		space.Go(func() { d.renewSpace(ctx) })
	}
	defer space.Wait()

	// Get the state of the cluster, as ostor status does.
	d.recheckLosses(ctx)
	now := time.Now()
	o, err := d.o.Processes.Inquiry(d.o.HeartbeatWait, nil).Overview(ctx, d.o.FS, now)
	if err != nil {
		return c, err
	}
	free, size, err := freespace.Of(d.o.Path)
	if err != nil {
		return c, err
	}
	o.AddSpace(free, size)

	// Ask the servers for their sizes and work only now and then, but each time while slots move.
	// d.ask stores the answers in d, and d.work keeps the running work between such calls.
	if time.Since(d.asked) > askEvery || len(d.work.SlotMoves) > 0 {
		d.ask(ctx, o.Services)
	}

	// Translate the state of the cluster into the types of the management API.
	c = admin.Cluster{Time: now.UTC().Truncate(time.Millisecond), State: o.State(), Problems: []admin.Problem{},
		Hosts: []admin.Host{}, Services: []admin.Service{}, Work: d.work, Version: cli.Version()}
	c.Problems = append(c.Problems, admin.ProblemsOf(o.Problems)...)
	c.Notes = admin.NotesOf(o.Notes)
	details := o.Health
	details.Problems = []agent.Problem{} // the problems are in c.Problems already
	c.Health, err = json.Marshal(details)
	if err != nil {
		return c, err
	}
	if b := o.Backup; b != nil {
		c.Backup = &admin.Backup{Time: b.Time, Overdue: b.Overdue, Damaged: b.Damaged, Failing: b.Failing,
			Verified: b.Verified}
	}
	if o.Repairs != nil {
		c.Repairs = describeRepairs(o.Repairs)
	}
	if size > 0 {
		c.Capacity = &admin.Capacity{TotalBytes: int64(size), UsedBytes: int64(size - min(free, size)),
			FreeBytes: int64(free)}
	}
	for _, h := range o.HostRows {
		c.Hosts = append(c.Hosts, admin.Host{ID: h.Host.String(), Name: h.Name, State: strings.ToLower(h.Status),
			Heartbeat: h.Heartbeat, Trouble: h.Trouble, Drained: h.Drained, MaintenanceUntil: h.Maintenance.UTC(),
			Addresses: append([]string{}, h.Addresses...)})
	}
	volume := d.o.Topology.Volume()
	c.Work.Removals = []string{}
	for _, id := range volume.Leaving {
		c.Work.Removals = append(c.Work.Removals, id.String())
	}
	for i := range o.Services {
		c.Services = append(c.Services, d.service(&o.Services[i], volume.IsLeaving(o.Services[i].Service)))
	}
	if len(o.HostRows) == 0 { // without agents, nobody else reports this process's gateway
		d.addOwnGateway(&c)
	}
	d.addManualHosts(&c)

	space.Wait()
	// The cached count of the space has no total if a server did not answer while it was counted.
	// If the cluster is healthy again, count anew.
	isHealthy := len(c.Problems) == 0 && len(c.Notes) == 0
	if !spaceIsDue && d.space.Total == nil && isHealthy {
		d.renewSpace(ctx)
	}
	c.Space = d.space
	return c, nil
}

// renewSpace counts the used space again. The longer that takes, the longer the result is cached.
func (d *Describer) renewSpace(ctx context.Context) {
	begun := time.Now()
	s := d.o.Processes.UsedSpace(ctx)
	d.space = &s
	d.spaceDue = begun.Add(min(spaceCacheRatio*time.Since(begun), askEvery))
}

// describeRepairs translates the records of repairs into the type of the management API.
func describeRepairs(r *discovery.Repairs) *admin.Repairs {
	all := &admin.Repairs{Repaired: r.Repaired, Files: []admin.RepairedFile{},
		Unrepairable: []admin.UnrepairableObject{}}
	for _, f := range r.Files {
		all.Files = append(all.Files, admin.RepairedFile{File: f.File, HostName: f.HostName(), Time: f.Time,
			Objects: f.Objects, Last: f.Last})
	}
	for _, o := range r.Unrepaired {
		all.Unrepairable = append(all.Unrepairable, admin.UnrepairableObject{File: o.File, HostName: o.HostName(),
			Time: o.Time, Name: o.Name, Reason: o.Reason})
	}
	return all
}

// recheckLosses removes the loss records of objects that were repaired. The other records stay, and
// count as problems.
func (d *Describer) recheckLosses(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	own := d.o.Topology.Volume().ID
	// The error is ignored, because Describe meets it again in Overview, and reports it.
	volumes, _ := discovery.Volumes(d.o.FS)
	for _, id := range volumes {
		if id == own {
			_, _ = loss.In(d.o.FS, discovery.VolumeDir(id)).Recheck(ctx, d.o.Topology)
		} else {
			_ = d.o.RecheckLosses(ctx, id)
		}
	}
}

// service translates a row of ostor status into the type of the management API, and adds the
// server's size if it is known. leaving says that the server is being removed from its volume.
func (d *Describer) service(r *agent.Row, leaving bool) admin.Service {
	s := admin.Service{ID: r.Service.String(), Type: typeNames[r.Service.Type()], State: strings.ToLower(r.Status),
		HostName: r.Hostname, Address: r.Address, Uptime: int64(r.Uptime / time.Second), Restarts: r.Restarts,
		Leaving: leaving}
	if r.Host != 0 {
		s.Host = r.Host.String()
	}
	if n, known := d.sizes[r.Service]; known {
		// The size of an object server is in bytes, and that of a name server is a number of names.
		if r.Service.Type() == cluster.TypeObject {
			s.UsedBytes = &n
		} else {
			s.Names = &n
		}
	}
	return s
}

// addOwnGateway adds the gateway of this process, if there is one, as the first service.
func (d *Describer) addOwnGateway(c *admin.Cluster) {
	g := d.gateway.Load()
	if g == nil {
		return
	}
	c.Services = slices.Insert(c.Services, 0, admin.Service{ID: g.ID.String(), Type: typeNames[cluster.TypeGateway],
		State: strings.ToLower(agent.StatusManual), Host: d.o.Host.String(), Address: g.Address,
		Uptime: int64(time.Since(d.begun) / time.Second)})
}

// addManualHosts adds hosts without an agent that run services, such as the host of ostor serve.
// Their names stay empty, except for this host's.
func (d *Describer) addManualHosts(c *admin.Cluster) {
	for i := range c.Services {
		s := &c.Services[i]
		if s.State != strings.ToLower(agent.StatusManual) {
			continue
		}
		if d.o.Host != 0 && s.Host == d.o.Host.String() {
			s.HostName = d.o.HostName()
		}
		if !slices.ContainsFunc(c.Hosts, func(h admin.Host) bool { return h.ID == s.Host }) {
			c.Hosts = append(c.Hosts, admin.Host{ID: s.Host, Name: s.HostName, State: s.State, Addresses: []string{}})
		}
	}
}

// ask asks the running servers for their sizes and their background work, and stores the answers in
// d. Servers that don't answer are left out.
func (d *Describer) ask(ctx context.Context, rows []agent.Row) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	d.asked = time.Now()
	d.sizes = map[cluster.ServiceID]int64{}
	d.work = admin.Work{SlotMoves: []admin.SlotMove{}}

	// Ask several servers at a time. Only adding an answer to d needs the lock.
	var mu sync.Mutex
	var work errgroup.Group
	work.SetLimit(askedAtOnce)
	for _, r := range rows {
		if r.Status != agent.StatusActive && r.Status != agent.StatusManual {
			continue
		}
		work.Go(func() error {
			// The functions that ask return a function that adds the answer to d.
			add := func() {}
			switch r.Service.Type() {
			case cluster.TypeObject:
				add = d.askObjects(ctx, r.Service)
			case cluster.TypeName:
				add = d.askNames(ctx, r.Service)
			}
			mu.Lock()
			defer mu.Unlock()
			add()
			return nil
		})
	}
	_ = work.Wait()
}

// askNames asks a name server for its size, its slot moves and its background work. It returns a
// function that adds the answer to d, so that the caller needs no lock during the calls.
func (d *Describer) askNames(ctx context.Context, id cluster.ServiceID) func() {
	slots, err := d.o.Topology.SlotStatus(ctx, id)
	if err != nil {
		return func() {}
	}
	// Ignore an error, which means that the server has just stopped working.
	serverWork, _ := d.o.Topology.NameWork(ctx, id)
	names, countErr := d.o.Topology.CountNames(ctx, id)
	return func() {
		if countErr == nil {
			d.sizes[id] = names
		}
		total := &d.work
		if slots.Moving > 0 {
			total.SlotMoves = append(total.SlotMoves, admin.SlotMove{From: id.String(), To: slots.To.String(),
				Slots: slots.Moving, Sent: slots.Sent, Error: slots.Error})
		}
		total.Garbage += serverWork.Garbage
		total.Events += serverWork.Events
		total.Replications += serverWork.Replications
		total.Expired += serverWork.Expired
		total.Transitioned += serverWork.Transitioned
		if serverWork.Unconfirmed {
			total.Unconfirmed++
		}
	}
}

// askedObjects is what askObjects needs of an object server.
type askedObjects interface {
	cluster.Sizer
	cluster.ObjectWorker
}

// askObjects asks an object server for its size and its background work. It returns a function that
// adds the answer to d, so that the caller needs no lock during the calls.
func (d *Describer) askObjects(ctx context.Context, id cluster.ServiceID) func() {
	// Use the topology's server if it can answer these questions, and else open a connection.
	var server askedObjects
	if s, err := d.o.Topology.ObjectServer(id); err == nil {
		server, _ = s.(askedObjects)
	}
	if server == nil {
		c, err := d.o.Processes.DialObject(ctx, id)
		if err != nil {
			return func() {}
		}
		defer func() { _ = c.Close() }()
		server = c
	}
	size, err := server.UsedBytes(ctx)
	if err != nil {
		return func() {}
	}
	// Ignore an error, which means that the server has just stopped working.
	serverWork, _ := server.ObjectWork(ctx)
	return func() {
		d.sizes[id] = size
		d.work.Scrubs += serverWork.Scrubs
		d.work.Scrubbed += serverWork.ScrubbedBytes
		d.work.Damaged += serverWork.Damaged
		d.work.Trashed += serverWork.TrashedBytes
	}
}

package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/internal/fault"
	"ostor/internal/health"
)

// Cluster describes the hosts and services of a cluster, and its storage.
type Cluster struct {
	Time     time.Time `json:"time" doc:"When this was found out. Usually that is some seconds ago."`
	State    string    `json:"state" enum:"well,degraded,down,unknown"`
	Problems []Problem `json:"problems" doc:"What an administrator should do, the worst first."`
	Notes    []Note    `json:"notes,omitempty" doc:"Planned work, and problems of hosts in maintenance."`
	Capacity *Capacity `json:"capacity,omitempty" doc:"Missing if the file system does not say its size."`
	Space    *Space    `json:"space,omitempty" doc:"Where the space of the store is. Unknown figures are missing."`
	Hosts    []Host    `json:"hosts"`
	Services []Service `json:"services"`
	Work     Work      `json:"work"`
	Version  string    `json:"version,omitempty" doc:"The version of ostor that the answering gateway runs."`
	Backup   *Backup   `json:"backup,omitempty" doc:"Missing if the state of the backups can't be read."`
	Repairs  *Repairs  `json:"repairs,omitempty" doc:"Missing if no damage is known."`

	Health json.RawMessage `json:"health,omitempty" doc:"Counts and details, as ostor status --json prints them."`
}

// Repairs says where damage was found. A disk that damages data should be replaced.
type Repairs struct {
	Repaired     int64                `json:"repaired" doc:"Objects, in about the last 30 days."`
	Files        []RepairedFile       `json:"files" doc:"The newest 100, the newest first."`
	Unrepairable []UnrepairableObject `json:"unrepairable" doc:"The newest 100, the newest first."`
}

// RepairedFile is a file that had damaged objects, which were repaired.
type RepairedFile struct {
	File     string    `json:"file" doc:"In the store's directory."`
	HostName string    `json:"hostName" doc:"Where the object server ran."`
	Time     time.Time `json:"time" doc:"Of the last repair."`
	Objects  int64     `json:"objects"`
	Last     string    `json:"last,omitempty" doc:"Bucket and key of the last object."`
}

// UnrepairableObject is a damaged object whose repair has failed.
type UnrepairableObject struct {
	File     string    `json:"file" doc:"In the store's directory."`
	HostName string    `json:"hostName" doc:"Where the object server ran."`
	Time     time.Time `json:"time" doc:"Of the last attempt."`
	Name     string    `json:"name" doc:"Bucket and key."`
	Reason   string    `json:"reason"`
}

// Backup is the state of the whole-store backups.
type Backup struct {
	Time     time.Time `json:"time,omitzero" doc:"Of the last good backup of the whole store. Missing without one."`
	Overdue  bool      `json:"overdue"`
	Damaged  bool      `json:"damaged" doc:"A verification has found damage that is not healed."`
	Failing  bool      `json:"failing,omitempty" doc:"A repository is gone, or the last work with it has failed."`
	Verified time.Time `json:"verified,omitzero" doc:"When the repository of that backup was last verified."`
}

// Problem is something that is wrong with the cluster, with advice on what an administrator should
// do.
type Problem struct {
	What   string `json:"what"`
	Advice string `json:"advice"`
	Down   bool   `json:"down" doc:"Clients can't use a part of their data now, or can't write."`

	Unknown bool `json:"unknown,omitempty" doc:"A part could not be asked, so clients may be affected."`

	ID    string `json:"id,omitempty" doc:"Of the check. docs/reference/status.md lists the ids."`
	Cause string `json:"cause,omitempty" doc:"A word that tells the causes of one check apart."`
	Host  string `json:"host,omitempty" doc:"Its name, if the problem is about one host."`
}

// Note is something that an administrator should know, but that does not make the cluster
// unhealthy.
type Note struct {
	ID     string `json:"id" doc:"Of the check. docs/reference/status.md lists the ids."`
	What   string `json:"what"`
	Advice string `json:"advice,omitempty"`
	Host   string `json:"host,omitempty" doc:"Its name, if the note is about one host."`
}

// ProblemsOf returns the problems of a verdict as the API has them.
func ProblemsOf(problems []health.Problem) (all []Problem) {
	for _, p := range problems {
		all = append(all, Problem{ID: string(p.ID), Cause: p.Cause, Host: p.Host, What: p.What, Advice: p.Advice,
			Down: p.Down, Unknown: p.Unknown})
	}
	return all
}

// NotesOf returns the notes of a verdict as the API has them.
func NotesOf(notes []health.Note) (all []Note) {
	for _, n := range notes {
		all = append(all, Note{ID: string(n.ID), What: n.What, Advice: n.Advice, Host: n.Host})
	}
	return all
}

// Capacity is the size of the storage, as its file system reports it.
type Capacity struct {
	TotalBytes int64 `json:"totalBytes"`
	UsedBytes  int64 `json:"usedBytes" doc:"All files of the file system, also files of other programs."`
	FreeBytes  int64 `json:"freeBytes" doc:"What ostor can still use. Some file systems reserve a part."`

	FullAt       time.Time `json:"fullAt,omitzero"`
	GrowthPerDay int64     `json:"growthPerDay,omitempty" doc:"Bytes a day, on which fullAt is based."`
}

// Host is a host of the cluster.
type Host struct {
	ID        string    `json:"id"`
	Name      string    `json:"name,omitempty"`
	State     string    `json:"state" enum:"active,silent,failed,stopped,manual"`
	Heartbeat time.Time `json:"heartbeat,omitzero"`
	Trouble   string    `json:"trouble,omitempty" doc:"Why the host gets no services."`
	Drained   bool      `json:"drained" doc:"An administrator wants no services there."`
	Addresses []string  `json:"addresses" doc:"Where its agent answers."`

	MaintenanceUntil time.Time `json:"maintenanceUntil,omitzero" doc:"The end of its announced maintenance."`
}

// Service is a name server, an object server or a gateway.
type Service struct {
	ID        string `json:"id"`
	Type      string `json:"type" enum:"name-server,object-server,gateway"`
	State     string `json:"state" enum:"active,starting,failed,silent,moving,manual,stopped"`
	Host      string `json:"host,omitempty" doc:"Id of the host that runs it, or has run it last."`
	HostName  string `json:"hostName,omitempty"`
	Address   string `json:"address,omitempty"`
	Uptime    int64  `json:"uptime,omitempty" doc:"Seconds since it began to serve."`
	Restarts  uint64 `json:"restarts,omitempty" doc:"Since the agent of its host runs it."`
	Leaving   bool   `json:"leaving,omitempty" doc:"It is being removed: its data moves to other services."`
	UsedBytes *int64 `json:"usedBytes,omitempty" doc:"Object servers: the size of all objects, about a minute ago."`
	Names     *int64 `json:"names,omitempty" doc:"Name servers: versions and delete markers, about a minute ago."`
}

// Work is what services do in the background.
type Work struct {
	Removals  []string   `json:"removals" doc:"Ids of services that are being removed."`
	SlotMoves []SlotMove `json:"slotMoves" doc:"Names that move between name servers."`

	Garbage      int64 `json:"garbageObjects"`
	Events       int64 `json:"eventsWaiting" doc:"Changes that targets of event notifications must still hear of."`
	Replications int64 `json:"replicationsWaiting" doc:"Changes that other buckets must still get."`
	Expired      int64 `json:"lifecycleExpired"`
	Transitioned int64 `json:"lifecycleTransitioned" doc:"Versions moved to other storage classes, since then."`
	Unconfirmed  int64 `json:"unconfirmedServers"`
	Scrubs       int64 `json:"scrubs" doc:"Finished scrubs of object servers, since these have started."`
	Scrubbed     int64 `json:"scrubbedBytes" doc:"Verified by scrubs since then."`
	Damaged      int64 `json:"damagedObjects" doc:"Found by the last scrubs. See docs/recovery.md."`
	Trashed      int64 `json:"trashedBytes" doc:"Objects without a name, which will be deleted. See ostor ctl trash."`
}

// SlotMove is a move of names from one name server to another.
type SlotMove struct {
	From  string `json:"from"`
	To    string `json:"to"`
	Slots int    `json:"slots" doc:"How many of the 4096 slots of the namespace move."`
	Sent  int64  `json:"sent" doc:"Entries that the other name server has."`
	Error string `json:"error,omitempty" doc:"Why the last attempt failed. The server tries again."`
}

// StateUnknown is the state of a cluster whose storage or some other part does not answer.
const StateUnknown = "unknown"

// These constants say how long a request waits for a description of the cluster, and how old a
// description may be.
const (
	// clusterAge is how long a description is cached.
	clusterAge = 5 * time.Second
	// clusterWait is how long a request waits for a new description before it gets the last one.
	clusterWait = 2 * time.Second
	// clusterFirst replaces clusterWait if there is no recent description to fall back on. It is
	// longer than the 7 s that a description takes if a host does not answer.
	clusterFirst = 10 * time.Second
	// clusterDoubt is the age from which a description is too old to report that all is well.
	clusterDoubt = 15 * time.Second
	// clusterUnknown is the age from which the state of the cluster counts as unknown.
	clusterUnknown = time.Minute
)

func (m *Manager) registerOverview(api huma.API) {
	m.registerMaintenance(api)
	operation(api, "get-cluster", http.MethodGet, "/cluster",
		"Hosts, services, free space, background work, and what is wrong", http.StatusOK,
		func(ctx context.Context, _ *empty) (*struct{ Body Cluster }, error) {
			c, err := m.DescribeCluster(ctx)
			return &struct{ Body Cluster }{c}, err
		})
}

// DescribeCluster returns a description of the cluster that is at most some seconds old. While the
// mount hangs or fails, it returns the last description with the state "unknown", and reports the
// mount as the only problem.
func (m *Manager) DescribeCluster(ctx context.Context) (Cluster, error) {
	if m.Cluster == nil {
		return Cluster{}, fault.New(fault.NotSupported, "this program can't describe the cluster")
	}
	// m.cluster caches the description, and calls the function when it needs a new one.
	c, age, err := m.cluster.get(ctx, func(ctx context.Context) (Cluster, error) {
		c, err := m.Cluster(ctx)
		if err == nil && c.Capacity != nil {
			m.forecast(ctx, c.Capacity)
		}
		return c, err
	})
	if ctx.Err() != nil {
		return c, ctx.Err()
	}

	// If the description is missing or too old, the reason for that becomes the only problem. From
	// the age clusterUnknown on, the state of the cluster counts as unknown.
	var problem health.Problem
	switch {
	case err != nil:
		problem = health.StoreUnreadable(health.Environment{}, err)
	case c.Time.IsZero() || age >= clusterUnknown:
		problem = health.MountHangs(health.Environment{},
			fmt.Errorf("the storage has not answered for %v: does the mount hang?", age.Round(time.Second)))
	// The description is too old to claim that all is well.
	case c.State == health.Well && age >= clusterDoubt:
		problem = health.StatusLate()
	default:
		return c, nil
	}
	if c.Time.IsZero() { // there has never been a description
		c = Cluster{Time: time.Now().UTC(), Hosts: []Host{}, Services: []Service{},
			Work: Work{Removals: []string{}, SlotMoves: []SlotMove{}}}
	}
	c.State = problem.State()
	c.Problems = ProblemsOf([]health.Problem{problem})
	c.Notes = nil
	return c, nil
}

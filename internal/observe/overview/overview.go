// Package overview answers the management API's questions about a whole cluster: its hosts, its
// servers and its health, its load, its background jobs and its last requests. It asks the packages
// that know these things, and translates their answers into the types of gateway/admin.
//
// A [Describer] starts goroutines only for the time of a call.
package overview

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/fsbackend"
	"ostor/gateway/admin"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/observe/fanout"
	"ostor/internal/observe/jobs"
	"ostor/internal/observe/live"
	"ostor/internal/observe/rates"
	"ostor/internal/observe/requests"
	"ostor/objserver/objrpc"
)

// Processes reaches the processes of a cluster. daemon.Env implements it.
type Processes interface {
	Supervisor() agent.Supervisor
	Inquiry(wait time.Duration, seen func([]live.Host)) agent.Inquiry
	LiveMetrics(ctx context.Context, names []string) ([]live.Host, error)
	Jobs(ctx context.Context) (jobs.List, error)
	UsedSpace(ctx context.Context) admin.Space
	DialObject(ctx context.Context, id cluster.ServiceID) (*objrpc.Client, error)
}

// Options say which cluster a Describer describes, and on which host it runs.
type Options struct {
	FS        fsbackend.FS
	Path      string // the path of the store
	Topology  *discovery.Topology
	Processes Processes
	// HeartbeatWait is how long a host that seems to be silent may take for its next heartbeat.
	HeartbeatWait time.Duration
	// RecheckLosses removes the loss records of repaired objects in a volume other than Topology's.
	RecheckLosses func(ctx context.Context, volume cluster.ServiceID) error

	Host     cluster.HostID // the host of this process; 0 if the caller is a command-line tool
	HostName func() string
	Fanout   func() fanout.Host
}

// Gateway describes the gateway of this process, which no other process reports if it has no agent.
// The gateway has two ids, and programs may rely on either: one is stored with its traffic, and the
// other is a label of its metrics.
type Gateway struct {
	ID      cluster.ServiceID // the id that the command "ostor status" shows
	JobsID  cluster.ServiceID // the id that the command "ostor jobs" shows
	Address string
	Jobs    func() []worker.Status
	Metrics func() prometheus.Gatherer // returns nil if the process exports none
}

// Describer describes a cluster for the management API.
type Describer struct {
	o       Options
	gateway atomic.Pointer[Gateway] // nil if this process has no gateway
	begun   time.Time

	// Only Describe uses these fields, as its cache.
	asked    time.Time // when the services were last asked for sizes and work
	sizes    map[cluster.ServiceID]int64
	work     admin.Work
	space    *admin.Space
	spaceDue time.Time // when space becomes stale

	hosts fanout.HostCache // caches the hosts that the method Requests asks
	meter rates.Meter      // measures the rates that the method Load returns
}

// New returns a Describer.
func New(o Options) *Describer { return &Describer{o: o, begun: time.Now()} }

// Include adds the gateway of this process to all later answers.
func (d *Describer) Include(g Gateway) { d.gateway.Store(&g) }

// Requests asks all gateways for the requests that match q. It implements admin.Options.Requests.
// Its calls may overlap.
func (d *Describer) Requests(ctx context.Context, q *requests.Question) (requests.Answer, error) {
	hosts, err := d.hosts.Get(d.o.Path, func() (fanout.Hosts, error) {
		return fanout.FindHosts(d.o.FS, d.o.Processes.Supervisor() == agent.Kubernetes)
	})
	a := d.o.Fanout().AskAll(ctx, hosts, q)
	if err != nil {
		a.Silent = append(a.Silent, "hosts may be missing: "+err.Error())
	}
	return a, ctx.Err()
}

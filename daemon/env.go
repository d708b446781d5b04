package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/fsbackend/store"
	"ostor/internal/base/worker"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/health/report"
	"ostor/internal/miniodrive/drivestore"
	"ostor/internal/mounts"
	"ostor/internal/observe/fanout"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/trace"
	"ostor/internal/ops/move"
	"ostor/objserver"
)

// Env is the environment that all services of a process share.
type Env struct {
	Config Config
	Path   string              // path of the ostor directory on the mount
	FS     fsbackend.FS        // the opened ostor directory
	Mount  *fsbackend.Counters // counts the operations on FS
	Host   *Host
	Boot   uint64 // number of this boot of the host
	Log    *slog.Logger

	// Names returns the name servers of the volume. Object servers use it to search for orphans.
	// Set it before StartObject. If it is nil, they do not search.
	Names func() ([]cluster.NameServer, error)

	// Backups is where object servers find the right bytes of damaged objects. Set it before
	// StartObject. It is nil if there are no backups.
	Backups cluster.Backups

	// OnLost is called once when a service may no longer reply: it lost its ownership, or I/O
	// failed. The process should end without writing anything more.
	OnLost func(error)

	sockets *GatewaySockets // the listening sockets; nil unless this process runs only a gateway

	// Restores is set by the command that restores all name servers of a volume. Only that command
	// may open these servers before the restore is finished (discovery.CheckRestored).
	Restores bool

	// Passive is set by a command that starts the services of a stopped store for its own work.
	// Those services then apply no lifecycle rules, collect no garbage and do not scrub.
	Passive bool

	// AwaitSpace lets a service that starts wait while the storage is full. Without it the start
	// fails, which is right for a tool.
	AwaitSpace bool

	// Closed makes a gateway turn its clients away until Gateway.Open.
	Closed bool

	// MinIONames lets clients create buckets with the prefixes and suffixes that Amazon reserves.
	MinIONames bool

	tracer *trace.Tracer // set by Trace; nil if nothing is traced
	jobs   *worker.Group // the jobs of the whole process; use processJobs to get it
	files  *gatewayFiles // nil before ReadGatewayFiles

	// isAgent is true in an agent, which answers queries for the access log of its gateways.
	isAgent bool

	// metrics gathers the metrics of this process. In an agent, it includes the metrics of the
	// children. It is nil before ServeMetrics.
	metrics prometheus.Gatherer

	// facts collects what this process reports to ostor status. It is nil before ServeMetrics.
	facts *report.Sources

	// jobMetrics gathers a subset of the metrics, for callers that only want the background jobs.
	// It lacks the thousands of counters of a gateway's buckets and users. jobRegistry has the part
	// of jobMetrics that comes from this process.
	jobMetrics  prometheus.Gatherer
	jobRegistry *prometheus.Registry

	// hostFacts gathers only the facts of an agent and its services, to answer a survey of ostor
	// status. It is nil in other processes than agents.
	hostFacts prometheus.Gatherer

	// requests points to the recent requests of this process's gateway, for ostor trace. It is nil
	// in an Env that OpenEnv has not made.
	requests *atomic.Pointer[fanout.Gateway]

	verdict   mounts.Verdict // says whether the mount of Path is safe
	inCluster bool           // true if the Env belongs to a Process, which serves a part of a cluster

	// pausesUntil ends when the process begins to stop. Until then, leases may lapse. It is nil
	// unless SurvivePauses was called.
	pausesUntil context.Context

	// started wakes the job of TuneRuntime whenever a service has started. Its capacity is 1.
	started chan struct{}

	// reads is the read cache that all object servers and gateways of this process share.
	reads *objserver.ReadCache

	// owned has the leases that OwnAll has acquired and Own has not handed out yet.
	owned map[cluster.ServiceID]*lease.Lease
}

// OpenEnv opens the ostor directory at path, which must exist.
func OpenEnv(c Config, path string, log *slog.Logger) (_ *Env, err error) {
	defer func() { err = ExplainOwner(err, c, path) }()
	if err := drivestore.Refuse(path); err != nil {
		return nil, err
	}
	host, err := OpenHost(c)
	if err != nil {
		return nil, err
	}
	osfs, err := fsbackend.NewOS(path)
	if err != nil {
		return nil, err
	}
	counted, counters := fsbackend.Count(osfs)
	hostDir := discovery.HostsDir + "/" + host.ID.String()
	if err := makeDirs(counted, "control", discovery.HostsDir, hostDir); err != nil {
		return nil, err
	}
	e := &Env{Config: c, Path: path, FS: counted, Mount: counters, Host: host, Log: log,
		reads: objserver.NewReadCache(c.readCacheBytes()), started: make(chan struct{}, 1),
		requests: new(atomic.Pointer[fanout.Gateway]), verdict: mounts.Judge(path)}
	if err := e.checkClusterSettings(); err != nil {
		return nil, err
	}

	// Correct the permissions of secret files in parallel with registerBoot.
	var secrets sync.WaitGroup
	secrets.Go(e.protectSecrets)
	defer secrets.Wait()
	e.Boot, err = registerBoot(counted, hostDir, c.Local, path, log)
	if err != nil {
		return nil, err
	}
	return e, nil
}

// SurvivePauses lets the leases that this process acquires from now on survive a passed deadline:
// they lapse instead of ending (lease.Options.MayLapse). ctx must end when the process begins to
// stop. From then on, a mount that hangs ends the leases, and OnLost is called.
func (e *Env) SurvivePauses(ctx context.Context) { e.pausesUntil = ctx }

// Trace starts to send traces if the settings or the environment name a collector. program and
// instance identify the sender in the traces. Call Trace before the servers start, and call stop
// after they have stopped.
func (e *Env) Trace(program, instance string) (stop func()) {
	e.tracer = trace.New(trace.Options{Collector: e.Config.Traces, Service: program, Instance: instance,
		Version: cli.Version(), Logger: e.Log})
	return e.tracer.Close
}

// makeDirs creates the missing directories on the mount, and syncs their names. List parents before
// their children.
func makeDirs(fs fsbackend.FS, dirs ...string) error {
	for _, d := range dirs {
		if _, err := fs.Stat(d); err == nil {
			continue
		}
		parent := filepath.Dir(d)
		// An FS calls its root "".
		if parent == "." {
			parent = ""
		}
		err := fs.MkdirAll(d)
		if err == nil {
			err = fs.SyncDir(parent)
		}
		if err != nil {
			return fmt.Errorf("make %s: %w", d, err)
		}
	}
	return nil
}

// Own acquires the lease of a service that may start (discovery.CheckService). The caller opens the
// service, and in the end releases and closes the lease.
func (e *Env) Own(ctx context.Context, id cluster.ServiceID) (*lease.Lease, error) {
	past, err := e.check(id)
	if err != nil {
		return nil, err
	}
	return e.own(ctx, id, past)
}

// check verifies that a service may start, and returns its history: its volume, and the last
// generation that has served.
func (e *Env) check(id cluster.ServiceID) (discovery.ServiceHistory, error) {
	if e.Restores {
		return discovery.CheckFiles(e.FS, id)
	}
	return discovery.CheckService(e.FS, id)
}

// own is Own for a caller that has read the service's history. It hands out a lease from OwnAll if
// there is one.
func (e *Env) own(ctx context.Context, id cluster.ServiceID, past discovery.ServiceHistory) (*lease.Lease, error) {
	if l := e.owned[id]; l != nil {
		delete(e.owned, id)
		return l, nil
	}
	return e.acquire(ctx, id, past)
}

// OwnAll acquires the leases of several services in parallel, for later calls of Own. A new owner
// may have to wait for a former one, and in this way the waits overlap. DropOwned releases the
// leases that no call of Own has taken.
func (e *Env) OwnAll(ctx context.Context, ids []cluster.ServiceID) error {
	leases := make([]*lease.Lease, len(ids))
	var all errgroup.Group
	for i, id := range ids {
		all.Go(func() error {
			past, err := e.check(id)
			if errors.Is(err, fault.Precondition) {
				return nil // The later call of Own returns this error.
			}
			if err == nil {
				leases[i], err = e.acquire(ctx, id, past)
			}
			return err
		})
	}
	err := all.Wait()
	e.owned = map[cluster.ServiceID]*lease.Lease{}
	for i, l := range leases {
		if l != nil {
			e.owned[ids[i]] = l
		}
	}
	if err != nil {
		return errors.Join(err, e.DropOwned(ctx))
	}
	return nil
}

// DropOwned releases the leases of OwnAll that no call of Own took.
func (e *Env) DropOwned(ctx context.Context) (err error) {
	for id, l := range e.owned {
		delete(e.owned, id)
		err = errors.Join(err, l.Abandon(ctx, nil))
	}
	return err
}

// acquire returns a lease for a service that keeps its existing files. It normally claims a new
// generation. On a full disk it resumes the last generation if it can, because a new one needs new
// files.
func (e *Env) acquire(ctx context.Context, id cluster.ServiceID, past discovery.ServiceHistory) (*lease.Lease, error) {
	if dir := discovery.ServiceDir(id); e.onFullDisk(dir) {
		e.makeRoomToResume(dir)
		l, err := e.acquireBy(ctx, id, past, func() uint64 { return store.Resumable(e.FS, dir) })
		if !errors.Is(err, lease.ErrCannotResume) {
			return l, err
		}
	}
	return e.claim(ctx, id, past)
}

// claim claims a new generation of a service and returns its lease. It first makes sure that the
// storage has room for the claim.
func (e *Env) claim(ctx context.Context, id cluster.ServiceID, past discovery.ServiceHistory) (*lease.Lease, error) {
	// If the storage is nearly full, free some space by shrinking the reserve of a service.
	if space, ok := fsbackend.SpaceOf(e.FS); ok && space.FreeBytes < startBytes {
		e.borrow(discovery.ServiceDir(id))
	}
	if err := e.awaitSpace(ctx, discovery.ServiceDir(id), e.Log.With(logkey.Service, id.String())); err != nil {
		return nil, fmt.Errorf("service %s: %w", id, err)
	}
	return e.acquireBy(ctx, id, past, nil)
}

// acquireBy acquires a lease. If the argument resume is nil, it claims a new generation. Otherwise
// it resumes the last generation (lease.Options.Resume).
func (e *Env) acquireBy(ctx context.Context, id cluster.ServiceID, past discovery.ServiceHistory,
	resume func() uint64) (*lease.Lease, error) {
	profile, err := e.Config.LeaseProfile()
	if err != nil {
		return nil, err
	}
	log := e.Log.With(logkey.Service, id.String())
	// Check for copied files first, because that check reads whether the last owner has released
	// the service.
	identity, changed, identityErr := e.findFileIdentity(id)
	hostname, _ := os.Hostname()
	l, err := lease.Acquire(ctx, lease.Options{
		FS: e.FS, Dir: discovery.ServiceDir(id), After: uint64(past.Generation),
		Host: uint64(e.Host.ID), Boot: e.Boot, Local: e.Host.Local, Profile: profile,
		Takeover: e.Config.Takeover, Over: e.Config.Over, Resume: resume, MayLapse: e.pausesUntil != nil,
		MayCache: e.verdict.MayCacheListings(), NoTakeover: e.noTakeover(), NewFiles: move.IsBegun(e.FS),
		Short:  e.hasShortLeases(),
		Info:   fmt.Sprintf("%s pid %d on %s", filepath.Base(os.Args[0]), os.Getpid(), hostname),
		Logger: log, OnLost: func(err error) { e.lost(id, err) }})
	if err != nil {
		return nil, fmt.Errorf("service %s: %w", id, err)
	}
	// Once the process begins to stop, a lapsed lease must not keep it waiting.
	if e.pausesUntil != nil {
		context.AfterFunc(e.pausesUntil, l.Hurry)
	}
	// Check for an unfinished restore again, because one can have begun while this process waited
	// for the lease.
	if !e.Restores {
		if err := discovery.CheckRestored(e.FS, past.Volume); err != nil {
			return nil, errors.Join(err, l.Abandon(ctx, err))
		}
	}
	e.noteFileIdentity(past.Volume, id, identity, changed, identityErr)
	return l, nil
}

// hasShortLeases reports whether this process takes short leases. They only speed up a takeover, so
// a process outside of a cluster has no use for them. On a mount that may cache listings they are
// too costly, because each of their many renewals would have to write to the mount.
func (e *Env) hasShortLeases() bool {
	return e.inCluster && e.Config.Profile == autoProfile && !e.verdict.MayCacheListings()
}

// lost logs that this process no longer owns a service, and calls OnLost.
func (e *Env) lost(id cluster.ServiceID, err error) {
	e.Log.Error("ownership lost", logkey.Service, id.String(), logkey.Error, err)
	if e.OnLost != nil {
		e.OnLost(fmt.Errorf("service %s: %w", id, err))
	}
}

// processJobs returns the group of jobs that belong to the whole process and to none of its
// services. Each job ends with its own context. The first call creates the group, so it must not
// run concurrently with other calls.
func (e *Env) processJobs() *worker.Group {
	if e.jobs == nil {
		e.jobs = new(worker.Group)
	}
	return e.jobs
}

// StartJob starts a background job of the whole process, like worker.Group.Start. ostor jobs shows
// the job.
func (e *Env) StartJob(ctx context.Context, j worker.Job) (stop func()) {
	return e.processJobs().Start(ctx, j)
}

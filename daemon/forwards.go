package daemon

import (
	"context"
	"regexp"
	"time"

	"ostor/discovery"
	"ostor/gateway/admin"
	"ostor/internal/base/worker"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/miniodrive/bucketdirs"
	"ostor/internal/miniodrive/drivestore"
	"ostor/internal/observe/jobs"
	"ostor/internal/observe/live"
	"ostor/internal/observe/overview"
	"ostor/internal/ops/damage"
	"ostor/internal/ops/maintain"
	"ostor/internal/space/freespace"
	"ostor/internal/space/usedspace"
)

// The names in this file belong to the released API, but their code lives in the package of each
// feature. They only forward calls, or connect such a package to an Env.

// maintenance returns the cluster as package maintain needs it.
func (e *Env) maintenance() *maintain.Cluster {
	return &maintain.Cluster{FS: e.FS, Path: e.Path, Servers: e}
}

// GrowClass adds object servers to the storage class of s when the existing servers have become
// large. It runs until ctx ends.
func (e *Env) GrowClass(ctx context.Context, t *discovery.Topology, s *Service) {
	stop := s.jobs.Start(ctx, worker.Job{Name: "growth", First: maintain.GrowEvery,
		Run:   worker.Every(maintain.GrowEvery, e.grower(t, s).Step),
		Retry: worker.Backoff{First: 5 * time.Second, Max: maintain.GrowEvery},
		Log:   s.log, Warning: "cannot add object servers, will retry"})
	defer stop()
	<-ctx.Done()
}

// grower returns the maintain.Grower with which the object server s adds servers to its storage
// class. It reads the size of s directly, and asks the other servers over RPC.
func (e *Env) grower(t *discovery.Topology, s *Service) *maintain.Grower {
	return &maintain.Grower{FS: e.FS, Topology: t, Self: s.ID, Log: s.log, Client: e.configurationClient,
		Size: func(ctx context.Context, id cluster.ServiceID) (int64, error) {
			if sizer, ok := s.Bytes.(cluster.Sizer); ok && id == s.ID {
				return sizer.UsedBytes(ctx)
			}
			return e.UsedBytes(ctx, id)
		},
		Attributes: func(ctx context.Context, text string) (discovery.Attributes, error) {
			return AttributesFor(ctx, e.Path, text)
		}}
}

// OnName calls fn with a running name server.
func OnName[R any](ctx context.Context, e *Env, id cluster.ServiceID,
	fn func(context.Context, cluster.SlotMover) (R, error)) (r R, err error) {
	return maintain.OnName(ctx, e, id, fn)
}

// SlotStatus asks a running name server how full it is.
func (e *Env) SlotStatus(ctx context.Context, id cluster.ServiceID) (cluster.SlotStatus, error) {
	return e.maintenance().SlotStatus(ctx, id)
}

// Leftovers asks a running name server, which is being removed, what data it still has.
func (e *Env) Leftovers(ctx context.Context, id cluster.ServiceID) (cluster.Leftovers, error) {
	return e.maintenance().Leftovers(ctx, id)
}

// UsedBytes asks a running object server for the size of its objects.
func (e *Env) UsedBytes(ctx context.Context, id cluster.ServiceID) (int64, error) {
	return e.maintenance().UsedBytes(ctx, id)
}

// MoveSlots moves slots to another name server, and returns when the volume's stored description
// (discovery.Volume) shows the move. If ctx ends, the move goes on without the caller. It calls
// progress with one line for each step.
func (e *Env) MoveSlots(ctx context.Context, volume cluster.ServiceID, m discovery.SlotMove, progress func(string)) (
	cluster.SlotStatus, error) {
	return e.maintenance().MoveSlots(ctx, volume, m, progress)
}

// WithoutRepeats returns a function that calls tell, unless the text is the same as the last time.
func WithoutRepeats(tell func(string)) func(string) {
	return maintain.WithoutRepeats(tell)
}

// BalanceReport is the result of BalanceSlots.
type BalanceReport struct {
	Moves, Slots int
	Longest      time.Duration // the longest time for which no server served the slots of a move
}

// BalanceSlots moves slots until all name servers of a volume have about the same number, and
// servers that are leaving have none. If the argument "only" lists any servers, just these servers
// get their share. It makes one move after the other, while clients work. After an interruption,
// the next call continues.
func (e *Env) BalanceSlots(ctx context.Context, volume cluster.ServiceID, only []cluster.ServiceID,
	progress func(string)) (BalanceReport, error) {
	r, err := e.maintenance().BalanceSlots(ctx, volume, only, progress)
	return BalanceReport(r), err
}

// RemoveName removes a name server from a volume while clients work. It marks the server as
// leaving, moves all its slots to others, waits until the server is empty, and drops it from the
// volume's list of servers. The server remembers the links of moved names for 20 minutes, so the
// removal takes at least that long. It calls progress with one line for each step.
//
// After an interruption, the next call continues. [discovery.KeepName] cancels a removal, even a
// running one. RemoveName then returns fault.Precondition.
func (e *Env) RemoveName(ctx context.Context, volume, id cluster.ServiceID, progress func(string)) error {
	return e.maintenance().RemoveName(ctx, volume, id, progress)
}

// HostMetrics are the metrics of an agent with its services, or of a process without an agent.
type HostMetrics = live.Host

// LiveMetrics fetches the named metrics from the agents of all hosts, and from the services that
// have no agent. It works without the setting metrics.
func (e *Env) LiveMetrics(ctx context.Context, names []string) ([]HostMetrics, error) {
	return e.liveCluster().Metrics(ctx, names)
}

// LocalMetrics fetches the named metrics from the gateways of this host. It does not use the mount.
func LocalMetrics(ctx context.Context, c Config, names []string) []HostMetrics {
	return live.Local(ctx, c.Run, names)
}

// JobList has the background jobs of a cluster.
type JobList = jobs.List

// Job is a background job of a process.
type Job = jobs.Job

// Jobs asks the processes that [Env.LiveMetrics] finds for their background jobs.
func (e *Env) Jobs(ctx context.Context) (JobList, error) { return jobs.Ask(ctx, e.liveCluster()) }

// Describer describes a cluster for the management API.
type Describer = overview.Describer

// NewDescriber returns a Describer of the cluster in e.Path. e.Host may be nil.
func NewDescriber(e *Env, t *discovery.Topology) *Describer {
	return overview.New(e.overviewOptions(t))
}

func (e *Env) overviewOptions(t *discovery.Topology) overview.Options {
	return overview.Options{FS: e.FS, Path: e.Path, Topology: t, Processes: e, HeartbeatWait: HeartbeatWait,
		RecheckLosses: e.recheckLosses, Host: e.liveCluster().Self, HostName: e.Config.HostName, Fanout: e.fanoutHost}
}

// DamageLog reports to the operator what the scrub and the repairs of one object server find.
type DamageLog = damage.Log

// ReadSpace returns the free and the total size of a directory's file system, in bytes. Both are 0
// if the file system does not report its size.
func ReadSpace(dir string) (free, size uint64, err error) { return freespace.Of(dir) }

// UsedSpace asks the servers of all volumes what takes up the space of the store. It returns within
// seconds, even if servers or the mount hang. A figure is missing unless all servers that
// contribute to it have answered.
func (e *Env) UsedSpace(ctx context.Context) admin.Space {
	ctx, cancel := context.WithTimeout(ctx, usedspace.Timeout)
	defer cancel()
	store := usedspace.Store{Path: e.Path, FS: e.FS, DialName: e.DialName, DialObject: e.DialObject}
	s, ok := onMount(ctx, "space of "+e.Path, func() admin.Space { return store.Ask(ctx) })
	if !ok {
		s.Notes = []string{"the file system does not answer"}
	}
	return s
}

// ImportDir is a directory in a store that was imported from a drive of MinIO. It has the records
// of the import. UnfinishedFile exists in it until the import is complete.
const (
	ImportDir      = drivestore.ImportDir
	UnfinishedFile = drivestore.UnfinishedFile
)

// IsDrive reports whether dir is a drive of MinIO, without a volume of ostor at its top.
func IsDrive(dir string) bool { return drivestore.IsDrive(dir) }

// RefuseMinIO returns an error when dir is a drive of MinIO, or would be made in one.
func RefuseMinIO(dir string) error { return drivestore.Refuse(dir) }

// BucketDirs returns the names of the empty directories in dir that MinIO would take for buckets.
func BucketDirs(dir string) []string { return bucketdirs.List(dir) }

var dirInAdvice = regexp.MustCompile(`\bDIR\b`)

// AdviceFor replaces the placeholder DIR in some advice with the quoted directory of a store. It
// would also replace the word DIR in the name of a host or a file. The advice of an [Env.Inquiry]
// names the directory already, so do not use AdviceFor on it.
func AdviceFor(advice, dir string) string {
	return dirInAdvice.ReplaceAllLiteralString(advice, cli.Quote(dir))
}

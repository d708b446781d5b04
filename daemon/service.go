package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
	"ostor/fsbackend/lease"
	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/exporter"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/loss"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
	"ostor/nameserver"
	"ostor/nameserver/namerpc"
	"ostor/objserver"
	"ostor/objserver/objrpc"
)

// drainTimeout is how long running requests may go on when their service stops. It leaves time for
// the last checkpoint, which follows them.
const drainTimeout = 10 * time.Second

// Service is a running name server or object server.
type Service struct {
	ID    cluster.ServiceID
	Name  cluster.NameServer   // nil for an object server
	Bytes cluster.ObjectServer // nil for a name server
	Addr  string               // unix:/path or tcp:host:port

	localAddr string                   // the unix socket of a server that also has a port; else ""
	past      discovery.ServiceHistory // the service's volume, and its last generation that has served
	lease     *lease.Lease
	exporter  exporter.Server
	collect   func(chan<- prometheus.Metric) // sends the statistics of the server
	latencies prometheus.Collector           // exports the latencies of requests
	backups   atomic.Uint64                  // counts the finished backups of a name server
	close     func(context.Context) error    // drains the server, then makes a last checkpoint
	// The function "prepare" makes a checkpoint in advance, so that closing the server is quick.
	prepare  func(context.Context) error
	announce func(context.Context) // tells a name server's partners that it stops; nil for an object server
	rpc      *rpc.Server
	served   chan struct{} // closed when rpc no longer accepts connections
	log      *slog.Logger

	storeStats func() store.Stats
	serverJobs func() []worker.Status
	jobs       worker.Group // the jobs that this package adds to the server's own jobs

	fileChecks []func(context.Context) error // check files that the next start needs (watchService)
	watch      *fileWatch                    // runs fileChecks; nil if the files are not watched
}

// Jobs describes the background jobs of the service.
func (s *Service) Jobs() []worker.Status {
	return slices.Concat(s.serverJobs(), s.jobs.Status(), s.watch.status())
}

// stallFor is how long an update waits for a checkpoint that makes room for it. After that, the
// client gets 503 with the header Retry-After.
const stallFor = time.Second

// StartName acquires the lease of a name server, opens the server and answers calls at its address.
// The server uses t to find its partners, and the object servers whose garbage it collects.
func StartName(ctx context.Context, e *Env, id cluster.ServiceID, t *discovery.Topology) (*Service, error) {
	return e.start(ctx, id, cluster.TypeName, func(s *Service, dir string) (rpc.Handler, error) {
		// Open the server. If a command has started it for its own work (e.Passive), the server
		// applies no lifecycle rules and collects no garbage.
		lifecycle := nameserver.LifecycleOf(t)
		if e.Passive {
			lifecycle = nil
		}
		partners := nameserver.PartnersOf(t, id)
		if partners != nil {
			// The option FreshNames relies on a mount that shows the new files of other hosts at
			// once. A mount that may cache the listings of directories does not do that.
			partners.FreshNames = e.inCluster && !e.verdict.MayCacheListings()
		}
		srv, err := nameserver.Open(ctx, nameserver.Options{
			FS: e.FS, Dir: dir, Owner: s.lease, Served: uint64(s.past.Generation),
			Objects: t, HasObjects: t.HasObjects, Partners: partners,
			Moves: nameserver.MovesOf(t, id), Lifecycle: lifecycle, KeepGarbage: e.Passive,
			MaxChanges:    func() int { return t.Settings().Number(discovery.SettingMaxEvents) },
			GarbageDelay:  orNone(e.Config.Garbage),
			MemtableBytes: e.Config.Memtable << 20, CacheBytes: e.Config.Cache << 20, LogBytes: e.Config.LogBytes << 20,
			StallFor: stallFor, CheckWorkers: 1, Logger: s.log})
		if err != nil {
			return nil, err
		}
		// If the server's names may be incomplete until an administrator confirms them, leave a
		// loss record.
		if srv.Unconfirmed() != nil {
			if err := e.recordLoss(loss.Unconfirmed, id); err != nil {
				s.log.Warn("cannot record unconfirmed names for ostor status", logkey.Error, err)
			}
		}

		// Connect the server to the Service, with a wrapper that measures the latencies.
		names, latencies := s.exporter.TimeNames(srv)
		s.latencies = latencies
		s.Name = names
		s.close = srv.Close
		s.serverJobs = srv.Jobs
		s.prepare = srv.PrepareClose
		s.announce = srv.AnnounceClose
		s.fileChecks = append(s.fileChecks, engineCheck(id, srv.WatchFiles().Check), e.volumeCheck(s, t))
		s.collect = func(ch chan<- prometheus.Metric) { s.exporter.CollectName(ch, new(srv.Stats()), s.backups.Load()) }
		s.storeStats = func() store.Stats { return srv.Stats().Store }

		// Build the RPC handler. It also answers checks and backups, and counts the finished
		// backups.
		handler := rpc.WithCheck(namerpc.Handler(names), wire.OpCheck, func(ctx context.Context) error {
			if err := srv.Check(ctx); err != nil {
				return err
			}
			// The check also fails if the server has dropped event notifications.
			return lostChanges(srv.Stats().Dropped)
		})
		backup := srv.AnswerBackup(id)
		return namerpc.WithBackup(handler, func(ctx context.Context, base *[16]byte, w io.Writer) error {
			err := backup(ctx, base, w)
			if err == nil {
				s.backups.Add(1)
			}
			return err
		}), nil
	})
}

// lostChanges returns the error with which a check of a name server reports that n event
// notifications were dropped. It returns nil if n is 0.
func lostChanges(n uint64) error {
	if n == 0 {
		return nil
	}
	// errors.Join makes rpc.WithCheck report the error as a problem that the check has found. A
	// single error of this kind would fail the whole call.
	return errors.Join(fault.New(fault.NoSpace, "%d events were lost since this name server started, because too many "+
		"were waiting (%s): does a target not answer?", n, discovery.SettingMaxEvents))
}

// StartObject acquires the lease of an object server, opens the server and answers calls at its
// address.
func StartObject(ctx context.Context, e *Env, id cluster.ServiceID) (*Service, error) {
	return e.start(ctx, id, cluster.TypeObject, func(s *Service, dir string) (rpc.Handler, error) {
		scrubEvery := time.Duration(0) // 0 selects the server's default, and -1 turns the scrub off.
		if e.Config.Scrub == 0 || e.Passive {
			scrubEvery = -1
		}
		damage := e.NewDamageLog(s.past.Volume, id)
		var repairs *objserver.RepairOptions
		if !e.Passive {
			repairs = &objserver.RepairOptions{Backups: e.Backups, Log: damage}
		}
		srv, err := objserver.Open(ctx, objserver.Options{
			FS: e.FS, Dir: dir, Owner: s.lease, ID: id, Served: uint64(s.past.Generation),
			Names: e.Names, Tally: e.countOrphans(s), TrashFor: e.Config.Trash,
			// The settings are in MiB, and the options in bytes.
			ScrubRate: e.Config.Scrub << 20, ScrubReads: e.Config.Reads, ScrubEvery: scrubEvery,
			ScrubFound: damage.ScrubFound, ScrubEnded: damage.ScrubEnded, Repairs: repairs,
			MemtableBytes: e.Config.Memtable << 20, CacheBytes: e.Config.Cache << 20, LogBytes: e.Config.LogBytes << 20,
			BufferBytes: e.bufferBytes(), ReadCache: e.reads,
			StallFor: stallFor, CheckWorkers: 1, Logger: e.Log}) // The server adds its id to the logger itself.
		if err != nil {
			return nil, err
		}

		// Connect the server to the Service, with a wrapper that measures the latencies.
		objects, latencies := s.exporter.TimeObjects(srv)
		s.latencies = latencies
		s.Bytes = objects
		s.prepare = srv.PrepareClose
		s.serverJobs = srv.Jobs
		s.fileChecks = append(s.fileChecks, engineCheck(id, srv.WatchFiles().Check))
		s.close = func(ctx context.Context) error {
			defer damage.Close()
			return srv.Close(ctx)
		}
		s.collect = func(ch chan<- prometheus.Metric) { s.exporter.CollectObject(ch, new(srv.Stats())) }
		s.storeStats = func() store.Stats { return srv.Stats().Store }
		return rpc.WithCheck(objrpc.Handler(objects), wire.OpCheck, srv.Check), nil
	})
}

// orNone converts a configured delay for the options of a server. In the settings, 0 means no
// delay. In the options, 0 means the default, and -1 means no delay.
func orNone(d time.Duration) time.Duration {
	if d == 0 {
		return -1
	}
	return d
}

// orphanCountAge is the age up to which another object server's count of orphans is used. Each
// server counts once a day.
const orphanCountAge = 3 * 24 * time.Hour

// countOrphans returns the function for objserver.Options.Tally. That function publishes this
// server's count of orphans, and returns the sum for all object servers of the volume.
func (e *Env) countOrphans(s *Service) func(context.Context, cluster.OrphanCount) (cluster.OrphanCount, error) {
	return func(_ context.Context, here cluster.OrphanCount) (cluster.OrphanCount, error) {
		if err := e.checkSearched(s.past.Volume); err != nil {
			return here, err
		}
		own := discovery.Tally{Server: s.ID, Wall: time.Now(), OrphanCount: here}
		return discovery.TallyOrphans(e.FS, s.past.Volume, own, orphanCountAge)
	}
}

// start is the common part of StartName and StartObject. open opens the server in the service's
// directory, and returns the handler for its calls. No other process calls the service before start
// has published its address.
func (e *Env) start(ctx context.Context, id cluster.ServiceID, want cluster.ServiceType,
	open func(*Service, string) (rpc.Handler, error)) (_ *Service, err error) {
	if id.Type() != want {
		return nil, fault.New(fault.Invalid, "service %s is of type %s, not %s", id, id.Type(), want)
	}

	// Become the owner, and open the server.
	dir := discovery.ServiceDir(id)
	s := &Service{ID: id, log: e.Log.With(logkey.Service, id.String())}
	s.past, err = e.check(id)
	if err != nil {
		return nil, err
	}
	s.lease, err = e.own(ctx, id, s.past)
	if err != nil {
		return nil, err
	}
	s.exporter = exporter.Server{ID: id, Volume: s.past.Volume, OldNames: allows(e.Config.OldMetricNames)}
	handler, err := open(s, dir)
	if err != nil {
		_ = s.lease.Abandon(ctx, err) // The error of open is the one to report.
		return nil, explainDamage(id, err)
	}
	handler = e.withMetrics(e.withRequests(e.withMountProbe(handler)))

	// From here on, a failure must undo the earlier steps, in reverse order.
	defer func() {
		if err != nil {
			err = errors.Join(err, s.closeAndRelease(context.WithoutCancel(ctx)))
		}
	}()
	if err := e.publishServed(s); err != nil {
		return nil, err
	}
	if err := s.listen(ctx, e, handler); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.endReplies(context.WithoutCancel(ctx)))
		}
	}()
	if err := e.publishAddress(s); err != nil {
		return nil, err
	}
	if err := e.publishHost(s); err != nil {
		return nil, err
	}

	// The service is running. The remaining steps cannot fail.
	e.rememberStore()
	e.watchService(s)
	s.lease.RemoveOldClaims()
	pause.Wake(e.started)
	s.log.Debug("serving", logkey.Generation, s.lease.Generation(), logkey.Addr, s.Addr)
	return s, nil
}

// explainDamage adds advice for administrators to the error of a service that cannot be opened.
func explainDamage(id cluster.ServiceID, err error) error {
	// NoTree recognizes the errors of a name server too, although it is in package objserver.
	if !objserver.NoTree(err) {
		return fmt.Errorf("service %s: %w", id, err)
	}
	repair := "stop ostor and run ostor fsck --rebuild, which makes its tables anew"
	if id.Type() == cluster.TypeName {
		repair = "stop ostor and restore it from a backup with ostor ctl restore"
	}
	return fmt.Errorf("files of service %s are lost or damaged; %s: %w", id, repair, err)
}

// listen opens the address of the service and serves the handler there.
func (s *Service) listen(ctx context.Context, e *Env, handler rpc.Handler) error {
	addr, security, err := e.rpcAddress(s.socketName())
	if err != nil {
		return err
	}
	e.Host.removeDeadSockets(ctx, s.ID.String()+"-")
	l, addr, err := listenRPC(ctx, addr, security)
	if err != nil {
		return err
	}
	s.Addr = addr
	s.rpc = rpc.NewServer(rpc.ServerOptions{TLS: security, Logger: s.log, Tracer: e.tracer, OpName: wire.OpName})
	s.served = make(chan struct{})
	service := rpc.Service{ID: uint64(s.ID), Generation: s.lease.Generation(), Handler: handler}
	if err := s.rpc.Register(service); err != nil {
		return errors.Join(err, l.Close())
	}
	var serving sync.WaitGroup
	serving.Go(func() { s.serve(s.reclaimAfterConnections(e.FS, l)) })
	// A server with TLS listens on a port. It gets a unix socket too, for the processes of this
	// host.
	if security != nil {
		if local := s.listenLocal(ctx, e.Host); local != nil {
			serving.Go(func() { s.serve(local) })
		}
	}
	go func() {
		defer close(s.served)
		serving.Wait()
	}()
	return nil
}

func (s *Service) serve(l net.Listener) {
	if err := s.rpc.Serve(l); err != nil {
		s.log.Debug("listener ended", logkey.Error, err)
	}
}

// endReplies stops the RPC server. No reply goes out after it has returned.
func (s *Service) endReplies(ctx context.Context) error {
	err := s.rpc.Close(ctx)
	<-s.served
	for _, addr := range s.addresses() {
		removeSocket(addr)
	}
	return err
}

// Stop stops the service cleanly: it stops replying, drains the server and makes a checkpoint. Only
// if that went well does it release the lease, which lets the next owner inherit the files.
//
// A checkpoint that ctx interrupts does not count as a failure, because the log has everything. The
// lease is released in that case too, so the next owner need not wait.
func (s *Service) Stop(ctx context.Context) error {
	s.lease.Hurry()
	drain, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	return errors.Join(s.endReplies(drain), s.closeAndRelease(ctx))
}

// closeAndRelease closes a service that has stopped replying. It releases the lease only if all I/O
// has succeeded, because a write that is still in flight could overwrite the next owner's data
// (rule 6 of package lease).
func (s *Service) closeAndRelease(ctx context.Context) error {
	err := s.close(ctx)
	if err != nil {
		s.lease.Fail(err)
	} else {
		err = s.lease.Release(context.WithoutCancel(ctx))
	}
	return errors.Join(err, s.lease.Close())
}

// StopAll stops services in the reverse order of their start and joins their errors.
func StopAll(ctx context.Context, all []*Service) (err error) {
	for i := len(all) - 1; i >= 0; i-- {
		if serr := all[i].Stop(ctx); serr != nil {
			err = errors.Join(err, fmt.Errorf("stop service %s: %w", all[i].ID, serr))
		}
	}
	return err
}

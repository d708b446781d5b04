package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/gateway"
	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/gateway/audit"
	"ostor/gateway/history"
	"ostor/gateway/traffic"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/health"
	"ostor/internal/iam"
	"ostor/internal/miniodrive/drivestore"
	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/exporter"
	"ostor/internal/observe/fanout"
	"ostor/internal/observe/jobs"
	"ostor/internal/observe/overview"
	"ostor/internal/observe/requests"
	"ostor/internal/ops/keyservice"
	"ostor/internal/settings/stored"
	"ostor/internal/space/freespace"
)

// Gateway serves S3 on a listener.
type Gateway struct {
	*gateway.Server
	URL       string // where the gateway listens
	Open      func() // lets clients in if the gateway was started with Env.Closed
	handler   *gateway.Gateway
	front     func() *gateway.Front
	log       *slog.Logger
	accessLog accesslog.Log
	accounts  *account.Accounts
	traffic   *traffic.Log
	history   *history.Recorder
	audit     *audit.Log
	hook      *audit.Webhook // nil without an audit webhook
	keys      *keyservice.Monitor
	alarms    *alarms
	watch     *fileWatch
	endSignOn func() // stops the background work for the console's single sign-on
	files     *gatewayFiles
	sockets   *GatewaySockets // may be nil

	endRequests func() // stops sharing the recent requests with ostor trace (shareRequests)
}

// StartGateway serves S3 on a listener. The settings of the cluster (ostor ctl put-settings) apply
// within seconds.
func StartGateway(e *Env, t *discovery.Topology, accounts *account.Accounts, l net.Listener,
	reg prometheus.Registerer) (*Gateway, error) {
	// Refuse to serve an unfinished import. A gateway that starts by turning its clients away
	// (e.Closed) is exempt, because the import itself uses one.
	if !e.Closed {
		if err := drivestore.CheckImported(e.Path); err != nil {
			return nil, err
		}
	}
	files, err := e.gatewayFiles()
	if err != nil {
		return nil, err
	}
	keyService, err := e.kms()
	if err != nil {
		return nil, err
	}
	keys := keyservice.NewMonitor(keyService, e.Log)
	access, err := e.Config.openAccessLog(e.Log, e.Path, uint64(t.Volume().ID))
	if err != nil {
		return nil, err
	}
	profile, err := e.Config.LeaseProfile()
	if err != nil {
		return nil, errors.Join(err, access.Close())
	}

	// Register the metrics that describe the volume.
	reg = volumeRegisterer(reg, t.Volume().ID)
	clusterKey := newKeyPresence(e)
	if err := errors.Join(reg.Register(exporter.Settings(t.Settings)), reg.Register(keys),
		reg.Register(exporter.Losses(lossDirOf(e.FS, t.Volume().ID), t)),
		reg.Register(exporter.Backups(e.FS)), reg.Register(exporter.Repairs(e.FS, t.Volume().ID)),
		reg.Register(clusterKey), e.monitorConnectivity(t, reg)); err != nil {
		return nil, errors.Join(err, access.Close())
	}

	// Open the logs that the handler writes to: "counted" for the traffic, "log" for the audit and
	// "answered" for the recent requests. Then build the handler.
	// A service id has room for only 56 bits of the host's id.
	id := cluster.NewServiceID(cluster.TypeGateway, uint64(e.Host.ID)>>8)
	counted := traffic.Open(traffic.Options{FS: e.FS, Gateway: id, Period: trafficPeriod, Logger: e.Log,
		On: func() bool { return t.Settings().On(discovery.SettingUsage) },
		Keep: func() time.Duration {
			return time.Duration(t.Settings().Number(discovery.SettingUsageDays)) * 24 * time.Hour
		}})
	log, hook := e.Config.openAudit(e.FS, e.Host.ID, e.Log)
	describer := NewDescriber(e, t)
	file := e.logFile()
	answered := requests.NewLog(file.Host, uint64(t.Volume().ID))
	gw, err := gateway.New(gateway.Options{
		Topology: t, Accounts: accounts, Front: files.front, TLS: files.https, Region: e.Config.Region,
		Logger: e.Log, AccessLines: access.Lines, Metrics: reg, Tracer: e.tracer, MinIONames: e.MinIONames,
		DefaultCORS: func() bool {
			return allows(e.Config.DefaultCORS) && t.Settings().On(discovery.SettingDefaultCORS)
		},
		SigV2:        func() bool { return allows(e.Config.SigV2) && t.Settings().On(discovery.SettingSigV2) },
		BlockPublic:  func() bool { return t.Settings().On(discovery.SettingBlockPublic) },
		AnyClass:     func() bool { return t.Settings().On(discovery.SettingAnyClass) },
		Unsigned:     func() bool { return t.Settings().On(discovery.SettingUnsigned) },
		LifecycleDay: func() time.Duration { return t.Settings().LifecycleDay() },
		LogEvery: func() time.Duration {
			return time.Duration(t.Settings().Number(discovery.SettingLogEvery)) * time.Second
		},
		EncryptAll:    func() bool { return t.Settings().On(discovery.SettingEncryption) },
		KMS:           keys.Service(),
		PrivateIssuer: files.issuer,
		LocalTargets:  func() bool { return t.Settings().On(discovery.SettingLocalTargets) },
		LocalIssuers:  func() bool { return t.Settings().On(discovery.SettingLocalIssuers) },
		SelfService:   func() iam.Settings { return iam.SettingsOf(t.Settings()) },
		Manage: &admin.Options{Volume: t.Volume().ID, Accounts: accounts, Settings: ClusterSettings{e.FS},
			Traffic: traffic.Periods{FS: e.FS}, Mount: e.FS, Audit: log, Cluster: describer.Describe,
			Jobs: describer.Jobs, Load: describer.Load, Requests: describer.Requests,
			Config: &stored.Store{FS: e.FS, Listen: e.Config.Listen}},
		Requests:    answered,
		Traffic:     counted,
		SpoolDir:    e.Config.localDir(),
		SpoolMemory: e.Config.spoolBytes(),
		SpoolUses:   e.makeRoomForUploads,
		MountLost:   func() bool { return t.MountSilence() > mountLostAfter(profile) },
		ServiceID:   id,
		HoldFor:     e.Config.HoldFor,
		Limits:      gateway.Limits{Memory: e.Config.memoryLimit() / 2}})
	if err != nil {
		counted.Close()
		closeAudit(log, hook)
		return nil, errors.Join(err, access.Close())
	}

	// Start the background jobs, and begin to serve.
	url := "http://" + l.Addr().String()
	if files.https != nil {
		url = "https://" + l.Addr().String()
	}
	recorder := NewRecorder(e, t, id.String(), time.Now)
	recorder.Start()
	keys.Start()
	g := &Gateway{URL: url, handler: gw, front: files.front, log: e.Log,
		accessLog: access, accounts: accounts, traffic: counted, history: recorder, audit: log, hook: hook,
		endSignOn: func() {}, keys: keys, files: files, alarms: startAlarms(e, keys, gw.FailingTargets)}
	g.sockets = e.sockets
	g.watch = e.watchGateway(t)
	// Let the other processes of this host query the requests that the gateway has answered.
	g.endRequests = e.shareRequests(&fanout.Gateway{Log: answered, Access: access, File: file})
	describer.Include(overview.Gateway{ID: id, JobsID: gatewayID(e.Host.ID, 0), Address: "tcp:" + l.Addr().String(),
		Jobs: g.Jobs, Metrics: func() prometheus.Gatherer { return e.metrics }})
	if e.Closed {
		g.Server, g.Open = gateway.ServeClosed(l, gw)
	} else {
		g.Server = gateway.Serve(l, gw)
		g.Open = func() {}
	}

	// Export the gateway's facts and its jobs. MustRegister cannot panic here, because a
	// jobs.Collector describes no metric that could collide with another.
	e.facts.Add(e.gatewayFacts(g, t, clusterKey))
	reg.MustRegister(jobs.Collector{Jobs: g.Jobs})
	if e.jobRegistry != nil && e.Host != nil {
		jobRegistry := volumeRegisterer(e.GatewayRegisterer(e.jobRegistry), t.Volume().ID)
		jobRegistry.MustRegister(jobs.Collector{Jobs: g.Jobs})
	}
	return g, nil
}

// Handler returns the S3 handler, for requests from within this process. It works even while the
// gateway is closed.
func (g *Gateway) Handler() http.Handler { return g.handler }

// Jobs describes the background jobs of the gateway.
func (g *Gateway) Jobs() []worker.Status {
	all := slices.Concat(g.Server.Jobs(), g.traffic.Jobs(), g.history.Jobs(), g.keys.Jobs(), g.alarms.jobs.Status())
	if g.hook != nil {
		all = append(all, g.hook.Jobs()...)
	}
	all = append(all, jobs.Failing(accesslog.Job, g.accessLog.Trouble())...)
	all = append(all, jobs.Failing(health.DownloadReportsJob, g.handler.DownloadTrouble())...)
	return append(all, g.watch.status()...)
}

// NewRecorder returns a recorder of the volume's usage. gateway is the name that people see for the
// recording gateway.
func NewRecorder(e *Env, t *discovery.Topology, gateway string, clock func() time.Time) *history.Recorder {
	return history.New(history.Options{Topology: t, Traffic: traffic.Periods{FS: e.FS}, Name: gateway, Clock: clock,
		Logger: e.Log, Space: func() (free, size uint64, err error) { return freespace.Of(e.Path) }})
}

// ClusterSettings are the settings on the mount. It implements admin.Settings.
type ClusterSettings struct{ FS fsbackend.FS }

func (s ClusterSettings) LoadSettings() (discovery.Settings, error) {
	return discovery.LoadSettings(s.FS)
}

func (s ClusterSettings) PutSettings(changes ...discovery.Setting) (discovery.Settings, error) {
	return discovery.PutSettings(s.FS, changes...)
}

// trafficPeriod is how long a gateway appends to one traffic file before it begins the next.
const trafficPeriod = 30 * time.Minute

// mountLostAfter returns how long a gateway still counts as ready while its mount does not answer.
// That is as long as a lease is valid, because until then clients would gain nothing from another
// gateway. Afterwards, either the whole file system hangs and no service may answer, or only this
// host has lost the mount, and other hosts start the services that ran here.
func mountLostAfter(p lease.Profile) time.Duration {
	// A poll of the mount can take this long on a busy host, so it is the lower bound for very
	// short leases.
	const slowPoll = 5 * time.Second
	return max(p.Validity(), slowPoll)
}

// storeTime is the part of its deadline that Shutdown reserves for storing the traffic counters and
// the last use of keys.
const storeTime = 7 * time.Second

// Shutdown stops the server (gateway.Server.Shutdown), and then flushes and closes the gateway's
// logs and counters. If the mount hangs, it gives up when ctx ends.
func (g *Gateway) Shutdown(ctx context.Context) error {
	serving := ctx
	// Stop serving before the deadline, so that time is left for the flush.
	if end, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		serving, cancel = context.WithDeadline(ctx, end.Add(-min(storeTime, time.Until(end)/2)))
		defer cancel()
	}
	err := g.Server.Shutdown(serving)

	// Close the rest in a goroutine, because it writes to the mount, which may hang.
	stored := make(chan struct{})
	go func() {
		defer close(stored)
		g.endRequests()
		g.endSignOn()
		g.keys.Stop()
		g.alarms.stop()
		g.watch.stop()
		g.history.Close()
		g.traffic.Close()
		g.accounts.Close()
		closeAudit(g.audit, g.hook)
	}()
	select {
	case <-stored:
	case <-ctx.Done():
		err = errors.Join(err, fault.Wrap(fault.Unavailable, ctx.Err(), "store the traffic of the last seconds"))
	}
	return errors.Join(err, g.accessLog.Close())
}

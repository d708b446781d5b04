package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/lease"
	"ostor/gateway"
	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
	"ostor/nameserver"
	"ostor/nameserver/namerpc"
	"ostor/objserver"
	"ostor/objserver/objrpc"
	"ostor/pools"
)

// The simulated cluster has name servers, object servers, and a gateway on each host. They use the
// real discovery, leases and RPC over the simulated network.

const (
	clusterNames, clusterObjects = 2, 3

	// garbageDelay is the name servers' delay before they free garbage. It is shorter than clients
	// wait, so that garbage is collected during reads.
	garbageDelay = 2 * unit
	// orphanAge is the age at which an object without a name counts as an orphan. It is much
	// shorter than guards last, so that the search for orphans runs during late writes.
	orphanAge = 8 * unit
	// trashFor is the time from finding an orphan to deleting it.
	trashFor = 2 * unit
)

// holdFor is how long a gateway lets a request wait for an unavailable service, in the runs where
// gateways hold requests. It outlasts all faults.
const holdFor = (clusterUnits + 50) * unit

// holds reports whether the gateways of a run hold requests. A gateway that stays alive must then
// answer each request without a 5xx, whatever happens to the servers. The exceptions are listed in
// s3client.do.
func (s *settings) holds() bool {
	switch s.mutant {
	case receiptForgotten:
		return true
	// The gateways hold requests in the runs with odd seeds.
	case "", guardMadeAgain:
		return s.seed%2 == 1
	}
	return false
}

// volume is the state that only the runs of a whole cluster have: the volume, the user of its
// clients, the histories and the gateways.
type volume struct {
	volume  discovery.Volume
	user    account.User
	skew    atomic.Int64 // nanoseconds added to the wall clock of the name servers
	s3      s3history
	records recordHistory
	events  eventHistory

	aliases   sync.Map // the origin of each clone by ObjectID; only for the mutant cloneIsAlias
	stored    int64    // how many objects the object servers have at the end
	converged bool     // checkConverged has run to its end

	gateways []atomic.Pointer[liveGateway] // indexed by host; nil while a host runs no gateway
}

// liveGateway is a running gateway.
type liveGateway struct {
	p       *process
	gateway http.Handler

	accounts *account.Accounts
	topo     *reporter
}

// wallClock returns the time of day on the name servers, which the run can move ahead.
func (w *world) wallClock() time.Time { return time.Now().Add(time.Duration(w.site.skew.Load())) }

// newClusterWorld returns a world with an empty volume. Nothing runs yet.
func newClusterWorld(s settings) *world {
	w := newWorld(s)
	w.faultRate = [...]float64{0.2, 0.4, 0.8, 1.5}[w.below(4)]
	w.site = &volume{gateways: make([]atomic.Pointer[liveGateway], len(w.hosts))}
	w.site.s3.init()
	w.site.events.init()
	w.site.records = recordHistory{highest: make(map[string]cluster.Epoch),
		made: make(map[string]map[cluster.Epoch]bool)}
	w.net = &network{w: w, listeners: make(map[string]*listener)}

	// Create the volume, with a short day for lifecycle rules.
	day := discovery.Setting{Key: discovery.SettingLifecycleDay, Value: strconv.Itoa(lifecycleDay)}
	if _, err := discovery.PutSettings(w.storage.fs, day); err != nil {
		panic(err)
	}
	v, err := discovery.CreateVolume(w.storage.fs, discovery.VolumeSpec{Names: clusterNames, Objects: clusterObjects})
	if err != nil {
		panic(err)
	}
	// Add one more name server, as an operator would later. It starts without slots, and has no
	// records of buckets and users.
	v, _, err = discovery.AddServices(w.storage.fs, v.ID, discovery.Growth{Names: 1,
		Attributes: func(string) (discovery.Attributes, error) { return discovery.Attributes{}, nil }})
	if err != nil {
		panic(err)
	}
	w.site.volume = v

	// Replace the services that newWorld has made with those of the volume.
	w.svcs = nil
	for _, id := range append(append([]cluster.ServiceID(nil), v.Objects()...), v.Names...) {
		w.svcs = append(w.svcs, &service{w: w, id: len(w.svcs), sid: id, dir: discovery.ServiceDir(id),
			ended: make(map[uint64]*process)})
	}
	return w
}

// topology finds the services through the mount and the network of process p.
func (p *process) topology() (*discovery.Topology, error) {
	dial := p.w.net.dialer(p)
	options := func(o discovery.Owner, id cluster.ServiceID) rpc.ClientOptions {
		c := rpc.ClientOptions{Address: o.Addresses[0], Service: uint64(id), Generation: uint64(o.Generation),
			Dial: dial}
		// Gateways that hold requests need timeouts on their calls, as package daemon sets them.
		if p.w.holds() {
			c.DialTimeout = 2 * unit
			c.ReplyTimeout = 5 * unit
			c.IOTimeout = 5 * unit
			c.StreamTimeout = 5 * unit
		}
		return c
	}
	return discovery.New(discovery.Options{FS: p.fs, Volume: p.w.site.volume.ID,
		DialName: func(ctx context.Context, o discovery.Owner, id cluster.ServiceID) (wire.Caller, error) {
			return namerpc.Dial(ctx, options(o, id))
		},
		DialObject: func(ctx context.Context, o discovery.Owner, id cluster.ServiceID) (cluster.ObjectServer, error) {
			return objrpc.Dial(ctx, options(o, id))
		}})
}

// openCluster starts a name server or an object server, and publishes its address.
func (p *process) openCluster(l *lease.Lease) (err error) {
	id := p.s.sid
	p.topo, err = p.topology()
	if err != nil {
		return err
	}

	// Open the server with small buffers and files, so that a short run fills them.
	var handler rpc.Handler
	if id.Type() == cluster.TypeName {
		p.names, err = nameserver.Open(p.ctx, nameserver.Options{FS: p.fs, Dir: p.s.dir, Owner: owner{l, p},
			Served: p.served, Objects: p.topo, Partners: p.partners(), Moves: p.moves(),
			Lifecycle:    p.lifecycle(),
			GarbageDelay: garbageDelay, Clock: p.w.wallClock,
			SegmentBytes: 4 << 20, LogBytes: 16 << 20, MemtableBytes: 24 << 10, CacheBytes: 64 << 10,
			Logger: p.logger()})
		if err != nil {
			return err
		}
		p.engine = nameEngine{p.names}
		handler = namerpc.Handler(p.delayNames(p.mutateNameServer(p.names)))
		// Without this confirmation, a name server reports no orphans on its first day.
		if err := p.names.ConfirmNames(p.ctx); err != nil {
			return err
		}
		if !p.w.holds() {
			p.w.spawn(p.collectEagerly)
		}
	} else {
		// BelieveOrphans makes the server trust its search for orphans although it has few objects.
		p.objects, err = objserver.Open(p.ctx, objserver.Options{FS: p.fs, Dir: p.s.dir, Owner: owner{l, p},
			Served: p.served, ID: id, Names: p.topo.NameServers, SmallBytes: 2000, BufferBytes: 4 << 20,
			OrphanAge: orphanAge, TrashFor: trashFor, OrphanEvery: 20 * unit, ScrubEvery: 40 * unit,
			JanitorEvery: 3 * unit, SegmentBytes: 256 << 10, LogBytes: 2 << 20, MemtableBytes: 48 << 10,
			CacheBytes: 64 << 10, Logger: p.logger(), BelieveOrphans: true,
			Geometry: func(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 8, Regions: 2} }})
		if err != nil {
			return err
		}
		p.engine = p.objects
		handler = objrpc.Handler(p.mutateObjectServer(p.objects))
	}

	// Record that this generation has served, and begin to answer calls.
	if err := discovery.PublishServed(p.fs, p.w.site.volume.ID, id, cluster.Generation(p.gen.Load())); err != nil {
		return err
	}
	l.RemoveOldClaims()
	addr := fmt.Sprintf("sim:%s-%d", id, p.gen.Load())
	ln := p.w.net.listen(p, addr)
	p.rpc = rpc.NewServer(rpc.ServerOptions{})
	if err := p.rpc.Register(rpc.Service{ID: uint64(id), Generation: p.gen.Load(), Handler: handler}); err != nil {
		return err
	}
	p.w.spawn(func() { _ = p.rpc.Serve(ln) })

	// Tell the other processes where the service runs.
	if err := discovery.PublishHost(p.fs, p.s.dir, cluster.HostID(p.h.id)); err != nil {
		return err
	}
	return discovery.PublishOwner(p.fs, p.s.dir,
		discovery.Owner{Service: id, Host: cluster.HostID(p.h.id), Generation: cluster.Generation(p.gen.Load()),
			Addresses: []string{addr}})
}

// closeRPC closes the RPC server of the process. A killed process needs this too, because its
// goroutines go on running in the simulation.
func (p *process) closeRPC(ctx context.Context) {
	if p.rpc != nil {
		_ = p.rpc.Close(ctx)
	}
}

// nameEngine adapts a name server to the interface engine.
type nameEngine struct{ *nameserver.Server }

func (e nameEngine) Checkpoint(ctx context.Context) error { return e.Flush(ctx) }

// keepGateway runs a gateway on the host, and starts it again whenever it has died. While a gateway
// runs, it is stored in the pointer "at".
func (h *host) keepGateway(ctx context.Context, at *atomic.Pointer[liveGateway]) {
	w := h.w
	for w.sleep(unit / 4) {
		h.mu.Lock()
		up := h.up
		h.mu.Unlock()
		if !up || h.frozenFor() > 0 || h.mountCut() > 0 {
			continue
		}
		// A gateway has no lease and no directory. It gets a dummy service because every process
		// needs one.
		s := &service{w: w, id: 100 + int(h.id), ended: make(map[uint64]*process)}
		p := &process{w: w, h: h, s: s, dead: make(chan struct{}), stopping: make(chan struct{}),
			writerLock: make(chan struct{}, 1)}
		p.fs = &procFS{p: p, pending: make(map[string]int)}
		p.ctx, p.cancel = context.WithCancel(ctx)
		p.serving.Store(true)
		h.runGateway(p, at)
		p.kill("over")
	}
}

// runGateway runs a gateway in process p, until p dies or the run ends. Meanwhile the gateway is
// stored in the pointer "at", where clients find it.
func (h *host) runGateway(p *process, at *atomic.Pointer[liveGateway]) {
	w := h.w
	topo, err := p.topology()
	if err != nil {
		return
	}
	defer func() { _ = topo.Close() }()
	accounts, err := account.New(account.Options{Topology: topo, Keys: account.OneKey(make([]byte, account.KeyBytes))})
	if err != nil {
		panic(err)
	}
	reports := &reporter{Topology: topo}
	options := gateway.Options{Topology: reports, Accounts: accounts, Logger: slog.New(causes{p.logger().Handler()}),
		ServiceID: cluster.NewServiceID(cluster.TypeGateway, h.id), Events: eventSink{p}}
	if w.holds() {
		options.HoldFor = holdFor
	}
	g, err := gateway.New(options)
	if err != nil {
		panic(err)
	}

	// Register the process with its host, so that faults can hit it.
	h.mu.Lock()
	if !h.up {
		h.mu.Unlock()
		return
	}
	h.gateway = p
	h.mu.Unlock()

	// Start the background tasks that deliver events, and then serve.
	for _, r := range g.Changes() {
		r.Start()
		defer func() { r.Close(p.ctx) }() // p is dead by then, so its context is cancelled
	}
	w.logf("host %d: its gateway serves", h.id)
	at.Store(&liveGateway{p, g, accounts, reports})
	select {
	case <-p.dead:
	case <-w.stop:
		p.kill("the run ends")
	}
	at.Store(nil)
}

// simulateCluster does one run of a whole cluster, and checks its history. It returns the world of
// that run.
func simulateCluster(t *testing.T, s settings) *world {
	var w *world
	synctest.Test(t, func(t *testing.T) {
		w = newClusterWorld(s)
		w.runCluster(t.Context())
		// Simulated time stops when this function returns. Let the lookups of access keys finish
		// first, which can outlive their requests.
		time.Sleep(time.Minute)
	})
	// Check the history, unless the run has a mutant and has already found a violation.
	if len(w.bad) == 0 || s.mutant == "" {
		began := time.Now()
		bad, unchecked := w.site.s3.check()
		w.logf("the history was checked in %v", time.Since(began))
		w.bad = append(w.bad, bad...)
		w.n.unchecked.Add(int64(unchecked))
	}

	// Count the checked operations by kind, for the report.
	w.kinds = make(map[string]int)
	for i := range w.site.s3.ops {
		if o := &w.site.s3.ops[i]; !o.void {
			w.kinds[s3kindNames[o.kind]]++
		}
	}
	w.kinds["change record"] = w.site.records.changes
	w.kinds["read record"] = w.site.records.reads
	return w
}

const clients = 8

// runCluster runs three phases: the setup without faults, a time with faults, and a calm time in
// which everything must work again.
func (w *world) runCluster(ctx context.Context) {
	// w.end is the time at which the faults stop. Remember it, so that the faults can last for the
	// same time after the setup.
	end := w.end()
	w.setEnd(w.start) // no faults during the setup
	for _, h := range w.hosts {
		for _, s := range w.svcs {
			w.spawn(func() { h.agent(ctx, s) })
		}
		w.spawn(func() { h.keepGateway(ctx, &w.site.gateways[h.id-1]) })
	}
	if w.setUpBuckets() {
		// The faults begin here, and last as long as the settings say. busy counts the S3 clients
		// and the two goroutines that change records, until they have finished.
		w.setEnd(time.Now().Add(end.Sub(w.start)))
		var busy atomic.Int64
		for i := range clients {
			busy.Add(1)
			c := &s3client{w: w, id: i, rnd: rand.New(rand.NewPCG(w.seed, uint64(i)))}
			w.spawn(func() {
				defer busy.Add(-1)
				c.work(w.end().Add(calm))
			})
		}
		for range 2 {
			busy.Add(1)
			w.spawn(func() {
				defer busy.Add(-1)
				w.changeRecords(w.end().Add(calm))
			})
		}
		w.inject()

		// Wait for the end of the calm time, and then for the last requests.
		if w.sleep(time.Until(w.end().Add(calm))) {
			for busy.Load() > 0 && w.sleep(unit) {
			}
			w.checkConverged(ctx)
		}
	}
	w.halt()
	w.killAll()
	if w.site.converged {
		w.fsck(ctx)
	}
}

// pickGateway picks a gateway for a request. It returns nil while none is running.
func (w *world) pickGateway() *liveGateway {
	first := w.below(len(w.site.gateways))
	// Prefer a host that has just woken up, because it does not know of the takeovers yet.
	if woken := w.justWoken(); woken >= 0 && w.chance(0.5) {
		first = woken
	}

	// Take the first running gateway in the list, starting at the chosen host. Runs with hintSleeps
	// skip frozen gateways.
	for i := range w.site.gateways {
		d := w.site.gateways[(first+i)%len(w.site.gateways)].Load()
		if d == nil {
			continue
		}
		isAsleep := w.hint == hintSleeps && d.p.isFrozen()
		if !isAsleep {
			return d
		}
	}
	return nil
}

// TestCluster simulates whole clusters without a mutant, and wants no violation.
func TestCluster(t *testing.T) {
	if *seedFlag != 0 {
		t.Skip("replaying a run of another kind")
	}
	// The flag -cluster-seed replays one run, and prints its trace.
	if *clusterFlag != 0 {
		w := simulateCluster(t, settings{seed: *clusterFlag, hosts: 3, faults: time.Duration(*unitsFlag) * unit,
			mutant: mutantNamed(*mutantFlag), hint: hintOf(*clusterFlag, hint(*hintFlag)), trace: true})
		fmt.Println(strings.Join(w.traceLines, "\n"))
		t.Log(&w.n)
		if len(w.bad) > 0 {
			t.Error(strings.Join(w.bad, "\n"))
		}
		return
	}
	c := &campaign{simulate: simulateCluster, first: firstSeed(), units: clusterUnits, hint: hint(*hintFlag)}
	// One run takes as long as eight runs of TestOwnership, so make an eighth as many.
	c.budget(t, 8).run(t)
	c.report(t, "cluster")
}

// clusterUnits is how long a cluster's run has faults, in units of N.
const clusterUnits = 40

package discovery

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc/wire"
)

// Connectivity says whether this process reaches the mount and the other hosts. It decides whether
// it is worth waiting for a service that does not answer.
type Connectivity uint8

// The states of connectivity.
const (
	// Connected is the usual one: this process will find the service when it is back.
	Connected Connectivity = iota
	// Stalled says that the file system stands still, and that no other host would do better.
	// Either it stands still on all hosts, or CephFS waits for a lost client.
	Stalled
	// CutOff says that this host has lost the mount or the network. Others can do better.
	CutOff
)

// String returns the name of the connectivity in logs and metrics.
func (c Connectivity) String() string {
	switch c {
	case Stalled:
		return "stalled"
	case CutOff:
		return "cut_off"
	}
	return "connected"
}

// Connectivity returns the present connectivity. It is cheap. Without MonitorConnectivity it is
// always Connected.
func (t *Topology) Connectivity() Connectivity { return Connectivity(t.connectivity.now.Load()) }

// ConnectivityOptions are the options of MonitorConnectivity. All are required.
type ConnectivityOptions struct {
	Host cluster.HostID // of this process
	// Dial connects to a server of either type, which should answer wire.OpMount with a MountProbe.
	// An error has the *net.OpError of a TCP connection that could not be made.
	Dial func(ctx context.Context, o Owner) (PeerConn, error)
	// NoRoute reports that this host has no route to an address of an owner file, or that the
	// interface of the route has no link.
	NoRoute func(address string) bool
}

// PeerConn is a connection to a peer, which is a server on another host.
type PeerConn interface {
	wire.Caller
	Close() error
}

// MonitorConnectivity makes t find the connectivity until Close. Call it once. While the mount and
// the servers answer, it costs a few reads when a service has moved, and nothing else.
func (t *Topology) MonitorConnectivity(opts ConnectivityOptions) {
	m := &connectivityMonitor{t: t, opts: opts, wake: make(chan struct{}, 1)}
	if t.connectivity.monitor.CompareAndSwap(nil, m) {
		t.work.Go(m.run)
	}
}

// connectivityState is what a Topology has of the connectivity.
type connectivityState struct {
	now     atomic.Uint32
	monitor atomic.Pointer[connectivityMonitor] // nil before MonitorConnectivity
}

const (
	checkEvery      = time.Second             // a round of the monitor; a read of the mount may take as long
	dialPeerTimeout = 1500 * time.Millisecond // long enough to send a lost SYN again
	// At the end of a stall the hosts get their mounts back one after the other.
	afterStall = 15 * time.Second
	// A host lives for so long after a new heartbeat: two of them in the slowest profile.
	livesFor = 20 * time.Second
)

// connectivityMonitor finds the connectivity. It sleeps until a poll hangs or fails, or a server
// does not answer. Then it makes a finding in each round, from a read of the mount and from calls
// to peers.
type connectivityMonitor struct {
	t       *Topology
	opts    ConnectivityOptions
	peers   peerList
	session sharedProbe // asks the metadata server of CephFS

	pollFails, callsFail atomic.Bool
	wake                 chan struct{} // capacity 1

	// Only run uses the rest.
	suspected  Connectivity // by the last findings
	rounds     int          // how many of them agree
	stalled    time.Time    // when the connectivity was last found to be Stalled
	heartbeats map[cluster.HostID]lastHeartbeat
}

// lastHeartbeat is the last heartbeat of a host that cannot be reached.
type lastHeartbeat struct {
	seq uint64
	at  time.Time // when it appeared; zero if it was there from the beginning
}

// finding is the result of a round. The zero value says nothing.
type finding struct {
	connectivity Connectivity
	// rounds is how many findings in a row must agree. Rounds count and not seconds, because a
	// pause of this process spoils only one round, however long it is.
	rounds int
	reason string
}

var (
	allWell     = finding{Connected, 1, ""}
	standsStill = finding{Stalled, 2, "the mount hangs, and no other host does better"}
	isBlocked   = finding{Stalled, 2, "the mount hangs, but CephFS answers: it waits for another client"}
	mountFails  = finding{CutOff, 3, "the mount returns errors"}
	mountHangs  = finding{CutOff, 3, "the mount hangs, but works on another host"}
	nothingLeft = finding{CutOff, 2, "the mount hangs, and no other host can be reached"}
	noRoute     = finding{CutOff, 1, "this host has no link or no route to the others"}
	agentGaveUp = finding{CutOff, 1, "the agent of this host reports that it has lost the network"}
	noneReached = finding{CutOff, 2, "no other host can be reached"}
)

// note sets pollFails or callsFail.
func (m *connectivityMonitor) note(trouble *atomic.Bool, has bool) {
	trouble.Store(has)
	if has {
		pause.Wake(m.wake)
	}
}

func (m *connectivityMonitor) run() {
	for {
		select {
		case <-m.wake:
		case <-m.t.ctx.Done():
			return
		}
		for m.pollFails.Load() || m.callsFail.Load() || m.t.Connectivity() != Connected {
			next := time.Now().Add(checkEvery)
			m.check(m.t.ctx)
			if pause.For(m.t.ctx, time.Until(next)) != nil {
				return
			}
		}
		m.rounds = 0
		m.heartbeats = nil
	}
}

// mountReading is what a read of the mount has shown.
type mountReading struct {
	err    error
	signs  map[cluster.HostID]Sign
	report Unreachable // of this host's agent; empty if there is none
}

// check reads the mount once. That is one round if the mount answers, and else as many as it
// takes.
func (m *connectivityMonitor) check(ctx context.Context) {
	seen := make(chan mountReading, 1)
	m.t.work.Go(func() { seen <- m.readMount() })
	rounds := time.NewTicker(checkEvery)
	defer rounds.Stop()
	holdsCalls := false
	for {
		select {
		case s := <-seen:
			if holdsCalls {
				m.t.releaseTransfers()
			}
			if s.err != nil {
				m.adopt(mountFails)
			} else {
				m.adopt(m.judgeNetwork(ctx, s))
			}
			return
		case <-rounds.C:
			if len(seen) > 0 { // the mount has answered during the last round
				continue
			}
			m.t.holdCalls()
			holdsCalls = true
			if f := m.judgeHang(ctx); len(seen) == 0 {
				m.adopt(f)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (m *connectivityMonitor) readMount() (s mountReading) {
	fsys := m.t.opts.FS
	s.err = probeMount(fsys)
	if s.err != nil {
		return s
	}
	s.signs, s.err = Alive(fsys)
	if s.err != nil {
		return s
	}
	if own := s.signs[m.opts.Host]; own.Unreachable != 0 {
		// The agent may just replace its report. An unreadable one has no effect.
		if u, err := ReadUnreachable(fsys, m.opts.Host, own.Unreachable); err == nil && u.Current(own.Seq) {
			s.report = u
		}
	}
	return s
}

// judgeHang finds out whether the mount hangs only here.
func (m *connectivityMonitor) judgeHang(ctx context.Context) finding {
	var hasSession bool
	var asking sync.WaitGroup
	asking.Go(func() { hasSession = m.hasSession(ctx) })
	pings := m.pingPeers(ctx, true)
	asking.Wait()
	switch {
	case pings.noRoute:
		return noRoute
	case pings.best == unreached && pings.hosts > 1: // a single silent host may be the one that is lost
		return nothingLeft
	case hasSession:
		// A lost client may block a call here, and not the probe of another host. But the services
		// of a lost host come back no sooner for the gateways there.
		return isBlocked
	case pings.best == mountWorks:
		return mountHangs
	case pings.best == mountStalls || pings.hosts == 0:
		return standsStill
	case pings.best == reached: // servers that have ended, or don't know the call
		return finding{}
	case !m.pollFails.Load():
		// The only other host is silent, and only writes hang. They may wait for that host.
		return standsStill
	}
	return nothingLeft
}

// hasSession reports whether the mount is CephFS, and its metadata server answers at once.
func (m *connectivityMonitor) hasSession(ctx context.Context) bool {
	fsys := m.t.opts.FS
	if !fsbackend.OnCephFS(fsys) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	err := m.session.run(ctx, func() error { return PingMetadataServer(fsys) })
	return err == nil
}

// judgeNetwork finds out whether this host has lost the network, while its mount works. If the
// other hosts have died instead, their services will come here.
func (m *connectivityMonitor) judgeNetwork(ctx context.Context, s mountReading) finding {
	pings := m.pingPeers(ctx, false)
	if len(pings.lost) > 0 && (s.report.CutOff || s.report.NoLink) {
		return agentGaveUp
	}
	if pings.hosts == 0 || len(pings.lost) < pings.hosts {
		m.heartbeats = nil
		return allWell
	}
	if pings.noRoute {
		return noRoute
	}
	// Of two hosts with a broken link, the agents choose one.
	if m.living(pings.lost, s.signs) >= 2 {
		return noneReached
	}
	return allWell
}

// living returns how many of some hosts have written a heartbeat since they were lost. Without
// agents all count, because nothing would take their services over.
func (m *connectivityMonitor) living(lost []cluster.HostID, signs map[cluster.HostID]Sign) (n int) {
	if len(signs) == 0 {
		return len(lost)
	}
	heartbeats := make(map[cluster.HostID]lastHeartbeat, len(lost))
	for _, h := range lost {
		p, known := m.heartbeats[h]
		if seq := signs[h].Seq; !known {
			p.seq = seq
		} else if seq > p.seq {
			p = lastHeartbeat{seq, time.Now()}
		}
		heartbeats[h] = p
		if time.Since(p.at) < livesFor {
			n++
		}
	}
	m.heartbeats = heartbeats
	return n
}

// adopt changes the connectivity when enough findings agree.
func (m *connectivityMonitor) adopt(f finding) {
	if f.rounds == 0 || m.t.ctx.Err() != nil {
		return
	}
	if f.connectivity != m.suspected {
		m.suspected = f.connectivity
		m.rounds = 0
	}
	m.rounds++
	if m.rounds < f.rounds {
		return
	}
	if f.connectivity == Stalled {
		m.stalled = time.Now()
	}
	if (f == mountHangs || f == nothingLeft) && time.Since(m.stalled) < afterStall {
		return
	}
	if Connectivity(m.t.connectivity.now.Swap(uint32(f.connectivity))) == f.connectivity {
		return
	}
	switch f.connectivity {
	case Connected:
		m.t.log.Info("this gateway has the mount and the network again")
	case Stalled:
		m.t.log.Warn("the file system stands still", "reason", f.reason)
	case CutOff:
		m.t.log.Error("this gateway is cut off, so its requests do not wait", "reason", f.reason)
	}
}

// pingResult is what a call to a peer shows. A higher one says more.
type pingResult uint8

const (
	unreached   pingResult = iota // no packet came back from its host
	reached                       // nothing is known about its mount
	mountStalls                   // its mount hangs or fails, or it is frozen
	mountWorks
)

// pingSummary is what the calls of a round have shown.
type pingSummary struct {
	hosts   int              // that were called
	lost    []cluster.HostID // those that were not reached
	best    pingResult
	noRoute bool // hosts were called, and this host has a route to none of them
}

// pingPeers calls the peers, all at the same time.
func (m *connectivityMonitor) pingPeers(ctx context.Context, askMount bool) pingSummary {
	owners := m.peers.choose(m.opts.Host)
	results := make([]pingResult, len(owners))
	var calls sync.WaitGroup
	for i, o := range owners {
		calls.Go(func() { results[i] = m.ping(ctx, o, askMount) })
	}
	calls.Wait()
	hosts := map[cluster.HostID]pingResult{}
	pings := pingSummary{noRoute: len(owners) > 0}
	for i, o := range owners {
		hosts[o.Host] = max(hosts[o.Host], results[i])
		pings.noRoute = pings.noRoute && results[i] == unreached && m.opts.NoRoute(o.Addresses[0])
	}
	for h, t := range hosts {
		pings.hosts++
		pings.best = max(pings.best, t)
		if t == unreached {
			pings.lost = append(pings.lost, h)
		}
	}
	return pings
}

func (m *connectivityMonitor) ping(ctx context.Context, o Owner, askMount bool) pingResult {
	dialing, cancel := context.WithTimeout(ctx, dialPeerTimeout)
	defer cancel()
	c, err := m.opts.Dial(dialing, o)
	if isUnreached(err) {
		return unreached
	}
	if err != nil && dialing.Err() != nil { // it is frozen, and CephFS makes the others wait for its host
		return mountStalls
	}
	if err != nil {
		return reached
	}
	defer func() { _ = c.Close() }()
	if !askMount {
		return reached
	}
	asking, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	switch _, err := c.Call(asking, wire.OpMount, nil, nil); {
	case err == nil:
		return mountWorks
	case asking.Err() != nil || fault.KindOf(err) == fault.Unavailable && !NotExecuted(err):
		return mountStalls
	}
	return reached
}

// isUnreached reports whether err says that a host does not answer. The kernel of a host answers
// also for a server that has ended or is frozen.
func isUnreached(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "dial" || op.Net != "tcp" {
		return false
	}
	return op.Timeout() || errors.Is(op, syscall.EHOSTUNREACH) || errors.Is(op, syscall.ENETUNREACH) ||
		errors.Is(op, syscall.EHOSTDOWN) || errors.Is(op, syscall.ENETDOWN)
}

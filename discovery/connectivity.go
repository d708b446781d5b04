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
	// Connected is the normal state. This process will find a service when that service is back.
	Connected Connectivity = iota
	// Stalled says that the file system hangs, and that no other host would do better. Either the
	// file system hangs on all hosts, or CephFS waits for a lost client.
	Stalled
	// CutOff says that this host has lost the mount or the network, so gateways on other hosts can
	// serve requests better.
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
	// Any other value is Connected.
	return "connected"
}

// Connectivity returns the present connectivity. It is cheap. Without MonitorConnectivity it is
// always Connected.
func (t *Topology) Connectivity() Connectivity { return Connectivity(t.connectivity.now.Load()) }

// ConnectivityOptions are the options of MonitorConnectivity. All are required.
type ConnectivityOptions struct {
	Host cluster.HostID // the host of this process
	// Dial connects to a name server or object server. The server should answer wire.OpMount with a
	// MountProbe. If no TCP connection could be made, the error must wrap the *net.OpError.
	Dial func(ctx context.Context, o Owner) (PeerConn, error)
	// NoRoute reports whether this host has no route to the address of a server, or the network
	// interface of that route is down. The address has the form of Owner.Addresses.
	NoRoute func(address string) bool
}

// PeerConn is a connection to a peer, which is a server on another host.
type PeerConn interface {
	wire.Caller
	Close() error
}

// MonitorConnectivity starts the connectivity monitor, which runs until Close. Call it once. While
// the mount and the servers answer, the monitor costs only a few reads whenever a service has
// moved.
func (t *Topology) MonitorConnectivity(opts ConnectivityOptions) {
	m := &connectivityMonitor{t: t, opts: opts, wake: make(chan struct{}, 1)}
	if t.connectivity.monitor.CompareAndSwap(nil, m) {
		t.work.Go(m.run)
	}
}

// connectivityState holds the current Connectivity of a Topology, and the monitor that sets it.
type connectivityState struct {
	now     atomic.Uint32                       // the current Connectivity
	monitor atomic.Pointer[connectivityMonitor] // nil before MonitorConnectivity
}

const (
	// checkEvery is the length of one round of the connectivity monitor. The mount counts as
	// hanging if a read takes longer.
	checkEvery = time.Second

	// dialPeerTimeout is long enough for TCP to resend a lost SYN.
	dialPeerTimeout = 1500 * time.Millisecond

	// When a stall ends, the mounts of the hosts recover one after the other. So for this long
	// after a stall, a mount that still hangs does not make its host count as cut off.
	afterStall = 15 * time.Second

	// A host counts as alive for this long after a new heartbeat. That is two heartbeat intervals
	// of the slowest lease profile.
	livesFor = 20 * time.Second
)

// connectivityMonitor determines the connectivity. It sleeps until a poll hangs or fails, or a
// server does not answer. Then it works in rounds. Each round reads the mount, pings peers, and
// ends with a finding.
type connectivityMonitor struct {
	t     *Topology
	opts  ConnectivityOptions
	peers peerList
	// The field "session" pings the metadata server of CephFS, for the method hasSession.
	session sharedProbe

	pollFails atomic.Bool   // the Topology's poll of the mount hangs or fails
	callsFail atomic.Bool   // a server does not answer
	wake      chan struct{} // wakes the goroutine of run; capacity 1

	// Only the goroutine of run uses the following fields.
	suspected  Connectivity // the connectivity that the latest check has found
	rounds     int          // how many checks in a row have found the same connectivity
	stalled    time.Time    // when the connectivity was last found to be Stalled
	heartbeats map[cluster.HostID]lastHeartbeat
}

// lastHeartbeat is the last heartbeat of a host that cannot be reached.
type lastHeartbeat struct {
	seq uint64
	at  time.Time // when the heartbeat appeared; zero if it was already there at the first check
}

// finding is the result of one round of the monitor. The zero value means that the round was
// inconclusive.
type finding struct {
	connectivity Connectivity
	// rounds is how many findings in a row must agree before the connectivity changes. The monitor
	// counts rounds and not seconds, because a pause of this process spoils only one round, however
	// long the pause is.
	rounds int
	reason string
}

// These are the findings with which a round of the connectivity monitor can end. The number is
// finding.rounds.
var (
	allWell           = finding{Connected, 1, ""}
	hangsEverywhere   = finding{Stalled, 2, "the mount hangs, and no other host does better"}
	isBlocked         = finding{Stalled, 2, "the mount hangs, but CephFS answers: it waits for another client"}
	mountFails        = finding{CutOff, 3, "the mount returns errors"}
	mountHangs        = finding{CutOff, 3, "the mount hangs, but works on another host"}
	hangsWithoutPeers = finding{CutOff, 2, "the mount hangs, and no other host can be reached"}
	noRoute           = finding{CutOff, 1, "this host has no link or no route to the others"}
	agentGaveUp       = finding{CutOff, 1, "the agent of this host reports that it has lost the network"}
	noneReached       = finding{CutOff, 2, "no other host can be reached"}
)

// note sets flag, which is &m.pollFails or &m.callsFail, to hasTrouble. If that is true, note wakes
// the monitor.
func (m *connectivityMonitor) note(flag *atomic.Bool, hasTrouble bool) {
	flag.Store(hasTrouble)
	if hasTrouble {
		pause.Wake(m.wake)
	}
}

// run sleeps until a poll or a call fails. Then it checks the connectivity until all is well again.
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
		// Forget the count of agreeing findings, and the heartbeats that were noted for unreachable
		// hosts, so that they do not count when the monitor wakes the next time.
		m.rounds = 0
		m.heartbeats = nil
	}
}

// mountReading is what a read of the mount has shown.
type mountReading struct {
	err    error
	signs  map[cluster.HostID]SignOfLife
	report Unreachable // the report of this host's agent; empty if there is none
}

// check reads the mount once, and updates the connectivity. If the mount answers in time, check is
// one round of the monitor. While the read hangs, each period of checkEvery is another round with
// its own finding.
func (m *connectivityMonitor) check(ctx context.Context) {
	answer := make(chan mountReading, 1)
	m.t.work.Go(func() { answer <- m.readMount() })
	rounds := time.NewTicker(checkEvery)
	defer rounds.Stop()
	// holdsCalls becomes true when the mount hangs, and the calls at all gates are therefore marked
	// as held.
	holdsCalls := false
	for {
		select {
		case reading := <-answer:
			// The mount answers again, so the transfers of objects stop counting as held.
			if holdsCalls {
				m.t.releaseTransfers()
			}
			if reading.err != nil {
				m.adopt(mountFails)
			} else {
				m.adopt(m.judgeNetwork(ctx, reading))
			}
			return
		case <-rounds.C:
			if len(answer) > 0 { // the mount has answered during the last round
				continue
			}
			m.t.holdCalls()
			holdsCalls = true
			// The finding is out of date if the mount answers while the peers are pinged.
			if f := m.judgeHang(ctx); len(answer) == 0 {
				m.adopt(f)
			}
		case <-ctx.Done():
			return
		}
	}
}

// readMount probes the mount, and reads which hosts are alive and what this host's agent reports.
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
	// own.Unreachable is the number of the agent's newest report of unreachable hosts, or 0.
	if own := s.signs[m.opts.Host]; own.Unreachable != 0 {
		// The agent may be replacing its report at this moment, so an unreadable report is ignored.
		if u, err := ReadUnreachable(fsys, m.opts.Host, own.Unreachable); err == nil && u.Current(own.Seq) {
			s.report = u
		}
	}
	return s
}

// judgeHang is called while the mount hangs. It asks the peers and the metadata server of CephFS,
// to find out whether the mount hangs only on this host.
func (m *connectivityMonitor) judgeHang(ctx context.Context) finding {
	var hasSession bool
	var asking sync.WaitGroup
	asking.Go(func() { hasSession = m.hasSession(ctx) })
	const askMount = true
	pings := m.pingPeers(ctx, askMount)
	asking.Wait()
	// pings.best is the best result of all pings. pings.noRoute says that this host has no route to
	// any of the peers.
	switch {
	case pings.noRoute:
		return noRoute
	case pings.best == unreached && pings.hosts > 1:
		// None of several other hosts answers, so this host is at fault. A single silent host would
		// not show that, because it may be the one that is lost.
		return hangsWithoutPeers
	case hasSession:
		// CephFS answers, so the mount only waits for a lost client. Such a client may block a call
		// here while the probe of another host succeeds. But the gateways on that host would get
		// the lost services back no sooner, so this host is not cut off.
		return isBlocked
	case pings.best == mountWorks:
		// The mount works on another host, so it hangs only here.
		return mountHangs
	case pings.best == mountStalls || pings.hosts == 0:
		// The mount hangs on the other hosts too, or there are no other hosts.
		return hangsEverywhere
	case pings.best == reached:
		// The peers have exited, or do not know wire.OpMount. Nothing is known about their mounts.
		return finding{}
	case !m.pollFails.Load():
		// The only other host is silent, and only writes to the mount hang. These writes may be
		// waiting for that host.
		return hangsEverywhere
	}
	// The only other host is silent, and even reads of the mount hang here.
	return hangsWithoutPeers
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

// judgeNetwork finds out whether this host has lost the network while its mount works. If the other
// hosts have died instead, this host is not cut off, because their services will move here.
func (m *connectivityMonitor) judgeNetwork(ctx context.Context, s mountReading) finding {
	const askMount = false
	pings := m.pingPeers(ctx, askMount)
	// pings.hosts is the number of hosts that were pinged, and pings.lost lists those that did not
	// answer. s.report is the report of this host's agent.
	agentIsCutOff := s.report.CutOff || s.report.NoLink
	if len(pings.lost) > 0 && agentIsCutOff {
		return agentGaveUp
	}
	// The network works if any host has answered. Without other hosts it is not needed.
	if pings.hosts == 0 || len(pings.lost) < pings.hosts {
		// Forget the heartbeats of unreachable hosts, which m.living notes to tell whether they
		// live.
		m.heartbeats = nil
		return allWell
	}
	if pings.noRoute {
		return noRoute
	}
	// This host is cut off only if it cannot reach two or more living hosts. If only one is
	// unreachable, either host may be at fault, and the agents choose which of the two gives up its
	// services.
	if m.living(pings.lost, s.signs) >= 2 {
		return noneReached
	}
	return allWell
}

// living returns how many of the unreachable hosts are alive, that is, have recently written a new
// heartbeat. In a store without agents all hosts count as alive, because nothing would take their
// services over.
func (m *connectivityMonitor) living(lost []cluster.HostID, signs map[cluster.HostID]SignOfLife) (n int) {
	if len(signs) == 0 {
		return len(lost)
	}
	heartbeats := make(map[cluster.HostID]lastHeartbeat, len(lost))
	for _, h := range lost {
		seq := signs[h].Seq
		last, known := m.heartbeats[h]
		if !known {
			// Nobody knows how old this heartbeat is. So last.at stays zero, and the host counts as
			// alive only after its next heartbeat.
			last.seq = seq
		} else if seq > last.seq {
			last = lastHeartbeat{seq, time.Now()}
		}
		heartbeats[h] = last
		if time.Since(last.at) < livesFor {
			n++
		}
	}
	m.heartbeats = heartbeats
	return n
}

// adopt counts a finding, and changes the connectivity when enough findings in a row agree.
func (m *connectivityMonitor) adopt(f finding) {
	// f.rounds is how many findings in a row must agree, and is 0 for an inconclusive round. Ignore
	// such a round, and one that Close has interrupted.
	if f.rounds == 0 || m.t.ctx.Err() != nil {
		return
	}
	// m.rounds counts the findings in a row that have shown the connectivity m.suspected.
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
	// Shortly after a stall, a mount that still hangs may only be slower to recover than others.
	blamesOwnMount := f == mountHangs || f == hangsWithoutPeers
	if blamesOwnMount && time.Since(m.stalled) < afterStall {
		return
	}

	before := Connectivity(m.t.connectivity.now.Swap(uint32(f.connectivity)))
	if before == f.connectivity {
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

// pingResult is what a ping of a peer has shown. A higher value shows that more of the peer works.
type pingResult uint8

const (
	unreached   pingResult = iota // no packet came back from the peer's host
	reached                       // the peer's host answers, but nothing is known about its mount
	mountStalls                   // the peer's mount hangs or fails, or the peer is frozen
	mountWorks
)

// pingSummary is what the pings of one round of the connectivity monitor have shown.
type pingSummary struct {
	hosts   int              // the number of hosts that were pinged
	lost    []cluster.HostID // the hosts that were not reached
	best    pingResult       // the most successful result among the pings of all hosts
	noRoute bool             // hosts were pinged, and this host has a route to none of them
}

// pingPeers pings some peers in parallel. With askMount, it also asks them to probe their mounts.
func (m *connectivityMonitor) pingPeers(ctx context.Context, askMount bool) pingSummary {
	owners := m.peers.choose(m.opts.Host)
	results := make([]pingResult, len(owners))
	var calls sync.WaitGroup
	for i, o := range owners {
		calls.Go(func() { results[i] = m.ping(ctx, o, askMount) })
	}
	calls.Wait()

	// The result of a host is the best result of its peers. pings.noRoute stays true only if no
	// peer was reached, and this host has no route to any of them.
	hosts := map[cluster.HostID]pingResult{}
	pings := pingSummary{noRoute: len(owners) > 0}
	for i, o := range owners {
		hosts[o.Host] = max(hosts[o.Host], results[i])
		pings.noRoute = pings.noRoute && results[i] == unreached && m.opts.NoRoute(o.Addresses[0])
	}
	for h, result := range hosts {
		pings.hosts++
		pings.best = max(pings.best, result)
		if result == unreached {
			pings.lost = append(pings.lost, h)
		}
	}
	return pings
}

// ping connects to the peer o, and returns how much of it works. With askMount, it also asks the
// peer to probe its mount.
func (m *connectivityMonitor) ping(ctx context.Context, o Owner, askMount bool) pingResult {
	dialing, cancel := context.WithTimeout(ctx, dialPeerTimeout)
	defer cancel()
	c, err := m.opts.Dial(dialing, o)
	if isUnreached(err) {
		return unreached
	}
	if err != nil && dialing.Err() != nil {
		// The peer's host has accepted the connection, but the peer is frozen. That counts as a
		// stall, because CephFS makes the other hosts wait for the peer's host.
		return mountStalls
	}
	// Any other error, such as a refused connection, still shows that the peer's host is there.
	if err != nil {
		return reached
	}
	defer func() { _ = c.Close() }()
	if !askMount {
		return reached
	}
	asking, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	_, err = c.Call(asking, wire.OpMount, nil, nil)
	if err == nil {
		return mountWorks
	}
	// The peer has run its probe, and answers that its mount fails or is slow.
	probeFailed := fault.KindOf(err) == fault.Unavailable && !NotExecuted(err)
	// A peer that does not answer in time counts as stalled too.
	if probeFailed || asking.Err() != nil {
		return mountStalls
	}
	return reached
}

// isUnreached reports whether err says that a whole host does not answer. A server that has exited
// or is frozen gives other errors, because the kernel of its host still answers.
func isUnreached(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "dial" || op.Net != "tcp" {
		return false
	}
	return op.Timeout() || errors.Is(op, syscall.EHOSTUNREACH) || errors.Is(op, syscall.ENETUNREACH) ||
		errors.Is(op, syscall.EHOSTDOWN) || errors.Is(op, syscall.ENETDOWN)
}

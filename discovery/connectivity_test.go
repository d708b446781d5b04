package discovery

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc/wire"
)

// simHost is a simulated host. It acts as the host's mount, and as a connection to the host's
// servers. Tests switch its faults on and off.
type simHost struct {
	fsbackend.FS
	probe MountProbe
	ops   atomic.Int64 // counts the operations on the mount
	delay atomic.Int64 // nanoseconds that are added to each operation on the mount

	// Faults of the mount.
	hangs, writesHang, fails atomic.Bool

	dead      atomic.Bool // the whole host is down
	unplugged atomic.Bool // the host has no network
	frozen    atomic.Bool // the host's servers are frozen
	old       atomic.Bool // the host's servers are of release 0.3.0
	killed    atomic.Bool // the host's servers have exited
}

// wait counts an operation on the mount, and applies the current faults to it. isWrite says whether
// the operation changes the mount.
func (h *simHost) wait(isWrite bool) error {
	h.ops.Add(1)
	time.Sleep(time.Duration(h.delay.Load()))
	for h.hangs.Load() || (isWrite && h.writesHang.Load()) {
		time.Sleep(10 * time.Millisecond)
	}
	if h.fails.Load() {
		return syscall.ENOTCONN
	}
	return nil
}

func (h *simHost) List(dir string) ([]string, error) {
	const isWrite = false
	if err := h.wait(isWrite); err != nil {
		return nil, err
	}
	return h.FS.List(dir)
}

func (h *simHost) Create(name string) (fsbackend.File, error) {
	const isWrite = true
	if err := h.wait(isWrite); err != nil {
		return nil, err
	}
	return h.FS.Create(name)
}

// Call answers a gateway's question whether the host's mount works, as a server of the host would.
func (h *simHost) Call(ctx context.Context, op uint16, _, _ []byte) ([]byte, error) {
	if op != wire.OpMount || h.old.Load() {
		return nil, fault.NotSupported
	}
	return nil, h.probe.Probe(ctx)
}

func (h *simHost) Close() error { return nil }

// cephClient is a mount of CephFS. Its metadata server still answers if only the writes hang.
type cephClient struct{ *simHost }

// ConfirmSession asks the metadata server, which answers whenever reads do.
func (c cephClient) ConfirmSession(string) error {
	const isWrite = false
	return c.wait(isWrite)
}

// monitoredWorld is a cluster with a gateway on host 1, and a name server on each host.
type monitoredWorld struct {
	t       *testing.T
	fs      fsbackend.FS
	volume  Volume
	hosts   []*simHost // indexed by host id; element 0 is unused
	gateway *Topology
	dials   atomic.Int64
	noRoute atomic.Bool
}

// newMonitoredWorld starts a cluster of simulated hosts. With agents, each host that is not dead
// publishes heartbeats.
func newMonitoredWorld(t *testing.T, hosts int, agents bool) *monitoredWorld {
	return newMonitoredWorldOn(t, hosts, agents, func(h *simHost) fsbackend.FS { return h })
}

// newMonitoredWorldOn starts a cluster of simulated hosts, with a monitored gateway on host 1.
// mountOf returns the gateway's mount, given its host. With agents, each host that is not dead
// publishes heartbeats.
func newMonitoredWorldOn(t *testing.T, hosts int, agents bool, mountOf func(*simHost) fsbackend.FS) *monitoredWorld {
	c := &monitoredWorld{t: t, fs: memfs.New(), hosts: make([]*simHost, hosts+1)}
	c.volume = mustCreate(t, c.fs, hosts, 1) // a name server for each host, and one object server
	ctx, cancel := context.WithCancel(t.Context())
	var beats sync.WaitGroup
	const firstGeneration = 1
	for id := 1; id <= hosts; id++ {
		h := &simHost{FS: c.fs}
		h.probe.FS = h
		c.hosts[id] = h
		c.move(c.volume.Names[id-1], firstGeneration, id)
		beats.Go(func() {
			for seq := uint64(1); agents && ctx.Err() == nil; seq++ {
				if !h.dead.Load() {
					publishSign(c.fs, Heartbeat{Host: cluster.HostID(id), Seq: seq})
				}
				time.Sleep(5 * time.Second)
			}
		})
	}
	c.gateway = open(t, Options{FS: mountOf(c.hosts[1]), Volume: c.volume.ID})
	c.gateway.MonitorConnectivity(ConnectivityOptions{Host: 1, Dial: c.dial,
		NoRoute: func(string) bool { return c.noRoute.Load() }})

	// At the end of the test, let all goroutines that hang in a mount return.
	t.Cleanup(func() {
		c.all(func(h *simHost) {
			h.hangs.Store(false)
			h.writesHang.Store(false)
		})
		cancel()
		beats.Wait()
		time.Sleep(time.Second)
	})

	// Let the gateway learn its peers. The test then begins between two polls, and between two
	// heartbeats.
	time.Sleep(7500 * time.Millisecond)
	return c
}

// move lets generation g of a service run on a host.
func (c *monitoredWorld) move(id cluster.ServiceID, g uint64, host int) {
	claim(c.t, c.fs, id, g)
	o := Owner{Service: id, Host: cluster.HostID(host), Generation: cluster.Generation(g), Addresses: []string{"a"}}
	if err := PublishOwner(c.fs, ServiceDir(id), o); err != nil {
		c.t.Fatal(err)
	}
}

// all calls f for each host.
func (c *monitoredWorld) all(f func(*simHost)) {
	for _, h := range c.hosts[1:] {
		f(h)
	}
}

// dial connects the gateway on host 1 to the host of o, or fails as the faults of the two hosts
// demand.
func (c *monitoredWorld) dial(ctx context.Context, o Owner) (PeerConn, error) {
	c.dials.Add(1)
	switch h := c.hosts[o.Host]; {
	case c.noRoute.Load():
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ENETUNREACH}
	case h.dead.Load() || h.unplugged.Load() || c.hosts[1].unplugged.Load():
		<-ctx.Done()
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded}
	case h.killed.Load():
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	case h.frozen.Load():
		<-ctx.Done()
		return nil, ctx.Err()
	default:
		return h, nil
	}
}

// failCall makes a call that fails, which wakes the monitor. Every call fails, because the gateway
// has no DialName.
func (c *monitoredWorld) failCall() {
	// Any name server will do.
	ctx := WithoutRetries(c.t.Context())
	if _, err := c.gateway.view.Load().names[0].GetBucket(ctx, "b"); !errors.Is(err, fault.Unavailable) {
		c.t.Fatalf("got %v", err)
	}
}

// becomes watches the gateway's connectivity for the sum of the two durations. The connectivity
// must change to want within the first duration, with no other state in between, and must then
// remain want.
func (c *monitoredWorld) becomes(want Connectivity, within, stays time.Duration) {
	c.t.Helper()
	begin := time.Now()
	last := c.gateway.Connectivity()
	for time.Since(begin) < within+stays {
		time.Sleep(50 * time.Millisecond)
		got := c.gateway.Connectivity()
		changed := got != last
		overdue := time.Since(begin) > within
		if got != want && (changed || overdue) {
			c.t.Fatalf("%s after %s, want %s within %s", got, time.Since(begin), want, within)
		}
		last = got
	}
}

// TestConnectivity checks which connectivity the monitor finds for each fault, and that it returns
// to Connected after the repair.
func TestConnectivity(t *testing.T) {
	t.Parallel()
	stall := func(h *simHost) { h.hangs.Store(true) }
	for _, tc := range []struct {
		name     string
		hosts    int
		noAgents bool
		idle     bool // the gateway makes no call
		fault    func(c *monitoredWorld)
		want     Connectivity
		seconds  time.Duration // the monitor must find want within so many seconds
	}{
		{name: "own mount hangs", hosts: 3, idle: true, want: CutOff, seconds: 5,
			fault: func(c *monitoredWorld) { stall(c.hosts[1]) }},
		{name: "two of three mounts hang", hosts: 3, want: CutOff, seconds: 6,
			fault: func(c *monitoredWorld) {
				stall(c.hosts[1])
				stall(c.hosts[2])
			}},
		{name: "own mount fails", hosts: 1, idle: true, want: CutOff, seconds: 3,
			fault: func(c *monitoredWorld) { c.hosts[1].fails.Store(true) }},
		{name: "own mount and network are lost", hosts: 2, idle: true, want: CutOff, seconds: 6,
			fault: func(c *monitoredWorld) {
				stall(c.hosts[1])
				c.hosts[1].unplugged.Store(true)
			}},
		{name: "all mounts hang", hosts: 3, idle: true, want: Stalled, seconds: 5,
			fault: func(c *monitoredWorld) { c.all(stall) }},
		{name: "all mounts hang, and a host is dead", hosts: 3, want: Stalled, seconds: 6,
			fault: func(c *monitoredWorld) {
				c.all(stall)
				c.hosts[3].dead.Store(true)
			}},
		{name: "all mounts answer only from their caches", hosts: 3, want: Stalled, seconds: 5,
			fault: func(c *monitoredWorld) { c.all(func(h *simHost) { h.writesHang.Store(true) }) }},
		{name: "writes wait for the other host, which is dead", hosts: 2, want: Stalled, seconds: 5,
			fault: func(c *monitoredWorld) {
				c.hosts[1].writesHang.Store(true)
				c.hosts[2].dead.Store(true)
			}},
		{name: "the mount waits for the other host, which is frozen", hosts: 2, want: Stalled, seconds: 6,
			fault: func(c *monitoredWorld) {
				stall(c.hosts[1])
				c.hosts[2].frozen.Store(true)
			}},
		{name: "the mount of the only host hangs", hosts: 1, idle: true, want: Stalled, seconds: 5,
			fault: func(c *monitoredWorld) { c.all(stall) }},
		{name: "all mounts hang, and the servers are old", hosts: 3, want: Connected,
			fault: func(c *monitoredWorld) {
				c.all(func(h *simHost) {
					stall(h)
					h.old.Store(true)
				})
			}},
		{name: "all servers are killed", hosts: 3, want: Connected,
			fault: func(c *monitoredWorld) { c.all(func(h *simHost) { h.killed.Store(true) }) }},
		{name: "all servers are frozen", hosts: 3, want: Connected,
			fault: func(c *monitoredWorld) { c.all(func(h *simHost) { h.frozen.Store(true) }) }},
		{name: "the other host is dead", hosts: 2, want: Connected,
			fault: func(c *monitoredWorld) { c.hosts[2].dead.Store(true) }},
		{name: "all other hosts are dead", hosts: 3, want: Connected,
			fault: func(c *monitoredWorld) {
				c.hosts[2].dead.Store(true)
				c.hosts[3].dead.Store(true)
			}},
		{name: "another host has no network", hosts: 3, want: Connected,
			fault: func(c *monitoredWorld) { c.hosts[2].unplugged.Store(true) }},
		{name: "own network drops packets", hosts: 3, want: CutOff, seconds: 9,
			fault: func(c *monitoredWorld) { c.hosts[1].unplugged.Store(true) }},
		{name: "own network drops packets, without agents", hosts: 3, noAgents: true, want: CutOff, seconds: 4,
			fault: func(c *monitoredWorld) { c.hosts[1].unplugged.Store(true) }},
		{name: "own route is gone", hosts: 2, want: CutOff, seconds: 1,
			fault: func(c *monitoredWorld) { c.noRoute.Store(true) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := newMonitoredWorld(t, tc.hosts, !tc.noAgents)
				tc.fault(c)
				if !tc.idle {
					c.failCall()
				}
				c.becomes(tc.want, tc.seconds*time.Second, time.Minute)

				// Repair the gateway's mount and network. Dead hosts and servers stay as they are.
				c.noRoute.Store(false)
				c.all(func(h *simHost) {
					for _, b := range []*atomic.Bool{&h.hangs, &h.writesHang, &h.fails, &h.unplugged} {
						b.Store(false)
					}
				})
				c.becomes(Connected, 4*time.Second, 10*time.Second)
				if _, err := c.fs.Stat(probeFile); err == nil {
					t.Error("the probe has left its file")
				}
			})
		})
	}
}

// TestConnectivityOnCephFS checks that a gateway is not cut off while CephFS only waits for a lost
// host. Such a host can block a call of one host, while the same call of another host returns.
func TestConnectivityOnCephFS(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name  string
		fault func(own, other *simHost)
		want  Connectivity
	}{
		{"a dead host blocks only this one", func(own, other *simHost) {
			own.writesHang.Store(true)
			other.dead.Store(true)
		}, Stalled},
		{"a host without servers blocks only this one", func(own, _ *simHost) {
			own.writesHang.Store(true)
		}, Stalled},
		{"own client hangs", func(own, _ *simHost) {
			own.hangs.Store(true)
		}, CutOff},
		{"own client hangs, and a host is dead", func(own, other *simHost) {
			own.hangs.Store(true)
			other.dead.Store(true)
		}, CutOff},
		{"writes hang, and only the network to Ceph works", func(own, _ *simHost) {
			own.writesHang.Store(true)
			own.unplugged.Store(true)
		}, CutOff},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				// The cluster has three hosts with agents, and the gateway's mount behaves like
				// CephFS.
				c := newMonitoredWorldOn(t, 3, true, func(h *simHost) fsbackend.FS { return cephClient{h} })
				tc.fault(c.hosts[1], c.hosts[2])
				c.failCall()
				c.becomes(tc.want, 7*time.Second, time.Minute)
			})
		})
	}
}

// TestConnectivityAtTheEndOfAStall lets the mount of another host recover first. The gateway must
// wait for afterStall before it counts as cut off.
func TestConnectivityAtTheEndOfAStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMonitoredWorld(t, 3, true) // three hosts with agents
		c.all(func(h *simHost) { h.hangs.Store(true) })
		c.becomes(Stalled, 5*time.Second, 30*time.Second)

		// The mount of host 2 recovers. The gateway stays Stalled for almost afterStall, and is
		// then cut off within 4 s.
		c.hosts[2].hangs.Store(false)
		const atOnce = 0
		c.becomes(Stalled, atOnce, 13*time.Second)
		c.becomes(CutOff, 4*time.Second, 10*time.Second)
	})
}

// TestConnectivityFollowsTheAgent breaks the link between two hosts. The gateway counts as cut off
// only when its agent reports that. After the repair the gateway must serve at once, although the
// agent waits for a long time before it takes services again.
func TestConnectivityFollowsTheAgent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMonitoredWorld(t, 2, true) // two hosts with agents
		c.hosts[1].unplugged.Store(true)
		c.failCall()
		const atOnce = 0
		c.becomes(Connected, atOnce, 30*time.Second)

		// The agent of the gateway's host reports that it is cut off.
		u := Unreachable{Host: 1, Seq: 7, Hosts: []cluster.HostID{2}, CutOff: true}
		if err := PublishUnreachable(c.fs, u); err != nil {
			t.Fatal(err)
		}
		c.becomes(CutOff, 4*time.Second, 30*time.Second)

		// The link is repaired, but the agent's report still says that host 1 is cut off.
		c.hosts[1].unplugged.Store(false)
		c.becomes(Connected, 3*time.Second, 10*time.Second)
	})
}

// TestConnectivityWithShortHangs checks that short hangs of the mount do not cut a gateway off,
// although the mounts of other hosts work.
func TestConnectivityWithShortHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMonitoredWorld(t, 3, true) // three hosts with agents
		c.failCall()
		// Each hang is just too short for the three rounds that would cut the gateway off.
		const atOnce = 0
		for range 20 {
			c.hosts[1].hangs.Store(true)
			c.becomes(Connected, atOnce, 2500*time.Millisecond)
			c.hosts[1].hangs.Store(false)
			c.becomes(Connected, atOnce, 50*time.Millisecond)
		}
	})
}

// TestConnectivityOnASlowMount checks that no gateway counts as cut off when the mount is equally
// slow on all hosts.
func TestConnectivityOnASlowMount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMonitoredWorld(t, 4, true) // four hosts with agents
		c.all(func(h *simHost) { h.delay.Store(int64(1500 * time.Millisecond)) })
		ctx, cancel := context.WithCancel(t.Context())
		// Other gateways probe the hosts too, at staggered times.
		c.all(func(h *simHost) {
			go func() {
				for ctx.Err() == nil {
					_ = h.probe.Probe(ctx)
				}
			}()
			time.Sleep(time.Second)
		})

		// Watch the gateway for two minutes.
		cutOff := 0
		for range 1200 {
			time.Sleep(100 * time.Millisecond)
			if c.gateway.Connectivity() == CutOff {
				cutOff++
			}
		}
		if cutOff > 0 {
			t.Errorf("the gateway was cut off in %d of 1200 checks", cutOff)
		}

		// When the mounts are fast again, the gateway is connected.
		cancel()
		c.all(func(h *simHost) { h.delay.Store(0) })
		time.Sleep(5 * time.Second)
		const atOnce = 0
		c.becomes(Connected, atOnce, 10*time.Second)
	})
}

// TestConnectivityAfterAMoveWithoutHint moves the last service away from an unreachable host,
// without an entry in the list of changes. The gateway must not stay cut off because of that host.
func TestConnectivityAfterAMoveWithoutHint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMonitoredWorld(t, 2, true) // two hosts with agents
		c.hosts[2].dead.Store(true)
		c.noRoute.Store(true) // one cable joins the two hosts, so host 1 loses its link too
		c.failCall()
		c.becomes(CutOff, time.Second, 10*time.Second)

		// Host 1 takes over the name server of host 2. The gateway notices that only when it next
		// reads everything, after at most sweepPolls polls.
		id := c.volume.Names[1]
		claim(t, c.fs, id, 2)
		o := Owner{Service: id, Host: 1, Generation: 2, Addresses: []string{"a"}}
		if err := PublishOwner(withoutHints{c.fs}, ServiceDir(id), o); err != nil {
			t.Fatal(err)
		}
		c.becomes(Connected, (sweepPolls+2)*time.Second, 10*time.Second)
	})
}

// withoutHints is a mount that has no room for the list of changes.
type withoutHints struct{ fsbackend.FS }

func (f withoutHints) Create(name string) (fsbackend.File, error) {
	if strings.HasPrefix(name, changesDir+"/") {
		return nil, fault.NoSpace
	}
	return f.FS.Create(name)
}

// TestPeersFollowMoves moves the name servers of hosts 2 and 3 to the gateway's host, and starts
// the object server on host 3. After a poll, that server must be the only peer that the monitor
// would ping.
func TestPeersFollowMoves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			ownHost   = 1
			otherHost = 3
		)
		c := newMonitoredWorld(t, 3, true)    // three hosts with agents
		c.move(c.volume.Names[1], 2, ownHost) // 2 is the server's new generation
		c.move(c.volume.Names[2], 2, ownHost)
		c.move(c.volume.Objects()[0], 1, otherHost) // 1 is the server's new generation
		time.Sleep(time.Second)
		synctest.Wait()
		monitor := c.gateway.connectivity.monitor.Load()
		if got := monitor.peers.choose(ownHost); len(got) != 1 || got[0].Host != otherHost {
			t.Errorf("got %v, want the object server", got)
		}
	})
}

// TestMonitorIsFreeWhileAllIsWell checks that a gateway with a monitor makes no more operations on
// the mount than one without, and pings nobody.
func TestMonitorIsFreeWhileAllIsWell(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMonitoredWorld(t, 20, true) // twenty hosts with agents
		c.move(c.volume.Objects()[0], 1, 2) // The object server moves to host 2, as generation 1.
		plain := &simHost{FS: c.fs}         // the mount of a gateway without a monitor
		open(t, Options{FS: plain, Volume: c.volume.ID})

		// Let both gateways start, and then count their operations for five minutes.
		time.Sleep(2250 * time.Millisecond)
		with := c.hosts[1].ops.Load()
		without := plain.ops.Load()
		time.Sleep(5 * time.Minute)
		with = c.hosts[1].ops.Load() - with
		without = plain.ops.Load() - without
		if with != without || c.dials.Load() != 0 {
			t.Errorf("%d listings and %d calls, want %d and none", with, c.dials.Load(), without)
		}

		// Even among 20 hosts, the monitor would ping only a few servers.
		const ownHost = 1
		monitor := c.gateway.connectivity.monitor.Load()
		if got := monitor.peers.choose(ownHost); len(got) > peerHosts*peersPerHost {
			t.Errorf("%d peers", len(got))
		}
	})
}

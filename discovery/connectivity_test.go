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
	ops   atomic.Int64
	delay atomic.Int64 // added to each operation on the mount

	// Faults of the mount.
	hangs, writesHang, fails atomic.Bool

	dead      atomic.Bool // the whole host is down
	unplugged atomic.Bool // the host has no network
	frozen    atomic.Bool // the host's servers are frozen
	old       atomic.Bool // the host's servers are of release 0.3.0
	killed    atomic.Bool // the host's servers have exited
}

// wait counts an operation on the mount, and applies the current faults to it.
func (h *simHost) wait(write bool) error {
	h.ops.Add(1)
	time.Sleep(time.Duration(h.delay.Load()))
	for h.hangs.Load() || (write && h.writesHang.Load()) {
		time.Sleep(10 * time.Millisecond)
	}
	if h.fails.Load() {
		return syscall.ENOTCONN
	}
	return nil
}

func (h *simHost) List(dir string) ([]string, error) {
	if err := h.wait(false); err != nil {
		return nil, err
	}
	return h.FS.List(dir)
}

func (h *simHost) Create(name string) (fsbackend.File, error) {
	if err := h.wait(true); err != nil {
		return nil, err
	}
	return h.FS.Create(name)
}

func (h *simHost) Call(ctx context.Context, op uint16, _, _ []byte) ([]byte, error) {
	if op != wire.OpMount || h.old.Load() {
		return nil, fault.NotSupported
	}
	return nil, h.probe.Probe(ctx)
}

func (h *simHost) Close() error { return nil }

// cephClient is a mount of CephFS. Its metadata server still answers if only the writes hang.
type cephClient struct{ *simHost }

func (c cephClient) ConfirmSession(string) error { return c.wait(false) }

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

func newMonitoredWorld(t *testing.T, hosts int, agents bool) *monitoredWorld {
	return newMonitoredWorldOn(t, hosts, agents, func(h *simHost) fsbackend.FS { return h })
}

// newMonitoredWorldOn is like newMonitoredWorld. mountOf returns the gateway's mount, given its
// host. With agents, each host that is not dead publishes heartbeats.
func newMonitoredWorldOn(t *testing.T, hosts int, agents bool, mountOf func(*simHost) fsbackend.FS) *monitoredWorld {
	c := &monitoredWorld{t: t, fs: memfs.New(), hosts: make([]*simHost, hosts+1)}
	c.volume = mustCreate(t, c.fs, hosts, 1)
	ctx, cancel := context.WithCancel(t.Context())
	var beats sync.WaitGroup
	for id := 1; id <= hosts; id++ {
		h := &simHost{FS: c.fs}
		h.probe.FS = h
		c.hosts[id] = h
		c.move(c.volume.Names[id-1], 1, id)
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
	t.Cleanup(func() {
		c.all(func(h *simHost) {
			h.hangs.Store(false)
			h.writesHang.Store(false)
		})
		cancel()
		beats.Wait()
		time.Sleep(time.Second)
	})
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

func (c *monitoredWorld) all(f func(*simHost)) {
	for _, h := range c.hosts[1:] {
		f(h)
	}
}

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
	ctx := WithoutRetries(c.t.Context())
	if _, err := c.gateway.view.Load().names[0].GetBucket(ctx, "b"); !errors.Is(err, fault.Unavailable) {
		c.t.Fatalf("got %v", err)
	}
}

// becomes checks that the connectivity changes to want before the time within is over, with no
// other state in between. The connectivity must then remain want for the time stays.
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
		seconds  time.Duration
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
		c := newMonitoredWorld(t, 3, true)
		c.all(func(h *simHost) { h.hangs.Store(true) })
		c.becomes(Stalled, 5*time.Second, 30*time.Second)
		c.hosts[2].hangs.Store(false)
		c.becomes(Stalled, 0, 13*time.Second)
		c.becomes(CutOff, 4*time.Second, 10*time.Second)
	})
}

// TestConnectivityFollowsTheAgent breaks the link between two hosts. The gateway counts as cut off
// only when its agent reports that. After the repair the gateway must serve at once, although the
// agent waits for a long time before it takes services again.
func TestConnectivityFollowsTheAgent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMonitoredWorld(t, 2, true)
		c.hosts[1].unplugged.Store(true)
		c.failCall()
		c.becomes(Connected, 0, 30*time.Second)
		u := Unreachable{Host: 1, Seq: 7, Hosts: []cluster.HostID{2}, CutOff: true}
		if err := PublishUnreachable(c.fs, u); err != nil {
			t.Fatal(err)
		}
		c.becomes(CutOff, 4*time.Second, 30*time.Second)
		c.hosts[1].unplugged.Store(false)
		c.becomes(Connected, 3*time.Second, 10*time.Second)
	})
}

// TestConnectivityWithShortHangs checks that short hangs of the mount do not cut a gateway off,
// although the mounts of other hosts work.
func TestConnectivityWithShortHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMonitoredWorld(t, 3, true)
		c.failCall()
		for range 20 {
			c.hosts[1].hangs.Store(true)
			c.becomes(Connected, 0, 2500*time.Millisecond)
			c.hosts[1].hangs.Store(false)
			c.becomes(Connected, 0, 50*time.Millisecond)
		}
	})
}

// TestConnectivityOnASlowMount checks that no gateway counts as cut off when the mount is equally
// slow on all hosts.
func TestConnectivityOnASlowMount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMonitoredWorld(t, 4, true)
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
		cancel()
		c.all(func(h *simHost) { h.delay.Store(0) })
		time.Sleep(5 * time.Second)
		c.becomes(Connected, 0, 10*time.Second)
	})
}

// TestConnectivityAfterAMoveWithoutHint moves the last service away from an unreachable host,
// without an entry in the list of changes. The gateway must not stay cut off because of that host.
func TestConnectivityAfterAMoveWithoutHint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMonitoredWorld(t, 2, true)
		c.hosts[2].dead.Store(true)
		c.noRoute.Store(true) // the two hosts share a cable
		c.failCall()
		c.becomes(CutOff, time.Second, 10*time.Second)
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

func TestPeersFollowMoves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMonitoredWorld(t, 3, true)
		c.move(c.volume.Names[1], 2, 1)
		c.move(c.volume.Names[2], 2, 1)
		c.move(c.volume.Objects()[0], 1, 3)
		time.Sleep(time.Second)
		synctest.Wait()
		if got := c.gateway.connectivity.monitor.Load().peers.choose(1); len(got) != 1 || got[0].Host != 3 {
			t.Errorf("got %v, want the object server", got)
		}
	})
}

// TestMonitorIsFreeWhileAllIsWell checks that a gateway with a monitor makes no more operations on
// the mount than one without, and pings nobody.
func TestMonitorIsFreeWhileAllIsWell(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMonitoredWorld(t, 20, true)
		c.move(c.volume.Objects()[0], 1, 2)
		plain := &simHost{FS: c.fs}
		open(t, Options{FS: plain, Volume: c.volume.ID})
		time.Sleep(2250 * time.Millisecond)
		with := c.hosts[1].ops.Load()
		without := plain.ops.Load()
		time.Sleep(5 * time.Minute)
		with = c.hosts[1].ops.Load() - with
		without = plain.ops.Load() - without
		if with != without || c.dials.Load() != 0 {
			t.Errorf("%d listings and %d calls, want %d and none", with, c.dials.Load(), without)
		}
		if got := c.gateway.connectivity.monitor.Load().peers.choose(1); len(got) > peerHosts*peersPerHost {
			t.Errorf("%d peers", len(got))
		}
	})
}

package agent

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/ops/contact"
	"ostor/internal/ops/fence"
)

// shortWait is how long a takeover waits for a short lease. Agents with Options.Quick use such
// leases.
var shortWait = lease.Profile{N: unit}.Short().Wait()

// contact implements Options.Contact. A call to an unreachable host times out, and is not refused.
func (h *simHost) contact(ctx context.Context, last discovery.Heartbeat, own contact.Report) (contact.Report, error) {
	if h.s.reach(h.id, last.Host) != nil {
		_ = pause.For(ctx, contact.CallLimit*contact.Round(unit))
		return contact.Report{}, context.DeadlineExceeded
	}
	h.s.mu.Lock()
	to := h.s.hosts[last.Host]
	h.s.mu.Unlock()
	if to.old.Load() {
		return contact.Report{}, nil
	}
	return to.agent.Load().Contact(own), nil
}

func (h *simHost) IsReady() bool              { return h.s.setup.fences }
func (h *simHost) Client() contact.CephClient { return contact.CephClient{ID: uint64(h.id)} }

// Fence implements Fencer. It records the attempt, and evicts the simulated CephFS client of the
// target.
func (h *simHost) Fence(_ context.Context, t fence.Target) error {
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	h.s.fenced = append(h.s.fenced, t.Host)
	if h.fencesFail.Load() {
		return errors.New("access denied")
	}
	if client := h.s.hosts[t.Host].client; client != nil {
		client.Evict()
	}
	return nil
}

// sessionFS adds ConfirmSession to the mount of a host, so that the mount counts as CephFS.
type sessionFS struct {
	fsbackend.FS
	host *simHost
}

func (f sessionFS) ConfirmSession(dir string) error {
	// Stat goes through the injected faults, so that ConfirmSession hangs whenever the mount hangs.
	if _, err := f.host.fs.Stat("volumes"); err != nil {
		return err
	}
	return f.host.client.ConfirmSession(dir)
}

// withSession makes mount look like CephFS if the host has a simulated CephFS client.
func (h *simHost) withSession(mount fsbackend.FS) fsbackend.FS {
	if h.client == nil {
		return mount
	}
	return sessionFS{mount, h}
}

// cutPower simulates a power cut: the host stops answering on the network, and stops using the
// mount.
func (h *simHost) cutPower() {
	h.s.setNetwork(h)
	h.deaf.Store(true)
	if h.client != nil {
		h.client.Lose()
		return
	}
	h.freeze()
}

// settle waits until the services are spread evenly over the hosts, and returns the number of
// handovers and takeovers so far.
func (s *simulation) settle() int64 {
	s.await("the start", anywhere)
	time.Sleep(30 * unit)
	return s.moves()
}

// wantFenced checks the targets of all attempts to fence so far, in order. Without arguments, it
// checks that there was no attempt.
func (s *simulation) wantFenced(want ...cluster.HostID) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.fenced, want) {
		s.t.Errorf("the fenced hosts are %v, want %v", s.fenced, want)
	}
}

// wantTakeoverWithin waits until all services run on other hosts than from, and checks that this
// took at most limit.
func (s *simulation) wantTakeoverWithin(from *simHost, limit time.Duration) {
	s.t.Helper()
	if took := s.await("the takeover", notOn(from)); took > limit {
		s.t.Errorf("the takeover took %.1fN, want at most %.1fN", float64(took)/float64(unit),
			float64(limit)/float64(unit))
	}
}

// TestLostHostIsReplacedQuickly cuts the power of a host. The other hosts must notice the loss over
// the network within 2N, where N is the time unit of the leases. They must take over the services
// without fencing the lost host.
func TestLostHostIsReplacedQuickly(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 6
	kind := setup{quick: true}
	kind.inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.settle()
		s.hosts[2].cutPower()
		s.wantTakeoverWithin(s.hosts[2], 2*unit+shortWait)
		s.wantFenced()
	})
}

// TestTakeoverFollowsTheBlockOfCephFS loses a host that nobody can fence, so that its client blocks
// CephFS. The takeover must begin as soon as CephFS evicts that client.
func TestTakeoverFollowsTheBlockOfCephFS(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 6
	kind := setup{quick: true, onCephFS: true}
	kind.inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.settle()
		s.hosts[2].cutPower()
		time.Sleep(14 * unit)
		s.hosts[2].client.Evict()
		s.wantTakeoverWithin(s.hosts[2], unit/4+shortWait)
	})
}

// TestBlockingHostIsFencedOnce loses a host whose client blocks CephFS. The host must be fenced
// exactly once, and the mount must have a record of that.
func TestBlockingHostIsFencedOnce(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 6
	kind := setup{quick: true, onCephFS: true, fences: true}
	kind.inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.settle()
		lost := s.hosts[2]
		lost.cutPower()
		s.wantTakeoverWithin(lost, 3*unit+shortWait)
		time.Sleep(20 * unit)
		s.wantFenced(lost.id)
		last, err := discovery.LastHeartbeat(s.fs, lost.id)
		if err != nil {
			t.Fatal(err)
		}
		if fenced, err := discovery.WasFenced(s.fs, lost.id, last); !fenced {
			t.Errorf("the mount has no record of the fence: %v", err)
		}
	})
}

// TestHostIsFencedWithoutAHoldOnItsDirectory loses a host while it has no capability on its own
// directory, as between a heartbeat and its next poll. The host must be fenced all the same.
func TestHostIsFencedWithoutAHoldOnItsDirectory(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 6
	kind := setup{quick: true, onCephFS: true, fences: true}
	kind.inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.settle()
		lost := s.hosts[2]
		// By changing its own directory, the host gives up its CephFS capability on that directory.
		if err := discovery.TouchHost(lost.client, lost.id, lost.id); err != nil {
			t.Fatal(err)
		}
		lost.cutPower()
		s.wantTakeoverWithin(lost, 3*unit+shortWait)
		s.wantFenced(lost.id)
	})
}

// TestNextHostFencesAfterAFailure lets host 1 fail to fence the lost host 2. Host 3 must then fence
// it, so that there are two attempts.
func TestNextHostFencesAfterAFailure(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 1, 2
	kind := setup{quick: true, onCephFS: true, fences: true}
	kind.inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.settle()
		s.hosts[1].fencesFail.Store(true)
		s.hosts[2].cutPower()
		s.wantTakeoverWithin(s.hosts[2], 5*unit+shortWait)
		s.wantFenced(2, 2)
		if n := s.hosts[1].agent.Load().Stats().FenceFailures; n != 1 {
			t.Errorf("%d failed fences are counted, want 1", n)
		}
	})
}

// TestCommandFencesOnAnyFileSystem checks that a lost host is also fenced when the mount is not
// CephFS, as with a fence command.
func TestCommandFencesOnAnyFileSystem(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 1, 2
	kind := setup{quick: true, fences: true}
	kind.inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.settle()
		s.hosts[2].cutPower()
		time.Sleep(10 * unit)
		s.wantFenced(2)
	})
}

// TestQuickClusterIsNotNervous checks that the fast detection of lost hosts neither moves a service
// nor fences a host after a temporary fault of the network or the file system.
func TestQuickClusterIsNotNervous(t *testing.T) {
	t.Parallel()
	// stall makes the mounts of all hosts hang, and calls the given function. Then it lets the
	// mounts recover one by one.
	stall := func(s *simulation, meanwhile func()) {
		for _, h := range s.hosts {
			h.freeze()
		}
		meanwhile()
		for _, h := range s.hosts {
			h.heal()
			time.Sleep(unit)
		}
	}
	// In these faults, s.setNetwork cuts the given hosts off from the network, and reconnects all
	// other hosts. Without arguments, s.setNetwork reconnects every host. The method freeze makes
	// the mount of a host hang until heal is called. s.hosts is a map by host id, and the ids are
	// 1, 2 and 3.
	for name, fault := range map[string]func(*simulation){
		"the file system stalls": func(s *simulation) { stall(s, func() { time.Sleep(24 * unit) }) },
		"a host loses its network for a while": func(s *simulation) {
			s.setNetwork(s.hosts[2])
			time.Sleep(4 * unit)
			s.setNetwork()
		},
		"a host is silent for a moment, again and again": func(s *simulation) {
			for range 10 {
				s.setNetwork(s.hosts[2])
				s.hosts[2].freeze()
				time.Sleep(3 * unit / 4)
				s.setNetwork()
				s.hosts[2].heal()
				time.Sleep(2 * unit)
			}
		},
		"a switch reboots, and one host returns late": func(s *simulation) {
			stall(s, func() {
				// Cut off all three hosts. Then reconnect all but host 2, which returns only after
				// the mounts have recovered.
				s.setNetwork(s.hosts[1], s.hosts[2], s.hosts[3])
				time.Sleep(12 * unit)
				s.setNetwork(s.hosts[2])
			})
			s.setNetwork()
		},
	} {
		for fs, onCephFS := range map[string]bool{"CephFS": true, "another file system": false} {
			t.Run(name+" on "+fs, func(t *testing.T) {
				const hostCount, nameServers, objectServers = 3, 1, 2
				kind := setup{quick: true, onCephFS: onCephFS, fences: true}
				kind.inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
					before := s.settle()
					fault(s)
					time.Sleep(10 * unit)
					if n := s.moves() - before; n != 0 {
						t.Errorf("%d services have moved", n)
					}
					// Without arguments, wantFenced checks that nobody has tried to fence a host.
					s.wantFenced()
				})
			})
		}
	}
}

// TestStallFencesNobody loses a host while the file system hangs, as when that host ran the
// metadata server. The host must be fenced only after the file system answers again.
func TestStallFencesNobody(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 1, 2
	kind := setup{quick: true, onCephFS: true, fences: true}
	kind.inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.settle()

		// The mounts of hosts 1 and 3 hang, and host 2 is lost.
		s.hosts[1].freeze()
		s.hosts[3].freeze()
		s.hosts[2].cutPower()
		time.Sleep(24 * unit)
		s.wantFenced()
		s.hosts[1].heal()
		s.hosts[3].heal()
		s.wantTakeoverWithin(s.hosts[2], 3*unit+shortWait)
		s.wantFenced(2)
	})
}

// TestFrozenProcessesAreNotFenced freezes the processes of a host whose CephFS client still
// answers. Its services are taken over without a fence.
func TestFrozenProcessesAreNotFenced(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 1, 2
	kind := setup{quick: true, onCephFS: true, fences: true}
	kind.inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.settle()
		// Cut host 2 off from the others. In the end, wantFenced without arguments checks that
		// nobody has tried to fence it.
		s.setNetwork(s.hosts[2])
		s.hosts[2].freeze()
		s.wantTakeoverWithin(s.hosts[2], 2*unit+shortWait)
		s.wantFenced()
	})
}

// TestHostWithoutItsMountLeavesTheFenceToOthers loses host 2 while the mount of host 1 hangs. Host
// 1 has the lowest id and would normally fence host 2, but host 3 must do so instead. Host 1 must
// not repeat the fence when its mount is back.
func TestHostWithoutItsMountLeavesTheFenceToOthers(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 1, 2
	kind := setup{quick: true, onCephFS: true, fences: true}
	kind.inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.settle()
		s.hosts[2].cutPower()
		s.hosts[1].freeze()
		time.Sleep(6 * unit)
		s.wantFenced(2)
		s.hosts[1].heal()
		// The list of fences must still have host 2 only once.
		time.Sleep(6 * unit)
		s.wantFenced(2)
	})
}

// TestOlderAgentKeepsItsTimes loses a host with an agent of an older release. The takeover must
// wait for that agent's long leases, and nobody may fence the host.
func TestOlderAgentKeepsItsTimes(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 1, 2
	kind := setup{quick: true, fences: true}
	kind.inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		older := s.hosts[2]
		older.down()
		older.old.Store(true)
		older.up()
		s.settle()
		if s.spread()[older.id] == 0 {
			t.Fatal("the older host has no service")
		}
		older.cutPower()
		took := s.await("the takeover", notOn(older))
		least := lease.Profile{N: unit}.Wait()
		if took < least {
			t.Errorf("the takeover took %v, want at least %v", took, least)
		}
		s.wantFenced()
	})
}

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

// shortWait is how long a takeover waits for a short lease, which quick clusters use.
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

func (h *simHost) withSession(mount fsbackend.FS) fsbackend.FS {
	if h.client == nil {
		return mount
	}
	return sessionFS{mount, h}
}

// cutPower silences a host on the network and on the mount.
func (h *simHost) cutPower() {
	h.s.setNetwork(h)
	h.deaf.Store(true)
	if h.client != nil {
		h.client.Lose()
		return
	}
	h.freeze()
}

// settle waits until the hosts have their shares, and returns the number of moves so far.
func (s *simulation) settle() int64 {
	s.await("the start", anywhere)
	time.Sleep(30 * unit)
	return s.moves()
}

func (s *simulation) wantFenced(want ...cluster.HostID) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.fenced, want) {
		s.t.Errorf("the fenced hosts are %v, want %v", s.fenced, want)
	}
}

func (s *simulation) wantTakeoverWithin(from *simHost, limit time.Duration) {
	s.t.Helper()
	if took := s.await("the takeover", notOn(from)); took > limit {
		s.t.Errorf("the takeover took %.1fN, want at most %.1fN", float64(took)/float64(unit),
			float64(limit)/float64(unit))
	}
}

func TestLostHostIsReplacedQuickly(t *testing.T) {
	setup{quick: true}.inCluster(t, 3, 3, 6, func(s *simulation) {
		s.settle()
		s.hosts[2].cutPower()
		s.wantTakeoverWithin(s.hosts[2], 2*unit+shortWait)
		s.wantFenced()
	})
}

func TestTakeoverFollowsTheBlockOfCephFS(t *testing.T) {
	setup{quick: true, onCephFS: true}.inCluster(t, 3, 3, 6, func(s *simulation) {
		s.settle()
		s.hosts[2].cutPower()
		time.Sleep(14 * unit)
		s.hosts[2].client.Evict()
		s.wantTakeoverWithin(s.hosts[2], unit/4+shortWait)
	})
}

func TestBlockingHostIsFencedOnce(t *testing.T) {
	setup{quick: true, onCephFS: true, fences: true}.inCluster(t, 3, 3, 6, func(s *simulation) {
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
	setup{quick: true, onCephFS: true, fences: true}.inCluster(t, 3, 3, 6, func(s *simulation) {
		s.settle()
		lost := s.hosts[2]
		if err := discovery.TouchHost(lost.client, lost.id, lost.id); err != nil {
			t.Fatal(err)
		}
		lost.cutPower()
		s.wantTakeoverWithin(lost, 3*unit+shortWait)
		s.wantFenced(lost.id)
	})
}

func TestNextHostFencesAfterAFailure(t *testing.T) {
	setup{quick: true, onCephFS: true, fences: true}.inCluster(t, 3, 1, 2, func(s *simulation) {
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

func TestCommandFencesOnAnyFileSystem(t *testing.T) {
	setup{quick: true, fences: true}.inCluster(t, 3, 1, 2, func(s *simulation) {
		s.settle()
		s.hosts[2].cutPower()
		time.Sleep(10 * unit)
		s.wantFenced(2)
	})
}

// TestQuickClusterIsNotNervous checks that passing faults of the network or the file system neither
// move a service nor fence a host.
func TestQuickClusterIsNotNervous(t *testing.T) {
	t.Parallel()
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
				s.setNetwork(s.hosts[1], s.hosts[2], s.hosts[3])
				time.Sleep(12 * unit)
				s.setNetwork(s.hosts[2])
			})
			s.setNetwork()
		},
	} {
		for fs, onCephFS := range map[string]bool{"CephFS": true, "another file system": false} {
			t.Run(name+" on "+fs, func(t *testing.T) {
				setup{quick: true, onCephFS: onCephFS, fences: true}.inCluster(t, 3, 1, 2, func(s *simulation) {
					before := s.settle()
					fault(s)
					time.Sleep(10 * unit)
					if n := s.moves() - before; n != 0 {
						t.Errorf("%d services have moved", n)
					}
					s.wantFenced()
				})
			})
		}
	}
}

// TestStallFencesNobody loses a host while the file system hangs, as when that host ran the
// metadata server. The host must be fenced only after the file system answers again.
func TestStallFencesNobody(t *testing.T) {
	setup{quick: true, onCephFS: true, fences: true}.inCluster(t, 3, 1, 2, func(s *simulation) {
		s.settle()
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
	setup{quick: true, onCephFS: true, fences: true}.inCluster(t, 3, 1, 2, func(s *simulation) {
		s.settle()
		s.setNetwork(s.hosts[2])
		s.hosts[2].freeze()
		s.wantTakeoverWithin(s.hosts[2], 2*unit+shortWait)
		s.wantFenced()
	})
}

func TestHostWithoutItsMountLeavesTheFenceToOthers(t *testing.T) {
	setup{quick: true, onCephFS: true, fences: true}.inCluster(t, 3, 1, 2, func(s *simulation) {
		s.settle()
		s.hosts[2].cutPower()
		s.hosts[1].freeze()
		time.Sleep(6 * unit)
		s.wantFenced(2)
		s.hosts[1].heal()
		time.Sleep(6 * unit)
		s.wantFenced(2)
	})
}

// TestOlderAgentKeepsItsTimes loses a host with an agent of an older release. The takeover must
// wait for its long leases, and nobody may fence it.
func TestOlderAgentKeepsItsTimes(t *testing.T) {
	setup{quick: true, fences: true}.inCluster(t, 3, 1, 2, func(s *simulation) {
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

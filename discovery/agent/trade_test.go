package agent

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/trade"
)

// UsedBytes implements cluster.Sizer.
func (p *simProcess) UsedBytes(ctx context.Context) (int64, error) {
	s := p.host.s
	s.mu.Lock()
	size := s.sizes[p.start.Service]
	isTooBusy := s.sizeCallsFail
	hangs := s.hangsOnSizeCall == p.start.Service
	s.mu.Unlock()
	if hangs {
		<-ctx.Done()
	}
	if isTooBusy || ctx.Err() != nil {
		return 0, fault.New(fault.Unavailable, "no answer in time")
	}
	return size, nil
}

// Sizes implements Trader.
func (h *simHost) Sizes(ctx context.Context, last discovery.Heartbeat) (trade.Sizes, error) {
	other, err := h.trader(last.Host)
	if err != nil {
		return nil, err
	}
	return other.Sizes(ctx), nil
}

// Cede implements Trader.
func (h *simHost) Cede(_ context.Context, last discovery.Heartbeat, id cluster.ServiceID) error {
	other, err := h.trader(last.Host)
	if err != nil {
		return err
	}
	return other.Cede(id, h.id)
}

// trader returns the agent of another host. It fails if that host cannot be reached, or if its
// agent is too old to know trades.
func (h *simHost) trader(id cluster.HostID) (*Agent, error) {
	if err := h.s.reach(h.id, id); err != nil {
		return nil, err
	}
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	if h.s.hosts[id].old.Load() {
		return nil, fault.New(fault.NotSupported, "no such call")
	}
	return h.s.hosts[id].agent.Load(), nil
}

// objectServersOn returns the object servers that serve on a host.
func (s *simulation) objectServersOn(h *simHost) []cluster.ServiceID {
	return slices.DeleteFunc(slices.Clone(s.ids), func(id cluster.ServiceID) bool {
		p := s.owner(id)
		return id.Type() != cluster.TypeObject || p == nil || p.host != h
	})
}

// uploadPerUnit is the number of bytes that a gateway uploads in each N. That is about 10 MB/s if N
// is 2.5 s.
const uploadPerUnit = 24 << 20

// upload lets the gateway of each given host fill the object servers on that host. The parameter
// "units" says for how many N it goes on.
func (s *simulation) upload(units int, gateways ...*simHost) {
	s.t.Helper()
	for range units {
		for _, h := range gateways {
			servers := s.objectServersOn(h)
			if len(servers) == 0 {
				s.t.Fatalf("the gateway of host %s has no object server beside it", h.id)
			}
			s.mu.Lock()
			for _, id := range servers {
				s.sizes[id] += uploadPerUnit / int64(len(servers))
			}
			s.mu.Unlock()
		}
		time.Sleep(unit)
	}
}

// sortedSizes returns the sizes of the object servers that have objects, ascending.
func (s *simulation) sortedSizes() []int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Values(s.sizes))
}

// TestOneGatewayFillsAllServers uploads 9 GiB through one host. The hosts trade object servers, and
// in the end each host has the same number of them.
func TestOneGatewayFillsAllServers(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 6
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		s.upload(400, s.hosts[1]) // 400 times 24 MiB are about 9 GiB.
		time.Sleep(40 * unit)

		sizes := s.sortedSizes()
		if len(sizes) != 6 || sizes[5]-sizes[0] > trade.LeastLead*3/2 {
			t.Errorf("the servers have %v bytes, want six that are about equal", sizes)
		}
		for _, h := range s.hosts {
			if servers := s.objectServersOn(h); len(servers) != 2 {
				t.Errorf("host %s has the object servers %v, want two", h.id, servers)
			}
		}
		moves := s.moves()
		time.Sleep(60 * unit)
		if more := s.moves() - moves; more != 0 {
			t.Errorf("%d servers have moved in an idle cluster", more)
		}
	})
}

// TestBusyServersAreTraded checks that servers are traded although they often fail to report their
// size. Between two such failures they grow by much less than trade.LeastLead, the difference in
// size that a trade needs.
func TestBusyServersAreTraded(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 6
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		for round := range 20 {
			s.mu.Lock()
			s.sizeCallsFail = round%2 == 1
			s.mu.Unlock()
			s.upload(10, s.hosts[1])
		}
		if s.moves() == 0 {
			t.Errorf("no server has moved, and they have %v bytes", s.sortedSizes())
		}
	})
}

// TestSilentServerStopsNoOtherTrade has a busy host with a server that never reports its size. The
// host must still trade its other server.
func TestSilentServerStopsNoOtherTrade(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 6
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		busy := s.hosts[1]
		servers := s.objectServersOn(busy)
		silent := servers[0]
		other := servers[1]
		s.mu.Lock()
		s.hangsOnSizeCall = silent
		s.mu.Unlock()

		s.upload(170, busy) // This is enough data for a trade.

		if now := s.objectServersOn(busy); slices.Contains(now, other) {
			t.Errorf("the busy host has the servers %v, and has not traded %s", now, other)
		}
	})
}

// TestEvenLoadNeedsNoTrade uploads evenly through all hosts. No server may move, although one host
// has much fuller servers.
func TestEvenLoadNeedsNoTrade(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 6
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		for _, id := range s.objectServersOn(s.hosts[1]) {
			s.mu.Lock()
			s.sizes[id] = 4 * trade.LeastLead
			s.mu.Unlock()
		}
		s.upload(150, s.hosts[1], s.hosts[2], s.hosts[3])
		if moves := s.moves(); moves != 0 {
			t.Errorf("%d servers have moved", moves)
		}
	})
}

// TestNoTradeWithOlderAgent has a host of a release without trades. Its servers stay.
func TestNoTradeWithOlderAgent(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 6
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		old := s.hosts[3]
		old.old.Store(true)
		before := s.objectServersOn(old)
		s.upload(170, s.hosts[1])
		if after := s.objectServersOn(old); !slices.Equal(after, before) {
			t.Errorf("the older host has the servers %v, and had %v", after, before)
		}
		if filled := s.sortedSizes(); len(filled) != 4 {
			t.Errorf("%d servers have objects, want the four of the other hosts", len(filled))
		}
	})
}

// TestPartnerIsLostDuringTrade kills the host that has just ceded a server. The two remaining hosts
// must end up with equal shares.
func TestPartnerIsLostDuringTrade(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 6
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)

		// Upload through host 1 until another host begins to give it a server.
		var partner *simHost
		for partner == nil {
			s.upload(1, s.hosts[1])
			for _, h := range []*simHost{s.hosts[2], s.hosts[3]} {
				if h.agent.Load().Stats().Handovers > 0 {
					partner = h
				}
			}
		}
		partner.kill()
		s.await("takeover", notOn(partner))
		time.Sleep(60 * unit)
		if servers := s.objectServersOn(s.hosts[1]); len(servers) != 3 {
			t.Errorf("one of two hosts has the object servers %v, want three", servers)
		}
	})
}
